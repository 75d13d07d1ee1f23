# SPDX-License-Identifier: Apache-2.0
"""One iteration of every strategy on a common time axis: measured lanes, predicted ones below."""

from collections.abc import Iterable

from mergewise_report.causes import Mark
from mergewise_report.figures import canvas, cause_marks, footer
from mergewise_report.figures.names import fitted
from mergewise_report.metrics import is_timed
from mergewise_report.results import Case
from mergewise_report.spans import Span
from mergewise_report.units import duration, time_unit

_LEGEND = (
    ("forward", "forward"),
    ("compute", "backward"),
    ("pack", "pack, unpack"),
    ("transfer", "transfer"),
    ("update", "second round (all-gather)"),
    ("other", "exchange within the host"),
    ("wait", "wait for the last rank"),
)
# The first round of int8 and int4 looks like any transfer.
_STAGE_COLOURS = {
    "encode": "pack", "reduce": "pack", "all_gather": "update", "host_scatter": "other", "host_gather": "other",
}
_MEASURED, _PREDICTED, _LINE, _SPACE = 15, 8, 24, 14
# Spans narrower than this many pixels are drawn together with their neighbours.
_FINEST = 0.35
_VISIBLE = 0.001  # of an iteration


def draw(rows, size):
    largest = axis_end(rows)
    unit = time_unit(largest)
    left, right = (62, 12) if size.narrow else (96, 16)
    bands = _bands(rows, size)
    step = _LINE + sum(2 * thick + 6 for _, thick, _ in bands) + _SPACE - 4
    step += cause_marks.HEIGHT + 2 if any(r.case.diagnosis for r in rows) else 0
    height = step * len(rows) + 26
    figure, ax = canvas.row_axes(size, height, left, right, 0, 26, largest, unit)
    pixel = largest / (size.width - left - right)
    names = fitted([r.name for r in rows], 16 if size.narrow else 60)
    for index, row in enumerate(rows):
        canvas.within(ax, 0, step * index + 13, names[index], weight="bold")
        ends = _ends(row.case, size.narrow)
        canvas.within(ax, 1, step * index + 13, ends, "right", "muted", size=11)
        _strategy(ax, row.case, step * index + _LINE, bands, unit, pixel)
    footer.explain(figure, [r.name for r in rows], names)
    return figure


def _bands(rows, size):
    """(spans of a case, height, names) of the lanes; without measured spans only the predicted."""
    lanes = ("compute", "comm." if size.narrow else "communication")
    if not any(spans_of(r.case) for r in rows):
        return [(predicted_of, _MEASURED, lanes)]
    return [(spans_of, _MEASURED, lanes), (predicted_of, _PREDICTED, ("predicted", ""))]


def drawable(rows):
    return [r for r in rows if end_of(r.case) > 0]


def axis_end(rows):
    return canvas.axis_end([end_of(r.case) for r in rows])


def is_cut(rows):
    return any(end_of(r.case) > axis_end(rows) for r in rows)


def legend(rows):
    """(colour, label) of what takes enough time in some iteration to be seen."""
    found = activities((spans_of(r.case) + r.case.predicted_spans, min(end_of(r.case), axis_end(rows))) for r in rows)
    marks = [mark for row in rows for mark in marks_of(row.case)]
    causes = cause_marks.visible(marks, _VISIBLE * axis_end(rows))
    return found + [(cause.colour, f"stalled: {cause.words}") for cause in causes]


def activities(steps: Iterable[tuple[Iterable[Span], float]]) -> list[tuple[str, str]]:
    """Returns the legend of what can be seen in these steps, each of which has its spans and its length."""
    found, has_optimizer = set(), False
    for spans, length in steps:
        times = {}
        for span in in_stages(spans):
            colour = _look(span, _MEASURED)[0].removesuffix("-2")
            times[colour] = times.get(colour, 0.0) + span.end_ns - span.begin_ns
            has_optimizer |= span.activity == "update" and span.end_ns > span.begin_ns
        found |= {colour for colour, time in times.items() if time > _VISIBLE * length}
    labels = dict(_LEGEND) | ({"forward": "forward, optimizer"} if has_optimizer else {})
    return [(colour, text) for colour, text in labels.items() if colour in found]


def marks_of(case: Case) -> tuple[Mark, ...]:
    """The exposed time by its cause; none of a measurement whose spans are not shown."""
    shown = case.diagnosis and (spans_of(case) or not case.diagnosis.measured)
    return case.diagnosis.marks if case.diagnosis and shown else ()


def spans_of(case):
    """The measured spans; none without a timing, so that a failed case shows none."""
    return case.spans if is_timed(case) else ()


def in_stages(spans: Iterable[Span]) -> list[Span]:
    return [part for span in spans for part in span.stages or (span,)]


def predicted_of(case):
    return case.predicted_spans


def end_of(case):
    return max((s.end_ns for s in spans_of(case) + case.predicted_spans), default=0.0)


def _strategy(ax, case, y, bands, unit, pixel):
    for spans_in, thick, names in bands:
        spans = spans_in(case)
        for lane, name in zip(("compute", "communication"), names):
            middle = y + (thick / 2 if name != "predicted" else thick + 1)
            if name:
                colour = "muted" if spans else "grid"
                canvas.beside(ax, middle, name, colour=colour, size=10.5, offset=7)
            draw_lane(ax, in_stages(s for s in spans if (s.lane == "compute") == (lane == "compute")), y, thick, unit, pixel)
            y += thick + 2
        end = max((s.end_ns for s in spans), default=0.0) / unit[1]
        if 0 < end <= ax.get_xlim()[1] * 1.0001:
            canvas.strokes(ax, [(end, y - 2 * thick - 4, end, y - 2)], "ink", 1.2)
        if case.diagnosis and spans_in is bands[0][0]:
            canvas.beside(ax, y + cause_marks.HEIGHT / 2, "stalled", colour="muted", size=10.5, offset=7)
            cause_marks.draw(ax, marks_of(case), y, unit, pixel)
            y += cause_marks.HEIGHT + 2
        y += 2


def _ends(case, narrow):
    measured = max((s.end_ns for s in spans_of(case)), default=None)
    predicted = max((s.end_ns for s in case.predicted_spans), default=None)
    missing = "no timeline recorded" if case.samples_ns else "not measured"
    if not case.fits:
        return "does not fit into memory"
    if narrow:
        return f"{duration(measured)}, pred. {duration(predicted)}"
    return (
        f"this step {duration(measured)}, predicted {duration(predicted)}"
        if measured is not None
        else f"{missing}, predicted {duration(predicted)}"
    )


def draw_lane(ax, spans, top, thick, unit, pixel):
    drawn, limit = {}, ax.get_xlim()[1] * unit[1]
    for span in spans:
        if span.begin_ns >= limit:
            continue
        colour, inset = _look(span, thick)
        box = [span.begin_ns, min(limit, span.end_ns), top + inset, top + thick - inset]
        drawn.setdefault(colour, []).append(box)
    for colour, found in drawn.items():
        merged = [(a / unit[1], b / unit[1], c, d) for a, b, c, d in coalesce(found, pixel)]
        canvas.boxes(ax, merged, colour)
    if any(s.end_ns > limit * 1.0001 for s in spans):
        canvas.cut_mark(ax, top + thick / 2, thick)


def _look(span, thick):
    """Colour and inset; the shade alternates with the group, and waiting is a thin line."""
    shade = "-2" if span.group % 2 else ""
    if span.activity == "wait":
        return "wait", 0.36 * thick
    if span.activity == "other":
        return "other", 0.0
    if span.activity in _STAGE_COLOURS:
        return _STAGE_COLOURS[span.activity], 0.0
    if span.activity in ("forward", "update"):
        return "forward", 0.0
    if span.lane != "compute":
        return "transfer" + shade, 0.0
    if span.activity == "backward":
        return "compute" + shade, 0.0
    return "pack" + shade, 0.0


def coalesce(found, pixel):
    """Joins boxes of one row that are too narrow, and too near to each other, to be told apart."""
    out = []
    for box in sorted(found):
        last = out[-1] if out else None
        tiny = box[1] - box[0] < _FINEST * pixel
        if last and tiny and box[0] - last[1] < _FINEST * pixel and last[2:] == box[2:]:
            last[1] = max(last[1], box[1])
        else:
            out.append(list(box))
    return out


def describe(rows):
    said = [
        f"{r.name} measured {duration(max((s.end_ns for s in spans_of(r.case)), default=None))}, "
        f"predicted {duration(max((s.end_ns for s in r.case.predicted_spans), default=None))}"
        for r in rows
    ]
    return (
        "Timelines of one step by strategy, a compute and a communication stream, measured "
        "above predicted: " + "; ".join(said) + "."
    )
