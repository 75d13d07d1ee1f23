# SPDX-License-Identifier: Apache-2.0
"""Removes runs that were saved twice, and disambiguates cases that have the same name in different programs."""

from collections import defaultdict
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath

from mergewise_track.cases import ExcludedRun, LegacyKey, Measurement, Run


@dataclass
class FinishedRun:
    """A run that finished, with its measurements."""

    launch: Run
    measurements: list[Measurement]
    mark: str = ""  # The start time or process ids. Runs with different marks are never duplicates.
    rounding: list[float] = field(default_factory=list)  # The relative rounding error of each value from a table.
    program: str = ""  # The benchmark program's path, if it names its own cases.


def _same_run(one: FinishedRun, other: FinishedRun) -> bool:
    for own, others in ((one.mark, other.mark), (one.launch.hosts, other.launch.hosts)):
        if own and others and own != others:
            return False
    for index, (first, second) in enumerate(zip(one.measurements, other.measurements, strict=True)):
        if not first.value or not second.value:
            if first.value != second.value:
                return False
            continue
        # Two tables of one run have the same digits. A table and the JSON differ by the table's rounding.
        roundings = {side.rounding[index] if side.rounding else 0.0 for side in (one, other)}
        slack = max(roundings) if max(roundings) > 2 * min(roundings) else 0
        if abs(first.value / second.value - 1) > 1.02 * slack + 1e-12 or first.runs != second.runs:
            return False
    return True


def without_duplicates(launches: list[FinishedRun], left_out: list[ExcludedRun]) -> list[FinishedRun]:
    kept: list[FinishedRun] = []
    alike: dict[tuple[object, ...], list[FinishedRun]] = defaultdict(list)
    for one in launches:
        others = alike[tuple(tuple(measurement.fields.values()) for measurement in one.measurements)]
        has_values = any(measurement.value for measurement in one.measurements)
        if first := next((other for other in others if has_values and _same_run(one, other)), None):
            left_out.append(ExcludedRun(one.launch, "duplicate", f"it is the same run as {first.launch}"))
        else:
            others.append(one)
            kept.append(one)
    return kept


def name_programs(launches: list[FinishedRun]) -> None:
    """Appends the program's name to each case that also occurs in another program of the same side."""
    named = [one for one in launches if one.program]
    cases: dict[str, set[str]] = defaultdict(set)
    for one in named:
        cases[one.program].update(measurement.fields["name"] for measurement in one.measurements)
    labels = {}
    for program, names in cases.items():
        path = PurePosixPath(program.replace("\\", "/"))
        # Builds of one program in several directories have the same cases.
        twins = [other for other in cases if PurePosixPath(other.replace("\\", "/")).name == path.name]
        is_alone = all(cases[other] <= names or names <= cases[other] for other in twins)
        labels[program] = path.name if is_alone else "/".join(path.parts[-2:])
    owners: dict[str, set[str]] = defaultdict(set)
    for program, names in cases.items():
        for name in names:
            owners[name].add(labels[program])
    for one in named:
        one.measurements = [
            measurement
            if len(owners[measurement.fields["name"]]) == 1
            else replace(
                measurement,
                fields={"name": f"{measurement.fields['name']} ({labels[one.program]})"},
                legacy=measurement.legacy or LegacyKey(measurement.fields, measurement.machine),
            )
            for measurement in one.measurements
        ]
