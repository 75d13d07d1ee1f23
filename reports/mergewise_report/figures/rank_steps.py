# SPDX-License-Identifier: Apache-2.0
"""Draws one training step of several ranks on a common clock.

Each rank has rows for compute, for the collectives of its buckets, and for the causes of its exposed time.
"""

from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from mergewise_report.causes import Mark
from mergewise_report.diagnosis import RankStep
from mergewise_report.figures import canvas, cause_marks, timeline
from mergewise_report.spans import Span
from mergewise_report.units import duration, time_unit

_TITLE, _LANE, _READY, _SPACE = 20, 12, 13, 10
_MAX_IN_FLIGHT = 3
_ROUNDING_NS = 2000  # Older traces have whole microseconds.
_DIGIT = 6.2  # This is the width of a digit at 10 px.


@dataclass(frozen=True)
class Window:
    """The part of the step that is drawn. Its axis begins at 0."""

    steps: tuple[tuple[str, RankStep], ...]  # with their titles
    begin_ns: float
    end_ns: float

    def span(self, activity: str, group: int, begin: float, end: float) -> list[Span]:
        """Clips an interval to the window. Returns one span, or none if the interval lies outside."""
        lane = "compute" if activity == "backward" else "communication"
        begin, end = max(begin, self.begin_ns) - self.begin_ns, min(end, self.end_ns) - self.begin_ns
        return [Span(lane, activity, group, begin, end)] if end > begin else []


@dataclass(frozen=True)
class _Plot:
    ax: Axes
    window: Window
    unit: tuple[str, float]
    pixel: float

    def lane(self, name: str, spans: list[Span], top: float) -> None:
        self.name(name, top + _LANE / 2)
        timeline.draw_lane(self.ax, spans, top, _LANE, self.unit, self.pixel)

    def name(self, text: str, middle: float) -> None:
        if text:
            canvas.beside(self.ax, middle, text, colour="muted", size=10.5, offset=7)


def draw(window: Window, size: canvas.Size) -> Figure:
    length = window.end_ns - window.begin_ns
    left, right = (62, 12) if size.narrow else (96, 16)
    sendings = [_rows_of_collectives(window, step) for _, step in window.steps]
    has_buckets = any(step.buckets for _, step in window.steps)
    each = _TITLE + (_LANE + 2) * (1 + max(map(len, sendings))) + _SPACE
    each += _READY + cause_marks.HEIGHT + 2 if has_buckets else 0
    unit = time_unit(length)
    figure, ax = canvas.row_axes(size, each * len(window.steps) + 26, left, right, 0, 26, length, unit)
    sheet = _Plot(ax, window, unit, length / (size.width - left - right))
    for index, ((title, step), rows) in enumerate(zip(window.steps, sendings, strict=True)):
        canvas.within(ax, 0, each * index + 11, title, weight="bold")
        _draw_rank(sheet, step, rows, each * index + _TITLE, "comm." if size.narrow else "communication")
    drawn: Figure = figure
    return drawn


def _draw_rank(sheet: _Plot, step: RankStep, rows: list[list[Span]], y: float, collectives: str) -> None:
    window = sheet.window
    sheet.lane("compute", [span for stretch in step.compute for span in window.span("backward", 0, *stretch)], y)
    y += _LANE + 2
    if step.buckets:
        _draw_ready(sheet, step, y)
        y += _READY
    for index, spans in enumerate(rows):
        sheet.lane("" if index else collectives, spans, y)
        y += _LANE + 2
    if step.buckets:
        sheet.name("cause", y + cause_marks.HEIGHT / 2)
        marks = [Mark(m.cause, m.begin_ns - window.begin_ns, m.end_ns - window.begin_ns) for m in step.marks]
        cause_marks.draw(sheet.ax, marks, y, sheet.unit, sheet.pixel)


def _rows_of_collectives(window: Window, step: RankStep) -> list[list[Span]]:
    """Distributes the collectives over rows, because Gloo can have several buckets in flight at once."""
    rows = [[span for stretch in step.other for span in window.span("other", 0, *stretch)]]
    free_from = [float("-inf")]
    for index, bucket in enumerate(step.buckets):
        if min(free_from) > bucket.start_ns + _ROUNDING_NS and len(rows) < _MAX_IN_FLIGHT:
            rows.append([])
            free_from.append(float("-inf"))
        row = free_from.index(min(free_from))
        free_from[row] = bucket.end_ns
        rows[row] += window.span("wait", index, bucket.start_ns, bucket.transfer_start_ns)
        rows[row] += window.span("transfer", index, bucket.transfer_start_ns, bucket.end_ns)
    return rows


def _draw_ready(sheet: _Plot, step: RankStep, top: float) -> None:
    """Draws a tick where each bucket becomes ready. It numbers the last tick, and the others if there is room."""
    window = sheet.window
    sheet.name("ready", top + _READY / 2 - 1)
    length = window.end_ns - window.begin_ns
    ticks = [(number, b.ready_ns - window.begin_ns) for number, b in enumerate(step.buckets, 1)]
    ticks = [(number, at) for number, at in ticks if 0 <= at <= length]
    canvas.strokes(
        sheet.ax, [(at / sheet.unit[1], top, at / sheet.unit[1], top + _READY - 2) for _, at in ticks], "ink"
    )
    previous = 0.0
    for number, at in ticks:
        middle, gap = top + _READY / 2 - 0.5, 2 * sheet.pixel
        if at - previous > (_DIGIT * len(str(number)) + 4) * sheet.pixel:
            canvas.within(sheet.ax, (at - gap) / length, middle, str(number), "right", size=10)
        elif number == ticks[-1][0]:
            canvas.within(sheet.ax, (at + gap) / length, middle, str(number), size=10)
        previous = at


def describe(window: Window) -> str:
    said = [
        f"{title}: the last bucket is ready at {duration(step.buckets[-1].ready_ns)} and sent at "
        f"{duration(step.buckets[-1].end_ns)}"
        if step.buckets
        else f"{title} ends at {duration(step.end_ns)}"
        for title, step in window.steps
    ]
    return "Timelines of one step by rank, with compute and communication on a common clock. " + "; ".join(said) + "."
