# SPDX-License-Identifier: Apache-2.0
"""ci/compression_steps.sh comes to its tables, whatever the times are, and the experiment reads its file."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parent))  # for test_cluster.py, whatever pytest's import mode

from test_cluster import needs_namespaces  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = ROOT / "ci/compression_steps.sh"


def measure(out, *arguments):
    done = subprocess.run(
        [SCRIPT, *arguments, "--rounds", "1", "--block-ms", "1"],
        capture_output=True,
        text=True,
        env={**os.environ, "RATES": "10gbit", "OUT": str(out)},
        timeout=900,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.nightly
@needs_namespaces
def test_every_contender_gets_a_row(tmp_path):
    table = measure(tmp_path, "resnet")
    row = r"^\| .* \| \d+ \| \d+ to \d+ \| [\d.]+ \| \d+ \| [\d.]+ \|$"
    assert len(re.findall(row, table, re.MULTILINE)) == 16
    assert re.search(r"^\| `torch.topk`, layer by layer .* 62 \| [\d.]+ \|$", table, re.MULTILINE)


@pytest.mark.nightly
@needs_namespaces
def test_chosen_variants_are_compared_with_the_first(tmp_path):
    table = measure(tmp_path, "resnet", "--variant", "compact", "--variant", "topk")
    assert table.count("\n| ") == 3 and "| of `topk`, DDP's buckets |" in table
    assert re.search(r"A step of compact `topk`, DDP's buckets takes [\d.]+ of `topk`, DDP's buckets", table)


@pytest.mark.nightly
@needs_namespaces
def test_the_experiment_reads_the_step_times(tmp_path):
    (tmp_path / "text").write_text("The ranks merge their gradients. " * 400)
    chosen = ["--task", "text", "--optimizer", "adamw", "--text", tmp_path / "text"]
    measure(tmp_path, "convergence", *chosen)
    python = os.environ.get("MERGEWISE_NEW_TORCH_PYTHON", ROOT / ".venv-torch/bin/python")
    done = subprocess.run(
        [
            python,
            "-m",
            "mergewise_torch.convergence",
            *chosen,
            "--steps",
            "10",
            "--out",
            tmp_path,
            "--step-times",
            tmp_path / "step-times-10gbit.json",
        ],
        capture_output=True,
        text=True,
        env={**os.environ, "PYTHONPATH": str(ROOT / "reports")},
        timeout=900,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert "At 10 Gbit/s, " in done.stdout and done.stdout.count(" ms) |") == 10


def test_a_wrong_part_gets_the_usage():
    done = subprocess.run([SCRIPT, "vgg"], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "resnet|convergence" in done.stderr
