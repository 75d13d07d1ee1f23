# SPDX-License-Identifier: Apache-2.0
"""Builds the HTML page of a comparison.

The template draws the small figures as SVG, because matplotlib would take a minute for 200 of them.
"""

import math
from dataclasses import dataclass

from mergewise_report.lists import listed
from mergewise_report.rendering import render

from mergewise_track import texts
from mergewise_track.cases import direction
from mergewise_track.curves import curves_of
from mergewise_track.verdicts import Comparison, Row


@dataclass(frozen=True)
class Axis:
    """Maps a slowdown to a position in percent of a figure's width. Slower is to the right, also for rates."""

    reach: float

    def place(self, slowdown: float) -> float:
        return round(50 + 48 * max(-1, min(1, slowdown / self.reach)), 1)

    def of_ratio(self, ratio: float, row: Row) -> float:
        return self.place(direction(row.unit) * math.log(ratio))

    def band(self, row: Row) -> float:
        return self.place(-math.log1p(row.threshold or 0))


def _dots(row: Row) -> list[list[float]]:
    """Returns the positions of the base runs and of the new runs, on a scale per case that spans at least 10 %."""
    sides = [
        [direction(row.unit) * math.log(value) for value in side]
        for side in (row.shown.base_launches, row.shown.new_launches)
    ]
    low, high = min(sides[0] + sides[1], default=0), max(sides[0] + sides[1], default=0)
    axis = Axis(max(0.05, (high - low) / 2))
    return [sorted({axis.place(value - (low + high) / 2) for value in side}) for side in sides]


def _worst(comparison: Comparison) -> str:
    """Names the case that the headline is about. The rows are sorted, with the worst first."""
    row = next((row for row in comparison.rows if row.fails or row.verdict == "faster"), None)
    if row is None or (comparison.exit_code and not row.fails):
        return ""
    _, name, base, new, *_ = texts.cells(row)
    change = texts.change(row.ratio) + row.within(row.shown)
    return f"{name}: {change}, from {base} to {new}." if row.ratio else f"{name}: {row.verdict}."


def build(comparison: Comparison) -> str:
    widest = max(
        (abs(math.log(end)) for row in comparison.rows for end in (row.low, row.high, row.ratio) if end), default=0
    )
    needed = max(math.expm1(widest), 1.5 * (comparison.threshold or 0))
    reach = next((step for step in (0.1, 0.2, 0.3, 0.5) if step >= needed), 1)
    return str(
        render(
            "comparison.html.j2",
            comparison=comparison,
            context=texts.context(comparison),
            cells=texts.cells,
            dots=_dots,
            axis=Axis(math.log1p(reach)),
            reach=round(100 * reach),
            curves=curves_of(comparison.rows, comparison.threshold or 0),
            listed=listed,
            change=texts.change,
            worst=_worst(comparison),
        )
    )
