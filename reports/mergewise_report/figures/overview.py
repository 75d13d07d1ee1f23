# SPDX-License-Identifier: Apache-2.0
"""Draws one heat map of all jobs and strategies against DDP's default, for export. A page has a table instead."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from mergewise_report import doubts
from mergewise_report.figures import canvas, footer
from mergewise_report.figures.names import fitted
from mergewise_report.jobs import Job
from mergewise_report.metrics import Row, Section
from mergewise_report.ranking_view import shade_of
from mergewise_report.units import DASH, MINUS, duration, number
from mergewise_report.verdict import Change, Score, Verdict

MAX_ROWS = 200
_SIGNS = {
    "compression_modelled": ("*", "* The compression costs are modeled, not measured."),
    "costs_scaled": ("†", "† Some collective costs are scaled from the nearest measurement."),
    "exceeds_memory": ("§", "§ marks the cases that do not fit into the GPU's memory."),
    "distrusted": ("‡", "‡ Some of these times are not to be trusted."),
}
_ALL_SIGNS = "".join(sign for sign, _ in _SIGNS.values())
_ROW, _HEADING, _GAP = 19, 21, 4
_LETTER = 6.3  # This is the width of a character at 11 px.


@dataclass(frozen=True)
class Block:
    """The rows of one scenario. `rows` maps a compressor and a strategy to the (text, colour) of their cell."""

    model: str
    place: str
    time: str
    rows: dict[str, dict[str, tuple[str, str]]]


@dataclass(frozen=True)
class Overview:
    against: str
    strategies: list[str]
    blocks: list[Block]
    left_out: int  # This counts settings.

    @property
    def cells(self) -> list[tuple[str, str]]:
        return [
            row.get(name, (DASH, "panel"))
            for block in self.blocks
            for row in block.rows.values()
            for name in self.strategies
        ]


def overview(found: Sequence[Job], verdict: Verdict) -> Overview | None:
    """Builds the chart's data. If no job has DDP's default, each ranking is compared with its own first row."""
    has_default = any(job.default for job in found)
    shown = _thinned([job for job in found if job.default or not has_default], MAX_ROWS)
    rows = [row for job in shown for row in job.timed]
    names = {row.case.index: row.name for job in found for row in job.timed}
    blocks = [_of_score(score, names) for score in verdict.scores if score.comm_ratio is None]
    for job in shown:
        for sections in [[section] for section in job.sections] if verdict.has_several_jobs else [list(job.sections)]:
            index = verdict.shown_baseline(sections[0].ranking) if has_default else None
            base = next((row for row in job.timed if row.case.index == index), None)
            if cells := {
                _tag(section): {row.name: _cell(row, base, has_default) for row in section.timed}
                for section in sections
                if section.ranking.rows
            }:
                first = base if has_default else next(row for section in sections for row in section.timed)
                blocks.append(Block(job.model, job.place, duration(first and first.step_ns), cells))
    order = [name for block in blocks[:1] if verdict.scores for row in block.rows.values() for name in row]
    strategies = list(dict.fromkeys([*order, *(row.name for row in sorted(rows, key=lambda row: row.case.index))]))
    against = "DDP's default" if has_default else "the fastest"
    return Overview(against, strategies, blocks, len(found) - len(shown)) if blocks else None


def _of_score(score: Score, names: Mapping[int, str]) -> Block:
    cells = {names[row.cases[0]]: _changed(row.change) if row.change else ("=", "page") for row in score.rows}
    return Block("score", "", "", {"dense" if score.compressor == "none" else score.compressor: cells})


def _thinned(found: Sequence[Job], max_rows: int) -> list[Job]:
    """Selects about `max_rows` rows: each model's first and last scenario, and as many between them as fit."""
    models: dict[str, list[Job]] = {}
    for job in found:
        models.setdefault(job.model, []).append(job)
    compressors = max((sum(bool(section.timed) for section in job.sections) for job in found), default=1)
    if len(found) * compressors <= max_rows:
        return list(found)
    each = max(2, max_rows // compressors // len(models))
    return [
        own[index]
        for own in models.values()
        for index in sorted({round(step * (len(own) - 1) / (each - 1)) for step in range(each)})
    ]


def _tag(section: Section) -> str:
    cases, compressor = [row.case for row in section.rows], section.ranking.compressor
    flags = {flag for case in cases for flag in case.flags} | ({"distrusted"} if doubts.distrusted(cases) else set())
    signs = "".join(sign for flag, (sign, _) in _SIGNS.items() if flag in flags)
    return ("dense" if compressor == "none" else compressor) + signs


def _cell(row: Row, base: Row | None, has_default: bool) -> tuple[str, str]:
    if not row.case.fits:
        return _SIGNS["exceeds_memory"][0], "panel"
    if row.entry and base and base.entry and row.entry.plan == base.entry.plan:
        return "=", "page"
    if row.entry and row.longer is not None and not has_default:
        return _changed(Change(row.longer, None, None, "no_difference" if row.entry.leads else "slower"))
    return _changed(row.change) if row.change else (DASH, "panel")


def _changed(change: Change) -> tuple[str, str]:
    size = abs(100 * change.value)
    text = ("+" if change.value > 0 else MINUS) + f"{size:.{1 if size < 9.95 else 0}f}" if size >= 0.05 else "0"
    return f"{number(1 + change.value, 2, 1)}×" if change.value >= 0.995 else text, shade_of(change) or "page"


def legend(chart: Overview, simulated: bool) -> list[tuple[str, str]]:
    same = "within 1\u00a0%" if simulated else "within 1\u00a0%, or no measurable difference"
    shown = {colour[:4] for _, colour in chart.cells}
    entries = [
        ("gain2", f"faster than {chart.against}"),
        ("loss2", "slower"),
        ("page", same),
        ("caution", "undecided: too few samples, or too noisy"),
    ]
    return [entry for entry in entries if entry[0][:4] in shown]


def draw(chart: Overview, size: canvas.Size) -> Figure:
    """Draws the chart. Strategies that do not fit side by side continue in another band below."""
    compressors = list(dict.fromkeys(name for block in chart.blocks for name in block.rows))
    bare = list(dict.fromkeys(name.rstrip(_ALL_SIGNS) for name in compressors))
    brief = dict(zip(bare, fitted(bare, 10 if size.narrow else 20), strict=True))
    tags = {name: name.replace(name.rstrip(_ALL_SIGNS), brief[name.rstrip(_ALL_SIGNS)], 1) for name in compressors}
    tag_width = 0.0 if compressors == ["dense"] else _LETTER * max(map(len, tags.values())) + 8
    labels = list(dict.fromkeys(_label(chart, block, size) for block in chart.blocks))
    short = dict(zip(labels, fitted(labels, 42 if size.narrow else 38), strict=True))
    left = tag_width + (0 if size.narrow else max(_LETTER * max(map(len, short.values())), 60) + 78)
    count = len(chart.strategies)
    bands = math.ceil(count / max(1, (size.width - left) // (28 if size.narrow else 38)))
    each = math.ceil(count / bands)
    width = min((size.width - left) / each, 110)
    names = fitted(chart.strategies, 18 if size.narrow else min(30, int(2 * width / _LETTER) + 1))

    figure = Figure(dpi=72)
    ax = figure.add_axes((0, 0, 1, 1))
    ax.set_axis_off()
    y = 0.0
    for first in range(0, count, each):
        xs = {name: left + width * index for index, name in enumerate(chart.strategies[first : first + each])}
        y = _head(ax, names[first : first + each], list(xs.values()), width, y, size)
        if not size.narrow:
            _text(ax, left - tag_width - 10, y - 9, chart.against, "muted", ha="right")
        model = ""
        for block in chart.blocks:
            label = short[_label(chart, block, size)]
            if size.narrow:
                _text(ax, 0, y + 12, label, weight="bold", size=10)
                _text(ax, size.width, y + 12, block.time, "muted", ha="right", size=10)
                y += _HEADING
            else:
                if _has_headings(chart) and block.model != model:
                    _text(ax, 0, y + 12, fitted([block.model], 100)[0], weight="bold", size=12)
                    y += _HEADING
                    model = block.model
                _text(ax, 0, y + _ROW / 2, label)
                _text(ax, left - tag_width - 10, y + _ROW / 2, block.time, ha="right")
            for compressor, row in block.rows.items():
                if tag_width:
                    _text(ax, left - 6, y + _ROW / 2, tags[compressor], "muted", ha="right")
                _cells(ax, [(x, *row.get(name, (DASH, "panel"))) for name, x in xs.items()], width, y, size)
                y += _ROW
            y += _GAP
        y += 8
    figure.set_size_inches(size.width / 72, y / 72)
    ax.set(xlim=(0, size.width), ylim=(y, 0))
    footer.explain(figure, [*chart.strategies, *bare, *labels], [*names, *brief.values(), *short.values()])
    footer.notes(figure, [text for sign, text in _SIGNS.values() if any(sign in name for name in compressors)])
    return figure


def _has_headings(chart: Overview) -> bool:
    return any(block.place for block in chart.blocks) and len({block.model for block in chart.blocks}) > 1


def _label(chart: Overview, block: Block, size: canvas.Size) -> str:
    if size.narrow and _has_headings(chart):
        return ", ".join(filter(None, (block.model, block.place)))
    return block.place or block.model


def _head(ax: Axes, names: Sequence[str], xs: Sequence[float], width: float, y: float, size: canvas.Size) -> float:
    """Draws the column names and returns the y below them.

    Names that are wider than their columns alternate between two lines. A narrow figure rotates them instead.
    """
    longest = _LETTER * max(map(len, names))
    if longest + 4 <= width:
        for name, x in zip(names, xs, strict=True):
            _text(ax, x + width / 2, y + 9, name, ha="center")
        return y + 18
    if size.narrow:
        for name, x in zip(names, xs, strict=True):
            ax.text(
                x + width / 2 + 4,
                y + longest,
                name,
                size=11,
                rotation=90,
                rotation_mode="anchor",
                color=canvas.ink("ink"),
            )
        return y + longest + 2
    for index, (name, x) in enumerate(zip(names, xs, strict=True)):
        middle = min(x + width / 2, size.width - _LETTER * len(name) / 2)
        _text(ax, middle, y + (24 if index % 2 else 8), name, ha="center")
    canvas.strokes(ax, [(x + width / 2, y + 16, x + width / 2, y + 32) for x in xs[::2]], "grid")
    return y + 33


def _cells(ax: Axes, cells: Sequence[tuple[float, str, str]], width: float, y: float, size: canvas.Size) -> None:
    boxes: dict[str, list[tuple[float, ...]]] = {}
    for x, text, colour in cells:
        boxes.setdefault(colour, []).append((x + 0.5, x + width - 0.5, y + 0.5, y + _ROW - 0.5))
        ink = "muted" if colour in ("page", "panel") else "ink"
        _text(ax, x + width / 2, y + _ROW / 2, text, ink, ha="center", size=10 if size.narrow else 11)
    for colour, found in boxes.items():
        canvas.boxes(ax, found, colour)


def _text(
    ax: Axes,
    x: float,
    y: float,
    text: str,
    colour: str = "ink",
    ha: str = "left",
    size: float = 11,
    weight: str = "normal",
) -> None:
    ax.text(x, y + 0.36 * size, text, color=canvas.ink(colour), ha=ha, size=size, weight=weight)


def describe(chart: Overview) -> str:
    said = [
        ", ".join(filter(None, (block.model, block.place, compressor)))
        + f" ({block.time}): "
        + ", ".join(f"{name} {text}" for name, (text, _) in row.items())
        for block in chart.blocks
        for compressor, row in block.rows.items()
    ]
    return f"Change of the step time against {chart.against}, in percent: " + "; ".join(said) + "."
