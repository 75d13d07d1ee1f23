# SPDX-License-Identifier: Apache-2.0
"""Edits a history: it removes, renames and reorders entries and cases."""

import argparse
import re
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime, timedelta

from msgspec import structs

from mergewise_track.cases import printable
from mergewise_track.errors import BadInput
from mergewise_track.history import lookup
from mergewise_track.history.records import Addition, History, Series


def _remember_origin(history: History, addition: Addition) -> None:
    addition.origin = addition.origin or history.fingerprint(addition)


@contextmanager
def _baselines_preserved(history: History) -> Iterator[None]:
    """Keeps the baselines on the same entries while a block edits the history.

    Entries with the same label are numbered, so an edit can change the name that a baseline refers to.
    """
    before = history.entries
    yield
    names = {id(addition): name for name, additions in history.entries.items() for addition in additions}

    def follow(label: str) -> str:
        return next((names[id(addition)] for addition in before.get(label, []) if id(addition) in names), label)

    for baseline in history.anchors:
        baseline.label = follow(baseline.label)
    history.case_anchors = {name: follow(label) for name, label in history.case_anchors.items()}


def index_of(history: History, wanted: list[Series]) -> list[int]:
    """Returns the index of each series in the history. Missing series are appended first."""
    places = {series: place for place, series in enumerate(history.series)}
    for series in wanted:
        if series not in places:
            places[series] = len(history.series)
            history.series.append(series)
    return [places[series] for series in wanted]


def collision(history: History, moves: dict[int, int]) -> tuple[str, int] | None:
    """Checks whether the moves would give an entry two values in one series. Returns (entry, moved series) or None."""
    for label, additions in history.entries.items():
        seen = {index for addition in additions for index in addition.values}
        taken = seen - moves.keys()
        for index in seen & moves.keys():
            if moves[index] in taken:
                return label, index
            taken.add(moves[index])
    return None


def move_series(history: History, moves: dict[int, int]) -> None:
    """Moves values between series. All moves happen at once, because a series may take another's old name."""
    with _baselines_preserved(history):
        for addition in history.additions:
            if not moves.keys().isdisjoint(addition.values):
                _remember_origin(history, addition)
                addition.values = {moves.get(index, index): value for index, value in addition.values.items()}
                addition.details = {moves.get(index, index): details for index, details in addition.details.items()}
    names = {history.series[old].name: history.series[new].name for old, new in moves.items()}
    in_use = {history.series[index].name for addition in history.additions for index in addition.values}
    anchors = history.case_anchors
    history.case_anchors = {name: label for name, label in anchors.items() if name in in_use} | {
        names[name]: label for name, label in anchors.items() if name in names
    }


def new_names(history: History, old: str, new: str) -> dict[str, str]:
    """Maps old case names to new ones. `old` is a case's name, or whole words that occur in several names."""
    old, new = printable(old.strip()), printable(new.strip())
    names = lookup.family(history, old) or lookup.names_of(history)
    words = re.compile(rf"(?<!\w){re.escape(old)}(?!\w)")
    return {
        name: words.sub(lambda _: new, printable(name), 1) for name in names if old and words.search(printable(name))
    }


def rename_cases(history: History, names: dict[str, str]) -> None:
    """Renames cases. If a series already has the new name, the two series are joined."""
    olds = [index for index, series in enumerate(history.series) if series.name in names]
    news = [structs.replace(history.series[old], name=names[history.series[old].name]) for old in olds]
    moves = dict(zip(olds, index_of(history, news), strict=True))
    if found := collision(history, moves):
        label, name = found[0], history.series[found[1]].name
        raise BadInput(
            f"the entry {label} has both {name} and {names[name]}, expected at most one of them: drop one "
            "with `mergewise history remove LABEL --case CASE`"
        )
    move_series(history, moves)
    renamed = {old: names.get(new, new) for old, new in history.renamed.items()} | names
    history.renamed = {old: new for old, new in renamed.items() if old not in names.values()}


def rename_entry(history: History, name: str, label: str) -> str:
    """Relabels an entry and the later entries with its label, and returns its new name. The order is unchanged."""
    entries = history.entries
    if label in entries or any(addition.label == label for addition in history.additions):
        raise BadInput(f"the history has an entry {label} already, expected a new label")
    first = entries[name][0]
    with _baselines_preserved(history):
        for other, date, additions in history.dated:
            for addition in additions:
                if addition.label == name or other == name:
                    _remember_origin(history, addition)
                    addition.label, addition.date = label, date
    return history.entry_of(first)


def _drop(history: History, additions: list[Addition]) -> None:
    """Removes additions. The other entries keep their order, even those that inherited a removed entry's date."""
    dropped, labels = set(map(id, additions)), {addition.label for addition in additions}
    for name, date, members in history.dated:
        if all(id(addition) in dropped for addition in members):
            if name == history.baseline or name in history.case_anchors.values():
                raise BadInput(
                    f"{name} is a baseline, which later entries are compared with: move the baseline with "
                    "`mergewise history baseline` first"
                )
        elif members[0].label in labels:
            for addition in members:
                addition.date = date
    history.removed += [addition.origin or history.fingerprint(addition) for addition in additions]
    history.additions = [addition for addition in history.additions if id(addition) not in dropped]


def remove_additions(history: History, additions: list[Addition]) -> None:
    with _baselines_preserved(history):
        _drop(history, additions)


def remove_values(history: History, names: list[str], entry: str | None) -> int:
    """Removes the values of the named cases from one entry, or from all if `entry` is None. Returns their number."""
    indices = {index for index, series in enumerate(history.series) if series.name in names}
    count, emptied = 0, []
    if entry is None:
        history.case_anchors = {name: label for name, label in history.case_anchors.items() if name not in names}
    with _baselines_preserved(history):
        additions = history.entries[entry] if entry else history.additions
        for addition in additions:
            if found := indices & addition.values.keys():
                count += len(found)
                _remember_origin(history, addition)
                if found == addition.values.keys():
                    emptied.append(addition)
        _drop(history, emptied)
        for addition in additions:
            addition.values = {index: value for index, value in addition.values.items() if index not in indices}
            addition.details = {index: details for index, details in addition.details.items() if index not in indices}
    return count


def set_date(history: History, name: str, date: str) -> None:
    for addition in history.entries[name]:
        addition.date = date


def _just_after(date: str) -> str:
    try:
        return lookup.timestamp(datetime.fromisoformat(lookup.date(date)) + timedelta(microseconds=1))
    except argparse.ArgumentTypeError as error:
        raise BadInput(f"{error}: give that entry a date with `mergewise history move`") from None


def put_after(history: History, name: str, other: str) -> None:
    """Places an entry directly after `other` and its repetitions.

    The position is stored as a date, so that it survives the merging of copies.
    """
    if name == other:
        raise BadInput(f"{name} cannot be placed after itself, expected another entry")
    rest = [entry for entry in history.dated if entry[0] != name]
    at = next(place for place, entry in enumerate(rest) if entry[0] == other)
    while at + 1 < len(rest) and rest[at + 1][2][0].label == other and rest[at + 1][1] == rest[at][1]:
        at += 1
    label = history.entries[name][0].label
    for _, own, additions in rest:
        if additions[0].label == label and name != label:  # Without a date, they would inherit the new one.
            for addition in additions:
                addition.date = own
    set_date(history, name, date := _just_after(rest[at][1]))
    for _, own, additions in rest[at + 1 :]:
        if own > date:
            break
        date = _just_after(date)
        for addition in additions:
            addition.date = date
