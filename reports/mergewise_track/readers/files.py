# SPDX-License-Identifier: Apache-2.0
"""Finds the files of one side of a comparison, detects each file's format from its content, and reads it."""

import json
import os
import platform
import re
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import TypeVar

import msgspec
from mergewise_report import bare_results

from mergewise_track.cases import (
    ExcludedRun,
    LegacyKey,
    Measurement,
    Run,
    escape_ci_commands,
    name_of,
    printable,
)
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.problems import TOO_SHORT
from mergewise_track.readers import (
    google_benchmark,
    hyperfine,
    launches,
    listed_launches,
    log_lines,
    mergewise_json,
    nccl_json,
    nccl_log,
    nccl_tests,
    nvbench,
    pytest_benchmark,
)
from mergewise_track.readers.content import Content, content_of
from mergewise_track.readers.launches import FinishedRun
from mergewise_track.readers.nccl_run import NcclRun

MEASUREMENTS = (
    "a file of `mergewise run` or `calibrate`, the JSON of Google Benchmark, NVBench, "
    "pytest-benchmark or hyperfine, or nccl-tests' output"
)
_TIMESTAMP = r"-\d{8}T\d{6}Z"
# A reused directory keeps the files of its earlier runs under these names.
_OLDER = re.compile(rf"(.+){_TIMESTAMP}(-\d)?\.json")
# The advice saves such plans next to its result. They are no cases of the benchmark.
_ADVISED_PLAN = re.compile(r"plan-[0-9a-f]{8}\.json")
_COMPANION_NAMES = re.compile(
    rf"(launches|bucket_caps)({_TIMESTAMP}(-\d+)?)?\.json|ab\.json|.*\.(html|svg|png|pdf|csv|md|xml|ya?ml|db|tex)"
)
_TRACE = re.compile(rb'\s*\{\s*"(displayTimeUnit|traceEvents)')
Item = TypeVar("Item")


def _note(left_out: list[ExcludedRun]) -> None:
    older = Counter(str(Path(run.launch.file).parent) for run in left_out if run.kind == "older")
    notes = [
        f"{directory}: runs that are older than the first launch are left out: {count}"
        for directory, count in older.items()
    ]
    for note in notes + [f"left out {run}" for run in left_out if run.kind != "older"]:
        print(f"mergewise: note: {escape_ci_commands(printable(note))}", file=sys.stderr)


def _stale_runs(directory: Path, below: list[str], left_out: list[ExcludedRun] | None) -> set[str]:
    found = listed_launches.strangers(directory, below)
    if left_out is None:
        _note(found)
    else:
        left_out += found
    return {Path(run.launch.file).name for run in found}


def files_of(side: Path, left_out: list[ExcludedRun] | None = None) -> list[Path]:
    if not side.exists():
        raise NotMeasured(f"{side} does not exist, so there is nothing to judge: measure it first")
    if not side.is_dir():
        return [side]
    found: list[Path] = []
    seen = {side.resolve()}
    for directory, below, names in os.walk(side, followlinks=True):
        stale = _stale_runs(Path(directory), below, left_out)
        below[:] = [
            name
            for name in below
            if not name.startswith(".") and name not in stale and Path(directory, name).resolve() not in seen
        ]
        seen.update(Path(directory, name).resolve() for name in below)
        current = set(names)
        found += [
            Path(directory, name)
            for name in names
            if not name.startswith(".")
            and not (_ADVISED_PLAN.fullmatch(name) and "result.json" in current)
            and not ((older := _OLDER.fullmatch(name)) and f"{older[1]}.json" in current)
        ]
    # A symlink such as latest.json is not an additional run.
    return list({file.resolve(): file for file in sorted(found) if file.is_file()}.values())


def _is_companion(file: Path) -> bool:
    """Whether a file without cases is one that Mergewise itself writes next to its results, such as a report."""
    if _COMPANION_NAMES.fullmatch(file.name):
        return True
    if not file.is_file():  # A pipe has been used up.
        return False
    with file.open("rb") as stream:
        if _TRACE.match(stream.read(4096)):
            return True
    with content_of(file) as content:
        schema = str(content.document().get("schema")) if content.head.lstrip().startswith("{") else ""
    return schema.startswith("mergewise/") and schema != mergewise_json.RESULT


def read_all(
    side: Path,
    read: Callable[[Content, Path], list[Item] | None],
    expected: str,
    inputs: list[Path],
    left_out: list[ExcludedRun] | None = None,
) -> list[Item]:
    """Applies `read` to every file of a side, and returns all items.

    `read` returns None for a file of another format, which is allowed in a directory. It raises ValueError for a
    damaged file. Recognized files are appended to `inputs`. Other files that may have been meant as results are
    appended to `left_out`.
    """
    items: list[Item] = []
    for file in files_of(side, left_out):
        try:
            with content_of(file) as content:
                found = read(content, file)
        except MemoryError:
            raise BadInput(f"{file}: its results do not fit into memory; split it, or allow more memory") from None
        except json.JSONDecodeError as error:
            raise BadInput(
                f"{file}:{error.lineno}:{error.colno}: the JSON is cut off or damaged ({error.msg}); "
                "make the file again"
            ) from None
        except (ValueError, OverflowError, msgspec.DecodeError, RecursionError) as error:
            raise BadInput(f"{file}: {error}") from None
        if found is None and file == side:
            raise BadInput(f"{file}: this is of no known kind, expected {expected}")
        if found is not None:
            items += found
            inputs.append(file)
        if not found and left_out is not None and not _is_companion(file):
            cause = "it holds no case" if found is not None else "it is of no known kind"
            left_out.append(ExcludedRun(Run(str(file)), "unknown", cause if file.stat().st_size else "it is empty"))
    if not items:
        raise NotMeasured(f"{side} holds no case, so there is nothing to judge: expected {expected}, with cases")
    return items


def nccl_runs_in(content: Content) -> list[NcclRun] | None:
    """Parses the output of nccl-tests or rccl-tests. Returns None for any other text."""
    if nccl_json.begins(content.head) and (runs := nccl_json.runs_in("".join(content))) is not None:
        return runs
    is_json = content.head.lstrip().startswith("{")
    if any(nccl_log.is_log(chunk) or (not is_json and nccl_log.has_failure(chunk)) for chunk in content):
        return nccl_log.runs_in(content)
    document = content.document() if any('"nccl_version"' in chunk for chunk in content) else {}
    return [nccl_json.run_of(document)] if "nccl_version" in document and "schema" not in document else None


def names_of(file: Path, side: Path) -> list[str]:
    """Returns the file's name, followed by the names of its parent directories within the side."""
    return [*reversed(file.relative_to(side).parts)] or [file.name]


def _of_document(document: dict[str, object], file: Path) -> list[FinishedRun | ExcludedRun] | None:
    context = document.get("context")
    about = context if isinstance(context, dict) else {}
    program = str(about.get("executable") or "")
    if "schema" in document:
        measurements = mergewise_json.from_document(document)
    elif "benchmarks" in document and nvbench.wrote(document):
        measurements, program = nvbench.measurements(document), nvbench.program_of(document)
    elif "benchmarks" in document:
        measurements = (pytest_benchmark if pytest_benchmark.wrote(document) else google_benchmark).measurements(
            document
        )
    else:
        measurements = hyperfine.measurements(document) if "results" in document else None
    date = str(document.get("started") or document.get("datetime") or about.get("date") or "")
    info = document.get("commit_info")  # pytest-benchmark writes it, with the id "unversioned" outside a repository.
    commit = str(info.get("id") or "")[:10] if isinstance(info, dict) and info.get("id") != "unversioned" else ""
    run = Run(str(file), date=date, commit=commit)
    return None if measurements is None else [_launch(run, measurements, date, program)]


def _launch(run: Run, measurements: list[Measurement], mark: str, program: str = "") -> FinishedRun:
    host = measurements[0].software.get("host") if measurements else None
    launch = replace(run, hosts=(host,) if host else ())
    return FinishedRun(
        launch, [replace(measurement, launch=launch) for measurement in measurements], mark, program=program
    )


def _launches_in(content: Content, file: Path, side: Path) -> list[FinishedRun | ExcludedRun] | None:
    if result := bare_results.from_bytes(content.json_bytes()):
        # Mergewise's results always have a start time. Without one, two files are never taken for the same run.
        run = Run(str(file), date=result.started)
        return [_launch(run, mergewise_json.measurements(result), result.started or str(file))]
    if (runs := nccl_runs_in(content)) is not None:
        return nccl_tests.launches_of(runs, str(file), names_of(file, side))
    try:
        found = _of_document(content.document(), file)
    except json.JSONDecodeError:
        if not google_benchmark.died(content.json_bytes().decode(errors="replace")):
            raise
        return [ExcludedRun(Run(str(file)), "died", "its JSON is cut off between two benchmarks")]
    errors = filter(None, map(log_lines.launcher_error, content))
    if found is None and not _is_companion(file) and (error := next(errors, "")):
        return [ExcludedRun(Run(str(file)), "died", "it holds an error and no result", error)]
    return found


def _checked(measurement: Measurement) -> Measurement:
    if measurement.value is not None and not 0 <= measurement.value < 1e30:
        raise ValueError(
            f"{name_of(measurement.fields)} is {measurement.value} {measurement.unit}, expected a measured value"
        )
    is_timed = measurement.value is None or measurement.value >= 1e-30
    return measurement if is_timed else replace(measurement, value=None, problem=TOO_SHORT)


def _checked_launches(side: Path, content: Content, file: Path) -> list[FinishedRun | ExcludedRun] | None:
    found = _launches_in(content, file, side)
    return found and [
        run if isinstance(run, ExcludedRun) else replace(run, measurements=list(map(_checked, run.measurements)))
        for run in found
        if isinstance(run, ExcludedRun) or run.measurements
    ]


@cache
def this_host() -> str:
    """Identifies this machine by its CPU model, because CI hosts have a new name in every job."""
    info = Path("/proc/cpuinfo")
    found = re.search(r"^model name\s*: (.+)", info.read_text() if info.exists() else "", re.MULTILINE)
    return found[1] if found else platform.machine()


def _on_machine(measurement: Measurement, name: str | None) -> Measurement:
    if measurement.machine and (not measurement.legacy or measurement.legacy.machine):
        return measurement
    machine = {"machine": name or this_host()}
    legacy = measurement.legacy and LegacyKey(measurement.legacy.fields, measurement.legacy.machine or machine)
    return replace(measurement, machine=measurement.machine or machine, legacy=legacy)


def read_side(
    side: Path | Sequence[Path],
    machine: str | None = None,
    inputs: list[Path] | None = None,
    left_out: list[ExcludedRun] | None = None,
) -> list[Measurement]:
    """Returns all measurements in the given files or directories. `machine` is used for files that name none.

    Runs without measurements are appended to `left_out`, and the result is empty if every run died. If `left_out` is
    None, a run that died raises BadInput.
    """
    omitted: list[ExcludedRun] = []
    found = [
        run
        for path in ([side] if isinstance(side, Path) else side)
        for run in read_all(
            path, partial(_checked_launches, path), MEASUREMENTS, [] if inputs is None else inputs, omitted
        )
    ]
    omitted += [run for run in found if isinstance(run, ExcludedRun)]
    measured = launches.without_duplicates([run for run in found if isinstance(run, FinishedRun)], omitted)
    launches.name_programs(measured)
    if left_out is not None:
        left_out += omitted
    elif died := [run for run in omitted if run.kind == "died"]:
        raise BadInput(f"{died[0]}; run it again")
    else:
        _note(omitted)
    return [_on_machine(measurement, machine) for run in measured for measurement in run.measurements]
