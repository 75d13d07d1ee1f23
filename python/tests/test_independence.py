# SPDX-License-Identifier: Apache-2.0
"""Runs copies of mergewise_torch and mergewise_export in a Python that has no other package of ours."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

PYTHON = Path(__file__).resolve().parents[1]


def run_copy(directory, package, *arguments):
    shutil.copytree(PYTHON / package, directory / package, symlinks=True, ignore=shutil.ignore_patterns("__pycache__"))
    return subprocess.run(
        [sys.executable, "-BES", *arguments], cwd=directory, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize(
    ("words", "code", "said"),
    [
        ("--help", 0, "--model MODULE:FACTORY"),
        ("--model my:build", 2, "required: --batch"),
        ("--model my:build --batch 2", 2, "mergewise: "),
    ],
)
def test_a_copy_of_the_exporter_answers_on_the_command_line(tmp_path, words, code, said):
    done = run_copy(tmp_path, "mergewise_export", "-m", "mergewise_export", *words.split())
    assert done.returncode == code and said in done.stdout + done.stderr, done.stderr


def test_a_copy_of_the_training_library_can_be_imported(tmp_path):
    done = run_copy(tmp_path, "mergewise_torch", "-c", "from mergewise_torch import load_plan, tune")
    assert done.returncode == 0, done.stderr
