# SPDX-License-Identifier: Apache-2.0
"""Tests ranks that are processes, each with its own emulated GPU, connected by the mock NCCL."""

import json
import os
import re
import signal
from itertools import product

import pytest
from processes import ROOT, end, kill_a_rank, lines_until, ranks_of
from strategy_ids import REPLAYABLE

ENDLESS = {"block": 2, "max": 100000, "target": 1e-9}


def test_a_step_over_nccl_is_verified(machine):
    """The first tier runs this test too."""
    keys = {"ranks": [2], "strategies": ["mg_wfbp"], "compute": {"mode": "gemm"}, "PTX_GPUS": "2"}
    machine.run(**keys)
    assert machine.verified() == {("mg_wfbp", "none")}
    machine.run(**keys, PTX_TROUBLE="wrong_sums", status=3)
    assert not machine.verified()


@pytest.mark.parametrize(
    "keys",
    [
        {"compute": {"mode": "gemm"}},
        {"graphs": True, "nccl": {"register_buffers": True, "uneven_shards": "padded"}},
        {"nccl": {"merge": "group_call"}},
    ],
    ids=["real GEMMs", "graphs", "group calls"],
)
def test_four_ranks_replay_every_strategy(machine, keys):
    order = 'ordered=echo \'{"groups": [1, 3, 5], "order": [1, 2, 0]}\''
    machine.run("--ranks", 4, "--strategy-command", order, ranks=[4], strategies=sorted(REPLAYABLE), **keys)
    assert machine.verified() == set(product({*REPLAYABLE, "ordered"}, ["none"]))
    for case in machine.result()["cases"]:
        assert case["communicator"].startswith("NCCL") and case["plan"]["hash"]
        assert {span["lane"] for span in case["spans"]} == {"compute", "communication"}


def test_three_ranks_exchange_every_compressors_messages(machine):
    compressors = machine.compressors()
    machine.run(ranks=[3], strategies=["wfbp", "single"], compressors=compressors)
    assert machine.verified() == set(product(["wfbp", "single"], compressors))


@pytest.mark.parametrize(
    ("dtype", "keys"),
    [
        ("bf16", {"nccl": {"merge": "group_call"}}),
        ("fp16", {"graphs": True, "nccl": {"uneven_shards": "padded"}}),
    ],
)
def test_three_ranks_reduce_gradients_of_16_bits(machine, dtype, keys):
    machine.run(ranks=[3], strategies=["wfbp", "dear"], grad_dtype=dtype, **keys)
    assert machine.verified() == {("wfbp", "none"), ("dear", "none")}
    assert {case["workload"]["grad_dtype"] for case in machine.result()["cases"]} == {dtype}


@pytest.mark.parametrize(("dtype", "compressor"), [("bf16", "qsgd"), ("fp16", "onebit"), ("bf16", "int4")])
def test_gradients_of_16_bits_are_compressed(machine, dtype, compressor):
    machine.run(ranks=[3], grad_dtype=dtype, compressors=[compressor])
    assert machine.verified() == {("wfbp", compressor)}


def test_the_ranks_of_a_host_sum_before_they_quantize(machine):
    machine.run(ranks=[3], grad_dtype="fp16", compressors=[{"int8": {"topology": "hierarchical"}}])
    (case,) = machine.result()["cases"]
    assert case["verified"] and case["topology"] == "hierarchical"


def test_a_wrong_bit_in_a_sum_of_bf16_fails_the_case(machine):
    machine.run(ranks=[2], grad_dtype="bf16", status=3, PTX_TROUBLE="wrong_sums@1")
    (case,) = machine.result()["cases"]
    assert case["status"] == "failed" and "rank 1" in case["reason"]


def test_results_are_marked_and_no_time_is_shown(machine):
    output = machine.run(ranks=[2], strategies=["wfbp", "mergecomp"])
    assert all("pretended" in case["flags"] for case in machine.result()["cases"])
    assert "emulated GPUs" in (machine.directory / "trace.json").read_text()
    for shown in (output, machine.page(), machine.run("--launches", 2)):
        assert "emulated gpus" in shown.lower() and "verified" in shown
        assert not re.search(r"\d\s[muµn]s\b|<svg|wfbp .*\d\.\d", shown)


def test_a_wrong_bit_on_one_rank_fails_the_case(machine):
    machine.run(ranks=[4], status=3, PTX_TROUBLE="wrong_sums@2")
    (case,) = machine.result()["cases"]
    assert case["status"] == "failed" and "rank 2" in case["reason"] and not case["samples_ns"]
    assert "NCCL, the hardware or Mergewise loses" in case["reason"] and "all_reduce_perf" in case["reason"]


@pytest.mark.parametrize("trouble", ["failing_launches", "lost_peer"])
def test_an_error_of_nccl_ends_all_ranks_and_names_its_own(machine, trouble):
    output = machine.run(ranks=[4], iterations=ENDLESS, status=3, PTX_TROUBLE=f"{trouble}@1")
    assert "rank 1: NCCL's" in output and output.count("mergewise:") == 1


def test_ranks_with_different_plans_are_told_by_their_hashes(machine):
    ranks = []
    # Ranks with different configs do not even meet. These differ only in the costs that their plans are made from.
    for rank, start_up_ns in enumerate([1, 1e9]):
        profile = {
            "schema": "mergewise/profile/1",
            "name": "two",
            "forward_ns": 1000,
            "tensors": [{"name": name, "bytes": 400, "backward_ns": 1000} for name in "ab"],
            "all_reduce": {"model": "linear", "a_ns": start_up_ns, "b_ns_per_byte": 1},
        }
        (machine.directory / f"{rank}.json").write_text(json.dumps(profile))
        config = machine.config(ranks=[2], strategies=["mg_wfbp"], workloads=[{"profile": f"{rank}.json"}])
        config = config.rename(machine.directory / f"{rank}.yaml")
        ranks.append(
            machine.start(
                machine.program,
                "run",
                config,
                "--rendezvous",
                f"file:{machine.directory}",
                "--address",
                "127.0.0.1",
                RANK=str(rank),
                WORLD_SIZE="2",
            )
        )
    for status, errors in [end(process, 60) for process in ranks]:
        assert status == 3 and re.search("rank 1 .*plan", errors), errors


def test_a_killed_rank_is_named_and_what_was_measured_is_kept(machine):
    process = machine.start(machine.program, "run", machine.config(ranks=[4], iterations=ENDLESS), "--out", ".")
    lines_until(process, "measuring")
    kill_a_rank(process, 4, 2)
    (case,) = machine.result()["cases"]
    assert case["status"] == "partial" and case["samples_ns"]


def test_a_stalled_rank_is_named(machine):
    process = machine.start(machine.program, "run", machine.config(ranks=[2], iterations=ENDLESS, deadline="3s"))
    lines_until(process, "measuring")
    os.kill(ranks_of(process.pid)[1], signal.SIGSTOP)
    status, errors = end(process, 60)
    assert status == 3 and "rank 1" in errors.partition("mergewise:")[2]


@pytest.mark.parametrize(("arguments", "ranks"), [([], 3), (["--ranks", 2], 2)])
def test_device_cuda_moves_a_config_to_the_gpus_that_are_there(machine, arguments, ranks):
    said = machine.run(
        "--device",
        "cuda",
        *arguments,
        device="cpu",
        collective="gloo",
        ranks=[4],
        link={"a_us": 1000, "gbps": 1},
        PTX_GPUS="3",
    )
    assert said.count("--device cuda runs without the emulated link") == 1
    (case,) = machine.result()["cases"]
    assert (case["ranks"], case["link"], case["verified"]) == (ranks, None, True)
    assert case["communicator"].startswith("NCCL")


def test_device_cuda_computes_built_in_models_unless_the_config_says_how(machine):
    """Only a dry run, because the interpreter would need hours for a ResNet."""

    def compute_of(compute):
        keys = {"device": "cpu", "workloads": [{"model": "resnet18", "batch": 1}], "compute": compute}
        return json.loads(machine.run("--device", "cuda", "--ranks", 2, "--dry-run", "--json", **keys))["config"][
            "compute"
        ]

    as_in_training = {"precision": "bf16", "priority": "own", "host": "eager"}
    assert compute_of({}) == {"mode": "gemm", "accelerator": "v100"} | as_in_training
    assert compute_of({"accelerator": "a100"})["mode"] == "timed"


def test_the_pairs_of_the_config_cluster_run_with_a_tiny_model(machine):
    printed = machine.call(machine.program, "run", "cluster", "--dry-run", "--ranks", 2, "--format", "json")
    config = json.loads(printed)["config"]
    (tiny,) = json.loads(machine.config().read_text())["workloads"]
    machine.run(
        workloads=[tiny | {"comm_ratio": 1.5}],
        **{key: value for key, value in config.items() if key not in ("workloads", "iterations")},
    )
    assert machine.verified() == {
        *product(("priority", "deferred_gather", "megatron", "fsdp"), ("none",)),
        *product(("wfbp", "single", "ddp", "tuned", "mg_wfbp", "mergecomp", "optimal", "robust"), ("none", "int8")),
        *((strategy, "topk") for strategy in ("ddp", "mg_wfbp", "omgs", "mergecomp")),
    }
    assert machine.result()["verdict"]["headlines"] == []


def test_a_slowed_link_keeps_the_sums_of_a_repeated_run(machine):
    job = json.loads(machine.config().read_text())["workloads"][0] | {"comm_ratio": 1}
    machine.run(
        ranks=[2], workloads=[job], strategies=["ddp", "dear"], compressors=["none", "topk"], min_backward="1ms"
    )
    stored = machine.result()
    for case in stored["cases"]:  # Emulated GPUs have no clock to fit the waits with.
        case["workload"]["slowed_link"] = {"factor": 2, "latency_ns": 1000, "ns_per_byte": 1}
    (machine.directory / "stored.json").write_text(json.dumps(stored))
    machine.call(machine.program, "run", "stored.json", "--out", ".", PTX_CALLS=".")
    assert machine.verified() == {("ddp", "none"), ("dear", "none"), ("ddp", "topk")}
    assert any("occupy" in name for _, name in machine.calls(0))


def test_flags_alone_sweep_the_cap_on_all_gpus(machine):
    machine.call(
        machine.program,
        "run",
        "--model",
        ROOT / "configs/models/tiny.yaml",
        "--bucket-cap-mb",
        "0.01,5",
        "--device",
        "cuda",
        "--samples",
        1,
        "--out",
        ".",
        PTX_GPUS="2",
    )
    assert [(case["strategy"], case["ranks"], case["verified"]) for case in machine.result()["cases"]] == [
        ("ddp", 2, True)
    ] * 3
    assert "ddp bucket_cap_mb=5" in machine.page()
