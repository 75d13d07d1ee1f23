# SPDX-License-Identifier: Apache-2.0
"""Stores measurements over time in one SQLite file, and detects step changes and slow drift."""

import argparse
import json
import os
import sys
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from pathlib import Path

import msgspec
from mergewise_report.lists import listed

from mergewise_track import collectives, excluded_runs, output, terminal, texts, trust
from mergewise_track.cases import ExcludedRun, Measurement, escape_ci_commands, printable, value_text
from mergewise_track.compare import by_case, pooled_measurement
from mergewise_track.differences import entry_changes
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.examples import EXAMPLES
from mergewise_track.history import (
    baselines,
    corrections,
    ingest,
    known_runs,
    links,
    lookup,
    outcome,
    page,
    store,
)
from mergewise_track.history.lines import lines_of, software_of
from mergewise_track.history.records import Addition, History
from mergewise_track.readers.content import content_of
from mergewise_track.readers.files import MEASUREMENTS, read_side
from mergewise_track.verdicts import Comparison, Row

_EXIT_CODES = "Exit codes: 0 success; 2 bad input or usage; 3 too little was measured. See docs/tracking.md."
_LABEL = "a label from `list`, its first 6 or more letters, or the commit's hash"


def _print_result(options: argparse.Namespace, text: str, **data: object) -> int:
    # Tables fit the terminal already, and a path stays whole.
    shown = text if options.action in (_list, _show, _html) else terminal.fit(text)
    output.write("-", (json.dumps(data, indent=1, default=str) if options.format == "json" else shown) + "\n")
    return 0


def _label(text: str) -> str:
    if not (label := printable(text.strip())):
        raise BadInput("the label is empty, expected a commit or a date: is its variable set?")
    return label


def _place(history: History, name: str, options: argparse.Namespace) -> None:
    if options.date:
        corrections.set_date(history, name, options.date)
    elif options.after is not None:
        corrections.put_after(history, name, lookup.entry(history, options.after))


def _position(history: History, name: str) -> str:
    labels = history.labels
    if (at := labels.index(name)) == len(labels) - 1:
        return f"{name} is the newest entry."
    where = f"after {labels[at - 1]}" if at else "first"
    return f"{name} is placed {where}, so `check` tests {labels[-1]}."


def _measurements(options: argparse.Namespace, left_out: list[ExcludedRun]) -> list[Measurement]:
    try:
        return read_side(options.results, options.machine, left_out=left_out)
    except (BadInput, NotMeasured) as error:
        if not options.failed:
            raise
        print(f"mergewise: note: {escape_ci_commands(printable(str(error)))}", file=sys.stderr)
        return []


def _add(options: argparse.Namespace) -> int:
    """Add a result, or the median of the runs in a directory."""
    label = _label(options.label)
    if not options.failed and not options.results:
        raise BadInput("expected a RESULT to add, or --failed for a job that has none")
    left_out: list[ExcludedRun] = []
    measurements = _measurements(options, left_out)
    notes = excluded_runs.notes_of("new", measurements, left_out)

    def edit(history: History) -> tuple[Addition, bool, list[str], str]:
        addition, added, said = ingest.add_job(history, label, measurements, notes, options.date or "", options.failed)
        _place(history, name := history.entry_of(addition), options)
        return addition, added, said, name

    runs = {run for own in measurements for run in (*own.details.runs, own.legacy_run) if run}
    history, (addition, added, said, name) = store.add(options.db, runs, edit)
    count = len(addition.values)
    doubts = trust.summary(
        {
            name: {"": list(flags)} if (flags := pooled_measurement(case).details.distrust) else {}
            for name, case in by_case(measurements).items()
        }
    )
    head = f"Added {count} case{'s' * (count != 1)} to {name}." if added else f"{name} has this already."
    if why := known_runs.without_result(history).get(name):
        head = printable(f"{name} has no result: {why}.")
    if options.failed:
        head = f"{head} Its job failed." if addition.values else f"Recorded that {name} has no result."
    first = [
        head,
        str(doubts["text"]),
        excluded_runs.counted(notes),
        _position(history, name) * (name != history.labels[-1]),
        "" if history.anchors or why or options.failed else outcome.no_baseline(options.db, history),
    ]
    return _print_result(
        options,
        "\n".join([" ".join(filter(None, first)), *texts.note_lines(notes), *said]),
        label=label,
        added=added,
        entry=name,
        trust=doubts,
        left_out=[asdict(note) for note in notes],
    )


def _list(options: argparse.Namespace) -> int:
    """List the entries, the oldest first."""
    history = store.read(options.db)
    entries = [
        {
            "added": additions[0].added[:19] + "Z",
            "cases": sum(len(part.values) for part in additions),
            "label": label,
            "date": date[:19] + "Z",
        }
        for label, date, additions in history.dated
    ]
    remarks = {label: ["baseline"] * (label == history.baseline) for label in history.labels}
    empty = known_runs.without_result(history)
    for label in empty:
        remarks[label].append("no result")
    for label in known_runs.failed(history):
        remarks[label].append("failed")
    for name, label in history.case_anchors.items():
        remarks.get(label, []).append(printable(f"baseline of {name}"))
    rows = [
        [*(str(entry[key]) for key in ("date", "cases", "label")), listed(remark, 3)]
        for entry, remark in zip(entries, remarks.values(), strict=True)
    ]
    return _print_result(
        options,
        terminal.table([["date", "cases", "label", ""], *rows]),
        anchor=history.baseline,
        entries=entries,
        case_anchors=history.case_anchors,
        without_result=empty,
    )


def _show(options: argparse.Namespace) -> int:
    """Show a case's value in every entry."""
    history = store.read(options.db)
    lines, labels, software = lines_of(history), history.labels, software_of(history)
    if options.case.startswith(collectives.PREFIX) and not lookup.family(history, options.case):
        lines = list(
            filter(
                None,
                (
                    line.of_collectives(-1, collectives.without_waits, 1)
                    or line.of_collectives(-1, collectives.as_timed, 1)
                    for line in lines
                    if line.entries
                ),
            )
        )
    words = lookup.label_words(history)
    found = [line for line in lines if options.case in (line.name, line.series.name)] or [
        line for line in lines if lookup.has_words(options.case, line.name, words[(line.step or line.series).name])
    ]
    if not found:
        raise lookup.no_case(history, options.case)
    changed = [list(map(str, entry_changes(software[max(at - 1, 0)], software[at]))) for at in range(len(labels))]
    tables, cases = [], []
    for line in found:
        baseline = history.baseline_of((line.step or line.series).name)
        remarks = ["; ".join(["baseline"] * (label == baseline) + changed[at]) for at, label in enumerate(labels)]
        values = dict(zip(line.entries, line.values, strict=True))
        flags = {at: list(details.distrust) for at, details in line.details.items() if details.distrust}
        for at, own in flags.items():
            remarks[at] = printable(f"distrusted ({', '.join(own)}); {remarks[at]}".removesuffix("; "))
        for at, problem in line.problems.items():
            remarks[at] = problem.text
        entries = sorted([*values, *line.problems])
        tables.append(
            terminal.fit(f"Case: {line.name}\n")
            + terminal.table(
                [[value_text(values.get(at), line.series.unit), labels[at], remarks[at]] for at in entries]
            )
        )
        cases.append(
            {
                "name": line.series.name,
                "unit": line.series.unit,
                "machine": dict(line.series.machine),
                "entries": [
                    {"label": labels[at], "value": values.get(at), **({"distrust": flags[at]} if at in flags else {})}
                    for at in entries
                ],
            }
        )
    return _print_result(options, "\n\n".join(tables), cases=cases)


def _accepted(rows: list[Row]) -> list[str]:
    head = f"This accepts {len(rows)} change{'s' * (len(rows) > 1)}:"
    return [head, *(f"  {texts.finding(row)}" for row in rows)] if rows else []


def _new_baseline(history: History, options: argparse.Namespace) -> tuple[str, str]:
    """Returns the entry that becomes the baseline, and the newest one with its label. Both have a result."""
    failed = known_runs.failed(history) if options.latest else set()
    measured = [name for name in known_runs.with_result(history) if name not in failed]
    if options.label is None:
        if not measured:
            raise NotMeasured(f"{options.db} has no entry with a result: add one with `mergewise history add`")
        return measured[-1], measured[-1]
    label, entries = lookup.entry(history, options.label), history.entries
    namesakes = [name for name in measured if entries[name][0].label == entries[label][0].label]
    if not namesakes or (label not in namesakes and not options.latest):
        raise BadInput(f"{label} has no result, expected an entry with one: see `mergewise history list`")
    return namesakes[-1] if options.latest else label, namesakes[-1]


def _baseline(options: argparse.Namespace) -> int:
    """Set the baseline of all or some cases, and list what that accepts."""
    if options.label is None and not options.latest:
        raise BadInput("expected the LABEL of the new baseline, or --latest for the newest entry")
    with store.editing(options.db) as history, baselines.accepting(history, options.threshold) as accepted:
        label, latest = _new_baseline(history, options)
        # A case and its collectives have one baseline.
        cases = [
            text if lookup.family(history, text) else text.removeprefix(collectives.PREFIX) for text in options.case
        ]
        names = list(dict.fromkeys(name for text in cases for name in lookup.cases(history, text, True)))
        before = history.baseline_of(names[0]) if names else history.baseline
        baselines.move(history, label, names)
    whose = printable(f" of {listed(names, 3)}") * bool(names)
    lines = [f"The baseline{whose} is now {label}; before, " + (f"it was {before}." if before else "there was none.")]
    lines += _accepted(accepted) or ["No regression was found, so none was accepted."]
    if label != latest:
        lines.append(f"The label was measured again as {latest}. To accept that entry, add --latest.")
    if len(accepted) > 1 and not names:
        lines.append("To accept only some, move the baseline back and use `baseline --case` or `rename`.")
    if history.case_anchors and not names:
        lines.append(printable(f"These keep their own, later baseline: {listed(list(history.case_anchors))}."))
    return _print_result(
        options, "\n".join(lines), anchor=label, before=before, cases=names, accepted=[asdict(row) for row in accepted]
    )


def _remove(options: argparse.Namespace) -> int:
    """Remove an entry, a case, or a case's value in one entry."""
    if options.label is None and not options.case:
        raise BadInput("expected the LABEL of an entry to remove, or --case CASE, or both")
    with store.editing(options.db) as history, baselines.accepting(history, options.threshold) as accepted:
        if (
            not options.case
            and not lookup.entries_like(history, options.label)
            and lookup.family(history, options.label)
        ):
            raise BadInput(f"'{options.label}' is a case, expected an entry: remove a case with --case")
        label = None if options.label is None else lookup.entry(history, options.label)
        names = list(dict.fromkeys(name for text in options.case for name in lookup.cases(history, text, False)))
        if label and not names:
            own = history.entries[label][0].label
            corrections.remove_additions(history, history.entries[label])
            repeated = any(addition.label == own for addition in history.additions)
            text = f"Removed the entry {label}." + f" Other entries of the label {own} remain." * repeated
        elif count := corrections.remove_values(history, names, label):
            text = f"Removed {count} value{'s' * (count > 1)} of {'; '.join(names)}{f' from {label}' * bool(label)}."
        else:
            raise BadInput(f"{label} has no value of {names[0]}, expected an entry of `mergewise history show`")
    return _print_result(
        options,
        "\n".join([printable(text), *_accepted(accepted)]),
        label=label,
        cases=names,
        accepted=[asdict(row) for row in accepted],
    )


def _rename(options: argparse.Namespace) -> int:
    """Rename an entry, or a case so that its series continues."""
    if not options.new.strip() or options.new.strip() == options.old.strip():
        raise BadInput(f"the new name is '{options.new}', expected one that is neither empty nor the old name")
    with store.editing(options.db) as history:
        is_entry = options.label or (
            printable(options.old.strip()) in history.labels and not lookup.family(history, options.old)
        )
        if not is_entry and (names := corrections.new_names(history, options.old, options.new)):
            corrections.rename_cases(history, names)
        elif is_entry or lookup.entries_like(history, options.old):
            label = lookup.entry(history, options.old)
            names = {label: corrections.rename_entry(history, label, _label(options.new))}
        else:
            raise lookup.no_case(history, options.old)
    return _print_result(
        options, "\n".join(printable(f"Renamed {old} to {new}.") for old, new in names.items()), renamed=names
    )


def _move(options: argparse.Namespace) -> int:
    """Change the position of an entry in the history."""
    with store.editing(options.db) as history, baselines.accepting(history, options.threshold) as accepted:
        _place(history, name := lookup.entry(history, options.label), options)
    return _print_result(
        options,
        "\n".join([_position(history, name), *_accepted(accepted)]),
        labels=history.labels,
        accepted=[asdict(row) for row in accepted],
    )


def _checked(options: argparse.Namespace) -> tuple[Comparison, Callable[[Comparison], str]]:
    """Returns the verdicts, and a function that renders them as HTML."""
    history = store.read(options.db)
    if not history.additions:
        raise NotMeasured(f"{options.db} has no entry: add one with `mergewise history add`")
    comparison, lines = outcome.outcome(history, options.db, options.threshold)
    return comparison, partial(page.build, history, lines, options.repository)


def _check(options: argparse.Namespace) -> int:
    """Compare the newest entry with the baseline and with earlier entries."""
    output.check_outputs(options, [options.db])
    comparison, html = _checked(options)
    return output.publish(comparison, options, html)


def _html(options: argparse.Namespace) -> int:
    """Write an HTML page that plots each case over time."""
    output.check_output(options.out, [options.db])
    comparison, html = _checked(options)
    output.write(options.out, html(comparison))
    return 0 if options.out == "-" else _print_result(options, f"Report: {options.out}", report=options.out)


def _export(options: argparse.Namespace) -> int:
    """Write the whole history as JSON."""
    output.check_output(options.out, [options.db])
    output.write(options.out, msgspec.json.encode(store.read(options.db)).decode() + "\n")
    return 0


def _exported(file: Path) -> History:
    try:
        with content_of(file) as content:
            history = msgspec.json.decode(content.json_bytes() or content.head, type=History)
        history.make_printable()
        for addition in history.additions:
            if not all(0 <= index < len(history.series) for index in addition.values):
                raise ValueError(f"{addition.label} has a value of no series")
            if addition.details.keys() - addition.values.keys():
                raise ValueError(f"{addition.label} has details of no value")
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
        baseline = next((anchor.label for anchor in reversed(store.anchors(db))), None)
    text = f"Added {added} of {len(other.additions)} results; the baseline is {baseline or 'not set'}."
    if added < len(other.additions):
        text += " The others are here already, or were removed here."
    return _print_result(options, text, added=added, anchor=baseline)


def declare(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(required=True, metavar="COMMAND")
    below = {}
    for action in (_add, _list, _show, _baseline, _remove, _rename, _move, _check, _html, _export, _import):
        name = action.__name__.lstrip("_")
        below[name] = actions.add_parser(
            name,
            help=action.__doc__,
            description=action.__doc__,
            examples=EXAMPLES[f"history {name}"],
            epilog=parser.epilog if action is _check else _EXIT_CODES,
        )
        below[name].set_defaults(action=action)
        (output.add_outputs if action is _check else output.add_format)(below[name])
    for each in (parser, *below.values()):
        each.add_argument(
            "--db",
            type=Path,
            default=argparse.SUPPRESS,
            metavar="FILE",
            help="history file (default: MERGEWISE_HISTORY, else mergewise-history.db)",
        )
    parser.set_defaults(db=Path(os.environ.get("MERGEWISE_HISTORY") or "mergewise-history.db"))
    below["add"].add_argument("results", type=Path, nargs="*", metavar="RESULT", help=f"a directory, or {MEASUREMENTS}")
    below["add"].add_argument(
        "--failed",
        action="store_true",
        help="record that the job failed, so that `check` does not pass; RESULT is optional",
    )
    below["add"].add_argument(
        "--label", required=True, metavar="LABEL", help="name of the entry, e.g. a commit or a date"
    )
    output.add_machine(below["add"])
    below["show"].add_argument("case", metavar="CASE", help="case name, or words from it")
    below["move"].add_argument("label", metavar="LABEL", help=_LABEL)
    below["baseline"].add_argument("label", nargs="?", metavar="LABEL", help=_LABEL)
    below["baseline"].add_argument(
        "--latest",
        action="store_true",
        help="take the newest entry that has a result, or the newest one with this label",
    )
    below["remove"].add_argument("label", nargs="?", metavar="LABEL", help=_LABEL)
    for name, verb in (("baseline", "move the baseline of"), ("remove", "remove")):
        below[name].add_argument(
            "--case",
            action="append",
            default=[],
            metavar="CASE",
            help=f"{verb} only this case, given by name or by words from it; may be repeated",
        )
    below["rename"].add_argument("old", metavar="OLD", help="a case's name, whole words from several names, or a label")
    below["rename"].add_argument("new", metavar="NEW", help="what replaces it")
    below["rename"].add_argument("--label", action="store_true", help="OLD is a label, although a case has that name")
    for name in ("add", "move"):
        place = below[name].add_mutually_exclusive_group(required=name == "move")
        place.add_argument(
            "--date", type=lookup.date, metavar="DATE", help="its place in time, e.g. the commit's date, or now"
        )
        place.add_argument("--after", metavar="LABEL", help="put the entry directly after this one")
    for name in ("baseline", "remove", "move", "html"):
        output.add_threshold(below[name])
    for name in ("check", "html"):
        below[name].add_argument(
            "--repository",
            type=links.repository,
            default="",
            metavar="URL",
            help="web address of the repository, to link the page's labels to their commits",
        )
    for name, default, said in (("html", "history.html", "history.html"), ("export", "-", "standard output")):
        below[name].add_argument(
            "-o", "--out", "--output", default=default, metavar="FILE", help=f"file to write (default: {said})"
        )
    below["import"].add_argument("source", type=Path, metavar="FILE", help="another history, or a JSON export")


def run(options: argparse.Namespace) -> int:
    return int(options.action(options))
