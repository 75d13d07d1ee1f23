# SPDX-License-Identifier: Apache-2.0
"""A history as a page: a line for each case, with its anchor, the band of the threshold, and its changes."""

import math
from dataclasses import dataclass

import numpy as np
from mergewise_report.rendering import render

from mergewise_track import texts
from mergewise_track.cases import direction
from mergewise_track.history.check import Line
from mergewise_track.history.records import History
from mergewise_track.verdicts import Comparison, Row


@dataclass(frozen=True)
class Figure:
    """x counts entries; y goes from 0 at the top, which is slower, to 100."""

    points: str
    band: tuple[int, int]
    newest: tuple[int, int]
    borders: list[int]


def _figure(row: Row, line: Line, threshold: float) -> Figure | None:
    if not line.values:
        return None
    slowdowns = direction(row.unit) * np.log(np.array(line.values) / (row.base or line.values[0]))
    band = math.log1p(row.threshold or threshold)
    top, bottom = max(slowdowns.max(), band) + 0.01, min(slowdowns.min(), -band) - 0.01
    *heights, upper, lower = np.rint(100 * (top - np.r_[slowdowns, band, -band]) / (top - bottom)).astype(int).tolist()
    points = " ".join(f"{x},{y}" for x, y in zip(line.entries, heights, strict=True))
    return Figure(points, (upper, lower), (line.entries[-1], heights[-1]), line.borders)


def build(history: History, lines: list[Line], comparison: Comparison) -> str:
    by_name, judged = {line.name: line for line in lines}, {row.name for row in comparison.rows}
    rows = comparison.rows + [Row(line.name, "", "not in the newest entry", unit=line.series.unit)
                              for line in lines if line.name not in judged]
    labels = history.labels
    return str(render("history.html.j2", comparison=comparison, context=texts.context(comparison), cells=texts.cells,
                      rows=[(row, _figure(row, by_name[row.name], comparison.threshold or 0)) for row in rows],
                      labels=labels, anchor=labels.index(history.anchor) if history.anchor in labels else None))
