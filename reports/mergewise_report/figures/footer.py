# SPDX-License-Identifier: Apache-2.0
"""Adds a legend and notes below a finished figure. The figure grows to make room for them."""

import textwrap
from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from mergewise_report.figures import canvas
from mergewise_report.figures.names import footnotes

_LINE = 16
_LETTER = 6.8  # This is the width of a character at 11 px, on the wide side.


def explain(figure: Figure, names: Sequence[str], shown: Sequence[str]) -> None:
    """Adds footnotes with the full names that the figure abbreviates with numbers, such as `ddp [2]`."""
    notes(figure, footnotes(names, shown))


def notes(figure: Figure, texts: Sequence[str]) -> None:
    lines = [line for text in texts for line in textwrap.wrap(text, int(figure.bbox.width / _LETTER))]
    if not lines:
        return
    ax = strip(figure, len(lines))
    for index, line in enumerate(lines):
        ax.text(2, index, line, size=11, va="center", color=canvas.ink("muted"))


def legend(figure: Figure, entries: Sequence[tuple[str, str]]) -> None:
    """Adds a swatch and a label for each (colour, label), on as many lines as needed."""
    if not entries:
        return
    places = in_lines(figure, [30 + _LETTER * len(label) for _, label in entries])
    ax = strip(figure, places[-1][1] + 1)
    for (x, line), (colour, label) in zip(places, entries, strict=True):
        canvas.boxes(ax, [(x, x + 14, line - 0.36, line + 0.3)], colour)
        ax.text(x + 19, line, label, size=11, va="center", color=canvas.ink("ink"))


def in_lines(figure: Figure, widths: Sequence[float]) -> list[tuple[float, int]]:
    """Returns the x and the line of each entry of a legend."""
    places: list[tuple[float, int]] = []
    x, line = 2.0, 0
    for width in widths:
        if places and x + width > figure.bbox.width:
            x, line = 2.0, line + 1
        places.append((x, line))
        x += width
    return places


def strip(figure: Figure, lines: int) -> Axes:
    """Appends axes at the bottom of the figure. Their x unit is a pixel, and their y unit is a line of text."""
    width, old = figure.bbox.size
    added = _LINE * (lines + 0.5)
    kept = old / (old + added)
    figure.set_size_inches(width / 72, (old + added) / 72)
    for other in figure.axes:
        box = other.get_position()
        other.set_position((box.x0, 1 - kept * (1 - box.y0), box.width, kept * box.height))
    ax: Axes = canvas.axes(figure, 0, old, width, added)
    ax.set(xlim=(0, width), ylim=(lines - 0.5, -1), xticks=[], yticks=[])
    return ax
