# SPDX-License-Identifier: Apache-2.0
"""Draws bars of the transfer time, compute slowdown and iteration time for each NCCL setting of a sweep."""

from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from mergewise_report.figures import canvas, footer
from mergewise_report.overlap import Setting, Sweep
from mergewise_report.units import duration, percent, shorten

_THICK, _HEAD, _VALUE = 12, 26, 92


@dataclass(frozen=True)
class _Panel:
    title: str
    colour: str
    values: list[float | None]
    texts: list[str]
    is_total: bool = False


def _measured(sweep: Sweep) -> list[Setting]:
    return [setting for setting in sweep.settings if setting.total_ns is not None]


def _panels(sweep: Sweep) -> list[_Panel]:
    rows = _measured(sweep)
    slowdowns = [setting.slowdown for setting in rows]
    panels = [_Panel("compute slowdown", "tax", slowdowns, [percent(value, signed=True) for value in slowdowns])]
    if sweep.sends:
        transfers, totals = [setting.transfer_ns for setting in rows], [setting.total_ns for setting in rows]
        panels.insert(0, _Panel("transfer", "transfer", transfers, [duration(value) for value in transfers]))
        panels.append(_Panel("step", "compute", totals, [duration(value, 4) for value in totals], is_total=True))
    return [panel for panel in panels if any(value is not None for value in panel.values)]


def drawable(sweep: Sweep) -> bool:
    return bool(_panels(sweep))


def draw(sweep: Sweep, size: canvas.Size) -> Figure:
    """Draws the panels side by side. A narrow figure stacks them, and puts each name above its bar."""
    rows, panels = _measured(sweep), _panels(sweep)
    margin, names = canvas.gutter([setting.case.sweep for setting in rows], 44)
    step = 34 if size.narrow else 24
    middles = [_HEAD + step * (index + 1) - _THICK for index in range(len(rows))]
    height = _HEAD + step * len(rows) + 8
    width = size.width - 2 if size.narrow else (size.width - margin) / len(panels)
    figure = Figure(figsize=(size.width / 72, height * (len(panels) if size.narrow else 1) / 72), dpi=72)
    for index, panel in enumerate(panels):
        left, top = (2, index * height) if size.narrow else (margin + index * width, 0)
        ax = canvas.axes(figure, left, top, width - _VALUE, height)
        ax.set(ylim=(height, 0), xticks=[], yticks=[])
        canvas.within(ax, 0, 10, panel.title, weight="bold")
        _bars(ax, panel, rows, middles)
        for y, name, text in zip(middles, names, panel.texts, strict=True):
            canvas.beside(ax, y, text, "right", size=11)
            if size.narrow:
                canvas.within(ax, 0, y - 14, shorten(name, 44), size=11)
            elif index == 0:
                canvas.beside(ax, y, name, size=11)
    footer.explain(figure, [setting.case.sweep for setting in rows], names)
    return figure


def _bars(ax: Axes, panel: _Panel, rows: list[Setting], middles: list[int]) -> None:
    ends = [0.0]
    for y, value, setting in zip(middles, panel.values, rows, strict=True):
        if value is None:
            continue
        canvas.boxes(ax, [(0, value, y - _THICK / 2, y + _THICK / 2)], panel.colour)
        ends.append(value)
        if panel.is_total and setting.interval_ns:
            canvas.whisker(ax, y, *setting.interval_ns)
            ends += setting.interval_ns
    ax.set_xlim(min(ends), max(ends) or 1e-9)
    canvas.strokes(ax, [(0, y - _THICK / 2 - 2, 0, y + _THICK / 2 + 2) for y in middles], "muted")


def describe(sweep: Sweep) -> str:
    panels = _panels(sweep)
    said = [
        f"{setting.case.sweep}: " + ", ".join(f"{panel.title} {panel.texts[index]}" for panel in panels)
        for index, setting in enumerate(_measured(sweep))
    ]
    return "Bars of what overlap costs, by setting of NCCL: " + "; ".join(said) + "."
