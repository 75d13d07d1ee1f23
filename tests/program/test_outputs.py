# SPDX-License-Identifier: Apache-2.0
"""What is on the disk already is not lost to a command's output."""

import shutil
import subprocess
import sys

import pytest
from processes import ROOT


@pytest.mark.parametrize(("source", "command"), [
    ("tests/golden/planner/edge_ddp_cap.json", "plan --strategy wfbp --profile link.json --output result.json"),
    ("configs/models/tiny.yaml", "calibrate --file link.yaml --out result.json"),
    ("configs/models/tiny.yaml", "recommend --file link.yaml --out ."),
    ("configs/quickstart.yaml", "run link.yaml --out ."),
    ("configs/simulate.yaml", "simulate link.yaml --out ."),
    ("tests/golden/d3b4bf1/result.json", "html link.json -o result.json")])
def test_an_output_never_replaces_its_input(program, tmp_path, monkeypatch, source, command):
    shutil.copy(ROOT / source, tmp_path / "result.json")
    (tmp_path / f"link{(ROOT / source).suffix}").symlink_to("result.json")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "reports"))
    start = [sys.executable, "-m", "mergewise_report"] if command.startswith("html") else [program.path]
    done = subprocess.run([*start, *command.split()], cwd=tmp_path, capture_output=True, text=True, timeout=60,
                          check=False)
    assert done.returncode == 2 and "is the file to read" in done.stderr, done.stderr
    assert (tmp_path / "result.json").read_bytes() == (ROOT / source).read_bytes()
