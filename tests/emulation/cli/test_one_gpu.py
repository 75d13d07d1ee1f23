# SPDX-License-Identifier: Apache-2.0
"""`mergewise run` on one GPU, with its kernels as nvcc compiled them."""

import sys
from itertools import product

import pytest
from processes import ROOT
from strategy_ids import REPLAYABLE

LINK = {"a_us": 20, "gbps": 400, "ranks": 8}
WAYS = pytest.mark.parametrize(("mode", "order"), [("timed", "forward"), ("gemm", "reverse")])


@pytest.mark.nightly
@WAYS
def test_every_strategy_is_verified_with_every_compressor(machine, mode, order):
    compressors = machine.compressors()
    machine.run(
        strategies=sorted(REPLAYABLE),
        compressors=compressors,
        link=LINK,
        nccl={"max_ctas": 1},
        compute={"mode": mode},
        PTX_ORDER=order,
    )
    # The plans that overlap with the next forward pass take uncompressed gradients.
    assert machine.verified() >= {
        *product(REPLAYABLE, ["none"]),
        *product(REPLAYABLE - {"dear", "priority", "deferred_gather"}, compressors),
    }


def test_every_compressor_is_verified(machine):
    compressors = machine.compressors()
    machine.run(strategies=["omgs"], compressors=compressors, link=LINK, nccl={"max_ctas": 1})
    assert machine.verified() == set(product(["omgs"], compressors))


@WAYS
def test_every_strategy_is_verified_as_a_graph(machine, mode, order):
    machine.run(
        strategies=sorted(REPLAYABLE),
        link=LINK,
        nccl={"max_ctas": 2},
        compute={"mode": mode},
        graphs=True,
        PTX_ORDER=order,
    )
    assert machine.verified() == set(product(REPLAYABLE, ["none"]))
    assert all(case["launches"] for case in machine.result()["cases"])


@pytest.mark.parametrize(("gbps", "max_ctas", "blocks"), [(25, 0, 2), (100, 0, 8), (25, 3, 3)])
def test_a_slow_link_holds_fewer_sms_than_a_fast_one(machine, gbps, max_ctas, blocks):
    machine.run(link=LINK | {"gbps": gbps}, nccl={"max_ctas": max_ctas})
    assert machine.result()["cases"][0]["communicator"].endswith(f"by {blocks} thread blocks")


@pytest.mark.parametrize("graphs", [False, True])
def test_plans_on_streams_of_two_priorities_are_verified_in_turns(machine, graphs):
    machine.run(
        strategies=["horovod", "wfbp"], link=LINK, nccl={"max_ctas": 1}, compute={"priority": "own"}, graphs=graphs
    )
    cases = machine.result()["cases"]
    assert [(case["verified"], "high_priority_stream" in case) for case in cases] == [(True, True), (True, False)]


def test_real_work_runs_in_bf16_with_copied_buffers(machine):
    machine.run(compute={"mode": "gemm", "precision": "bf16"}, buffers="copy")
    assert machine.verified() == {("wfbp", "none")}


def test_the_table_of_counts_has_bytes_and_sectors_of_each_compressor(machine):
    table = machine.call(
        sys.executable,
        ROOT / "tests/emulation/ptx/count.py",
        8192,
        "--program",
        machine.program.parents[2] / "bin/ptx_count",
    )
    head, _, *lines = (line.strip("| ").split(" | ") for line in table.splitlines())
    rows = {(line[0], line[1]): dict(zip(head, line, strict=True)) for line in lines}
    both_ways = product(set(machine.compressors()) - {"none"}, ["compress", "decompress"])
    assert set(rows) == {*both_ways, ("int8", "reduce"), ("int4", "reduce")}
    # Each element moves six bytes. Coalesced accesses then touch 6/32 of a 32-byte sector per element.
    expected = {"bytes read": "2.00", "bytes written": "4.00", "sectors": "0.19", "uncoalesced sectors": "0.00"}
    assert rows["fp16", "decompress"].items() >= expected.items()
