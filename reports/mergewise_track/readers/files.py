# SPDX-License-Identifier: Apache-2.0
"""Finds the files of a side, and recognises each by its content."""

import json
import os
import platform
import re
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import TypeVar

import msgspec

from mergewise_track.cases import Launch, LeftOut, Reading, name_of, printable
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.readers import google_benchmark, hyperfine, nccl_tests, ours

MOST_BYTES = 1 << 30
MEASUREMENTS = "a file of `mergewise run` or `calibrate`, Google Benchmark's or hyperfine's JSON, or nccl-tests' output"
# What our own commands, and profilers, leave beside results.
_BYSTANDER = re.compile(rb'\s*(<[!?]|\{\s*"(displayTimeUnit|traceEvents)")')
# What the program keeps under its time was replaced by the file beside it, and is of another config or cut short.
_OLDER = re.compile(r"(.+)-\d{8}T\d{6}Z(-\d)?\.json")
_COMPANIONS = ("launches.json", "ab.json")
Item = TypeVar("Item")


class _Run(msgspec.Struct):
    started: str = ""  # Of a result, to the second.
    launches: int = 0  # Of launches.json.


def _run_in(file: Path) -> _Run:
    """What is wrong with a file is said when it is read as a launch."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=_Run)
    except (OSError, ValueError, RecursionError, msgspec.DecodeError):
        return _Run()


def _left_over(folder: Path, below: list[str]) -> set[str]:
    """The launches of an earlier `run --launches` that a shorter or interrupted one in its folder did not replace."""
    starts = {name: _run_in(folder / name / "result.json").started
              for name in below if re.fullmatch(r"launch-\d+", name)}
    first, count = starts.get("launch-1", ""), _run_in(folder / "launches.json").launches
    older = {name for name, start in starts.items()
             if start and (start < first or (start == first and 0 < count < int(name.removeprefix("launch-"))))}
    if older:
        print(f"mergewise: note: {printable(str(folder))}: launches that are older than launch-1 are left out: "
              f"{len(older)}", file=sys.stderr)
    return older


def files_of(side: Path) -> list[Path]:
    if not side.exists():
        raise NotMeasured(f"{side} does not exist, so there is nothing to judge: measure it first")
    if not side.is_dir():
        return [side]
    found: list[Path] = []
    seen = {side.resolve()}
    for folder, below, names in os.walk(side, followlinks=True):
        left_over = _left_over(Path(folder), below) if "launches.json" in names else set()
        below[:] = [name for name in below if not name.startswith(".") and name not in left_over
                    and Path(folder, name).resolve() not in seen]
        seen.update(Path(folder, name).resolve() for name in below)
        current = set(names)
        found += [Path(folder, name) for name in names if not name.startswith(".")
                  and not ((older := _OLDER.fullmatch(name)) and f"{older[1]}.json" in current)]
    # A link such as latest.json is no further launch.
    return list({file.resolve(): file for file in sorted(found) if file.is_file()}.values())


def content_of(file: Path) -> bytes:
    """As UTF-8, however it was saved; empty for a file that surely holds no cases."""
    with file.open("rb") as stream:
        head = stream.read(4096)
        encoding = json.detect_encoding(head)
        if b"\0" in head.decode(encoding, "ignore").encode() or _BYSTANDER.match(head):
            return b""
        if file.stat().st_size > MOST_BYTES or len(content := head + stream.read(MOST_BYTES)) > MOST_BYTES:
            raise ValueError("it is larger than 1 GiB, the most that is read; split it")
    return content if encoding == "utf-8" else content.decode(encoding, "replace").encode()


def read_all(side: Path, read: Callable[[bytes, Path], list[Item] | None], expected: str,
             inputs: list[Path]) -> list[Item]:
    """`read` gives None for a file of another kind, which a folder may hold, and throws ValueError for damage.

    The files that it knew are added to `inputs`.
    """
    items: list[Item] = []
    for file in files_of(side):
        try:
            found = read(content_of(file), file)
        except json.JSONDecodeError as error:
            raise BadInput(f"{file}:{error.lineno}:{error.colno}: the JSON is cut off or damaged ({error.msg}); "
                           "make the file again") from None
        except (ValueError, OverflowError, msgspec.DecodeError, RecursionError) as error:
            raise BadInput(f"{file}: {error}") from None
        if found is None and file == side:
            raise BadInput(f"{file}: this is of no known kind, expected {expected}")
        if found is not None:
            items += found
            inputs.append(file)
    if not items:
        raise NotMeasured(f"{side} holds no case, so there is nothing to judge: expected {expected}, with cases")
    return items


def document_in(text: str) -> dict[str, object]:
    """The JSON object in a text, which as a program's output may have other lines around it; empty without one."""
    documents = []
    begin, end = re.compile(r'^[ \t]*(\{)\s*("|\Z)', re.MULTILINE), 0
    while found := begin.search(text, end):
        document, end = json.JSONDecoder().raw_decode(text, found.start(1))
        if document.keys() & {"schema", "benchmarks", "results"}:
            documents.append(document)
    if len(documents) > 1:
        raise ValueError(f"it holds {len(documents)} results, expected one; write each to a file of its own")
    return documents[0] if documents else {}


def _readings_in(content: bytes, file: Path) -> list[Reading] | None:
    if result := ours.clean_result(content):
        return ours.readings(result)
    text = content.decode(errors="replace")
    if nccl_tests.is_table(text):
        return nccl_tests.from_table(text, file.name)
    document = document_in(text)
    if "schema" in document:
        return ours.from_document(document)
    if "benchmarks" in document:
        return google_benchmark.readings(document)
    if "nccl_version" in document:
        return nccl_tests.from_json(document)
    return hyperfine.readings(document) if "results" in document else None


def _checked_readings(content: bytes, file: Path) -> list[Reading] | None:
    readings = _readings_in(content, file)
    for reading in readings or []:
        if reading.value is not None and not 0 <= reading.value < 1e30:
            raise ValueError(f"{name_of(reading.fields)} is {reading.value} {reading.unit}, expected a measured value")
    return readings and [replace(one, value=None, problem="too short to be timed")
                         if one.value is not None and one.value < 1e-30 else one for one in readings]


@cache
def this_host() -> str:
    """By its processor, since a CI's hosts have a new name in every job."""
    info = Path("/proc/cpuinfo")
    found = re.search(r"^model name\s*: (.+)", info.read_text() if info.exists() else "", re.MULTILINE)
    return found[1] if found else platform.machine()


def read_side(side: Path, machine: str | None = None, inputs: list[Path] | None = None,
              left_out: list[LeftOut] | None = None) -> list[Reading]:
    """All readings of a file or folder. `machine` names that of files which name none.

    What gave no readings is added to `left_out`. The result is then empty if every launch died.
    """
    def read(content: bytes, file: Path) -> list[Reading] | None:
        readings = _checked_readings(content, file)
        if readings is None and content and left_out is not None and file.name not in _COMPANIONS:
            left_out.append(LeftOut(Launch(str(file)), "unknown", "it is of no known kind"))
        return readings and [replace(one, launch=Launch(str(file), hosts=tuple(one.software.get("host", "").split())))
                             for one in readings]

    return [reading if reading.machine else replace(reading, machine={"machine": machine or this_host()})
            for reading in read_all(side, read, MEASUREMENTS, [] if inputs is None else inputs)]
