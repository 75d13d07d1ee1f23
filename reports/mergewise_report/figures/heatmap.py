# SPDX-License-Identifier: Apache-2.0
"""Draws a simulation's map over networks and ranks as a figure for export. The HTML page uses a table instead."""

from matplotlib.figure import Figure

from mergewise_report.figures import canvas, footer
from mergewise_report.maps import Map, Square

_ROW, _BELOW, _LETTER = 22, 42, 7.6


def draw(one: Map, size: canvas.Size) -> Figure:
    """Draws the map. The figure becomes wider than `size` if the texts of its cells need the room."""
    names = [one.head, *(name for name, _ in one.rows)]
    left, shown = canvas.gutter(names, 32)
    texts = [*one.columns, *(_text(square) for _, squares in one.rows for square in squares if square)]
    width = max(size.width - left, len(one.columns) * (_LETTER * max(map(len, texts)) + 8))
    height = _ROW * len(one.rows)
    figure = Figure(figsize=((left + width) / 72, (_ROW + height + _BELOW) / 72), dpi=72)
    ax = canvas.axes(figure, left, _ROW, width, height)
    ax.set(xlim=(-0.5, len(one.columns) - 0.5), ylim=(len(one.rows) - 0.5, -0.5), yticks=[])
    ax.set_xticks(range(len(one.columns)), one.columns)
    ax.set_xlabel("ranks", size=11, color=canvas.ink("muted"))
    for y, name in enumerate(shown, -1):
        canvas.beside(ax, y, name, colour="muted", size=11)
    boxes: dict[str, list[tuple[float, ...]]] = {}
    for y, (_, squares) in enumerate(one.rows):
        for x, square in enumerate(squares):
            if square:
                boxes.setdefault(colour_of(square.kind), []).append((x - 0.5, x + 0.5, y - 0.5, y + 0.5))
                ax.text(x, y, _text(square), size=11, ha="center", va="center", color=canvas.ink("ink"))
    for colour, found in boxes.items():
        canvas.boxes(ax, found, colour, "panel")
    footer.explain(figure, names, shown)
    return figure


def colour_of(kind: str) -> str:
    """Returns the name of the colour variable in report.css that fills a cell of this CSS class."""
    if kind.endswith(" unfit"):
        return "idle"
    if kind.startswith("w"):
        number, _, pale = kind[1:].partition(" ")
        return ("p" if pale else "f") + number
    return "page" if kind == "same" else kind


def _text(square: Square) -> str:
    return f"{square.text} {square.remark}".strip()
