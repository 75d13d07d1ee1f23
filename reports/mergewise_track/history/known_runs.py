# SPDX-License-Identifier: Apache-2.0
"""Recognizes runs that a history has already, and the entries that hold no new measurement."""

from collections import defaultdict
from collections.abc import Iterable

from mergewise_report.lists import listed

from mergewise_track.cases import Measurement
from mergewise_track.details import NO_DETAILS
from mergewise_track.excluded_runs import NO_RESULT, Note
from mergewise_track.history import lookup
from mergewise_track.history.records import NAMING, Addition, History

FAILED = "its job failed"


class Counted:
    """Remembers the runs whose values each series has.

    A resumed run brings values for further series. It never changes one, so a copy with other samples is a new run.
    """

    def __init__(self, additions: Iterable[Addition] = ()) -> None:
        self._runs: defaultdict[int, set[tuple[str, float]]] = defaultdict(set)
        for addition in additions:
            self.add(addition)

    def has(self, index: int, runs: dict[str, float]) -> bool:
        return bool(runs) and self._runs[index].issuperset(runs.items())

    def add(self, addition: Addition) -> None:
        for index, details in addition.details.items():
            if details.runs and not isinstance(addition.values[index], str):
                self._runs[index].update(details.runs.items())

    def new_in(self, index: int, case: list[Measurement]) -> list[Measurement]:
        return [run for run in case if not self.has(index, run.details.runs)]

    def has_all(self, addition: Addition) -> bool:
        """Whether every case comes from runs with an id, and none brings a new value."""
        points = (
            (index, value, addition.details.get(index, NO_DETAILS).runs) for index, value in addition.values.items()
        )
        return all(bool(runs) if isinstance(value, str) else self.has(index, runs) for index, value, runs in points)


def known_text(labels: Iterable[str]) -> str:
    return (
        f"it holds only runs that were added as {listed(list(dict.fromkeys(labels)), 3)}, so give each night a new "
        "directory"
    )


def without_result(history: History) -> dict[str, str]:
    """Returns the entries that measured nothing new, each with the reason."""
    reasons, counted = {}, Counted()
    first_entry: dict[str, str] = {}
    for name, additions in history.entries.items():
        runs = sorted({run for addition in additions for run in addition.runs})
        if additions[-1].has_no_result and not any(addition.values for addition in additions):
            reasons[name] = additions[-1].left_out[0].why
        elif runs and first_entry.keys() >= set(runs) and all(map(counted.has_all, additions)):
            reasons[name] = known_text(first_entry[run] for run in runs)
        for addition in additions:
            counted.add(addition)
        for run in runs:
            first_entry.setdefault(run, name)
    return reasons


def with_result(history: History) -> list[str]:
    """Returns the other entries, the oldest first."""
    reasons = without_result(history)
    return [name for name in history.labels if name not in reasons]


def failed(history: History) -> set[str]:
    """Returns the entries whose last job with values was cut short, and reported as failed."""
    return {
        name
        for name, additions in history.entries.items()
        if additions[-1].failed
        and next((addition.was_cut_short for addition in reversed(additions) if addition.values), False)
    }


def failure_note(why: str) -> Note:
    return Note("new", NO_RESULT, "", (), why)


def add_no_result(history: History, label: str, date: str, why: str) -> tuple[Addition, bool]:
    """Records that a job brought no result. Returns the addition, and whether it is new."""
    notes = [failure_note(why)]
    last = next((addition for addition in reversed(history.additions) if addition.label == label), None)
    if last and last.left_out == notes and date in ("", last.date):
        return last, False
    history.additions.append(Addition(label, lookup.now(), {}, {}, date, NAMING, left_out=notes))
    return history.additions[-1], True
