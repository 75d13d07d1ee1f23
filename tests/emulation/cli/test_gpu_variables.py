# SPDX-License-Identifier: Apache-2.0
"""Tests the variables and the neighbours that spoil a measurement on GPUs."""

import json

import pytest
from processes import end

CUDA = ("--device", "cuda")


@pytest.mark.parametrize(
    ("command", "status"),
    [
        (("run", "one_gpu"), 2),
        (("calibrate", *CUDA), 2),
        (("recommend", "--model", "resnet18", "--batch", 1, *CUDA), 2),
        (("check", *CUDA, "--ranks", 2), 3),
        (("selftest", "--only", "streams"), 3),
    ],
    ids=str,
)
def test_every_command_names_blocking_launches(machine, command, status):
    output = machine.call(machine.program, *command, status=status, CUDA_LAUNCH_BLOCKING="1", PTX_GPUS="2")
    assert "CUDA_LAUNCH_BLOCKING=1" in output


def test_a_variable_that_a_training_may_have_gets_a_warning(machine):
    output = machine.run(ranks=[2], CUDA_DEVICE_MAX_CONNECTIONS="1", CUDA_LAUNCH_BLOCKING="0")
    assert "Warning: CUDA_DEVICE_MAX_CONNECTIONS=1" in output and "BLOCKING" not in output
    assert output.partition("\nWarnings:\n")[2].count("- CUDA_DEVICE_MAX_CONNECTIONS=1") == 1
    for case in machine.result()["cases"]:
        assert [(finding["kind"], finding["mend"]) for finding in case["findings"]] == [("variable", False)]


@pytest.mark.parametrize(
    ("nccl", "setting", "key"),
    [
        ({"max_ctas": 4}, "NCCL_MIN_NCHANNELS=32", "max_ctas"),
        ({"max_ctas": 4}, "NCCL_MAX_CTAS=2", "max_ctas"),
        ({"min_ctas": 8}, "NCCL_MAX_NRINGS=4", "min_ctas"),
        ({"max_ctas": 4}, "NCCL_MIN_P2P_NCHANNELS=8", "max_ctas"),
        ({"max_ctas": 4}, "NCCL_SYM_CTAS=16", "max_ctas"),
        ({"min_ctas": 8}, "NCCL_SYM_CTAS=4", "min_ctas"),
        ({"register_buffers": True, "cta_policy": "zero"}, "NCCL_CTA_POLICY=0", "cta_policy"),
        ({"max_ctas": 4}, "NCCL_MIN_NCHANNELS=4", None),
        ({"max_ctas": 4}, "NCCL_MAX_CTAS=4", None),
        ({"max_ctas": 4}, "#NCCL_MAX_CTAS=8", None),
        ({}, "NCCL_MIN_NCHANNELS=32", None),
    ],
)
def test_a_setting_that_nccl_conf_contradicts_is_rejected(machine, nccl, setting, key):
    (machine.directory / "nccl.conf").write_text(setting + "\r\n")
    output = machine.run("--dry-run", ranks=[2], nccl=nccl, status=2 if key else 0, NCCL_CONF_FILE="nccl.conf")
    assert (f"{setting.partition('=')[0]} would override 'nccl.{key}'" in output) == bool(key)


def test_the_strategies_that_an_algorithm_leaves_keep_their_scores(machine):
    model = machine.directory / "model.json"
    model.write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "two",
                "forward_ns": 1e5,
                "tensors": [{"name": name, "bytes": 400, "backward_ns": 1e5} for name in "ab"],
            }
        )
    )
    machine.run(ranks=[2, 3], workloads=[{"file": str(model)}], strategies=["ddp", "wfbp", "dear"], NCCL_ALGO="Tree")
    assert machine.verified() == {("ddp", "none"), ("wfbp", "none")}
    assert all("NCCL_ALGO=Tree" in case["reason"] for case in machine.result()["cases"] if case["strategy"] == "dear")


def test_tf32_is_rejected_where_a_variable_turns_it_off(machine):
    output = machine.run(compute={"mode": "gemm", "precision": "tf32"}, status=2, NVIDIA_TF32_OVERRIDE="0")
    assert "NVIDIA_TF32_OVERRIDE would override 'compute.precision'" in output


def test_check_prints_differences_before_nccl_hangs(machine):
    (machine.directory / "nccl.conf").write_text("NCCL_PROTO=LL\n")
    command = (
        machine.program,
        "check",
        *CUDA,
        "--timeout",
        "3s",
        "--rendezvous",
        f"file:{machine.directory}",
        "--address",
        "127.0.0.1",
    )
    variables = [{}, {"NCCL_CONF_FILE": "nccl.conf", "PTX_NCCL_VERSION": "22501"}]
    ranks = [
        machine.start(
            *command, RANK=str(rank), WORLD_SIZE="2", SLURMD_NODENAME=f"n{rank}", PTX_TROUBLE="hanging_launches", **own
        )
        for rank, own in enumerate(variables)
    ]
    try:
        output, _ = ranks[0].communicate(timeout=60)
    finally:
        ranks[0].kill()
        end(ranks[1], 60)
    assert ranks[0].returncode == 3
    assert "NCCL_PROTO is not set on n0; 'LL' on n1" in output and "NCCL's version is" in output


def test_check_names_a_gpu_whose_memory_another_process_holds(machine):
    command = (machine.program, "check", *CUDA, "--ranks", 2, "--format", "json")
    with machine.start(*command, PTX_TROUBLE="busy_gpu@1") as check:
        record = json.loads(check.communicate(timeout=120)[0])
    (finding,) = (finding for finding in record["findings"] if finding["kind"] == "busy_gpu")
    assert not record["fine"] and "32.0 GiB" in finding["text"]
    assert record["ranks"][1]["environment"]["gpu"]["uuid"] in finding["text"]
