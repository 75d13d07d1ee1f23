# SPDX-License-Identifier: Apache-2.0
"""`mergewise selftest` on emulated GPUs: each step fails on a planted fault, and alone."""

import json
from typing import Any

import pytest


def selftest(machine: Any, only: str, status: int = 0, budget: str = "9m", **variables: str) -> dict[str, str]:
    said = machine.call(machine.program, "selftest", "--json", "--only", only, "--budget", budget, status=status,
                        **{"PTX_GPUS": "1"} | variables)
    document, _ = json.JSONDecoder().raw_decode(said)
    return {step["name"]: f"{step['verdict']}: {step['detail']}" for step in document["steps"]}


def test_every_step_passes_without_a_fault(machine: Any) -> None:
    names = ["devices", "streams", "kernels", "nccl", "convolution", "replay"]
    steps = selftest(machine, ",".join(names), PTX_GPUS="2")
    assert [name for name in names if not steps[name].startswith("passed")] == [], steps


@pytest.mark.parametrize(("step", "trouble", "gpus", "said"), [
    ("devices", "crash:cudaGetDeviceCount", 1, "it crashed with signal 9"),
    ("streams", "lost_holds", 1, "events around"),
    ("streams", "old_driver", 1, "update the driver, build for all GPUs"),
    ("kernels", "lost_decodes", 1, "after an iteration with compressor"),
    ("nccl", "wrong_sums@1", 2, "loses gradients"),
    ("nccl", "wrong_sums", 1, "loses gradients"),
    ("convolution", "wrong_convolution", 1, "of a convolution's weight gradient in fp32"),
    ("replay", "wrong_sums", 2, "loses gradients")])
def test_a_step_finds_its_fault(machine: Any, step: str, trouble: str, gpus: int, said: str) -> None:
    outcome = selftest(machine, step, status=3, PTX_TROUBLE=trouble, PTX_GPUS=str(gpus))[step]
    assert outcome.startswith("failed") and said in outcome


@pytest.mark.parametrize(("trouble", "budget", "said"), [
    ("crash", "9m", "it crashed"), ("hang", "24s", "it did not end within")])
def test_a_crash_or_a_hang_ends_only_its_step(machine: Any, trouble: str, budget: str, said: str) -> None:
    steps = selftest(machine, "streams,convolution", 3, budget, PTX_TROUBLE=f"{trouble}:hold_kernel")
    assert steps["streams"].startswith(f"failed: {said}") and steps["convolution"].startswith("passed")


def test_what_cannot_run_is_skipped_with_its_reason(machine: Any) -> None:
    steps = selftest(machine, "nccl,convolution", PTX_NCCL_VERSION="22501", PTX_TROUBLE="refused_gpu")
    assert steps["nccl"].startswith("skipped") and "NCCL 2.30" in steps["nccl"]
    assert steps["convolution"].startswith("skipped") and "ARCH_MISMATCH" in steps["convolution"]
