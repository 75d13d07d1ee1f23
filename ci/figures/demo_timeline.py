# SPDX-License-Identifier: Apache-2.0
"""Draws the README's timeline. It is a figure like those of mergewise_report.figures, with fewer details."""

from matplotlib.figure import Figure
from mergewise_report import units
from mergewise_report.figures import canvas, timeline
from mergewise_report.results import Case

ROWS = {
    ("single", "none"): "single, one all-reduce",
    ("wfbp", "none"): "wfbp, an all-reduce for each tensor",
    ("ddp", "none"): "DDP's default",
    ("mg_wfbp", "none"): "mg_wfbp",
    ("optimal", "none"): "optimal",
    ("priority", "none"): "priority, which also sends during the forward pass (not for DDP)",
    ("mergecomp", "topk"): "mergecomp with topk (lossy)",
}
LEGEND = (
    ("forward", "forward"),
    ("compute", "backward"),
    ("transfer", "a bucket's transfer"),
    ("pack", "compression"),
    ("wait", "wait for a rank"),
    ("bad", "exposed time"),
)
SIZE = canvas.Size(820)
_LEFT, _RIGHT, _AXIS = 104, 8, 24
_TITLE, _LANE, _MARK, _ROW = 26, 20, 6, 92


def draw(cases: list[Case], size: canvas.Size) -> Figure:
    rows = {name: case for key, name in ROWS.items() for case in cases if (case.strategy, case.compressor) == key}
    longest = max(span.end_ns for case in rows.values() for span in case.spans)
    unit = units.time_unit(longest)
    figure: Figure
    figure, ax = canvas.row_axes(size, _ROW * len(rows) + _AXIS, _LEFT, _RIGHT, 0, _AXIS, longest, unit)
    ax.grid(False)
    for index, (name, case) in enumerate(rows.items()):
        assert case.summary and case.diagnosis
        top = _ROW * index + _TITLE
        canvas.within(ax, 0, top - 12, f"{name}: {units.duration(case.summary.median_ns)}", weight="bold", size=14)
        for lane in ("compute", "communication"):
            canvas.beside(ax, top + _LANE / 2, lane, colour="muted")
            timeline.draw_lane(
                ax,
                [span for span in case.spans if span.lane == lane],
                top,
                _LANE,
                unit,
                longest / (size.width - _LEFT - _RIGHT),
            )
            top += _LANE + 2
        marks = case.diagnosis.marks
        canvas.boxes(ax, [(mark.begin_ns / unit[1], mark.end_ns / unit[1], top, top + _MARK) for mark in marks], "bad")
        canvas.within(
            ax,
            max(span.end_ns for span in case.spans) / longest,
            top + _MARK + 9,
            f"{units.duration(case.diagnosis.exposed_ns)} exposed",
            "right",
            "bad",
            weight="bold",
        )
    return figure
