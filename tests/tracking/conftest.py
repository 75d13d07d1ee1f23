# SPDX-License-Identifier: Apache-2.0
"""Provides fixtures that call `compare`, `ab` and `history` in the test's own process, in an empty directory."""

import json
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / directory) for directory in ("reports", "tests/tracking", "tests/support")]

from mergewise_track.cli import main  # noqa: E402
from needs import BUILD  # noqa: E402


@dataclass
class Done:
    code: int
    out: str
    err: str

    @property
    def cases(self):
        return {case["name"]: case for case in json.loads(self.out)["cases"]}

    @property
    def verdicts(self):
        return {name: case["verdict"] for name, case in self.cases.items()}


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "MERGEWISE_HISTORY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "reports"))
    monkeypatch.setenv("MERGEWISE_REPORT", "off")
    monkeypatch.setenv("PATH", str(BUILD / "bin"), prepend=":")


@pytest.fixture
def mergewise(capsys):
    def call(words, *more):
        done = Done(main([*words.split(), *map(str, more)]), *capsys.readouterr())
        assert "Traceback" not in done.err
        return done

    return call
