# SPDX-License-Identifier: Apache-2.0
"""Draws one quantity of several jobs as a grid of panels, with one legend. The panels of a row share their scale."""

import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from mergewise_report.figures import canvas, footer, sweep_panels
from mergewise_report.figures.names import fitted
from mergewise_report.panels import Panel

_LEFT, _GAP, _RIGHT, _PLOT, _TICKS, _LINE = 52, 22, 10, 92, 22, 14
_LETTER, _SWATCH = 6.4, 30  # The first is the width of a character at 11 px.


@dataclass(frozen=True)
class PanelGrid:
    rows: tuple[tuple[Panel, ...], ...]  # Each panel has a title of its own, and all have one quantity.

    @property
    def panels(self) -> list[Panel]:
        return [panel for row in self.rows for panel in row]

    @property
    def columns(self) -> int:
        return max(map(len, self.rows))


def draw(grid: PanelGrid, size: canvas.Size) -> Figure:
    width = (size.width - _LEFT - _RIGHT - _GAP * (grid.columns - 1)) / grid.columns
    titles = [[_title(panel, width + _GAP) for panel in row] for row in grid.rows]
    heads = [_LINE * max(map(len, own)) + 10 for own in titles]
    height = _LINE + 4 + sum(heads) + (_PLOT + _TICKS) * len(grid.rows) + _LINE + 4
    figure = Figure(figsize=(size.width / 72, height / 72), dpi=72)
    marks = sweep_panels.marks_of(curve for panel in grid.panels for curve in sweep_panels.shown(panel))
    top, labels = _LINE + 4, []
    for row, head, row_titles in zip(grid.rows, heads, titles, strict=True):
        in_range = [curve for panel in row for curve in sweep_panels.shown(panel)]
        end = max(panel.top for panel in row)
        for column, (panel, title) in enumerate(zip(row, row_titles, strict=True)):
            ax = canvas.axes(figure, _LEFT + column * (width + _GAP), top + head, width, _PLOT)
            labels.append(sweep_panels.draw_curves(ax, replace(panel, least_top=end), in_range, marks))
            ax.tick_params(labelleft=column == 0)
            ax.xaxis.label.set_visible(row is grid.rows[-1])
            for line, (text, weight) in enumerate(reversed(title)):
                _text(ax, text, (0, 8 + _LINE * line), "ink", weight)
        top += head + _PLOT + _TICKS
    # Where the baselines of the changes differ, each panel's title has its own.
    label = labels[0] if len(set(labels)) == 1 else "step against the baseline; lower is faster"
    _text(figure.axes[0], label, (2 - _LEFT, heads[0] + 4), "muted")
    _legend(figure, grid, marks)
    footer.notes(figure, [" ".join(signs(grid))])
    return figure


def signs(grid: PanelGrid) -> list[str]:
    return list(dict.fromkeys(text for panel in grid.panels for text in sweep_panels.signs(panel)))


def _title(panel: Panel, room: float) -> list[tuple[str, str]]:
    return [
        (line, weight)
        for text, weight, letter in ((panel.title, "bold", 7.0), (panel.network, "normal", 6.2))
        for line in textwrap.wrap(text, int(room / letter), max_lines=3, placeholder="…")
    ]


def _text(ax: Axes, text: str, offset: tuple[float, float], colour: str, weight: str = "normal") -> None:
    ax.annotate(
        text, (0, 1), offset, "axes fraction", "offset points", color=canvas.ink(colour), weight=weight, size=11
    )


def _legend(figure: Figure, grid: PanelGrid, marks: Mapping[str, int]) -> None:
    styles = {
        curve.name: sweep_panels.style(panel, curve, marks[curve.name])
        for panel in grid.panels
        for curve in sweep_panels.shown(panel)
    }
    whole: Sequence[str] = sorted(styles, key=lambda name: (not styles[name][1], marks[name]))
    names = fitted(whole, 34)
    places = footer.in_lines(figure, [_SWATCH + 14 + _LETTER * len(name) for name in names])
    ax = footer.strip(figure, places[-1][1] + 1)
    for name, short, (x, line) in zip(whole, names, places, strict=True):
        colour, marker, dashes = styles[name]
        xs = [x, x + _SWATCH / 2 - 2, x + _SWATCH - 4]
        ax.plot(
            xs, [line] * 3, color=colour, linewidth=1.6, linestyle=dashes, marker=marker, markevery=[1], markersize=7
        )
        ax.text(x + _SWATCH, line, short, size=11, va="center", color=canvas.ink("ink"))
    footer.explain(figure, whole, names)
