# SPDX-License-Identifier: Apache-2.0
"""Assembles the output of `history check`: the verdicts, and the warnings and remarks above them."""

import math
import shlex
from dataclasses import replace
from pathlib import Path

from mergewise_report.lists import listed

from mergewise_track import texts
from mergewise_track.cases import direction, printable
from mergewise_track.differences import Difference
from mergewise_track.excluded_runs import FAR_SLOWER, NO_RESULT, Note
from mergewise_track.history import check, known_runs
from mergewise_track.history.changepoints import MIN_ENTRIES
from mergewise_track.history.lines import Line
from mergewise_track.history.records import Addition, History
from mergewise_track.verdicts import Comparison, Row


def no_baseline(file: Path, history: History) -> str:
    """Offers no command while few entries have a result, because it would choose one of the first."""
    if len(set(known_runs.with_result(history)) - known_runs.failed(history)) < MIN_ENTRIES:
        return f"There is no baseline yet: set it once the history has {MIN_ENTRIES} entries with a result."
    command = shlex.join(["mergewise", "history", "baseline", "--latest", "--db", str(file)])
    return printable(f"There is no baseline yet: set it once, with `{command}`")


def _notes(additions: list[Addition]) -> list[Note]:
    """Returns the notes of an entry. A job whose runs all died is ignored if a later job has the same label."""
    return [
        note
        for addition in additions
        if addition.values or addition is additions[-1]
        for note in addition.left_out
        if note.kind != NO_RESULT
    ]


def _repetition(history: History, lines: list[Line]) -> tuple[str, str]:
    """Checks an entry that was added last but is not the newest. Returns (reason not to pass, remark).

    A retried job cannot be told from a label that is reused for new code, and the latter must not hide a regression.
    """
    last, labels = history.additions[-1], history.labels
    name = history.entry_of(last)
    if name == labels[-1]:
        return "", ""
    remark = f"{name} was added last, but is placed before {labels[-1]}."
    if last.date or name == last.label:
        return "", remark
    remark += " If it is newer, give it a date with `mergewise history move`."
    at = labels.index(name)
    for line in lines:
        values = dict(zip(line.entries, line.values, strict=True))
        if {at - 1, at, len(labels) - 1} <= values.keys():
            slowdown = min(
                direction(line.series.unit) * math.log(values[at] / values[other])
                for other in (at - 1, len(labels) - 1)
            )
            if slowdown >= FAR_SLOWER:
                return f"In {name}, {line.name} is {math.exp(slowdown):.1f} times as slow as before.", remark
    return "", remark


def _bad_nodes(lines: list[Line]) -> list[str]:
    """Returns a remark for each slow node, with the case that it slows down most."""
    found = sorted(((node, line.name) for line in lines for node in line.bad_nodes), key=lambda pair: pair[0].loss)
    return list({node.names: printable(f"Slow host: {node}, in {name}.") for node, name in found}.values())


def _worst(history: History, row: Row) -> str:
    """Returns the headline's sentence on a case that fails: its change, since when, and what else changed then."""
    change = texts.change(row.ratio) + row.within(row.shown) if row.ratio else row.verdict
    sentence = f"Worst: {row.name}, {change}"
    if row.began:
        date = next(date for label, date, _ in history.dated if label == row.began)
        sentence += f", since {row.began} ({date[:10]})"
    sentence += "."
    if changed := [own.short if isinstance(own, Difference) else own for own in row.changed_then]:
        sentence += f" Changed then: {listed(changed, 3)}."
    return printable(sentence)


def outcome(history: History, file: Path, threshold: float) -> tuple[Comparison, list[Line]]:
    labels = history.labels
    rows, lines = check.check(history, threshold)
    has_baseline, empty = history.baseline in labels, known_runs.without_result(history)
    first = next((label for label in labels if label not in empty), labels[0])
    base = f"the baseline {history.baseline}" if has_baseline else first
    if why := empty.get(labels[-1]):
        return Comparison(base, labels[-1], [], threshold, printable(f"{labels[-1]} has no result: {why}.")), lines
    obstacle, remark = _repetition(history, lines)
    if labels[-1] in known_runs.failed(history):
        obstacle = printable(f"{labels[-1]} is incomplete: {known_runs.FAILED}.")
        # The failure explains a case without a value, which is thus no regression.
        rows = [replace(row, fails=False) if row.verdict == "missing" else row for row in rows]
    elif not has_baseline:
        obstacle = no_baseline(file, history)
    remarks = [remark] * bool(remark) + _bad_nodes(lines)
    if own := [f"{name} at {label}" for name, label in history.case_anchors.items()]:
        remarks.append(printable(f"Cases with their own baseline: {listed(own)}."))
    notes = _notes(history.entries[labels[-1]])
    comparison = Comparison(base, labels[-1], rows, threshold, obstacle, notes, remarks)
    if comparison.exit_code == 1:
        comparison.worst = _worst(history, comparison.rows[0])
    return comparison, lines
