# SPDX-License-Identifier: Apache-2.0
"""Draws one measured step of each strategy in low rows, so that they fit on the first screen with the advice."""

from collections.abc import Sequence

from matplotlib.figure import Figure

from mergewise_report.figures import canvas, timeline
from mergewise_report.figures.advised_step import Step
from mergewise_report.figures.advised_step import describe as describe
from mergewise_report.units import shorten, time_unit

_LANE, _GAP, _TITLE, _AXIS = 9, 7, 16, 24
_LETTER = 7  # This is the width of a bold character at 11.5 px.


def draw(steps: Sequence[Step], size: canvas.Size) -> Figure:
    largest = max(step.end_ns for step in steps)
    unit = time_unit(largest)
    remark = max(len(step.remark) for step in steps)
    names = [shorten(step.name, 50 - remark if size.narrow else 44) for step in steps]
    left, right = (6, 12) if size.narrow else (_LETTER * max(map(len, names)) + 14, _LETTER * remark + 8)
    title = _TITLE * size.narrow
    each = title + 2 * _LANE + 1 + _GAP
    figure: Figure
    figure, ax = canvas.row_axes(size, each * len(steps) + _AXIS, left, right, 0, _AXIS, largest, unit)
    for index, (name, step) in enumerate(zip(names, steps, strict=True)):
        top = each * index + title + 2
        if size.narrow:
            canvas.within(ax, 0, top - 8, name, weight="bold", size=11)
            canvas.within(ax, 1, top - 8, step.remark, "right", "muted", size=10.5)
        else:
            canvas.beside(ax, top + _LANE, name, weight="bold", size=11.5)
            canvas.beside(ax, top + _LANE, step.remark, "right", colour="muted", size=11.5)
        for row, lane in enumerate(("compute", "communication")):
            spans = timeline.in_stages(span for span in step.spans if span.lane == lane)
            timeline.draw_lane(ax, spans, top + row * (_LANE + 1), _LANE, unit, largest / (size.width - left - right))
    return figure
