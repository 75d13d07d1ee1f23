# SPDX-License-Identifier: Apache-2.0
"""Draws the step against a swept option, with a horizontal line for each other strategy."""

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import NullLocator

from mergewise_report import strategy_styles
from mergewise_report.figures import canvas, footer, scaling
from mergewise_report.figures.names import fitted
from mergewise_report.option_sweeps import OptionSweep
from mergewise_report.options import value_text
from mergewise_report.units import duration, time_unit

_TOP, _BOTTOM, _LABEL = 22, 42, 14
_LETTER = 6.8  # This is the width of a character at 11 px.
_MAX_OTHERS = 18
_MARKERS = "os^Dv"


def draw(sweep: OptionSweep, size: canvas.Size) -> Figure:
    times = [ns for curve in sweep.curves.values() for point in curve for ns in (point.ns, *(point.interval or ()))]
    # A far slower strategy would flatten the curve.
    limit = max(times) + max(max(times) - min(times), max(times) / 4)
    others = {
        name: ns for name, ns in sorted(sweep.others.items(), key=lambda pair: pair[1])[:_MAX_OTHERS] if ns <= limit
    }
    ends = others | {name: curve[-1].ns for name, curve in sweep.curves.items()}
    names = fitted(list(ends), 13 if size.narrow else 40)
    height = max(170 if size.narrow else 240, _LABEL * len(ends))
    figure = Figure(figsize=(size.width / 72, (height + _TOP + _BOTTOM) / 72), dpi=72)
    ax = canvas.axes(figure, 44, _TOP, size.width - 44 - 24 - _LETTER * max(map(len, names)), height)
    _time_axis(ax, [*times, *others.values()])
    values = sorted({point.value for curve in sweep.curves.values() for point in curve})
    value_axis(ax, {value: value_text(sweep.option, value) for value in values}, sweep.option)
    colours = {name: canvas.series(number) for name, number in strategy_styles.of(sweep.strategies).items()}
    for name, ns in others.items():
        ax.axhline(ns, color=colours[name], linewidth=1.2, dashes=(4, 2), clip_on=False)
    for index, (name, curve) in enumerate(sweep.curves.items()):
        ax.plot(
            [point.value for point in curve],
            [point.ns for point in curve],
            color=colours[name],
            linewidth=2.2,
            marker=_MARKERS[index % len(_MARKERS)],
            markersize=5,
            clip_on=False,
            zorder=4,
        )
        for point in curve:
            if point.interval:
                ax.plot(
                    [point.value] * 2,
                    point.interval,
                    "-_",
                    color=canvas.ink("ink"),
                    linewidth=1,
                    zorder=5,
                    clip_on=False,
                )
            if not point.fits:
                ax.plot(point.value, point.ns, "x", color=canvas.ink("bad"), markersize=10, zorder=5, clip_on=False)
    low, high = ax.get_ylim()
    wanted = [height * (high - ns) / (high - low) for ns in ends.values()]
    for name, text, y, place in zip(ends, names, wanted, scaling.spread(wanted, _LABEL, height), strict=True):
        ax.plot(
            [1, 1 + 14 / ax.bbox.width],
            [1 - y / height, 1 - place / height],
            transform=ax.transAxes,
            color=colours[name],
            linewidth=1,
            clip_on=False,
            scalex=False,
            scaley=False,
        )
        canvas.beside(
            ax,
            high - (high - low) * place / height,
            text,
            "right",
            offset=17,
            size=11,
            weight="bold" if name in sweep.curves else "normal",
        )
    footer.explain(figure, list(ends), names)
    if slower := [f"{name} {duration(ns)}" for name, ns in sweep.others.items() if name not in others]:
        footer.notes(figure, [f"Slower, and not drawn: {', '.join(slower)}."])
    return figure


def _time_axis(ax: Axes, times: list[float]) -> None:
    ticks, unit = scaling.linear_ticks(min(0.95 * max(times), *times), max(times)), time_unit(max(times))
    ax.set_ylim(ticks[0], ticks[-1])
    ax.set_yticks(ticks, [f"{tick / unit[1]:,.6g}" for tick in ticks])
    ax.grid(axis="y", color=canvas.ink("grid"), linewidth=1)
    ax.annotate(
        f"step, {unit[0]}", (0, 1), (-40, 10), "axes fraction", "offset points", size=11, color=canvas.ink("muted")
    )


def value_axis(ax: Axes, texts: dict[float, str], label: str, logarithmic_from: float = 8) -> None:
    """Labels those of the ascending values that have room. From the given ratio on, the axis is logarithmic."""
    values = list(texts)
    if values[-1] >= logarithmic_from * values[0] > 0:
        ax.set_xscale("log")
        ax.xaxis.set_minor_locator(NullLocator())
    ax.set_xlim(values[0], values[-1])
    ticks: dict[float, str] = {}
    taken = -float("inf")
    for value in values:
        text, x = texts[value], ax.transData.transform((value, 0))[0]
        if x - _LETTER * len(text) / 2 > taken:
            ticks[value], taken = text, x + _LETTER * len(text) / 2
    ax.set_xticks(list(ticks), list(ticks.values()))
    ax.set_xlabel(label, color=canvas.ink("muted"), size=11)


def describe(sweep: OptionSweep) -> str:
    curves = [
        f"{name}: " + ", ".join(f"{duration(point.ns)} at {value_text(sweep.option, point.value)}" for point in curve)
        for name, curve in sweep.curves.items()
    ]
    others = [f"{name}: {duration(ns)}" for name, ns in sweep.others.items()]
    return f"Step time by {sweep.option}. {'; '.join(curves + others)}."
