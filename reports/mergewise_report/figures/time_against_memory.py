# SPDX-License-Identifier: Apache-2.0
"""Draws the step time of each sharded setting against its peak memory, next to the GPU's memory."""

from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from mergewise_report import units
from mergewise_report.advice import Candidate, SettingAdvice
from mergewise_report.figures import canvas

_GIB = 2**30
_USABLE = 0.9  # The binary's advice fills this fraction of a GPU at most.
_PLOT, _TOP, _BOTTOM, _LEFT, _RIGHT = 220, 24, 42, 46, 16
_KINDS = {"idle": "needs too much memory", "transfer": "lossy", "mark": "lossless"}


def is_drawable(advice: SettingAdvice) -> bool:
    return any(one.sharded for one, _, _ in points(advice))


def points(advice: SettingAdvice) -> list[tuple[Candidate, float, float]]:
    """Returns the candidates with their GiB and nanoseconds. Those far beyond the GPU would squeeze the others."""
    named = [row.candidate for row in advice.rows]
    return [
        (one, one.needed_bytes / _GIB, one.step_ns)
        for one in advice.candidates
        if one.needed_bytes
        and one.available_bytes
        and one.step_ns
        and (one.needed_bytes <= 1.5 * one.available_bytes or one in named)
    ]


def _kind(one: Candidate) -> str:
    if not one.fits:
        return "idle"
    return "mark" if one.compressor == "none" else "transfer"


def draw(advice: SettingAdvice, size: canvas.Size) -> Figure:
    found = points(advice)
    gpu = max(one.available_bytes or 0 for one, _, _ in found) / _GIB
    longest = max(time for _, _, time in found)
    unit, scale = units.time_unit(longest)
    right, top = 1.06 * max(gpu, *(gib for _, gib, _ in found)), 1.15 * longest / scale
    figure = Figure(figsize=(size.width / 72, (_TOP + _PLOT + _BOTTOM) / 72), dpi=72)
    ax = canvas.axes(figure, _LEFT, _TOP, size.width - _LEFT - _RIGHT, _PLOT)
    ax.set(xlim=(0, right), ylim=(0, top))
    ax.yaxis.set_major_locator(MaxNLocator(5, steps=[1, 2, 5, 10]))
    ax.grid(color=canvas.ink("grid"), linewidth=1)
    unknown = " without activations" if any(one.lower_bound for one, _, _ in found) else ""
    ax.set_xlabel(f"peak memory{unknown}, GiB", color=canvas.ink("muted"), size=11)
    canvas.beside(ax, 1.06 * top, f"step, {unit}", colour="muted", offset=-6, size=11)
    canvas.boxes(ax, [(_USABLE * gpu, gpu, 0, top)], "band")
    canvas.strokes(ax, [(gpu, 0, gpu, top)], "ink", 1.2)
    side = "right" if gpu > right / 2 else "left"
    canvas.within(ax, max(gpu / right, 0.06), 1.06 * top, "the GPU's memory", side, "muted", size=11)
    for colour in _KINDS:
        dots = [(gib, time / scale) * 2 for one, gib, time in found if _kind(one) == colour]
        canvas.strokes(ax, dots, colour, 6, round_ends=True)
    for one, gib, time in found:
        if one is advice.advised or one is advice.baseline:
            for colour, width in ("ink", 14), (_kind(one), 9):
                canvas.strokes(ax, [(gib, time / scale) * 2], colour, width, round_ends=True, zorder=4)
            name, shift = ("advised", -0.07) if one is advice.advised else ("baseline", 0.07)
            canvas.within(
                ax,
                min(max(gib / right, 0.1), 0.94),
                time / scale + shift * top,
                name,
                "center",
                weight="bold",
                zorder=5,
            )
    return figure


def legend(advice: SettingAdvice) -> list[tuple[str, str]]:
    kinds = {_kind(one) for one, _, _ in points(advice)}
    return [entry for entry in reversed(_KINDS.items()) if entry[0] in kinds] + [("band", "kept free")]


def describe(advice: SettingAdvice) -> str:
    said = "; ".join(
        f"{one.label} takes {units.duration(one.step_ns)} with {units.size(one.needed_bytes)}"
        for one in (row.candidate for row in advice.rows)
        if one
    )
    return f"Step time against peak memory for {len(points(advice))} settings: {said}."
