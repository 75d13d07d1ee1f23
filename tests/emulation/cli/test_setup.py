# SPDX-License-Identifier: Apache-2.0
"""Tests the checks before the first collective: GPU, interconnect, versions and settings."""

import json

import pytest
from processes import ROOT

# These open no context on the calling thread's GPU.
WITHOUT_CONTEXT = {"cudaGetDeviceCount", "cudaGetDeviceProperties", "cudaSetDevice", "ncclGetVersion"}


def test_no_thread_of_a_rank_touches_another_gpu_while_it_calibrates_or_closes(machine):
    output = machine.call(
        machine.program,
        "calibrate",
        "--device",
        "cuda",
        "--ranks",
        2,
        "--largest",
        4,
        "--collectives",
        "all_reduce",
        "--variants",
        "beside_compute",
        "--out",
        "profile.json",
        "--file",
        ROOT / "configs/models/tiny.yaml",
        PTX_CALLS=".",
        PTX_RACES="0",
    )
    assert {name for gpu, name in machine.calls(1) if gpu != 1} - WITHOUT_CONTEXT == set()
    assert {(1, "cudaEventSynchronize"), (1, "cublasGemmEx"), (1, "ncclCommDestroy")} <= machine.calls(1)
    assert "emulated GPUs" in output and "Gbit/s" not in output
    assert not (machine.directory / "profile.json").exists()


@pytest.mark.parametrize(
    ("ranks", "variables", "expected"), [(1, {}, "=lo"), (2, {}, "=lo"), (2, {"NCCL_SOCKET_IFNAME": "own"}, "own")]
)
def test_the_interface_reaches_nccl_unless_the_user_named_one_for_it(machine, ranks, variables, expected):
    machine.run("--interface", "lo", ranks=[ranks], PTX_CALLS=".", **variables)
    assert machine.result()["environment"]["settings"]["NCCL_SOCKET_IFNAME"] == expected
    assert (0, f"ncclGetUniqueId on {expected}") in machine.calls(0)


def test_the_help_says_that_infiniband_ignores_the_interface(machine):
    assert "NCCL_IB_DISABLE=1" in machine.call(machine.program, "run", "--help")


def test_the_override_of_tf32_is_recorded(machine):
    machine.run(NVIDIA_TF32_OVERRIDE="0", NVIDIA_API_KEY="secret")
    assert machine.result()["environment"]["settings"]["NVIDIA_TF32_OVERRIDE"] == "0"
    assert "CUDA 1" in machine.result()["environment"]["gpu"]["driver"]
    assert "secret" not in json.dumps(machine.result())


def test_nccl_takes_a_least_number_of_ctas_without_a_most(machine):
    machine.run(nccl={"min_ctas": 4}, PTX_CALLS=".")
    assert (0, "ncclCommInitRankConfig with 4 to 64 CTAs by policy 0") in machine.calls(0)


def test_a_gpu_older_than_the_kernels_is_rejected_by_name(machine):
    (line,) = machine.run(ranks=[2], status=2, PTX_CAPABILITY="61").splitlines()
    assert "GPU 0 (Fake GPU) has compute capability 6.1" in line


def test_an_old_nccl_is_named_once_with_its_version_and_place(machine):
    (line,) = machine.run(ranks=[2], status=2, PTX_NCCL_VERSION="21805").splitlines()
    assert "NCCL 2.19 or later is needed, found 2.18.5 at /" in line


@pytest.mark.parametrize("variables", [{}, {"NCCL_MULTI_RANK_GPU_ENABLE": "0"}], ids=str)
def test_ranks_share_a_gpu_only_if_they_are_told_to(machine, variables):
    output = machine.run(ranks=[2], status=3, PTX_GPUS="1", **variables)
    assert "ranks 0, 1 use the same GPU" in output and "--gpu-bind" not in output


def test_under_slurm_a_shared_gpu_names_the_binding_that_causes_it(machine):
    assert "--gpu-bind=closest" in machine.run(ranks=[2], status=3, PTX_GPUS="1", SLURM_JOB_ID="7")
