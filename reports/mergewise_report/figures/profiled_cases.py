# SPDX-License-Identifier: Apache-2.0
"""Draws one iteration of each case of a profiled run, on a common time axis."""

from matplotlib.figure import Figure

from mergewise_report.figures import canvas, timeline
from mergewise_report.nsight.case_table import ProfiledCase
from mergewise_report.units import percent, shorten, time_unit

_TITLE, _LANE, _CASE = 22, 15, 66


def draw(cases: list[ProfiledCase], size: canvas.Size) -> Figure:
    length = max([1.0, *(span.end_ns for case in cases for span in case.spans)])
    left, right, sending = (62, 12, "comm.") if size.narrow else (96, 16, "communication")
    unit, pixel = time_unit(length), length / (size.width - left - right)
    figure: Figure
    figure, ax = canvas.row_axes(size, _CASE * len(cases) + 26, left, right, 0, 26, length, unit)
    for index, case in enumerate(cases):
        canvas.within(ax, 0, _CASE * index + 12, shorten(case.name, 36 if size.narrow else 100), weight="bold")
        for row, (lane, label) in enumerate((("compute", "compute"), ("communication", sending))):
            top = _CASE * index + _TITLE + row * (_LANE + 2)
            canvas.beside(ax, top + _LANE / 2, label, colour="muted", size=10.5, offset=7)
            timeline.draw_lane(ax, [span for span in case.spans if span.lane == lane], top, _LANE, unit, pixel)
    return figure


def describe(cases: list[ProfiledCase]) -> str:
    said = "; ".join(f"{case.name} hides {percent(case.hidden_share)}" for case in cases)
    return f"Timelines of compute and communication in one iteration of each case: {said}."
