# SPDX-License-Identifier: Apache-2.0
"""Finds the series of a history in which each measurement of a loaded file belongs."""

from collections.abc import Iterable

from mergewise_report.lists import listed
from msgspec import structs

from mergewise_track import repeated_tables
from mergewise_track.cases import Fields, Measurement, name_of, printable
from mergewise_track.history import corrections
from mergewise_track.history.records import NAMING, History, Series, series_of
from mergewise_track.older_builds import gpu_numbers, run_ids
from mergewise_track.older_builds.series import continued


def by_index(history: History, measurements: list[Measurement]) -> tuple[dict[int, list[Measurement]], list[str]]:
    """Finds or creates the series of each case. Also returns messages about renamed or migrated series."""
    by_series: dict[Series, list[Measurement]] = {}
    measurements = run_ids.as_stored(history, measurements)
    for run in _with_tables(history, gpu_numbers.continue_series(history, measurements)):
        by_series.setdefault(series_of(run.fields, run.unit, run.machine), []).append(run)
    cases: dict[Series, list[Measurement]] = {}
    renamed = []
    for series, (own, found) in zip(with_current_names(history, by_series), by_series.items(), strict=True):
        cases.setdefault(series, []).extend(found)
        renamed += [f"'{own.name}' as '{series.name}'"] * (series != own)
    said = [printable(f"Stored under the name that `history rename` gave: {listed(renamed, 1)}.")] * bool(renamed)
    cases, migrated = continued(history, cases, NAMING)
    return dict(zip(corrections.index_of(history, list(cases)), cases.values(), strict=True)), said + migrated


def with_current_names(history: History, all_series: Iterable[Series]) -> list[Series]:
    """Applies the renames of `history rename`. A rename is skipped if the input also has the new name."""
    all_series = list(all_series)
    names = {series.name for series in all_series}
    renamed = {old: new for old, new in history.renamed.items() if new not in names}
    return [structs.replace(series, name=renamed.get(series.name, series.name)) for series in all_series]


def _with_tables(history: History, measurements: list[Measurement]) -> list[Measurement]:
    """Gives repeated tables their own series if they differ by position, or if the history has such series already.

    A series that pooled these tables continues too, because it has the baseline and the earlier entries.
    """
    names = {series.name for series in history.series}

    def is_stored(fields: Fields) -> bool:
        name = name_of(fields)
        return history.renamed.get(name, name) in names

    tests = repeated_tables.tests_to_split(measurements) | {
        run.table.test for run in measurements if run.table and is_stored(repeated_tables.numbered(run).fields)
    }
    return repeated_tables.split(measurements, tests) + [
        run
        for run in measurements
        if run.table
        and run.table.test in tests
        and (is_stored(run.fields) or (run.legacy and is_stored(run.legacy.fields)))
    ]
