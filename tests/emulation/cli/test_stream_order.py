# SPDX-License-Identifier: Apache-2.0
"""Tests that plans are right in every order of the emulated streams, and that a missing wait fails them."""

import json
from itertools import product

import pytest
from plans_with_norm import plan_with_norm

LINK = {"a_us": 20, "gbps": 400, "ranks": 8}
# On so small a model nothing may be worth deferring, so commands supply plans that certainly defer.
DEFERRING = {"reordered": {"groups": [1, 3, 5], "order": [1, 2, 0]}, "gathering": plan_with_norm([1, 3, 5], [0, 1])}
COMMANDS = [f"--strategy-command={name}=echo '{json.dumps(plan)}'" for name, plan in DEFERRING.items()]
FSDP = {"fsdp": {"reshard_after_forward": False, "prefetch": "all", "reduce_scatter_buffers": "all", "unit_bytes": 1}}
KINDS = {
    **{name: name for name in ("wfbp", "single", "horovod", "dear", "priority")},
    "fsdp": FSDP,
    "deepspeed": {"deepspeed": {"reduce_bucket_size": 1}},
}


@pytest.mark.parametrize("order", ["first", "last"])
def test_a_plan_of_each_kind_is_verified_in_hostile_orders(machine, order):
    machine.run(
        *COMMANDS,
        ranks=[2],
        strategies=[*KINDS.values()],
        compressors=["none", "int8"],
        buffers="copy",
        strategies_by_compressor={"int8": ["wfbp"]},
        PTX_STREAMS=order,
    )
    assert machine.verified() >= {*product([*KINDS, *DEFERRING], ["none"]), ("wfbp", "int8")}


@pytest.mark.parametrize("order", ["first", "last"])
def test_deferred_compressed_buckets_are_verified_in_hostile_orders(machine, order):
    machine.run(
        COMMANDS[0],
        ranks=[2],
        strategies=["single"],
        compressors=["topk", "dgc", "ef_signsgd", "bf16"],
        PTX_STREAMS=order,
    )
    assert machine.verified() >= {*product(["reordered"], ["topk", "dgc", "ef_signsgd", "bf16"])}


@pytest.mark.parametrize("keys", [{"ranks": [2]}, {"link": LINK, "nccl": {"max_ctas": 1}}], ids=["NCCL", "one GPU"])
@pytest.mark.parametrize(
    ("stream", "symptom"),
    [("communication", "a collective started before the gradient"), ("compute", "before its bucket had arrived")],
)
def test_a_stream_that_never_waits_fails_every_uncompressed_plan(machine, keys, stream, symptom):
    strategies = [entry for name, entry in KINDS.items() if name != "horovod"]
    machine.run(*COMMANDS, strategies=strategies, status=3, PTX_TROUBLE=f"{stream}_never_waits", **keys)
    cases = machine.result()["cases"]
    assert len(cases) == len(strategies) + len(DEFERRING)
    for case in cases:
        assert case["status"] == "failed" and symptom in case["reason"], case["strategy"]


def test_a_held_collective_that_never_waits_reads_a_time_that_nobody_wrote(machine):
    output = machine.run(
        strategies=["horovod"], link=LINK, nccl={"max_ctas": 1}, status=3, PTX_TROUBLE="communication_never_waits"
    )
    assert "cudaErrorLaunchFailure" in output, output


def test_an_unknown_order_is_rejected(machine):
    assert "PTX_STREAMS is 'latest', expected newest" in machine.run(status=2, PTX_STREAMS="latest")
