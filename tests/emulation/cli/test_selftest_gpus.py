# SPDX-License-Identifier: Apache-2.0
"""`mergewise selftest` on emulated GPUs: each step fails on a planted fault, and alone."""

import json
from typing import Any

import pytest


def selftest(machine: Any, only: str, status: int = 0, budget: str = "9m", **variables: str) -> dict[str, str]:
    said = machine.call(
        machine.program,
        "selftest",
        "--json",
        "--only",
        only,
        "--budget",
        budget,
        status=status,
        **{"PTX_GPUS": "1"} | variables,
    )
    document, _ = json.JSONDecoder().raw_decode(said)
    return {step["name"]: f"{step['verdict']}: {step['detail']}" for step in document["steps"]}


def test_every_step_passes_without_a_fault(machine: Any) -> None:
    names = ["devices", "streams", "kernels", "nccl", "convolution", "replay"]
    steps = selftest(machine, ",".join(names), PTX_GPUS="2")
    assert [name for name in names if not steps[name].startswith("passed")] == [], steps


@pytest.mark.parametrize(
    ("step", "trouble", "gpus", "said"),
    [
        ("devices", "crash:cudaGetDeviceCount", 1, "it crashed with signal 9"),
        ("streams", "lost_holds", 1, "events around"),
        ("streams", "old_driver", 1, "update the driver, build for all GPUs"),
        ("kernels", "lost_decodes", 1, "after an iteration with compressor"),
        ("nccl", "wrong_sums@1", 2, "loses gradients"),
        ("nccl", "wrong_sums", 1, "loses gradients"),
        ("convolution", "wrong_convolution", 1, "of a convolution's weight gradient in fp32"),
        ("replay", "wrong_sums", 2, "loses gradients"),
    ],
)
def test_a_step_finds_its_fault(machine: Any, step: str, trouble: str, gpus: int, said: str) -> None:
    outcome = selftest(machine, step, status=3, PTX_TROUBLE=trouble, PTX_GPUS=str(gpus))[step]
    assert outcome.startswith("failed") and said in outcome


@pytest.mark.parametrize(
    ("trouble", "budget", "said"), [("crash", "9m", "it crashed"), ("hang", "24s", "it did not end within")]
)
def test_a_crash_or_a_hang_ends_only_its_step(machine: Any, trouble: str, budget: str, said: str) -> None:
    steps = selftest(machine, "streams,convolution", 3, budget, PTX_TROUBLE=f"{trouble}:hold_kernel")
    assert steps["streams"].startswith(f"failed: {said}") and steps["convolution"].startswith("passed")


@pytest.mark.parametrize(
    ("trouble", "said"),
    [("hanging_launches", "All ranks are alive"), ("hang:cudaStreamWaitEvent", "it did not end within")],
    ids=["the run reports it", "the run is killed"],
)
def test_a_collective_that_hangs_names_its_usual_cause(machine: Any, trouble: str, said: str) -> None:
    outcome = selftest(machine, "nccl", 3, "30s", PTX_GPUS="2", PTX_TROUBLE=trouble)["nccl"]
    assert said in outcome and "NCCL_P2P_DISABLE=1" in outcome
    assert "--budget" in outcome and "--timeout" not in outcome


@pytest.mark.parametrize("version", ["21903", "22809", "23007"])
def test_one_gpu_gets_its_sums_with_any_nccl(machine: Any, version: str) -> None:
    outcome = selftest(machine, "nccl", PTX_NCCL_VERSION=version)["nccl"]
    assert outcome == "passed: 2 ranks on one GPU get the right sums with none, fp16, bf16, topk, dgc, int8"


def test_what_cannot_run_is_skipped_with_its_reason(machine: Any) -> None:
    steps = selftest(machine, "convolution", PTX_TROUBLE="refused_gpu")
    assert steps["convolution"].startswith("skipped") and "ARCH_MISMATCH" in steps["convolution"]


SITE = {
    "NCCL_MIN_NCHANNELS": "4",
    "NCCL_MAX_NCHANNELS": "16",
    "NCCL_MIN_CTAS": "24",
    "NCCL_DEBUG": "INFO",
    "NCCL_DEBUG_SUBSYS": "ALL",
    "NCCL_PROTO": "Simple",
    "NCCL_IB_DISABLE": "1",
    "NCCL_P2P_DISABLE": "1",
    "NCCL_SOCKET_IFNAME": "ib0",
    "NCCL_NET": "IB",
    "NCCL_NVLS_ENABLE": "0",
    "NCCL_CUMEM_ENABLE": "0",
    "NCCL_BUFFSIZE": "8388608",
    "CUDA_DEVICE_MAX_CONNECTIONS": "1",
    "CUDA_DEVICE_ORDER": "PCI_BUS_ID",
}


@pytest.mark.parametrize("gpus", ["1", "2"])
def test_the_variables_of_a_site_fail_no_healthy_gpu(machine: Any, gpus: str) -> None:
    steps = selftest(machine, "streams,nccl,replay", PTX_GPUS=gpus, **SITE)
    assert steps["nccl"].endswith("get the right sums with none, fp16, bf16, topk, dgc, int8")


def test_the_sums_that_an_algorithm_leaves_are_tested_and_the_others_named(machine: Any) -> None:
    outcome = selftest(machine, "nccl", PTX_GPUS="2", NCCL_ALGO="Tree")["nccl"]
    assert outcome.startswith("passed") and "with none, fp16, bf16; topk" in outcome and "NCCL_ALGO=Tree" in outcome
    outcome = selftest(machine, "nccl", status=3, PTX_GPUS="2", NCCL_ALGO="Tree", PTX_TROUBLE="wrong_sums")["nccl"]
    assert "loses gradients" in outcome


@pytest.mark.parametrize(
    ("capability", "version", "hinted"), [("120", "22501", True), ("120", "22602", False), ("90", "22501", False)]
)
def test_an_old_nccl_that_fails_on_an_rtx_5090_is_named(
    machine: Any, capability: str, version: str, hinted: bool
) -> None:
    outcome = selftest(
        machine,
        "nccl",
        status=3,
        PTX_GPUS="2",
        PTX_CAPABILITY=capability,
        PTX_NCCL_VERSION=version,
        PTX_TROUBLE="failing_launches",
    )["nccl"]
    assert ("need NCCL 2.26" in outcome) == hinted
