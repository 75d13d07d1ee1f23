# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON of `hyperfine --export-json`, in versions 1 and 2. Its times are in seconds, and it names no CPU."""

import re
from collections import Counter
from dataclasses import replace
from typing import Literal

import msgspec
from msgspec import Struct

from mergewise_track import problems
from mergewise_track.cases import LegacyKey, Measurement, median_of
from mergewise_track.details import Details

# hyperfine subtracts the shell's start from every time, and records 0 if less remains. That start varies by about this.
_RESOLUTION_NS = 1e6


class Command(Struct):
    command: str
    times: list[float] = []
    median: float | None = None
    mean: float | None = None
    exit_codes: list[int | None] = []
    parameters: dict[str, str | int | float] = {}


class Document(Struct):
    results: list[Command]


class Time(Struct):
    value: float
    unit: Literal["second"]


class Run(Struct):
    time_wall_clock: Time
    exit_code: int | None = None  # A process that a signal ended has none.


class Parameter(Struct):
    value: str | int | float


class CommandV2(Struct):
    command: str
    measurements: list[Run]
    name: str | None = None  # Version 1 has it in place of the command.
    parameters: dict[str, Parameter] = {}


class DocumentV2(Struct):
    results: list[CommandV2]


def _commands(raw: dict[str, object]) -> list[Command]:
    """Returns the commands in the form of version 1, so that their series continue."""
    version = raw.get("schema_version", 1)
    if version == 1:
        return msgspec.convert(raw, Document).results
    if version != 2:
        raise ValueError(f"its schema version is {version}, expected the JSON of hyperfine 1 or 2")
    return [
        Command(
            own.name or own.command,
            [run.time_wall_clock.value for run in own.measurements],
            exit_codes=[run.exit_code for run in own.measurements],
            parameters={key: given.value for key, given in own.parameters.items()},
        )
        for own in msgspec.convert(raw, DocumentV2).results
    ]


def _measurement(name: str, command: Command) -> Measurement:
    if codes := [code for code in command.exit_codes if code != 0]:
        return Measurement({"name": name}, None, problem=problems.failed(f"its exit code was {codes[0]}"))
    seconds = command.mean if command.median is None else command.median
    seconds = median_of(name, command.times) if command.times else seconds
    if seconds is None:
        raise ValueError(f"{name} has no times, expected the JSON of hyperfine 1 or 2")
    times = [1e9 * time for time in command.times or [median_of(name, [seconds])]]
    timed = [time for time in times if time >= 1]
    # A time of 0 has no logarithm. A few count as the shortest other run, and many mean that the command is too short.
    resolution = _RESOLUTION_NS if 4 * len(timed) < 3 * len(times) else 0
    floor = resolution or min(timed)
    runs = tuple(max(time, floor) for time in times) if command.times and max(times) < 1e18 else ()
    return Measurement({"name": name}, max(1e9 * seconds, floor), runs=runs, details=Details(resolution=resolution))


def _name(command: Command, with_all: bool = False) -> str:
    """Returns the command, followed by the parameters that do not appear in it, such as those only of `--prepare`."""
    return command.command + "".join(
        f", {key}={value}"
        for key, value in sorted(command.parameters.items())
        if with_all or not re.search(rf"(?<!\d){re.escape(str(value))}(?!\d)", command.command)
    )


def _numbered(names: list[str]) -> list[str]:
    """Numbers repeated names, because one command may be timed twice with different preparations."""
    seen: Counter[str] = Counter()
    found = []
    for name in names:
        seen[name] += 1
        found.append(name + (f" ({seen[name]})" if seen[name] > 1 else ""))
    return found


def measurements(raw: dict[str, object]) -> list[Measurement]:
    commands = _commands(raw)
    counts = Counter(map(_name, commands))
    names = _numbered([_name(command, with_all=counts[_name(command)] > 1) for command in commands])
    legacy_names = _numbered([command.command for command in commands])
    return [
        replace(_measurement(name, command), legacy=None if legacy == name else LegacyKey({"name": legacy}, {}))
        for command, name, legacy in zip(commands, names, legacy_names, strict=True)
    ]
