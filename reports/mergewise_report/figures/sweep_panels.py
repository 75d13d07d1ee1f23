# SPDX-License-Identifier: Apache-2.0
"""Draws a named curve for each strategy over a value that differs between jobs. Several panels form a grid."""

import math
from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import NullLocator

from mergewise_report import strategy_styles
from mergewise_report.figures import canvas, footer, option_sweep, scaling
from mergewise_report.figures.names import fitted
from mergewise_report.job_sweeps import AXES, Curve, Panel
from mergewise_report.units import axis_percent, change_text, duration, shorten, time_unit

_TOP, _BOTTOM, _LEFT, _LABEL, _REACH = 40, 44, 50, 13, 26
_LETTER = 6.6  # This is the width of a character at 11 px.
_MAX_CURVES = 20
_DASHES = ("-", (0, (6, 2)), (0, (2, 1.5)), (0, (7, 2, 1.5, 2)))
_WIDE_RATIOS = (0.01, 0.03, 0.1, 0.25, 0.5, 0.75, 1, 1.5, 2, 3, 5, 10, 30, 100, 1000)


def draw(panels: Sequence[Panel], size: canvas.Size) -> Figure:
    columns = 2 if len(panels) > 1 and size.width > 2 * canvas.NARROW.width else 1
    width = size.width / columns
    plot = max(180, _LABEL * max(len(_shown(panel)) for panel in panels))
    height = _TOP + plot + _BOTTOM
    figure = Figure(figsize=(size.width / 72, height * math.ceil(len(panels) / columns) / 72), dpi=72)
    whole = list(dict.fromkeys(curve.name for panel in panels for curve in _shown(panel)))
    names = dict(zip(whole, fitted(whole, 14 if size.narrow else 22), strict=True))
    right = _REACH + 6 + _LETTER * max(map(len, names.values()))
    for index, panel in enumerate(panels):
        line, column = divmod(index, columns)
        ax = canvas.axes(figure, column * width + _LEFT, line * height + _TOP, width - _LEFT - right, plot)
        _panel(ax, panel, names, width)
    footer.explain(figure, whole, list(names.values()))
    if left_out := max(len(panel.curves) - len(_shown(panel)) for panel in panels):
        footer.notes(figure, [f"The {left_out} slowest strategies are not drawn."])
    return figure


def _shown(panel: Panel) -> list[Curve]:
    """The curves stand in the order of the first job's ranking."""
    return [
        curve
        for index, curve in enumerate(panel.curves)
        if index < _MAX_CURVES or curve.is_baseline or not curve.strategy
    ]


def _panel(ax: Axes, panel: Panel, names: dict[str, str], width: float) -> None:
    curves = _shown(panel)
    # A step is positive, and so is a change plus 1. Both can therefore have a logarithmic axis.
    shift = float(panel.shows_change)
    quantity = (_change_axis if panel.shows_change else _step_axis)(
        ax, [max(point.y + shift, 1e-3) for curve in curves for point in curve.points]
    )
    ax.grid(axis="y", color=canvas.ink("grid"), linewidth=1)
    ax.annotate(
        shorten(panel.title, int(width / 7.4)),
        (0, 1),
        (2 - _LEFT, 26),
        "axes fraction",
        "offset points",
        color=canvas.ink("ink"),
        weight="bold",
        size=12,
    )
    ax.annotate(quantity, (0, 1), (2 - _LEFT, 11), "axes fraction", "offset points", color=canvas.ink("muted"), size=11)
    xs = sorted({point.x for curve in curves for point in curve.points})
    option_sweep.value_axis(ax, {x: f"{x:g}" for x in xs}, AXES[panel.axis][0], 4)
    marks = strategy_styles.of({curve.name: curve.strategy for curve in curves})
    low, high = ax.get_ylim()
    ends, colours = [], []
    for curve in curves:
        is_reference = not curve.strategy or (curve.is_baseline and panel.shows_change)
        colours.append(colour := canvas.ink("ink") if is_reference else canvas.series(marks[curve.name]))
        ys = [min(max(point.y + shift, low), high) for point in curve.points]
        ax.plot(
            [point.x for point in curve.points],
            ys,
            color=colour,
            linewidth=1.3 if is_reference else 1.8,
            linestyle=_DASHES[marks[curve.name] // canvas.SERIES % len(_DASHES)] if curve.strategy else ":",
            marker="" if is_reference else "o",
            markersize=3.5,
            clip_on=False,
        )
        for point in curve.points:
            if point.interval:
                ax.plot(
                    [point.x] * 2,
                    [min(max(end + shift, low), high) for end in point.interval],
                    color=colour,
                    linewidth=1,
                    clip_on=False,
                    zorder=1,
                )
        if crosses := [(point.x, y) for point, y in zip(curve.points, ys, strict=True) if not point.fits]:
            ax.plot(*zip(*crosses, strict=True), "x", color=canvas.ink("bad"), markersize=8, clip_on=False)
        ends.append(ax.bbox.y1 - ax.transData.transform((xs[-1], ys[-1]))[1])
    height = ax.bbox.height
    for curve, colour, y, place in zip(curves, colours, ends, scaling.spread(ends, _LABEL, height), strict=True):
        ax.plot(
            [1 + x / ax.bbox.width for x in (3, _REACH - 10, _REACH - 3)],
            [1 - at / height for at in (y, place, place)],
            transform=ax.transAxes,
            color=colour,
            linewidth=1.1,
            clip_on=False,
            scalex=False,
            scaley=False,
        )
        ax.annotate(
            names[curve.name],
            (1, 1 - place / height),
            (_REACH, 0),
            "axes fraction",
            "offset points",
            va="center",
            size=11,
            color=canvas.ink("ink"),
            annotation_clip=False,
        )


def _change_axis(ax: Axes, ratios: list[float]) -> str:
    """The axis is logarithmic, so that one slow strategy leaves room for the others."""
    low, high = min(0.98, *ratios), max(1.02, *ratios)
    ax.set_yscale("log")
    ax.yaxis.set_minor_locator(NullLocator())
    margin = (high / low) ** 0.04
    ax.set_ylim(low / margin, high * margin)
    step = next((step for step in (0.01, 0.02, 0.05, 0.1, 0.2) if (high - low) / step <= 7), None)
    ticks = [1 + step * count for count in range(-7, 8)] if step else _WIDE_RATIOS
    kept = [1.0]
    for tick in sorted((tick for tick in ticks if low / margin <= tick <= high * margin), key=lambda at: abs(at - 1)):
        if all(abs(math.log(tick / other)) > math.log(high / low) / 12 for other in kept):
            kept.append(tick)
    ax.set_yticks(kept, [axis_percent(tick - 1) if tick < 10 else f"{tick:g}×" for tick in kept])
    return "step against DDP's default; lower is faster"


def _step_axis(ax: Axes, times: list[float]) -> str:
    unit = time_unit(max(times))
    if max(times) > 6 * min(times):
        ax.set_yscale("log")
        ax.yaxis.set_minor_locator(NullLocator())
        ticks = scaling.log_ticks(min(times), max(times))
    else:
        ticks = scaling.linear_ticks(min(0.95 * max(times), *times), max(times))
    ax.set_ylim(ticks[0], ticks[-1])
    ax.set_yticks(ticks, [f"{tick / unit[1]:,.6g}" for tick in ticks])
    return f"step, {unit[0]}"


def describe(panels: Sequence[Panel]) -> str:
    said = []
    for panel in panels:
        say = change_text if panel.shows_change else duration
        curves = [
            f"{curve.name} " + ", ".join(f"{say(point.y)} at {point.x:g}" for point in curve.points)
            for curve in _shown(panel)
        ]
        what = "Step against DDP's default" if panel.shows_change else "Step time"
        said.append(f"{what} of {panel.title} by {panel.axis}: {'; '.join(curves)}.")
    return " ".join(said)
