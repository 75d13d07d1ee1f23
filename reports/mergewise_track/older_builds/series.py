# SPDX-License-Identifier: Apache-2.0
"""Continues the series that earlier builds stored under another name or machine."""

from dataclasses import replace

from msgspec import structs

from mergewise_track.cases import Measurement, printable
from mergewise_track.history import corrections
from mergewise_track.history.records import History, Series, series_of

_POOLED = "pooled: "


def continued(
    history: History, cases: dict[Series, list[Measurement]], naming: int
) -> tuple[dict[Series, list[Measurement]], list[str]]:
    """Migrates the history up to this version of the naming rules. Returns the cases to add, and messages."""
    older = _older_keys(history)
    found: dict[Series, list[Measurement]] = {}
    for series, measurements in cases.items():
        found.setdefault(older.get(series, series), []).extend(measurements)
    said = []
    for version in range(2, naming + 1):
        said += _continue_series(history, found, version)
    return found, said


def _continue_series(history: History, cases: dict[Series, list[Measurement]], naming: int) -> list[str]:
    """Migrates the series from before this version of the naming rules. Returns messages for the user.

    An old series that pooled several cases matches none of them. It continues as a separate series, which is added to
    `cases`.
    """
    old, current = (
        {index for addition in history.additions if (addition.naming < naming) == earlier for index in addition.values}
        for earlier in (True, False)
    )
    stored = {history.series[index]: index for index in old}
    successors: dict[Series, dict[Series, list[Measurement]]] = {}
    for series, measurements in cases.items():
        for run in measurements:
            legacy = series
            if run.legacy and run.legacy.until == naming:
                legacy = series_of(run.legacy.fields, run.unit, run.legacy.machine)
                legacy = structs.replace(legacy, name=history.renamed.get(legacy.name, legacy.name))
            successors.setdefault(legacy, {}).setdefault(series, []).append(run)
    moves, pooled_names = {}, set()
    for legacy, found in successors.items():
        if naming > 2 and list(found) == [legacy]:  # It must not join a series that an earlier migration pooled.
            continue
        pooled = structs.replace(legacy, name=_POOLED + legacy.name)
        pooled_names.add(pooled.name)
        successor = pooled if len(found) > 1 or pooled in stored else next(iter(found))
        if (index := stored.get(legacy)) is not None and index not in current and history.series[index] != successor:
            moves[index] = corrections.index_of(history, [successor])[0]
        if successor == pooled and (pooled in stored or index in moves):
            # As the earlier build did, this takes the median of all their runs.
            cases[pooled] = [replace(run, legacy=None) for measurements in found.values() for run in measurements]
    while moves and (clash := corrections.collision(history, moves)):
        del moves[clash[1]]
    if not moves:
        return []
    corrections.move_series(history, moves)
    pairs = [(history.series[old].name, history.series[new].name) for old, new in moves.items()]
    said = [
        f"{old} pooled several cases, which now have their own series. It continues separately as '{new}'."
        for old, new in pairs
        if new in pooled_names
    ]
    if plain := [(old, new) for old, new in pairs if new not in pooled_names]:
        said.append(
            f"{len(plain)} series of an earlier build continue under a corrected name or machine, such as "
            f"'{plain[0][0]}' as '{plain[0][1]}'."
        )
    return [printable(line) for line in said]


def _older_keys(history: History) -> dict[Series, Series]:
    """Earlier builds stored the precision and the priority only as software. Their series continue with their last."""
    last = {index: addition.software for addition in history.additions for index in addition.values}
    found, stored = {}, set(history.series)
    for index, software in last.items():
        series = history.series[index]
        machine = dict(series.machine)
        if software.get("mode") == "gemm":
            machine.setdefault("precision", software.get("precision", "fp32"))
        # An entry of several configs has all their priorities.
        priorities = software.get("priority", "normal").split(" and ")
        for own in (machine, *({"priority": priority} | machine for priority in priorities)):
            if (today := structs.replace(series, machine=tuple(sorted(own.items())))) not in stored:
                found[today] = series
    return found
