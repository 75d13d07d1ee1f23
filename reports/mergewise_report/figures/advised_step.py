# SPDX-License-Identifier: Apache-2.0
"""Draws the step that the user has above the advised step, on one time axis that is never cut."""

from collections.abc import Sequence
from dataclasses import dataclass

from matplotlib.figure import Figure

from mergewise_report.figures import canvas, timeline
from mergewise_report.spans import LANES, Span
from mergewise_report.units import duration, shorten, time_unit

_LINE, _LANE, _AXIS = 17, 18, 24
_OF_FSDP = {"transfer": "reduction of gradients", "update": "all-gather of parameters"}


@dataclass(frozen=True)
class Step:
    name: str
    remark: str
    spans: tuple[Span, ...]
    sharded: bool = False

    @property
    def end_ns(self) -> float:
        return max((span.end_ns for span in self.spans), default=0.0)


def draw(steps: Sequence[Step], size: canvas.Size) -> Figure:
    largest = max(step.end_ns for step in steps)
    unit = time_unit(largest)
    left, right = (54, 12) if size.narrow else (96, 16)
    title = _LINE * (2 if size.narrow else 1) + 4
    lanes = [lane for lane in LANES if any(span.lane == lane for step in steps for span in step.spans)]
    each = title + len(lanes) * (_LANE + 2) + 3
    figure: Figure
    figure, ax = canvas.row_axes(size, each * len(steps) + _AXIS, left, right, 0, _AXIS, largest, unit)
    pixel = largest / (size.width - left - right)
    for index, step in enumerate(steps):
        top = each * index + title
        canvas.within(ax, 0, each * index + 11, shorten(step.name, 40 if size.narrow else 70), weight="bold")
        side, align = (0, "left") if size.narrow else (1, "right")
        canvas.within(ax, side, top - 10, step.remark, align, "muted", size=11)
        for row, lane in enumerate(lanes):
            y = top + row * (_LANE + 2)
            name = "comm." if size.narrow and lane == "communication" else lane
            canvas.beside(ax, y + _LANE / 2, name, colour="muted", size=10.5, offset=7)
            timeline.draw_lane(ax, timeline.in_stages(s for s in step.spans if s.lane == lane), y, _LANE, unit, pixel)
        end = step.end_ns / unit[1]
        canvas.strokes(ax, [(end, top - 1, end, each * (index + 1) - 4)], "ink", 1.2)
    return figure


def legend(steps: Sequence[Step]) -> list[tuple[str, str]]:
    """Leaves out what adds up to less than three pixels, since that is spread over many buckets."""
    largest = max(step.end_ns for step in steps)
    names = _OF_FSDP if any(step.sharded for step in steps) else {}
    found = timeline.activities((step.spans, 3 * largest) for step in steps)
    return [(colour, names.get(colour, text)) for colour, text in found]


def describe(steps: Sequence[Step]) -> str:
    said = "; ".join(f"{step.name} ends at {duration(step.end_ns, 4)} ({step.remark})" for step in steps)
    return f"Timeline of one step, with compute above communication: {said}."
