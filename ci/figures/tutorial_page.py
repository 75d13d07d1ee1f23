# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/tutorial.md as the page has them, for its test and for ci/figures.sh."""

import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/tutorial.md"
# The section before it installs; `installation` stands in for that with this checkout's build.
FIRST_SECTION = "\n## 2. "
TIMEOUT_S = 600
_FILE = re.compile(r"as `([\w.]+)`:\n\n```\w+\n(.*?)```", re.DOTALL)
_STEP = re.compile(r"```sh\n([^`]*)```(?:\n\n```text\n(.*?)```)?", re.DOTALL)
_LAUNCHER_VARIABLES = ("RANK", "WORLD_SIZE", "LOCAL_RANK", "MASTER_", "OMPI_", "PMI", "SLURM_")


class StepFailed(Exception):
    pass


@dataclass(frozen=True)
class Step:
    command: str
    shown: str | None  # the output on the page


def steps_of(page: str) -> list[Step]:
    return [Step(found[1], found[2]) for found in _STEP.finditer(page, page.index(FIRST_SECTION))]


def with_outputs(page: str, outputs: Mapping[str, str]) -> str:
    """The page with the output of each command replaced. A command without one keeps what it has."""

    def replaced(found: re.Match[str]) -> str:
        printed = outputs.get(found[1], found[2])
        return found[0] if found[2] is None else f"```sh\n{found[1]}```\n\n```text\n{printed}```"

    start = page.index(FIRST_SECTION)
    return page[:start] + _STEP.sub(replaced, page[start:])


def save_files(page: str, directory: Path) -> None:
    for name, text in _FILE.findall(page):
        (directory / name).write_text(text)


def installation(directory: Path, program: Path, torch_python: str) -> dict[str, str]:
    """An environment with the commands that the tutorial installs, and a cache of its own."""
    commands = {
        "mergewise": [str(program.absolute())],
        "mergewise-report": [sys.executable, "-m", "mergewise_report"],
        "mergewise-export": [torch_python, "-m", "mergewise_export"],
    }
    (directory / "bin").mkdir(exist_ok=True)
    for name, words in commands.items():
        (directory / "bin" / name).write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        (directory / "bin" / name).chmod(0o755)
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(_LAUNCHER_VARIABLES)}
    return {
        **inherited,
        "PATH": f"{directory / 'bin'}:{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT / "reports"),
        "MERGEWISE_PROGRAM": str(program.absolute()),
        "MERGEWISE_REPORT": "on",
        "MERGEWISE_CACHE": str(directory / ".cache/mergewise"),
    }


def run(command: str, directory: Path, environment: Mapping[str, str]) -> str:
    """The output to show: standard error, which has the progress, only where nothing else was printed."""
    with subprocess.Popen(
        ["bash", "-e", "-c", command],
        cwd=directory,
        env=environment,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as process:
        try:
            printed, errors = process.communicate(timeout=TIMEOUT_S)
        except (subprocess.TimeoutExpired, KeyboardInterrupt):
            os.killpg(process.pid, signal.SIGTERM)
            raise
    if process.returncode != 0:
        raise StepFailed(f"`{command.strip()}` exited with {process.returncode}:\n{printed}{errors}")
    text = (printed or errors).replace(f"{directory}/.cache", "~/.cache").replace(f"{directory}/", "")
    return "".join(line.rstrip() + "\n" for line in text.strip("\n").splitlines())
