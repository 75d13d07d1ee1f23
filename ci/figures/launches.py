# SPDX-License-Identifier: Apache-2.0
"""Runs a config in several launches on idle cores. Finished launches are kept, so a step can be continued."""

import json
import shutil
from collections.abc import Sequence
from pathlib import Path

from cluster_runs import on_hosts
from figure_runs import PROGRAM, Json, RunRejected, idle_cores, output_of


def measure(command: Sequence[object], count: int, directory: Path, record: Json) -> None:
    """Leaves launch-N/result.json in `directory`. The record says whether any launch ran next to other work."""
    commit = json.loads(output_of(PROGRAM, "version", "--json"))["git_revision"]
    check_kept_launches(directory, commit, record["machine"]["cpu"])
    for number in range(1, count + 1):
        launch = directory / f"launch-{number}"
        if launch.is_dir():
            print(f"figures: keeping {launch}; remove it to measure it again", flush=True)
        else:
            _launch(command, launch, record["busy"])
        _check_trust(directory)
    conditions = [json.loads(file.read_text()) for file in sorted(directory.glob("launch-*/conditions.json"))]
    record["busy"] = record["busy"] or any(launch["busy"] for launch in conditions)


def check_kept_launches(directory: Path, commit: str, cpu: str) -> None:
    """`mergewise rank` pools only the launches of one commit, which it would say only after hours of measuring.

    The pages name this machine's processor for all launches.
    """
    for file in sorted(directory.glob("launch-*/result.json")):
        environment = json.loads(file.read_text())["environment"]
        if (kept := environment["mergewise"]["git_revision"]) != commit:
            raise RunRejected(
                f"{file.parent} was measured with the commit {kept}, expected the built {commit}: "
                "remove that launch, or build its commit and pass --no-build"
            )
        if (kept := environment["processor"]["model"]) and not cpu.startswith(kept):
            raise RunRejected(
                f"{file.parent} was measured on {kept}, expected this machine's {cpu}: remove that launch"
            )


def _check_trust(directory: Path) -> None:
    """Every launch in `directory` gets published, also one that this step did not ask for."""
    for file in sorted(directory.glob("launch-*/result.json")):
        if (trust := json.loads(file.read_text())["trust"])["level"] == "distrusted":
            raise RunRejected(f"{file.parent} was disturbed ({trust['text']}): remove it, and repeat this step")


def _launch(command: Sequence[object], directory: Path, busy: bool) -> None:
    """A launch gets its name only when it is whole, so that a stopped one is never taken for finished."""
    running = directory.with_name("running")
    shutil.rmtree(running, ignore_errors=True)
    with idle_cores(busy):
        on_hosts(*command, "--no-report", "--out", running)
        (running / "conditions.json").write_text(json.dumps({"busy": busy}))
    running.rename(directory)
