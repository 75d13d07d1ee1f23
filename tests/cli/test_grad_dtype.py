# SPDX-License-Identifier: Apache-2.0
"""Gradients of 16 bits through every command that measures, over real ranks."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from processes import ROOT, result_of
from strategy_ids import REPLAYABLE

pytestmark = pytest.mark.gated

# Odd numbers of elements, so that groups begin at addresses where no float could.
ELEMENTS = [1001, 1, 0, 7, 5003]
ONCE = {"block": 1, "max": 1}


def model_file(folder: Path, dtype: str) -> Path:
    size = 4 if dtype == "fp32" else 2
    tensors = [{"name": f"t{i}", "bytes": size * count, "backward_us": 20} for i, count in enumerate(ELEMENTS)]
    path = folder / f"{dtype}.model.yaml"
    path.write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": f"in_{dtype}",
                "forward_us": 50,
                "grad_dtype": dtype,
                "tensors": tensors,
            }
        )
    )
    return path


def run(program: Any, folder: Path, *arguments: str, status: int = 0, **keys: Any) -> str:
    """All that it printed; the result is in the folder."""
    folder.mkdir(exist_ok=True)
    config = {"name": "halves", "strategies": ["wfbp"], "ranks": [2], "iterations": ONCE, **keys}
    (folder / "config.yaml").write_text(json.dumps(config))
    done = program.run("run", folder / "config.yaml", "--out", folder, *arguments)
    assert done.returncode == status, done.stderr
    return str(done.stdout + done.stderr)


def files(folder: Path, *dtypes: str) -> list[dict[str, str]]:
    return [{"file": str(model_file(folder, dtype))} for dtype in dtypes]


def python(*arguments: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", *map(str, arguments)],
        cwd=ROOT / "reports",
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )


@pytest.mark.parametrize(
    ("dtype", "keys"),
    [
        ("bf16", {"accumulation": 2, "link": {"a_us": 10, "gbps": 10}}),
        ("fp16", {"buffers": "copy"}),
    ],
)
def test_every_strategy_is_verified(program: Any, tmp_path: Path, dtype: str, keys: dict[str, Any]) -> None:
    output = run(program, tmp_path, workloads=files(tmp_path, dtype), strategies=sorted(REPLAYABLE), ranks=[3], **keys)
    result = result_of(tmp_path)
    assert {case["strategy"] for case in result["cases"] if case["verified"]} == REPLAYABLE
    assert {(case["workload"]["grad_dtype"], case["workload"]["bytes"]) for case in result["cases"]} == {
        (dtype, 2 * sum(ELEMENTS))
    }
    assert {part["grad_dtype"] for part in (result["config"], *result["profiles"].values())} == {dtype}
    assert f"batch 1, {dtype} gradients, 3 ranks" in output


def test_all_compressors_are_those_that_save_something(program: Any, tmp_path: Path) -> None:
    run(program, tmp_path, "--compressor", "all", workloads=files(tmp_path, "bf16"), strategies=["single"])
    cases = {case["compressor"]: case for case in result_of(tmp_path)["cases"] if case["verified"]}
    listed = {entry["id"] for entry in program.json("list", "compressors", "--format", "json")["compressors"]}
    assert set(cases) == listed - {"none", "fp16", "bf16"}
    signs, count = cases["ef_signsgd"]["compression"], sum(ELEMENTS)
    assert (signs["dense_bytes"], signs["memory_bytes"]) == (2 * count, 4 * count)
    assert signs["message_bytes"] == signs["planned_bytes"]


def test_the_flag_beats_the_config_which_beats_the_file(program: Any, tmp_path: Path) -> None:
    for arguments, dtype, size in (([], "fp32", 4), (["--grad-dtype", "FP16"], "fp16", 2)):
        run(program, tmp_path, *arguments, workloads=files(tmp_path, "bf16"), grad_dtype="fp32", ranks=[1])
        (case,) = result_of(tmp_path)["cases"]
        assert (case["workload"].get("grad_dtype", "fp32"), case["workload"]["bytes"]) == (dtype, size * sum(ELEMENTS))


def test_what_cannot_be_run_is_refused_in_one_sentence(program: Any, tmp_path: Path) -> None:
    said = run(program, tmp_path, workloads=files(tmp_path, "fp32", "bf16"), status=2)
    assert "expected one type in a run: set `grad_dtype`" in said and said.count("\n") == 1
    said = run(program, tmp_path, workloads=files(tmp_path, "bf16"), compressors=["fp16"], status=2)
    assert "compressor 'fp16' saves nothing of bf16 gradients" in said and said.count("\n") == 1
    for arguments, words in ((["fp16", "--compressor", "fp16"], "saves nothing"), (["fp8"], "bf16")):
        done = program.run("calibrate", "--out", tmp_path / "profile.json", "--grad-dtype", *arguments)
        assert done.returncode == 2 and words in done.stderr


def test_a_calibrated_profile_keeps_its_type(program: Any, tmp_path: Path) -> None:
    profile = tmp_path / "profile.json"
    record = program.json(
        "calibrate",
        "--file",
        model_file(tmp_path, "fp32"),
        "--grad-dtype",
        "bf16",
        "--ranks",
        2,
        "--largest",
        8,
        "--variants",
        "back_to_back",
        "--collectives",
        "all_reduce",
        "--budget",
        "4s",
        "--out",
        profile,
        "--format",
        "json",
    )
    written = json.loads(profile.read_text())
    assert record["grad_dtype"] == written["grad_dtype"] == "bf16"
    assert [tensor["bytes"] for tensor in written["tensors"]] == [2 * count for count in ELEMENTS]
    workloads = [{"profile": str(profile)}]
    assert "bf16 gradients, 2 ranks" in run(program, tmp_path, workloads=workloads)
    assert "its costs are those of bf16 gradients" in run(program, tmp_path, workloads=workloads, grad_dtype="fp16")


def test_recommend_measures_in_the_type(program: Any, tmp_path: Path) -> None:
    done = program.run(
        "recommend",
        "--file",
        model_file(tmp_path, "fp32"),
        "--grad-dtype",
        "fp16",
        "--ranks",
        2,
        "--budget",
        "10s",
        "--out",
        tmp_path,
    )
    assert done.returncode == 0, done.stderr
    assert json.loads((tmp_path / "profile.json").read_text())["grad_dtype"] == "fp16"
    assert {case["workload"]["grad_dtype"] for case in result_of(tmp_path)["cases"] if case["verified"]} == {"fp16"}


def test_a_described_model_keeps_its_type(program: Any, tmp_path: Path) -> None:
    file = tmp_path / "model.yaml"
    file.write_text(program.run("describe", "resnet18", "--grad-dtype", "bf16", "--format", "yaml").stdout)
    assert "11689512 parameters (22.3 MiB of bf16 gradients)" in program.run("describe", file).stdout


@pytest.mark.slow
def test_the_report_names_the_type_and_compare_tells_types_apart(program: Any, tmp_path: Path) -> None:
    for dtype in ("fp32", "bf16"):
        run(program, tmp_path / dtype, workloads=files(tmp_path, "fp32"), grad_dtype=dtype)
    page = tmp_path / "report.html"
    assert python("mergewise_report", "html", tmp_path / "bf16/result.json", "-o", page).returncode == 0
    assert "5 gradient tensors of 11.7 KiB in bf16" in page.read_text().replace("\u00a0", " ")
    sides = ("compare", tmp_path / "fp32", tmp_path / "bf16")
    apart = program.run(*sides)
    assert apart.returncode == 1 and "2 missing" in apart.stdout and "batch 1, bf16 gradients" in apart.stdout
    assert "fp32 -> bf16 gradients" in program.run(*sides, "--match", "grad_dtype=fp32:bf16").stdout
