# SPDX-License-Identifier: Apache-2.0
"""Tests ci/gpu_check.sh with its real programs, in a directory that is laid out like a bundle."""

import json


def check(machine, status=0, **variables):
    # ctest runs all of the test programs' cases.
    output = machine.call(
        machine.program.parents[1] / "gpu_check.sh",
        status=status,
        PTX_CALLS=".",
        MERGEWISE_CUDA_TORCH_PYTHON="no-python",
        GTEST_FILTER="*Facts:*Awkward*/onebit_residual",
        **variables,
    )
    document = json.loads((machine.directory / "gpu_check.json").read_text())
    assert document["pretended"] and document["screen"] in output
    return document["screen"], {step["name"]: step for step in document["steps"]}


def test_one_gpu_really_calls_nccl_and_takes_several_ranks(machine):
    screen, steps = check(machine, PTX_GPUS="1", PTX_NCCL_VERSION="23007")
    assert "NCCL 2.30.7, 1 of 1 buffers registered" in screen and "/s" not in screen
    assert all(case["launches"] for case in steps["nccl graphs"]["result"]["cases"])
    assert steps["selftest"]["verdict"] == "ok" and "2 ranks on one GPU get the right sums" in screen
    types = {name.split()[3] for _, name in machine.calls(1) if name.startswith("ncclAll")}
    assert types >= {"fp32", "fp16", "bf16", "bytes"}
    rates = steps["rates"]["result"]["benchmarks"]
    shares = {one["name"].split("/")[0] for one in rates if one.get("compress of copy")}
    assert shares == set(machine.compressors()) - {"none"}


def test_an_nccl_of_one_rank_that_sums_wrongly_is_found(machine):
    screen, steps = check(machine, status=3, PTX_GPUS="1", PTX_NCCL_VERSION="22907", PTX_TROUBLE="wrong_sums")
    failed = [name for name, step in steps.items() if step["verdict"] == "FAILED"]
    assert failed == ["selftest", "nccl graphs", "nccl registered"]
    assert "wfbp failed: " in screen


def test_several_gpus_replay_without_an_emulated_link(machine):
    _, steps = check(machine, PTX_GPUS="2")
    (case,) = steps["replay shards_padded"]["result"]["cases"]
    assert case["ranks"] == 2 and case["verified"] and case["link"] is None
