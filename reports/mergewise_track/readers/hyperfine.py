# SPDX-License-Identifier: Apache-2.0
"""The JSON of `hyperfine --export-json`, which counts seconds and names no machine."""

from collections import Counter

import msgspec
from msgspec import Struct

from mergewise_track.cases import Reading, median_of


class Command(Struct):
    command: str
    times: list[float] = []
    median: float | None = None
    mean: float | None = None
    exit_codes: list[int | None] = []


class Document(Struct):
    results: list[Command]


def _reading(name: str, command: Command) -> Reading:
    if codes := [code for code in command.exit_codes if code != 0]:
        return Reading({"name": name}, None, problem=f"failed: its exit code was {codes[0]}")
    seconds = median_of(name, command.times) if command.times else command.median or command.mean
    if seconds is None:
        raise ValueError(f"{name} has no times, expected the JSON of hyperfine 1")
    # Subtracting the shell's start can leave runs of no time, which have no logarithm.
    runs = tuple(1e9 * time for time in command.times) if all(1e-9 < time < 1e9 for time in command.times) else ()
    return Reading({"name": name}, 1e9 * seconds, runs=runs)


def readings(raw: dict[str, object]) -> list[Reading]:
    found = []
    seen: Counter[str] = Counter()
    for command in msgspec.convert(raw, Document).results:
        # One command may be timed twice, with different preparations.
        seen[command.command] += 1
        number = seen[command.command]
        found.append(_reading(command.command + (f" ({number})" if number > 1 else ""), command))
    return found
