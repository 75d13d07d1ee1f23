# SPDX-License-Identifier: Apache-2.0
"""What runs on a V100 or T4 and with an NCCL before 2.28, and what is rejected there."""

from typing import Any

import pytest
from processes import ROOT

GEMM = {"mode": "gemm"}
OLD_NCCL = {"PTX_NCCL_VERSION": "21903"}


@pytest.fixture
def v100(machine: Any) -> dict[str, str]:
    listed = machine.call(machine.program, "list", "devices", PTX_CAPABILITY="70")
    if "GPU 0: " not in listed:
        assert "build for all GPUs with CUDA 12" in " ".join(listed.split())
        pytest.skip("this build has no kernels for the V100: ci/test.sh cuda12 makes one")
    return {"PTX_CAPABILITY": "70"}


@pytest.mark.parametrize(
    ("compute", "precision"),
    [({}, "bf16"), (GEMM, "bf16"), (GEMM | {"precision": "fp32"}, "fp32"), ({"mode": "timed"}, "fp32")],
)
def test_gemms_use_mixed_precision_unless_the_user_says_otherwise(
    machine: Any, compute: dict[str, str], precision: str
) -> None:
    machine.run(compute=compute)
    assert machine.result()["config"]["compute"]["precision"] == precision


def test_calibrate_has_the_precision_of_a_run(machine: Any) -> None:
    command = (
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
        "isolated",
        "--file",
        ROOT / "configs/models/tiny.yaml",
    )
    for flags, precision in (((), "bf16"), (("--arithmetic", "tf32"), "tf32")):
        machine.call(*command, *flags)
        record = (machine.directory / "out/calibrate/profile.calibration.json").read_text()
        assert f"real work on these ranks in {precision}" in record
    said = machine.call(*command, "--arithmetic", "tf32", status=2, NVIDIA_TF32_OVERRIDE="0")
    assert "--arithmetic tf32: NVIDIA_TF32_OVERRIDE is 0" in said


def test_a_v100_multiplies_in_fp16(machine: Any, v100: dict[str, str]) -> None:
    machine.run(compute=GEMM, ranks=[2], **v100)
    assert machine.result()["config"]["compute"]["precision"] == "fp16"
    assert machine.verified() == {("wfbp", "none")}


@pytest.mark.parametrize("precision", ["tf32", "bf16"])
def test_a_precision_that_the_gpu_lacks_is_rejected_at_once(machine: Any, v100: dict[str, str], precision: str) -> None:
    (line,) = machine.run(compute=GEMM | {"precision": precision}, ranks=[2], status=2, **v100).splitlines()
    assert f"{precision} needs compute capability 8.0" in line and "write 'precision: fp32'" in line
    assert not (machine.directory / "result.json").exists()


def test_nccl_2_19_runs_what_it_has(machine: Any) -> None:
    machine.run(ranks=[2], nccl={"min_ctas": 2, "max_ctas": 4}, graphs=True, PTX_CALLS=".", **OLD_NCCL)
    (case,) = machine.result()["cases"]
    assert case["verified"] and case["communicator"].startswith("NCCL 2.19.3")
    assert (1, "ncclCommInitRankConfig with 2 to 4 CTAs by policy 0") in machine.calls(1)


POLICY = {"register_buffers": True, "cta_policy": "zero"}


@pytest.mark.parametrize("keys", [{"nccl": POLICY}, {"nccl_sweep": [POLICY]}])
def test_a_cta_policy_needs_nccl_2_28(machine: Any, keys: dict[str, Any]) -> None:
    (line,) = machine.run(ranks=[2], status=2, PTX_NCCL_VERSION="22705", **keys).splitlines()
    assert "'cta_policy' needs NCCL 2.28 or later, but this is NCCL 2.27.5: leave it out" in line


def test_a_sweep_keeps_the_settings_that_an_old_nccl_has(machine: Any) -> None:
    said = machine.run(ranks=[2], nccl_sweep=[POLICY, {"max_ctas": 2}], **OLD_NCCL)
    assert said.count("setting 1 of 'nccl_sweep' is left out, because 'cta_policy' needs NCCL 2.28") == 1
    assert [case["sweep"] for case in machine.result()["cases"]] == ["unchanged", "max_ctas=2"]


def test_mixed_precision_is_fp16_on_a_v100(machine: Any, v100: dict[str, str]) -> None:
    machine.run(compute=GEMM | {"precision": "mixed"}, link={"a_us": 20, "gbps": 400, "ranks": 8}, **v100)
    assert machine.result()["cases"][0]["compute"]["precision"] == "fp16"
    assert machine.verified() == {("wfbp", "none")}
