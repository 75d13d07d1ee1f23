# SPDX-License-Identifier: Apache-2.0
"""Draws a named curve for each strategy over a value that differs between jobs."""

import math
import textwrap
from collections.abc import Iterable, Mapping, Sequence

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.markers import CARETUP
from matplotlib.patches import Polygon
from matplotlib.ticker import NullLocator

from mergewise_report import strategy_styles
from mergewise_report.figures import canvas, footer, option_sweep, scaling
from mergewise_report.figures.names import fitted
from mergewise_report.panels import AXES, Curve, Panel, Point, Quantity
from mergewise_report.units import axis_percent, change_text, duration, join_words, number, percent, time_unit

_TOP, _BOTTOM, _LEFT, _LABEL, _REACH, _TITLE = 28, 44, 46, 13, 28, 15
_LETTER = 6.6  # This is the width of a character at 11 px.
_MAX_CURVES, _MAX_TITLE_LINES = 20, 3
_Dashes = str | tuple[float, tuple[float, ...]]
_DASHES: tuple[_Dashes, ...] = ("-", (0, (6, 2)), (0, (2, 1.5)), (0, (7, 2, 1.5, 2)))
_LOGARITHMIC = (Quantity.STEP, Quantity.CHANGE)  # Their axes may be.
_WIDE_RATIOS = (0.01, 0.03, 0.1, 0.25, 0.5, 0.75, 1, 1.5, 2, 3, 5, 10, 30, 100, 1000)


def draw(panel: Panel, size: canvas.Size) -> Figure:
    curves = shown(panel)
    named = [curve for curve in curves if curve.extra is None or not canvas.is_for_a_page()]
    whole = [curve.name for curve in named]
    names = fitted(whole, 16 if size.narrow else 22)
    titles = [
        (line, weight)
        for text, weight, letter in ((panel.title, "bold", 7.4), (panel.network, "normal", 6.4))
        for line in textwrap.wrap(text, int(size.width / letter), max_lines=_MAX_TITLE_LINES, placeholder="…")
    ]
    top, plot = _TOP + _TITLE * len(titles), max(180, _LABEL * len(named))
    figure = Figure(figsize=(size.width / 72, (top + plot + _BOTTOM) / 72), dpi=72)
    ax = canvas.axes(figure, _LEFT, top, size.width - _LEFT - _REACH - 4 - _LETTER * max(map(len, names)), plot)
    for line, (text, weight) in enumerate(reversed(titles)):
        _above(ax, text, _TOP + _TITLE * line, "ink", weight)
    marks = marks_of(curves)
    _above(ax, draw_curves(ax, panel, curves, marks), 13, "muted")
    _names(ax, panel, named, names, marks)
    footer.explain(figure, whole, names)
    footer.notes(figure, [" ".join(signs(panel))] if panel.has_signs else [])
    return figure


def marks_of(curves: Iterable[Curve]) -> dict[str, int]:
    """Returns the index of each curve's colour and marker by its name. A dotted line needs none."""
    strategies = {curve.name: curve.strategy for curve in curves}
    return dict.fromkeys(strategies, 0) | strategy_styles.of({name: own for name, own in strategies.items() if own})


def draw_curves(ax: Axes, panel: Panel, in_range: Sequence[Curve], marks: Mapping[str, int]) -> str:
    """Draws the panel without its names, on a scale that has room for the curves `in_range`. Returns its label."""
    label = _value_axis(ax, panel, in_range)
    ax.grid(axis="y", color=canvas.ink("grid"), linewidth=1)
    xs = sorted({point.x for curve in shown(panel) for point in curve.points})
    logarithmic_from = math.inf if panel.quantity is Quantity.SPEEDUP else 4  # The ideal must be straight.
    if panel.quantity is Quantity.SPEEDUP:
        xs = [x for x in xs if x == xs[0] or x - xs[0] > (xs[-1] - xs[0]) / 10]
    option_sweep.value_axis(ax, {x: f"{x:g}" for x in xs}, AXES[panel.axis][0], logarithmic_from)
    for curve in reversed(shown(panel)):
        with canvas.optional(ax, curve.extra or 0, curve.extra is not None):
            _curve(ax, panel, curve, marks[curve.name])
    return label


def signs(panel: Panel) -> list[str]:
    """Explains what is drawn in a special way. A figure must say so without its caption too."""
    points = [point for curve in shown(panel) for point in curve.points]
    processes = [str(count) for count in sorted({point.stand_ins for point in points if point.stand_ins})]
    is_share = panel.quantity in (Quantity.EFFICIENCY, Quantity.SPEEDUP)
    has_end = is_share or panel.quantity is Quantity.HIDDEN
    left_out = len(panel.curves) - len(shown(panel))
    said = {
        f"Half filled: {join_words(processes)} process{'es' * (processes != ['1'])} stood for the ranks.": processes,
        f"Hollow: machine-bound{', so a lower bound' * is_share}.": any(point.is_machine_bound for point in points),
        "An arrowhead continues beyond the axis.": has_end
        and any(point.interval and point.interval[1] > _share_end(panel) for point in points),
        f"The {left_out} slowest strategies are not drawn.": left_out,
    }
    return [text for text, applies in said.items() if applies]


def shown(panel: Panel) -> list[Curve]:
    return [
        curve
        for index, curve in enumerate(panel.curves)
        if index < _MAX_CURVES or curve.is_baseline or not curve.strategy
    ]


def _above(ax: Axes, text: str, height: float, colour: str, weight: str = "normal") -> None:
    place, size = (2 - _LEFT, height), 12 if weight == "bold" else 11
    ax.annotate(
        text, (0, 1), place, "axes fraction", "offset points", color=canvas.ink(colour), weight=weight, size=size
    )


def _height(panel: Panel, y: float) -> float:
    """A step is positive, and so is a change plus 1. Both can therefore have a logarithmic axis."""
    return max(y + (panel.quantity is Quantity.CHANGE), 1e-3) if panel.quantity in _LOGARITHMIC else y


def style(panel: Panel, curve: Curve, mark: int) -> tuple[str, str, _Dashes]:
    """Returns the colour, the marker and the dashes."""
    is_zero_line = curve.is_baseline and panel.quantity is Quantity.CHANGE
    colour = canvas.ink("ink") if is_zero_line or not curve.strategy else canvas.series(mark)
    if not curve.strategy:
        return colour, "", ":"
    return colour, strategy_styles.marker(mark), _DASHES[mark // canvas.SERIES % len(_DASHES)]


def _curve(ax: Axes, panel: Panel, curve: Curve, mark: int) -> None:
    colour, marker, dashes = style(panel, curve, mark)
    xs, ys = [point.x for point in curve.points], [_height(panel, point.y) for point in curve.points]
    ax.plot(xs, ys, color=colour, linewidth=1.6, linestyle=dashes, clip_on=False)
    if len(band := [(point.x, point.band) for point in curve.points if point.band]) > 1:
        outline = [(x, ends[0]) for x, ends in band] + [(x, ends[1]) for x, ends in reversed(band)]
        ax.add_patch(Polygon(outline, facecolor=colour, alpha=0.16, linewidth=0))
    top = ax.get_ylim()[1]
    by_fill: dict[str, list[tuple[float, float]]] = {}
    for point, y in zip(curve.points, ys, strict=True):
        by_fill.setdefault(_fill(point), []).append((point.x, y))
        if point.interval:
            low, high = (_height(panel, end) for end in point.interval)
            ax.plot([point.x] * 2, [low, min(high, top)], color=colour, linewidth=1, clip_on=False, zorder=1)
            if high > top * (1 + 1e-9):
                ax.plot([point.x], [top], marker=CARETUP, color=colour, markersize=6, clip_on=False)
    for fill, places in by_fill.items() if marker else ():
        _markers(ax, places, marker, colour, fill)
    if crosses := [(point.x, y) for point, y in zip(curve.points, ys, strict=True) if not point.fits]:
        ax.plot(*zip(*crosses, strict=True), "x", color=canvas.ink("bad"), markersize=8, clip_on=False, zorder=4)


def _fill(point: Point) -> str:
    return "none" if point.is_machine_bound else "left" if point.stand_ins else "full"


def _markers(ax: Axes, places: Sequence[tuple[float, float]], marker: str, colour: str, fill: str) -> None:
    ground = canvas.ink("panel")
    ax.plot(
        *zip(*places, strict=True),
        marker=marker,
        linestyle="",
        color=colour,
        fillstyle="left" if fill == "left" else "full",
        markerfacecolor=ground if fill == "none" else colour,
        markerfacecoloralt=ground,
        markeredgewidth=0.9,
        markersize=max(5 if fill == "full" else 7.5, strategy_styles.least_size(marker)),
        clip_on=False,
        zorder=3,
    )


def _names(ax: Axes, panel: Panel, curves: Sequence[Curve], names: Sequence[str], marks: dict[str, int]) -> None:
    """Writes each name next to the end of its curve. A thin line and the curve's marker lead to it."""
    height, width = ax.bbox.height, ax.bbox.width
    ends = [ax.bbox.y1 - ax.transData.transform((1, _height(panel, curve.points[-1].y)))[1] for curve in curves]
    for curve, name, y, place in zip(curves, names, ends, scaling.spread(ends, _LABEL, height), strict=True):
        colour, marker, _ = style(panel, curve, marks[curve.name])
        ax.plot(
            [1 + x / width for x in (5, _REACH - 13, _REACH - 7)],
            [1 - at / height for at in (y, place, place)],
            transform=ax.transAxes,
            color=colour,
            linewidth=0.6,
            marker=marker,
            markevery=[2],
            markersize=max(4, strategy_styles.least_size(marker) - 1),
            clip_on=False,
            scalex=False,
            scaley=False,
        )
        ax.annotate(
            name,
            (1, 1 - place / height),
            (_REACH, 0),
            "axes fraction",
            "offset points",
            va="center",
            size=11,
            color=canvas.ink("ink"),
            annotation_clip=False,
        )


def _value_axis(ax: Axes, panel: Panel, curves: Sequence[Curve]) -> str:
    """Returns the label. The axis of steps and changes has room for all whiskers and bands."""
    if panel.quantity not in _LOGARITHMIC:
        return _share_axis(ax, panel)
    points = [point for curve in curves for point in curve.points]
    values = [_height(panel, y) for point in points for y in (point.y, *(point.interval or ()), *(point.band or ()))]
    if panel.quantity is Quantity.STEP:
        return _step_axis(ax, values)
    _change_axis(ax, values)
    return f"step against {panel.against}; lower is faster"


def _share_end(panel: Panel) -> float:
    return 1.02 * panel.top


def _share_axis(ax: Axes, panel: Panel) -> str:
    in_percent = panel.quantity is not Quantity.SPEEDUP
    ticks = [tick for tick in scaling.linear_ticks(0, panel.top) if tick <= _share_end(panel)]
    if in_percent and panel.top < 1.5:
        ticks = [0, 0.2, 0.4, 0.6, 0.8, 1]
    ax.set_ylim(0, _share_end(panel))
    ax.set_yticks(ticks, [f"{tick * (100 if in_percent else 1):,.6g}" for tick in ticks])
    if panel.quantity is Quantity.HIDDEN:
        return "hidden communication, %"
    return "scaling efficiency, %" if in_percent else "speed-up over one rank"


def _change_axis(ax: Axes, ratios: list[float]) -> None:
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


def describe(panel: Panel) -> str:
    what, say = {
        Quantity.STEP: ("Step time", duration),
        Quantity.CHANGE: (f"Step against {panel.against}", change_text),
        Quantity.EFFICIENCY: ("Scaling efficiency", percent),
        Quantity.SPEEDUP: ("Speed-up", number),
        Quantity.HIDDEN: ("Hidden share", percent),
    }[panel.quantity]
    curves = [
        f"{curve.name} "
        + ", ".join(
            f"{say(point.y)} at {point.x:g}{' (machine-bound)' * point.is_machine_bound}" for point in curve.points
        )
        for curve in shown(panel)
    ]
    return " ".join([f"{what} of {panel.full_title} by {panel.axis}: {'; '.join(curves)}.", *signs(panel)])
