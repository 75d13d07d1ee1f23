# SPDX-License-Identifier: Apache-2.0
"""Real layers on a modeled network are corrected to one speed, and a ratio is that of the timed steps."""

import csv
import io
import json
from pathlib import Path
from statistics import median
from typing import Any

import pytest
from page_text import page_of
from processes import result_of
from schemas import validator

pytestmark = pytest.mark.gated

JOB = {
    "name": "small",
    "workloads": [{"model": "resnet18", "batch": 1, "image_size": 64}],
    "strategies": ["single", "ddp"],
    "compute": {"mode": "gemm"},
    "iterations": {"block": 1, "max": 5},
}
NAMED = {"ranks": [1, 4, 16], "link": {"clusters": ["ethernet_10g", "ethernet_25g"]}}


def run(program: Any, directory: Path, **keys: Any) -> dict[str, Any]:
    config = directory / "job.yaml"
    config.write_text(json.dumps(JOB | keys))
    done = program.run("run", config, "-o", directory / "out")
    assert done.returncode == 0, done.stderr
    return dict(result_of(directory / "out"))


def test_a_scaling_run_has_one_speed_and_one_set_of_layer_times(program: Any, tmp_path: Path) -> None:
    result = run(program, tmp_path, **NAMED)
    validator("result").validate(result)
    cases, verdict = result["cases"], result["verdict"]
    (speed,) = {case["corrected"]["compute_alone_ns"] for case in cases}
    assert len({json.dumps(profile["tensors"]) for profile in result["profiles"].values()}) == 1
    for case, row in zip(cases, verdict["rows"], strict=True):
        assert case["summary"]["median_ns"] == median(case["samples_ns"])
        assert len(case["forward_samples_ns"]) == len(case["compute_alone_forward_ns"]) == 5
        assert "few_samples" not in case["flags"]
        assert row["efficiency"]["value"] in (None, pytest.approx(speed / case["corrected"]["step_ns"]))

    # The machine was half as fast during the last case.
    last = cases[-1]
    for key in ("samples_ns", "forward_samples_ns"):
        last[key] = [2 * time for time in last[key]]
    last["summary"]["median_ns"] *= 2
    for launch, own in (("launch-1", result_of(tmp_path / "out")), ("launch-2", result | {"run_id": "other"})):
        (tmp_path / launch).mkdir()
        (tmp_path / launch / "result.json").write_text(json.dumps(own))
    said = "The steps are corrected to one speed of the machine, at which compute alone takes"
    for form in ("table", "markdown"):
        assert said in program.run("rank", tmp_path, "--format", form, COLUMNS="400").stdout
    assert said in page_of(tmp_path / "launches.json")
    rows = csv.DictReader(io.StringIO(program.run("rank", tmp_path, "--format", "csv").stdout))
    assert len({float(row["corrected_to_compute_alone_ns"]) for row in rows}) == 1


def test_a_ratio_is_that_of_the_timed_steps_which_are_corrected_too(program: Any, tmp_path: Path) -> None:
    workloads = [JOB["workloads"][0] | {"comm_ratio": 2}]
    result = run(program, tmp_path, workloads=workloads, ranks=[2], min_backward="5ms", link={"a_us": 50, "gbps": 10})
    single = result["cases"][0]
    passes = zip(single["compute_alone_rounds_ns"], single["compute_alone_forward_ns"], strict=True)
    backward = median(step - forward for step, forward in passes)
    assert single["workload"]["comm_ratio"] == pytest.approx(single["breakdown"]["busy_ns"] / backward)
    assert all("corrected" in case and "few_samples" not in case["flags"] for case in result["cases"])
    row = result["verdict"]["rows"][0]
    assert row["raw_comm_ratios"] == [single["workload"]["comm_ratio"]] * 2
    assert row["step_ns"] == single["corrected"]["step_ns"]
    validator("result").validate(result)


def test_a_real_link_is_not_corrected(program: Any, tmp_path: Path) -> None:
    assert not any("corrected" in case for case in run(program, tmp_path, ranks=[2])["cases"])


def test_each_size_of_job_has_its_own_cost_of_decoding(program: Any, tmp_path: Path) -> None:
    result = run(program, tmp_path, **NAMED | {"ranks": [2, 256]}, strategies=["single"], compressors=["ef_signsgd"])
    points = {
        one["profile"].split("/")[2]: one["points"]
        for one in result["calibrations"]
        if one["collective"] == "decompress ef_signsgd"
    }
    assert points["2 ranks"] != points["256 ranks"]
    assert {case["status"] for case in result["cases"]} == {"ok"}
