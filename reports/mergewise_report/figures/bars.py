# SPDX-License-Identifier: Apache-2.0
"""Bars of an iteration's median: compute alone, its slowdown, packing, and exposed communication."""

from statistics import fmean

from mergewise_report import metrics
from mergewise_report.figures import canvas, footer
from mergewise_report.units import change_text, duration, in_unit, time_unit

_LEGEND = (
    ("compute", "compute alone", lambda split: split.compute_ns),
    (
        "tax",
        "compute slowed by communication",
        lambda split: split.tax_ns and not split.synthetic,
    ),
    (
        "tax",
        "compute slowed by emulated communication (synthetic)",
        lambda split: split.tax_ns and split.synthetic,
    ),
    ("pack", "compression, copies and updates", lambda split: _is_visible(split.packing_ns, split)),
    ("exposed", "exposed communication", lambda split: split.exposed_ns),
    ("other", "other: idle, recomputed or noise", lambda split: split.known and _is_visible(split.other_ns, split)),
    ("other", "cost of communication, which no timeline splits", lambda split: not split.known and split.compute_ns),
    ("other", "not split: compute alone was not measured", lambda split: not split.known and not split.compute_ns),
)


def _is_visible(time_ns, split):
    return time_ns > 0.005 * (split.compute_ns + split.exposed_ns)


def drawable(rows):
    return [r for r in rows if _time(r) is not None]


def _time(row):
    return row.step_ns


def _splits(row):
    return [metrics.parts(case, row.simulated) for case in row.in_launches or (row.case,)]


def _compute_alone(row):
    if row.case.row.corrected:
        return row.case.row.compute_alone_ns or 0
    return fmean(case.compute_alone_ns or 0 for case in row.in_launches or (row.case,))


def parts(row):
    """(colour, ns) of the parts of a row's bar, as means over the launches. All but compute are scaled to its step."""
    each = [(one.compute_ns, one.tax_ns, one.packing_ns, one.exposed_ns, one.other_ns) for one in _splits(row)]
    compute, *others = map(fmean, zip(*each))
    compute = min(_compute_alone(row) if row.case.row.corrected else compute, row.step_ns)
    scale = metrics.ratio(row.step_ns - compute, sum(others)) or 0
    return [("compute", compute), *((colour, scale * ns) for colour, ns in zip(("tax", "pack", "exposed", "other"), others))]


def legend(rows):
    splits = [split for r in rows if r.case.fits for split in _splits(r)]
    too_large = [("grid", "does not fit into the GPU's memory")] * (not all(r.case.fits for r in rows))
    return [(colour, text) for colour, text, shown in _LEGEND if any(map(shown, splits))] + too_large


def unit_of(rows):
    return time_unit(min(map(_time, rows)))


def draw(rows, size):
    unit = unit_of(rows)
    step, thick = (44, 16) if size.narrow else (36, 20) if len(rows) <= 8 else (26, 16)
    margin, names = canvas.gutter([r.name for r in rows], 26)
    left, right, top = (2, 10, 24) if size.narrow else (margin, 156, 24)
    height = top + step * len(rows) + 26
    largest = axis_end(rows)
    figure, ax = canvas.row_axes(size, height, left, right, top, 26, largest, unit)
    for index, row in enumerate(rows):
        middle = step * index + (31 if size.narrow else step / 2)
        _bar(ax, row, middle, thick, unit)
        value = in_unit(_time(row), unit) + "\u00a0" + unit[0]
        behind = change_text(row.change.value) if row.change else ""
        if not row.case.fits:
            behind = "too large"
        if size.narrow:
            above = step * index + 13
            canvas.within(ax, 0, above, names[index], weight="bold")
            canvas.within(ax, 1, above, f"{value}   {behind}".rstrip(), "right")
        else:
            canvas.beside(ax, middle, names[index], weight="bold")
            canvas.beside(ax, middle, value, "right", offset=10)
            canvas.beside(ax, middle, behind, "right", "muted", offset=92)
    _floor(ax, rows, unit, top, step, size.narrow)
    footer.explain(figure, [r.name for r in rows], names)
    return figure


def axis_end(rows):
    """Fast compressors must not get the uncompressed bars cut."""
    compressors = {r.case.compressor for r in rows} or {""}
    return max(canvas.axis_end([_end(r) for r in rows if r.case.compressor == own]) for own in compressors)


def is_cut(rows):
    return any(_end(r) > axis_end(rows) for r in rows)


def _end(row):
    return max((_time(row), *(row.interval or ()))) * 1.005


def _bar(ax, row, middle, thick, unit):
    case = row.case
    begin, limit = 0.0, ax.get_xlim()[1]
    for colour, value in parts(row):
        if value > 0 and begin / unit[1] < limit:
            end = min(limit, (begin + value) / unit[1])
            box = (begin / unit[1], end, middle - thick / 2, middle + thick / 2)
            canvas.boxes(ax, [box], *((colour, "panel") if case.fits else ("grid", "idle")))
        begin += value
    if begin / unit[1] > limit:
        canvas.cut_mark(ax, middle, thick)
    if row.interval:
        low, high = (end / unit[1] for end in row.interval)
        canvas.cut_whisker(ax, middle, low, high, thick / 4)


def _floor(ax, rows, unit, top, step, narrow):
    """A line at the compute that no merging can remove, where the rows agree on it."""
    alone = [_compute_alone(r) for r in rows if r.case.compute_alone_ns is not None]
    if not alone or max(alone) > 1.02 * min(alone):
        return
    x = min(alone) / unit[1]
    lines = [(x, -4, x, step * len(rows))]
    if narrow:  # not through the names above the bars
        lines = [(x, step * i + 20, x, step * i + 42) for i in range(len(rows))]
    canvas.strokes(ax, lines, "ink", 1)
    fraction = x / ax.get_xlim()[1]
    align = "left" if fraction < 0.2 else ("right" if fraction > 0.8 else "center")
    text = f"compute alone {duration(min(alone))}"
    canvas.within(ax, fraction, -top / 2 - 2, text, align, "muted", size=11)


def describe(rows):
    said = []
    for row in rows:
        split = metrics.parts(row.case, row.simulated)
        text = f"{row.name} {duration(_time(row))}"
        if split.known:
            text += f", of which {duration(split.exposed_ns)} exposed communication"
        said.append(text)
    return f"Bars of the {'predicted' if rows[0].simulated else 'median'} step time by strategy: " + "; ".join(said) + "."
