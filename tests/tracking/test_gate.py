# SPDX-License-Identifier: Apache-2.0
"""Tests ci/exact.sh, which checks that no plan or prediction of Mergewise has changed."""

import shutil
import subprocess
from pathlib import Path

import pytest
from samples import ROOT

pytestmark = pytest.mark.gated


def test_plans_and_predictions_are_the_accepted_ones():
    done = subprocess.run([ROOT / "ci/exact.sh"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_accepting_says_what_it_changes(monkeypatch):
    for directory in ("ci", "configs", "tests/golden/exact"):
        shutil.copytree(ROOT / directory, directory)
    monkeypatch.setenv("MERGEWISE_PROGRAM", "mergewise")
    golden = Path("tests/golden/exact/simulate.json")
    golden.write_text(golden.read_text().replace("[2,17,29,", "[2,15,29,", 1))
    said = subprocess.check_output(["ci/accept.sh"], text=True)
    assert "moved by 2 tensors" in said and "accepted the above" in said
    assert "[2,15,29," not in golden.read_text()
