# SPDX-License-Identifier: Apache-2.0
"""Stores measurements over time in one SQLite file, and detects step changes and slow drift."""

import argparse
import difflib
import json
import os
import shlex
from collections.abc import Callable
from datetime import datetime, timezone
from functools import partial
from pathlib import Path

import msgspec

from mergewise_track import publishing, texts
from mergewise_track.cases import Reading, changes, joined, name_of, printable
from mergewise_track.compare import as_one
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.history import check, page, store
from mergewise_track.history.records import Addition, Anchor, History, Series
from mergewise_track.readers.files import MEASUREMENTS, content_of, read_side
from mergewise_track.verdicts import Comparison


def _now() -> str:
    return datetime.now(timezone.utc).isoformat(timespec="microseconds")


def _say(options: argparse.Namespace, text: str, **data: object) -> int:
    publishing.write("-", (json.dumps(data, indent=1) if options.format == "json" else text) + "\n")
    return 0


def _no_anchor(options: argparse.Namespace, label: str) -> str:
    command = shlex.join(["mergewise", "history", "anchor", label, "--db", str(options.db)])
    return printable(f"There is no anchor yet: set it once, with `{command}`")


def _add(options: argparse.Namespace) -> int:
    """Add a result, or the median of the runs in a directory."""
    if not (label := printable(options.label.strip())):
        raise BadInput("--label is empty, expected a commit or a date: is its variable set?")
    readings = [reading for result in options.results for reading in read_side(result, options.machine)]
    cases: dict[Series, list[Reading]] = {}
    for one in readings:
        cases.setdefault(Series(name_of(one.fields), one.unit, tuple(joined([one.machine]).items())), []).append(one)
    values = {index: one.value or printable(one.problem) for index, one in enumerate(map(as_one, cases.values()))}
    with store.changing(options.db) as db:
        addition = Addition(label, _now(), joined(reading.software for reading in readings), values)
        added, anchors = store.merge(db, History(list(cases), [addition], [])), store.anchors(db)
    text = f"Added {len(cases)} case{'s' * (len(cases) > 1)} to {label}." if added else f"{label} has this already."
    return _say(options, text if anchors else f"{text} {_no_anchor(options, label)}", label=label, added=bool(added))


def _list(options: argparse.Namespace) -> int:
    """List the entries, the oldest first."""
    history = store.read(options.db)
    entries = [{"added": additions[0].added[:19] + "Z", "cases": sum(len(one.values) for one in additions),
                "label": label} for label, additions in history.entries.items()]
    rows = [[*map(str, entry.values()), "anchor" * (entry["label"] == history.anchor)] for entry in entries]
    return _say(options, texts.table([["added", "cases", "label", ""], *rows]), anchor=history.anchor, entries=entries)


def _show(options: argparse.Namespace) -> int:
    """Show a case's value in every entry."""
    history = store.read(options.db)
    lines, labels, software = check.lines_of(history), history.labels, check.software_of(history)
    words = options.case.lower().split()
    found = [line for line in lines if options.case in (line.name, line.series.name)] or [
        line for line in lines if all(word in line.name.lower() for word in words)]
    if not found:
        nearest = difflib.get_close_matches(options.case, [line.name for line in lines], cutoff=0)
        raise BadInput(f"{options.db} has no case '{options.case}'; the nearest are: {'; '.join(nearest)}")
    remarks = ["; ".join(["anchor"] * (label == history.anchor) + changes(software[max(at - 1, 0)], software[at]))
               for at, label in enumerate(labels)]
    tables, cases = [], []
    for line in found:
        values = dict(zip(line.entries, line.values, strict=True))
        entries = sorted([*values, *line.problems])
        tables.append(f"Case: {line.name}\n" + texts.table(
            [[texts.value_text(values.get(at), line.series.unit), labels[at], line.problems.get(at, remarks[at])]
             for at in entries]))
        cases.append({"name": line.series.name, "unit": line.series.unit, "machine": dict(line.series.machine),
                      "entries": [{"label": labels[at], "value": values.get(at)} for at in entries]})
    return _say(options, "\n\n".join(tables), cases=cases)


def _anchor(options: argparse.Namespace) -> int:
    """Set the baseline (the anchor) that later entries are compared with."""
    labels, given = store.read(options.db).labels, printable(options.label.strip())
    found = [given] if given in labels else [label for label in labels if len(given) > 5 and label.startswith(given)]
    if len(found) != 1:
        raise BadInput(f"{options.db} has no single entry '{given}', expected a label of `mergewise history list`")
    with store.changing(options.db) as db:
        before = next((anchor.label for anchor in reversed(store.anchors(db))), None)
        store.move_anchor(db, Anchor(found[0], _now()))
    text = f"The anchor is now {found[0]}; before, " + (f"it was {before}." if before else "there was none.")
    return _say(options, text, anchor=found[0], before=before)


def _checked(options: argparse.Namespace) -> tuple[Comparison, Callable[[Comparison], str]]:
    """The verdicts, and what makes their page."""
    history = store.read(options.db)
    if not (labels := history.labels):
        raise NotMeasured(f"{options.db} has no entry: add one with `mergewise history add`")
    rows, lines = check.check(history, options.threshold)
    anchored = history.anchor in labels
    comparison = Comparison(f"the anchor {history.anchor}" if anchored else labels[0], labels[-1], rows,
                            options.threshold, "" if anchored else _no_anchor(options, labels[0]))
    return comparison, partial(page.build, history, lines)


def _check(options: argparse.Namespace) -> int:
    """Compare the newest entry with the baseline and with earlier entries."""
    publishing.check_outputs(options, [options.db])
    comparison, html = _checked(options)
    return publishing.publish(comparison, options, html)


def _html(options: argparse.Namespace) -> int:
    """Write an HTML page that plots each case over time."""
    publishing.check_output(options.out, [options.db])
    comparison, html = _checked(options)
    publishing.write(options.out, html(comparison))
    return 0 if options.out == "-" else _say(options, f"Report: {options.out}", report=options.out)


def _export(options: argparse.Namespace) -> int:
    """Write the whole history as JSON."""
    publishing.check_output(options.out, [options.db])
    publishing.write(options.out, msgspec.json.encode(store.read(options.db)).decode() + "\n")
    return 0


def _exported(file: Path) -> History:
    try:
        history = msgspec.json.decode(content_of(file), type=History)
        for addition in history.additions:
            addition.label = printable(addition.label)
            if not all(0 <= index < len(history.series) for index in addition.values):
                raise ValueError(f"{addition.label} has a value of no series")
    except (msgspec.DecodeError, ValueError) as error:
        raise BadInput(f"{file}: {error}, expected a history or its export; `history add` takes results") from None
    return history


def _import(options: argparse.Namespace) -> int:
    """Merge another history, or an export, into this one."""
    is_database = False
    if options.source.is_file():  # Looking into a pipe would use it up.
        with options.source.open("rb") as file:
            is_database = file.read(6) == b"SQLite"
    other = store.read(options.source) if is_database else _exported(options.source)
    with store.changing(options.db) as db:
        added = store.merge(db, other)
        for anchor in [] if store.anchors(db) else other.anchors:
            store.move_anchor(db, anchor)
        held = next((anchor.label for anchor in reversed(store.anchors(db))), None)
    text = f"Added {added} of {len(other.additions)} results; the anchor is {held or 'not set'}."
    return _say(options, text, added=added, anchor=held)


def declare(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    below = {}
    for action in (_add, _list, _show, _anchor, _check, _html, _export, _import):
        name = action.__name__.lstrip("_")
        below[name] = actions.add_parser(name, help=action.__doc__, description=action.__doc__)
        below[name].set_defaults(action=action)
        (publishing.add_outputs if action is _check else publishing.add_format)(below[name])
    for each in (parser, *below.values()):
        each.add_argument("--db", type=Path, default=argparse.SUPPRESS, metavar="FILE",
                          help="history file (default: MERGEWISE_HISTORY, else mergewise-history.db)")
    parser.set_defaults(db=Path(os.environ.get("MERGEWISE_HISTORY") or "mergewise-history.db"))
    below["check"].epilog = parser.epilog
    below["add"].add_argument("results", type=Path, nargs="+", metavar="RESULT", help=f"a directory, or {MEASUREMENTS}")
    below["add"].add_argument("--label", required=True, help="name of the entry, e.g. a commit or a date")
    publishing.add_machine(below["add"])
    below["show"].add_argument("case", metavar="CASE", help="case name, or words from it")
    below["anchor"].add_argument("label", metavar="LABEL", help="a label from `list`, or its first 6 or more letters")
    publishing.add_threshold(below["html"])
    for name, default, said in (("html", "history.html", "history.html"), ("export", "-", "standard output")):
        below[name].add_argument("-o", "--out", "--output", default=default, metavar="FILE", help=f"default: {said}")
    below["import"].add_argument("source", type=Path, metavar="FILE", help="another history, or a JSON export")


def run(options: argparse.Namespace) -> int:
    return int(options.action(options))
