# SPDX-License-Identifier: Apache-2.0
"""Manages the output directory of `mergewise ab`, from which an interrupted comparison can resume.

base/NN and new/NN hold the files of each run, logs/ holds their output, and unfinished/ holds failed runs. ab.json
stores the order of the runs and the progress.
"""

import fcntl
import os
import random
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec
from mergewise_report.outputs import write_atomically
from msgspec import Struct

from mergewise_track import sequential_testing
from mergewise_track.errors import BadInput

SIDES = ("base", "new")
_OWN = (*SIDES, "logs", "unfinished", "ab.json")


class State(Struct, tag_field="schema", tag="mergewise/ab/1"):
    commands: dict[str, str]
    seed: int
    order: list[str]  # The side of every run that may be needed, two for each pair.
    threshold: float = 0.05
    match: list[str] = []
    seconds: list[float] = []  # The durations of the finished runs.


@contextmanager
def locked_directory(directory: Path) -> Iterator[None]:
    """Creates and locks the directory. Raises BadInput if another `mergewise ab` is using it."""
    directory.mkdir(parents=True, exist_ok=True)
    lock = os.open(directory, os.O_RDONLY)
    try:
        with suppress(OSError):  # Some cluster file systems have no locks.
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise BadInput(f"another `mergewise ab` is using {directory}: choose another --out") from None
        yield
    finally:
        os.close(lock)


def set_aside(paths: list[Path], directory: Path, prefix: str) -> Path:
    """Moves the paths that exist into a new subdirectory of `directory`, and returns that subdirectory."""
    directory.mkdir(exist_ok=True)
    place = Path(tempfile.mkdtemp(prefix=prefix, dir=directory))
    place.chmod(directory.stat().st_mode)
    for path in filter(Path.exists, paths):
        path.rename(place / path.name)
    return place


def begin(directory: Path, commands: dict[str, str], seed: int) -> State:
    """Moves the files of an earlier comparison aside, and returns a new state with a random order of runs."""
    taken = [directory / name for name in _OWN if (directory / name).exists()]
    if directory / "ab.json" in taken:
        older = set_aside(taken, directory, time.strftime("older-%Y%m%dT%H%M%SZ-", time.gmtime()))
        print(f"mergewise: note: the earlier runs were moved to {older}", file=sys.stderr)
    elif taken:
        raise BadInput(f"{taken[0]} exists and was not written by `mergewise ab`: choose another --out")
    draws = random.Random(seed)
    # Each side goes first in one of every two pairs, so that the order cannot favour a side by chance.
    order = [
        side
        for _ in range(0, sequential_testing.CONFIRMED, 2)
        for pair in draws.sample([SIDES, SIDES[::-1]], 2)
        for side in pair
    ]
    return State(commands, seed, order)


def load(directory: Path) -> State:
    try:
        return msgspec.json.decode((directory / "ab.json").read_bytes(), type=State)
    except msgspec.DecodeError as error:
        raise BadInput(f"{directory / 'ab.json'}: {error}; begin again without --resume") from None


def save(directory: Path, state: State) -> None:
    write_atomically(directory / "ab.json", msgspec.json.format(msgspec.json.encode(state)))
