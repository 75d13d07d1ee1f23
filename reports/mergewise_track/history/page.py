# SPDX-License-Identifier: Apache-2.0
"""Builds the HTML page of a history: a chart for each case, with its intervals, baseline and changes."""

import math
from dataclasses import dataclass
from itertools import groupby, pairwise
from statistics import median

import numpy as np
from mergewise_report.rendering import render

from mergewise_track import causes, terminal, texts
from mergewise_track.cases import Fields, direction, printable, value_text
from mergewise_track.details import NO_DETAILS
from mergewise_track.differences import entry_changes
from mergewise_track.history import links
from mergewise_track.history.lines import Line, software_of
from mergewise_track.history.records import History
from mergewise_track.scales import Scale, unit_for
from mergewise_track.sides import machine_text
from mergewise_track.verdicts import Comparison, Row

_LATEST = 15  # `history show` has all values, and so has the chart for a reader with scripts.
_NEARBY = 10  # A change is described by at most this many entries on each side of it.
_MAX_DOTS = 120  # The dots of more entries would only thicken the line.


@dataclass(frozen=True)
class Entry:
    label: str
    date: str
    link: str
    host: str
    changed: list[str]  # The software that differs from the previous entry.


@dataclass(frozen=True)
class Change:
    entry: int
    size: str
    sentences: list[str]


@dataclass(frozen=True)
class Shares:
    """The chart of a case's hidden share, with the coordinates of Chart."""

    lines: list[str]  # The points of a line for each method, because their shares are not compared.
    dots: str
    ticks: list[tuple[int, str]]
    values: str
    newest: str


@dataclass(frozen=True)
class Chart:
    """The chart of one case. x is the index of an entry, and y is a height of scales.py."""

    points: str
    paths: dict[str, str]  # The SVG paths of dots and intervals, by CSS class.
    band: list[int]
    ticks: list[tuple[int, str]]
    values: str  # The text of each entry for page.js, separated by "|".
    machine: str
    figure: str  # What it draws in place of the case's step, or "".
    baseline: int | None
    changes: list[Change]
    latest: str  # A table of the newest values, with their dates and labels.
    shares: Shares | None  # None if no entry has a hidden share.


def _changes(line: Line, is_step: bool) -> list[Change]:
    """Only a step has the details that explain its change. Any other figure has the software."""
    found = []
    size_prefix = "in some entries " if line.spared else ""
    line = line.without(set(line.spared))
    places = [0, *map(line.entries.index, line.boundaries), len(line.entries)]
    for (begin, at), (_, end) in pairwise(pairwise(places)):
        if not begin < at < end:
            continue
        software = line.software_between(range(begin, at), range(at, end))
        begin, end = max(begin, at - _NEARBY), min(end, at + _NEARBY)
        old, new = median(line.values[begin:at]), median(line.values[at:end])
        cause = causes.cause_of(line.window(begin, at), line.window(at, end), new - old, software)
        sentences = cause.sentences if is_step or line.step else cause.changes
        slower = direction(line.series.unit) * (new - old) > 0
        size = (
            f"{size_prefix}{'slower' if slower else 'faster'}, {value_text(old, line.series.unit)} -> "
            f"{value_text(new, line.series.unit)} ({100 * (new / old - 1):+.1f} %)"
        )
        # The changes of a drift are spread over many entries, so only its beginning is known.
        found.append(
            Change(line.entries[at], size, sentences)
            if line.entries[at] != line.drift
            else Change(line.entries[at], "a slow drift began near here", [])
        )
    return found


def _value_texts(line: Line, count: int) -> str:
    name, size = unit_for(median(line.values), line.series.unit) if line.series.unit else ("", 1)
    found = [""] * count
    for entry, problem in line.problems.items():
        found[entry] = problem.text[:120]
    for entry, value in zip(line.entries, line.values, strict=True):
        details = line.details.get(entry, NO_DETAILS)
        found[entry] = f"{value / size:.4g} {name}".strip()
        if details.margin is not None:
            found[entry] += f" ±{100 * math.expm1(min(details.margin, 9)):.1f} %"
        if details.distrust:
            found[entry] += printable(f", distrusted ({', '.join(details.distrust)})")
    return "|".join(text.replace("|", "¦") for text in found)


def _paths(line: Line, scale: Scale, heights: list[int]) -> dict[str, str]:
    all_details = [line.details.get(entry, NO_DETAILS) for entry in line.entries]
    margins = [line.margin if details.margin is None else details.margin for details in all_details]
    factors = np.exp(np.minimum(margins, 9))
    tops, bottoms = scale.heights(line.values * factors), scale.heights(line.values / factors)
    parts: dict[str, list[str]] = {name: [] for name in ("estimated", "measured", "dots", "distrusted")}
    for x, y, top, bottom, details in zip(line.entries, heights, tops, bottoms, all_details, strict=True):
        if bottom > top:
            parts["estimated" if details.margin is None else "measured"].append(f"M{x} {top}V{bottom}")
        if details.distrust or len(heights) <= _MAX_DOTS or x == line.entries[-1]:
            parts["distrusted" if details.distrust else "dots"].append(f"M{x} {y}h0")
    parts["failed"] = [f"M{x} 1000v-60" for x in line.problems]
    return {name: "".join(path) for name, path in parts.items() if path}


def _shares(line: Line, count: int) -> Shares | None:
    """All cases have one scale, so that a wobble of a point does not look like a collapse."""
    details = {entry: line.details.get(entry, NO_DETAILS) for entry in line.entries}
    shares = {entry: own.hidden for entry, own in details.items() if own.hidden is not None}
    if not shares:
        return None
    scale, marks = Scale(0, 1, logarithmic=False), [0, 0.5, 1]
    heights = dict(zip(shares, scale.heights(list(shares.values())), strict=True))
    by_method = groupby(heights, key=lambda entry: details[entry].timeline)
    dotted = list(heights) if len(heights) <= _MAX_DOTS else [max(heights)]
    return Shares(
        lines=[" ".join(f"{x},{heights[x]}" for x in entries) for _, entries in by_method],
        dots="".join(f"M{x} {heights[x]}h0" for x in dotted),
        ticks=[(y, f"{100 * mark:.0f} %") for y, mark in zip(scale.heights(marks), marks, strict=True)],
        values="|".join(f"{100 * shares[entry]:.0f} %" if entry in shares else "" for entry in range(count)),
        newest=f"{100 * shares[max(shares)]:.0f} %",
    )


def _chart(history: History, case: Row, steps: Line, threshold: float, entries: list[Entry]) -> Chart:
    """Draws the figure that gave the case its verdict."""
    line = steps.figures.get(case.judged_by, steps)
    row = case if line is steps else case.shown
    baseline = line.own_baseline
    if baseline is None:
        label = history.baseline_of(line.series.name)
        baseline = next((place for place, entry in enumerate(entries) if entry.label == label), None)
    # If a case is not comparable, its base value comes from another machine.
    base = row.base if row.base and row.verdict != "not comparable" else line.values[0]
    factor = 1 + (row.threshold or threshold)
    band = [base * factor, base / factor]
    margins = [details.margin for details in line.details.values() if details.margin is not None]
    room = math.exp(min(0.3, max(line.margin, median(margins or [0]))) + 0.01)
    scale = Scale(min(*line.values, *band) / room, max(*line.values, *band) * room)
    heights = scale.heights(line.values)
    latest = [
        [entries[entry].date[:10], value_text(value, line.series.unit), entries[entry].label]
        for entry, value in zip(line.entries[: -_LATEST - 1 : -1], reversed(line.values), strict=False)
    ]
    return Chart(
        " ".join(f"{x},{y}" for x, y in zip(line.entries, heights, strict=True)),
        _paths(line, scale, heights),
        scale.heights(band),
        scale.ticks(printable(line.series.unit)),
        _value_texts(line, len(entries)),
        machine_text(dict(line.series.machine)),
        "" if line is steps else case.name_of(row),
        baseline,
        _changes(line, is_step=line is steps),
        terminal.unwrapped_table(latest),
        _shares(steps, len(entries)),
    )


def _entries(history: History, software: list[Fields], repository: str) -> list[Entry]:
    dated = history.dated
    addresses = links.links_of([additions[0].label for _, _, additions in dated], repository)
    return [
        Entry(
            label,
            date[:16].replace("T", " "),
            link,
            (own.get("hosts") or own.get("host", "")) * any(addition.values for addition in additions),
            [change.short for change in entry_changes(previous, own)],
        )
        for (label, date, additions), link, previous, own in zip(
            dated, addresses, software[:1] + software, software, strict=False
        )
    ]


def build(history: History, lines: list[Line], repository: str, comparison: Comparison) -> str:
    """`repository` is the address of a commit as links.repository() returns it, or ""."""
    by_name, judged = {line.name: line for line in lines if line.values}, {row.name for row in comparison.rows}
    rows = comparison.rows + [
        Row(line.name, "", "not in the newest entry", unit=line.series.unit)
        for line in lines
        if line.name not in judged
    ]
    software = software_of(history)
    entries = _entries(history, software, repository)
    charts = [
        (
            row,
            _chart(history, row, line, comparison.threshold or 0, entries) if (line := by_name.get(row.name)) else None,
        )
        for row in rows
    ]
    return str(
        render(
            "history.html.j2",
            comparison=comparison,
            context=texts.context(comparison),
            cells=texts.cells,
            percent_change=texts.change,
            rows=charts,
            entries=entries,
            repository=repository,
        )
    )
