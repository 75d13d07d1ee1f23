# SPDX-License-Identifier: Apache-2.0
"""A comparison as a page. Its small figures are drawn by the template, since matplotlib would take a minute for 200."""

import math
from dataclasses import dataclass

from mergewise_report.rendering import render

from mergewise_track import texts
from mergewise_track.cases import direction
from mergewise_track.verdicts import Comparison, Row


@dataclass(frozen=True)
class Axis:
    """One for all rows: slower lies to the right, also for rates. Places are percents of a figure's width."""

    reach: float

    def place(self, slowdown: float) -> float:
        return round(50 + 48 * max(-1, min(1, slowdown / self.reach)), 1)

    def of_ratio(self, ratio: float, row: Row) -> float:
        return self.place(direction(row.unit) * math.log(ratio))

    def band(self, row: Row) -> float:
        return self.place(-math.log1p(row.threshold or 0))


def _dots(row: Row) -> list[list[float]]:
    """The places of the old and the new launches, on the case's own scale, which spans at least 10 %."""
    sides = [[direction(row.unit) * math.log(value) for value in side]
             for side in (row.base_launches, row.new_launches)]
    low, high = min(sides[0] + sides[1], default=0), max(sides[0] + sides[1], default=0)
    axis = Axis(max(0.05, (high - low) / 2))
    return [sorted({axis.place(value - (low + high) / 2) for value in side}) for side in sides]


def build(comparison: Comparison) -> str:
    widest = max((abs(math.log(end)) for row in comparison.rows for end in (row.low, row.high, row.ratio) if end),
                 default=0)
    needed = max(math.expm1(widest), 1.5 * (comparison.threshold or 0))
    reach = next((step for step in (0.1, 0.2, 0.3, 0.5) if step >= needed), 1)
    return str(render("comparison.html.j2", comparison=comparison, context=texts.context(comparison),
                      cells=texts.cells, dots=_dots, axis=Axis(math.log1p(reach)), reach=round(100 * reach)))
