# SPDX-License-Identifier: Apache-2.0
"""Results of a real H200 are judged by what they measured, although the build that made them was kinder."""

import json
import lzma
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT

pytestmark = pytest.mark.gated


def outputs_of(program: Any, name: str, directory: Path) -> tuple[str, str]:
    """Returns the words of the screen and of the page."""
    file = directory / "result.json"
    file.write_bytes(lzma.decompress((ROOT / f"tests/golden/h200/{name}.json.xz").read_bytes()))
    done = program.run("report", file, "--format", "summary")
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split()), page_of(file)


@pytest.mark.parametrize("name", ["scaling", "caps_25"])
def test_a_run_that_measured_the_host_is_distrusted(program: Any, tmp_path: Path, name: str) -> None:
    for output in outputs_of(program, name, tmp_path):
        assert "Do not trust" in output and "measured the host instead of the GPU" in output
        assert "graphs: true" not in output and "too fast for merging" not in output


def test_a_run_that_measured_the_gpu_stays_trusted(program: Any, tmp_path: Path) -> None:
    for output in outputs_of(program, "caps_400", tmp_path):
        assert "Do not trust" not in output and "waited for its host" not in output
        assert "clocks were lowered" not in output and "GPU throttled" not in output


def test_jobs_name_their_batches_where_these_differ(program: Any, tmp_path: Path) -> None:
    screen, _ = outputs_of(program, "caps_25", tmp_path)
    assert "at batch 64 for densenet121 and 256 for resnet50" in screen


def test_an_efficiency_says_what_it_divides(program: Any, tmp_path: Path) -> None:
    screen, _ = outputs_of(program, "scaling", tmp_path)
    assert "the uncompressed step without communication, divided by this step" in screen


def test_simulate_predicts_most_eager_steps_within_a_fifth(program: Any, tmp_path: Path) -> None:
    errors = []
    for job in json.loads((ROOT / "docs/measurements/h200/pytorch_steps.json").read_text()):
        if job["model"] == "resnet50" and not job["channels_last"]:
            continue  # Only that layout is modeled.
        length = ("--sequence-length", job["sequence"]) if job["sequence"] else ()
        model = ("--model", job["model"], "--batch", job["batch"], *length, "--arithmetic", "bf16")
        alone = ("--gpu", "h200", "--ranks", 1, "--strategy", "ddp", "--compressor", "none")
        (case,) = program.json("simulate", *model, *alone, "--json", "-o", tmp_path)["cases"]
        errors.append(case["predicted_ns"] / 1e6 / job["step_ms"] - 1)
    assert len(errors) == 14 and sum(abs(error) <= 0.2 for error in errors) >= 12
