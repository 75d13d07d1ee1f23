# SPDX-License-Identifier: Apache-2.0
"""Keeps each finished run in a file of its own, so that an interrupted experiment resumes."""

import dataclasses
import hashlib
import json
import sys
from pathlib import Path

from mergewise_torch.atomic_file import atomic_write
from mergewise_torch.convergence.errors import InputError
from mergewise_torch.convergence.training import Run

# Increment this when a change alters the result of a run, so that older runs are not mixed in.
FORMAT = "mergewise/convergence-run/1"


def write(path: Path, text: str) -> None:
    """Writes the file atomically. Raises InputError if that fails."""
    try:
        with atomic_write(path) as stream:
            stream.write(text.encode("utf-8", "replace"))
    except OSError as error:
        raise InputError(f"{path}: cannot be written: {error.strerror or error}") from None


class Store:
    def __init__(self, directory: Path) -> None:
        self.directory = directory / "runs"
        try:
            self.directory.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise InputError(f"--out {directory}: expected a writable directory: {error.strerror or error}") from None

    def _path(self, settings: dict[str, object]) -> Path:
        digest = hashlib.sha256(json.dumps([FORMAT, settings], sort_keys=True).encode()).hexdigest()
        return self.directory / f"{digest[:20]}.json"

    def get(self, settings: dict[str, object]) -> Run | None:
        path = self._path(settings)
        try:
            saved = json.loads(path.read_bytes())["run"]
            points = [(int(step), float(loss)) for step, loss in zip(saved["steps"], saved["losses"], strict=True)]
            accuracy = None if saved["accuracy"] is None else float(saved["accuracy"])
            if accuracy is not None and points[-1][0] != settings["steps"]:
                raise ValueError("the run ends early")
            return Run(
                [step for step, _ in points], [loss for _, loss in points], accuracy, float(saved["cpu_seconds"])
            )
        except FileNotFoundError:
            return None
        except (OSError, ValueError, LookupError, TypeError):
            print(f"{path}: is damaged, so its run is repeated", file=sys.stderr)
            return None

    def put(self, settings: dict[str, object], run: Run) -> None:
        saved = {"format": FORMAT, "settings": settings, "run": dataclasses.asdict(run)}
        write(self._path(settings), json.dumps(saved))
