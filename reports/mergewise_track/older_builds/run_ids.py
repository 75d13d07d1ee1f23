# SPDX-License-Identifier: Apache-2.0
"""Recognizes the runs of Google Benchmark that earlier builds stored by their host and start alone."""

from dataclasses import replace

from msgspec import structs

from mergewise_track.cases import Measurement
from mergewise_track.history.records import History


def as_stored(history: History, measurements: list[Measurement]) -> list[Measurement]:
    """Gives a run its earlier id if the history has one of its values under that id."""
    if not any(run.legacy_run for run in measurements):
        return measurements
    stored = {pair for addition in history.additions for own in addition.details.values() for pair in own.runs.items()}
    known = {name for run in measurements if (run.legacy_run, run.value) in stored for name in run.details.runs}
    return [
        replace(run, details=structs.replace(run.details, runs={run.legacy_run: run.value or 0}))
        if known & run.details.runs.keys()
        else run
        for run in measurements
    ]
