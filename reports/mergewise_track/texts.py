# SPDX-License-Identifier: Apache-2.0
"""Formats a comparison for the terminal, and as Markdown, JUnit XML, JSON and GitHub annotations."""

import json
import re
from dataclasses import asdict
from xml.etree import ElementTree

from mergewise_report.lists import listed

from mergewise_track import collectives, step_parts
from mergewise_track.cases import printable, value_text
from mergewise_track.excluded_runs import SLOW_HOSTS, Note
from mergewise_track.terminal import fit, footnotes, table
from mergewise_track.verdicts import Comparison, Row

_HEAD = ["verdict", "case", "base", "new", "change", "new/base", "95 % interval", "what to do"]
_MAX_MARKDOWN_ROWS = 500  # GitHub drops a job summary of more than 1 MiB.
_MAX_PLANS = 5  # The line of changes counts the other plans. The JSON output has all.
_MAX_ANNOTATIONS = 10  # GitHub shows no more than these per step.


def cells(row: Row) -> list[str]:
    shown = row.shown
    return [
        row.verdict,
        row.name,
        value_text(shown.base, shown.unit),
        value_text(shown.new, shown.unit),
        f"{row.ratio:.3f}" if row.ratio else "-",
        f"{row.low:.3f} to {row.high:.3f}" if row.low else "-",
        row.advice,
    ]


def change(ratio: float | None) -> str:
    return f"{round(100 * (ratio - 1), 1) + 0.0:+.1f} %" if ratio else "-"


def sentence(row: Row) -> str:
    _, name, base, new, ratio, interval, advice = cells(row)
    figures = f"{row.verdict}, {base} -> {new}, ratio {ratio} ({interval})" if row.low else row.verdict
    return f"{name}: {advice}" if row.verdict == "differs" else f"{name}: {figures}; {advice}".removesuffix("; ")


def _explained(row: Row) -> str:
    return " ".join([f"{sentence(row)}.", *row.cause.sentences]) if row.cause else sentence(row)


def cause_lines(comparison: Comparison) -> list[str]:
    """Returns a line for each slower case. Cases with the same cause share one."""
    names: dict[str, list[str]] = {}
    for row in comparison.rows:
        if row.cause:
            names.setdefault(" ".join(row.cause.sentences), []).append(row.name)
    return [f"Cause for {listed(cases, 1)}: {text}" for text, cases in names.items()]


def finding(row: Row) -> str:
    """Describes what happened to a case, without advice."""
    _, name, base, new, ratio, *_ = cells(row)
    figures = f"{row.within(row.shown)}, {base} -> {new}, ratio {ratio}" if row.ratio else ""
    return f"{name}: {row.verdict}{figures}" + (
        f", since {row.began}" if row.began else f" ({row.why_not_comparable})" * bool(row.why_not_comparable)
    )


def note_lines(notes: list[Note]) -> list[str]:
    """Formats the notes, with slow hosts first. The runs on slow hosts are not listed again as outliers."""
    slow = [note for note in notes if note.kind == SLOW_HOSTS]
    named = {(note.side, kind, note.launch) for note in slow for kind in (SLOW_HOSTS, "outlier")}
    return [f"Slow hosts: {note}" for note in slow] + [
        f"Left out: {note}" for note in notes if (note.side, note.kind, note.launch) not in named
    ]


def context(comparison: Comparison) -> list[str]:
    """Returns the lines above the table."""
    how = "exactly" if comparison.threshold is None else f"with a threshold of {100 * comparison.threshold:g} %"
    lines = [printable(f"Base: {comparison.base}. New: {comparison.new}. Compared {how}.")]
    lines += filter(None, [step_parts.thresholds_text(comparison)])
    plans = [str(change) for change in comparison.changed if change.is_plan]
    changed = plans[:_MAX_PLANS] + [f"{len(plans) - _MAX_PLANS} more plans"] * (len(plans) > _MAX_PLANS)
    changed += [change.short for change in comparison.changed if not change.is_plan]
    lines += [f"Changed: {'; '.join(changed)}"] * bool(changed)
    lines += filter(None, [collectives.summary(comparison.rows)])
    # A run that fails the comparison has a row of its own.
    return lines + comparison.remarks + note_lines([note for note in comparison.notes if not note.fails])


def _shown(comparison: Comparison) -> list[list[str]]:
    """Returns the header and the rows of the table. An exact comparison omits the cases that are equal."""
    if comparison.threshold is not None:
        return [_HEAD, *([*cells(row)[:4], change(row.ratio), *cells(row)[4:]] for row in comparison.rows)]
    rows = [[row.verdict, f"{row.name}: {row.advice}"] for row in comparison.rows if row.verdict != "same"]
    return rows and [["verdict", "case"], *rows]


def terminal(comparison: Comparison) -> str:
    """Advice that many rows share is printed once below the table, and the headline comes last."""
    rows = _shown(comparison)
    marks = footnotes(row[-1] for row in rows)
    lines = [
        table([[*row[:-1], marks.get(row[-1], row[-1])] for row in rows]),
        *(fit(f"{mark} {advice}") for advice, mark in marks.items()),
    ]
    parts = [map(fit, context(comparison)), lines, map(fit, cause_lines(comparison)), [fit(comparison.headline)]]
    return "\n\n".join(filter(None, map("\n".join, parts))) + "\n"


def _plain(text: str) -> str:
    """Escapes text for Markdown. An underscore inside a word needs no escape."""
    text = re.sub(r"[\\`*\[\]|~$@#]|(?<![^\W_])_|_(?![^\W_])|:(?=//)", r"\\\g<0>", text)
    return text.replace("&", "&amp;").replace("<", "&lt;")


def markdown(comparison: Comparison) -> str:
    rows = _shown(comparison)
    lines = ["| " + " | ".join(map(_plain, row)) + " |" for row in rows[: _MAX_MARKDOWN_ROWS + 1]]
    if len(rows) > len(lines):
        lines.append(f"\n{len(rows) - len(lines)} more cases are left out here.")
    if rows:
        lines.insert(1, "| --- " * len(rows[0]) + "|")
    head = [f"**{_plain(comparison.headline)}**", *map(_plain, context(comparison)[:_MAX_MARKDOWN_ROWS])]
    return "\n\n".join([*head, "\n".join(lines), *map(_plain, cause_lines(comparison)[:_MAX_MARKDOWN_ROWS])]) + "\n"


def junit(comparison: Comparison) -> str:
    root = ElementTree.Element("testsuites")
    suite = ElementTree.SubElement(root, "testsuite", name="mergewise")
    for row in comparison.rows:
        case = ElementTree.SubElement(suite, "testcase", classname="mergewise", name=row.name)
        if row.verdict in ("same", "faster"):
            ElementTree.SubElement(case, "system-out").text = sentence(row)
        else:
            kind = "failure" if row.fails else "skipped"
            text = "\n".join([_explained(row), *map(str, row.changed)])
            ElementTree.SubElement(case, kind, message=sentence(row)).text = text
    if comparison.exit_code == 3:  # A suite of skipped tests would be green.
        case = ElementTree.SubElement(suite, "testcase", classname="mergewise", name="something was decided")
        ElementTree.SubElement(case, "error", message=comparison.headline)
    ElementTree.SubElement(suite, "system-out").text = "\n".join([comparison.headline, *context(comparison)])
    for count, tag in (("tests", "testcase"), ("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        suite.set(count, str(len(list(suite.iter(tag)))))
    ElementTree.indent(root)
    return '<?xml version="1.0" encoding="UTF-8"?>\n' + ElementTree.tostring(root, encoding="unicode") + "\n"


def as_json(comparison: Comparison) -> str:
    return (
        json.dumps(
            {
                "schema": "mergewise/comparison/1",
                "text": comparison.headline,
                "base": comparison.base,
                "new": comparison.new,
                "exit_code": comparison.exit_code,
                "threshold": comparison.threshold,
                "counts": comparison.counts,
                "changed": comparison.changed,
                "trust": comparison.trust,
                "low_power": comparison.low_power,
                "sides": {name: asdict(side) for name, side in comparison.sides.items()},
                "left_out": [asdict(note) for note in comparison.notes],
                "cases": [asdict(row) for row in comparison.rows],
            },
            indent=1,
            default=str,
        )
        + "\n"
    )


def annotations(comparison: Comparison) -> str:
    errors = [_explained(row) for row in comparison.rows if row.fails]
    errors += [comparison.headline] * (comparison.exit_code == 3)
    gains = [sentence(row) for row in comparison.rows if row.verdict == "faster"]
    is_doubtful = comparison.suspicion or comparison.trust["text"] or (comparison.low_power and not errors)
    warnings = [comparison.headline] if is_doubtful else []
    warnings += note_lines([note for note in comparison.notes if not note.fails])
    kinds = (("error", errors), ("warning", warnings), ("notice", gains))
    return "".join(
        f"::{kind} title=Mergewise::{text.replace('%', '%25')}\n"
        for kind, texts in kinds
        for text in texts[:_MAX_ANNOTATIONS]
    )
