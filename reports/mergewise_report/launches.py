# SPDX-License-Identifier: Apache-2.0
"""Reads the launches of a run as one result, whose verdict is pooled. Its other parts are those of the first launch."""

import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from mergewise_report import metrics
from mergewise_report.document import Node, ResultError
from mergewise_report.older_builds.changes import LaunchJudge
from mergewise_report.older_builds.rankings import derived_verdict
from mergewise_report.results import Case, Result, load, result_from
from mergewise_report.rows import CaseRow
from mergewise_report.shown_verdict import as_shown
from mergewise_report.stored_verdict import rows_from, verdict_from

SCHEMA = "mergewise/launches/1"
_REMEDY = "run `mergewise rank` on its directory"


def file_of(path: str) -> str:
    """Returns the file that a directory stands for, or else the path itself. Of two files, it takes the newer."""
    if not os.path.isdir(path):
        return path
    if found := [file for name in ("result.json", "launches.json") if (file := Path(path, name)).is_file()]:
        return str(max(found, key=os.path.getmtime))
    if any(Path(path).glob("launch-*/result.json")):
        raise ResultError(f"{path}: has launches but no launches.json; run `mergewise rank` on it first")
    return str(Path(path, "result.json"))


def result_or_launches(root: Node) -> Result:
    """Reads a result, or launches.json together with the results that it names."""
    if root["schema"].value != SCHEMA:
        result: Result = result_from(root)
        return result
    launches = _launches(root)
    stored, each = root.get("verdict"), [launch.cases for launch in launches]
    rows = rows_from(stored, each, simulated=False)
    cases = tuple(map(_merged, zip(*each, strict=True), rows))
    verdict = derived_verdict(LaunchJudge(each)) if stored.is_null() else verdict_from(stored, cases, False)
    if (verdict.basis, verdict.launches) != ("launches", len(launches)):
        stored.fail(f"is not pooled over these {len(launches)} launches; {_REMEDY}")
    return replace(
        launches[0],
        file=root.file,
        cases=cases,
        verdict=as_shown(verdict, cases),
        launches=launches,
        complete=all(launch.complete for launch in launches),
        distrust_text="",
        low_power="",
        pairs=(),
        notes=() if root.get("notes").is_null() else tuple(note.text() for note in root["notes"].items()),
        distrust_remedy=next(filter(None, (launch.distrust_remedy for launch in launches)), ""),
    )


def _launches(root: Node) -> tuple[Result, ...]:
    count = root["launches"].whole()
    if not count:
        root["launches"].fail(f"is {root['launches'].value}, expected 1 or more; {_REMEDY}")
    names = (
        (f"launch-{number}/result.json" for number in range(1, count + 1))
        if root.get("results").is_null()
        else (node.required_text() for node in root["results"].items())
    )
    launches = tuple(load(Path(root.file).parent / name) for name in names)
    if len(launches) != count:
        root["results"].fail(f"names {len(launches)} files, expected {count}; {_REMEDY}")
    for number, launch in enumerate(launches):
        if list(map(_identity, launch.cases)) != list(map(_identity, launches[0].cases)) or launch.simulated:
            raise ResultError(f"{launch.file}: is no measurement of the cases of {launches[0].file}; {_REMEDY}")
        for case, entry in zip(launch.cases, root["cases"].items(), strict=False):
            medians = [node.number() for node in entry["medians_ns"].items()]
            if metrics.is_timed(case) and metrics.time_of(case) not in medians[number : number + 1]:
                raise ResultError(f"{launch.file}: has other times than {root.file} records; {_REMEDY}")
    return launches


def _identity(case: Case) -> tuple[object, ...]:
    return (
        case.workload.title,
        case.strategy,
        case.compressor,
        case.ranks,
        case.cluster,
        case.gbps,
        case.latency_us,
        case.sweep,
    )


def _merged(same: Sequence[Case], row: CaseRow) -> Case:
    """A case has a pooled time only if every launch timed it."""
    worst = next((case for case in same if not metrics.is_timed(case)), same[0])
    return replace(worst, row=row, status=row.status, reason=row.reason, flags=row.flags, distrust=row.distrust)
