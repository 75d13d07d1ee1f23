# SPDX-License-Identifier: Apache-2.0
"""Draws where each rank spent each step, as a grid of stacked bars.

All bars have one scale. A stall is therefore a tall column, and a straggler is the row without waiting.
"""

from dataclasses import dataclass

from matplotlib.figure import Figure

from mergewise_report.diagnosis import PARTS, StepParts
from mergewise_report.figures import canvas
from mergewise_report.units import duration

COLOURS = ("compute", "pack", "s9", "bad")  # These are in the order of diagnosis.PARTS.
REST = "transfer"
_VISIBLE = 0.002
_GAP, _BELOW, _WIDEST, _DIGIT = 6, 26, 64, 7.5


@dataclass(frozen=True)
class Grid:
    rows: tuple[tuple[str, int], ...]  # Each has a title, and the index of its rank.
    steps: tuple[StepParts, ...]

    @property
    def longest_ns(self) -> float:
        return max(max(step.ns, *(sum(step.parts[rank]) for _, rank in self.rows)) for step in self.steps)


def legend(grid: Grid) -> list[tuple[str, str]]:
    """Returns the colour and the name of each part that is tall enough to be seen."""
    bars = [(*step.parts[rank], step.ns - sum(step.parts[rank])) for step in grid.steps for _, rank in grid.rows]
    entries = zip((*COLOURS, REST), (*PARTS, "exposed transfers"), zip(*bars, strict=True), strict=True)
    return [(colour, name) for colour, name, times in entries if max(times) > _VISIBLE * grid.longest_ns]


def draw(grid: Grid, size: canvas.Size) -> Figure:
    row = 56 if len(grid.rows) <= 4 else 40 if len(grid.rows) <= 8 else 30
    left, titles = canvas.gutter([title for title, _ in grid.rows], 18)
    column = min((size.width - left - 12) / len(grid.steps), _WIDEST)
    width, height = column * len(grid.steps), row * len(grid.rows)
    figure = Figure(figsize=(size.width / 72, (height + _BELOW) / 72), dpi=72)
    ax = canvas.axes(figure, left, 0, width, height)
    ax.set(xlim=(0, width), ylim=(height, 0), xticks=[], yticks=[])
    scale = (row - _GAP) / (grid.longest_ns or 1.0)
    boxes: dict[str, list[tuple[float, ...]]] = {colour: [] for colour in (REST, *COLOURS)}
    for index, (title, (_, rank)) in enumerate(zip(titles, grid.rows, strict=True)):
        floor = row * (index + 1)
        canvas.beside(ax, floor - 8, title, size=11)
        for place, step in enumerate(grid.steps):
            sides, top = (column * (place + 0.08), column * (place + 0.92)), float(floor)
            for colour, ns in zip(COLOURS, step.parts[rank], strict=True):
                if ns > 0:
                    boxes[colour].append((*sides, top, top - scale * ns))
                top -= scale * ns
            boxes[REST].append((*sides, top, min(top, floor - scale * step.ns)))
    for colour, found in boxes.items():
        canvas.boxes(ax, found, colour)
    labels = [str(step.number) for step in grid.steps]
    every = int((_DIGIT * max(map(len, labels)) + 6) // column) + 1
    canvas.beside(ax, height + 13, "step", colour="muted", size=11)
    for place in range(every // 2, len(labels) - (every - 1) // 2, every):
        canvas.within(ax, (place + 0.5) / len(labels), height + 13, labels[place], "center", "muted", size=11)
    return figure


def describe(grid: Grid) -> str:
    longest = max(grid.steps, key=lambda step: step.ns)
    waits = [f"{title} waits {duration(sum(step.parts[rank][-1] for step in grid.steps))}" for title, rank in grid.rows]
    return (
        f"The time of each rank in each step. The longest is step {longest.number}, with {duration(longest.ns)}. "
        f"In all steps together, {'; '.join(waits)}."
    )
