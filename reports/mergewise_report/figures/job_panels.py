# SPDX-License-Identifier: Apache-2.0
"""Draws the chart of several jobs. All coordinates are pixels from the top left."""

import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from matplotlib.figure import Figure

from mergewise_report.figures import canvas, footer
from mergewise_report.figures.names import fitted
from mergewise_report.ranking_chart import Bar, Block, JobPanel, RankingChart

_ROW, _THICK, _LINE, _TITLE, _GAP = 20, 14, 14, 20, 8
_HIDDEN, _CHANGE, _APART = 38, 54, 16  # the widths of a panel's two columns of text, and of the space behind them
_LEAST_PANEL, _MOST_PANEL = 200, 420
_LETTER = 6.3  # the width of a character at 11 px
_LONGEST_BAR = 2.5  # One slow strategy must not squeeze the others.


@dataclass(frozen=True)
class _Line:
    """Panels that stand side by side."""

    block: Block
    panels: Sequence[JobPanel]
    heads: list[list[tuple[str, str]]]  # Each panel's lines have a text and a weight.
    is_first: bool

    @property
    def head(self) -> int:
        return _TITLE * (self.is_first and bool(self.block.title)) + _LINE * (max(map(len, self.heads)) + 1)

    @property
    def height(self) -> int:
        return self.head + _ROW * len(self.block.names) + _GAP


class _Layout:
    def __init__(self, chart: RankingChart, size: canvas.Size) -> None:
        self.whole = list(dict.fromkeys(name for block in chart.blocks for name in block.names))
        self.short = fitted(self.whole, 21 if size.narrow else 34)
        self.left = _LETTER * max(map(len, self.short)) + 10
        most = max(len(block.panels) for block in chart.blocks)
        self.columns = max(1, min(most, int((size.width - self.left + _APART) / _LEAST_PANEL)))
        self.width = min((size.width - self.left + _APART) / self.columns, _MOST_PANEL)
        self.lines = [line for block in chart.blocks for line in self._lines(block)]
        longest = max((max((bar.step, *(bar.interval or ()))) for bar in chart.bars), default=1)
        self.end = min(max(longest, 1), _LONGEST_BAR)
        self.scale = (self.width - _HIDDEN - _CHANGE - _APART) / self.end

    def _lines(self, block: Block) -> Iterator[_Line]:
        for first in range(0, len(block.panels), self.columns):
            panels = block.panels[first : first + self.columns]
            heads = [
                [
                    (line, weight)
                    for text, weight, letter in ((panel.title, "bold", 7.0), (panel.detail, "normal", 5.9))
                    for line in textwrap.wrap(text, int((self.width - _APART) / letter), max_lines=3, placeholder="…")
                ]
                or [("", "normal")]
                for panel in panels
            ]
            yield _Line(block, panels, heads, is_first=first == 0)


def height(chart: RankingChart, size: canvas.Size) -> int:
    return sum(line.height for line in _Layout(chart, size).lines)


class _Sheet:
    """Collects the shapes by their colour, so that each colour is one path."""

    def __init__(self, figure: Figure, width: float, height: float) -> None:
        self._width = width
        self._ax: Any = canvas.linear_axes(figure, 0, 0, width, height)
        self._ax.set_xlim(0, width)
        self._ax.set_ylim(height, 0)
        self._ax.set_xticks([])
        self._ax.set_yticks([])
        self.boxes: dict[str, list[tuple[float, float, float, float]]] = {"compute": [], "exposed": [], "other": []}
        self.whiskers: list[tuple[float, float, float, float]] = []
        self.rules: list[tuple[float, float, float, float]] = []

    def text(self, place: tuple[float, float], text: str, align: str, colour: str, weight: str = "normal") -> None:
        if text:
            canvas.within(self._ax, place[0] / self._width, place[1], text, align, colour, weight=weight, size=11)

    def finish(self) -> None:
        for colour, rectangles in self.boxes.items():
            canvas.boxes(self._ax, rectangles, colour, "panel")
        canvas.strokes(self._ax, self.rules, "muted", 0.7)
        canvas.strokes(self._ax, self.whiskers, "ink", 1.3)


def draw(chart: RankingChart, size: canvas.Size) -> Figure:
    layout = _Layout(chart, size)
    total = sum(line.height for line in layout.lines)
    figure = Figure(figsize=(size.width / 72, total / 72), dpi=72)
    sheet, top = _Sheet(figure, size.width, total), 0
    short = dict(zip(layout.whole, layout.short, strict=True))
    for line in layout.lines:
        if line.is_first:
            sheet.text((0, top + _TITLE / 2), line.block.title, "left", "ink", "bold")
        rows_top = top + line.head
        for row, name in enumerate(line.block.names):
            weight = "bold" if name in line.block.papers else "normal"
            sheet.text((layout.left - 8, rows_top + _ROW * (row + 0.5)), short[name], "right", "ink", weight)
        for column, (panel, head) in enumerate(zip(line.panels, line.heads, strict=True)):
            left = layout.left + column * layout.width
            for number, (text, weight) in enumerate(reversed(head)):
                colour = "ink" if weight == "bold" else "muted"
                sheet.text((left, rows_top - _LINE * (number + 1.5)), text, "left", colour, weight)
            _panel(sheet, layout, panel, left, rows_top)
        top += line.height
    sheet.finish()
    footer.explain(figure, layout.whole, layout.short)
    return figure


def _panel(sheet: _Sheet, layout: _Layout, panel: JobPanel, left: float, top: float) -> None:
    right = left + layout.width - _APART
    sheet.text((right - _CHANGE, top - _LINE / 2), "hidden" * any(bar.hidden for bar in panel.bars), "right", "muted")
    sheet.text((right, top - _LINE / 2), "step", "right", "muted")
    if panel.has_baseline:
        sheet.rules.append((left + layout.scale, top, left + layout.scale, top + _ROW * len(panel.bars)))
    for row, bar in enumerate(panel.bars):
        middle = top + _ROW * (row + 0.5)
        _bar(sheet, layout, bar, left, middle)
        sheet.text((right - _CHANGE, middle), bar.hidden, "right", "muted")
        colour = {"faster": "good", "slower": "bad"}.get(bar.verdict, "muted")
        sheet.text((right, middle), bar.text, "right", colour, "bold" if bar.verdict else "normal")


def _bar(sheet: _Sheet, layout: _Layout, bar: Bar, left: float, middle: float) -> None:
    def x(share: float) -> float:
        return left + layout.scale * min(max(share, 0), layout.end)

    for colour, begin, end in (
        ("compute", 0, bar.compute),
        ("exposed" if bar.compute else "other", bar.compute, bar.step),
    ):
        if x(end) > x(begin):
            sheet.boxes[colour].append((x(begin), x(end), middle - _THICK / 2, middle + _THICK / 2))
    if bar.interval:
        sheet.whiskers.append((x(bar.interval[0]), middle, x(bar.interval[1]), middle))
    if max((bar.step, *(bar.interval or ()))) > layout.end:
        tip = x(layout.end)
        sheet.whiskers += [(tip, middle, tip - 5, middle + side * 4) for side in (-1, 1)]


def legend(chart: RankingChart) -> list[tuple[str, str]]:
    timed = [bar for bar in chart.bars if bar.step]
    entries = {
        ("compute", "step without communication"): any(bar.compute for bar in timed),
        ("exposed", "time that communication adds"): any(bar.compute for bar in timed),
        ("other", "whole step"): not all(bar.compute for bar in timed),
    }
    return [entry for entry, applies in entries.items() if applies]


def reading(chart: RankingChart) -> str:
    """Says how to read the figures of the chart."""
    same = " with the same compressor" * (len(chart.blocks) > 1)
    said = {
        f"Changes are against DDP's default{same}, and bold if {'over 1 %' if chart.simulated else 'proven'}.": any(
            panel.has_baseline for block in chart.blocks for panel in block.panels
        ),
        "Lines are 95 % intervals.": any(bar.interval for bar in chart.bars),
        "“Hidden” is the share of the communication that overlaps with compute.": any(bar.hidden for bar in chart.bars),
        "≤: this machine was slower than the modeled network.": any(bar.text[0] == "≤" for bar in chart.bars),
        "An arrowhead continues.": any(max((bar.step, *(bar.interval or ()))) > _LONGEST_BAR for bar in chart.bars),
        chart.left_out: chart.left_out,
    }
    return " ".join(text for text, applies in said.items() if applies)


def describe(chart: RankingChart) -> str:
    panels = (
        ", ".join(filter(None, (block.title, panel.title, panel.detail)))
        + ": "
        + ", ".join(f"{name} {bar.text}" for name, bar in zip(block.names, panel.bars, strict=True))
        for block in chart.blocks
        for panel in block.panels
    )
    return f"Bars of the {'predicted ' * chart.simulated}step time of each strategy in each job. {'; '.join(panels)}."
