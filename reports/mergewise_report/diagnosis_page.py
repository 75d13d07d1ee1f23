# SPDX-License-Identifier: Apache-2.0
"""Builds the HTML page of `mergewise diagnose`: a summary, all steps, one step's timeline, and tables."""

import os
import re
from collections import defaultdict

from mergewise_report import causes, units
from mergewise_report.diagnosis import TraceDiagnosis, diagnosis_from
from mergewise_report.document import Node
from mergewise_report.figures import canvas, rank_steps, ranks_by_steps
from mergewise_report.lists import listed
from mergewise_report.nsight.cases import SOURCE
from mergewise_report.nsight.page import build as page_of_run
from mergewise_report.rendering import render

MAX_RANKS_DRAWN = 16
MAX_STEPS_DRAWN = 100
MAX_OPEN_ROWS = 30
_SHORT_TAIL = 0.1  # A tail below this fraction of the step is drawn again, enlarged.


def of_document(root: Node) -> str:
    """Returns the page of a diagnosis.json, which may be that of a profiled run."""
    return page_of_run(root) if root.get("source").value == SOURCE else build(diagnosis_from(root))


def build(found: TraceDiagnosis) -> str:
    """Returns the HTML of the whole page."""
    whole = _whole_step(found)
    tail = _tail(whole) if whole else None
    seen = {name for window in (whole, tail) if window for name in _seen_in(window)}
    grid = _grid(found)
    filters = {"duration": units.duration, "size": units.size, "plural": units.plural}
    lead, period, rest = (found.findings[0].text if found.findings else found.summary).partition(". ")
    page: str = render(
        "diagnosis.html.j2",
        filters | {"unbroken": _unbroken, "rate": _rate},
        found=found,
        lead=lead + period.strip(),
        rest=rest,
        source=_source(found.files),
        grid=grid and canvas.Drawing(ranks_by_steps, grid, "steps", canvas.WIDE),
        parts=ranks_by_steps.legend(grid) if grid else [],
        whole=whole and canvas.Drawing(rank_steps, whole, "step", canvas.WIDE),
        tail=tail and canvas.Drawing(rank_steps, tail, "tail", canvas.WIDE),
        marked=causes.in_order(sorted(seen - {"wait", "other"})),
        seen=seen,
        max_open=MAX_OPEN_ROWS,
        DASH=units.DASH,
    )
    return page


def _source(files: tuple[str, ...]) -> str:
    """Returns the directory that holds all traces, or else the first trace."""
    directories = {os.path.dirname(file) for file in files}
    return directories.pop() if len(files) > len(directories) == 1 and "" not in directories else listed(files, 1)


def _unbroken(text: str) -> str:
    """Keeps each number on one line with its unit."""
    return re.sub(r"(?<=\d) (?=%|ms\b)", units.NBSP, text)


def _rate(gb_per_s: float | None) -> str:
    return str(units.DASH) if gb_per_s is None else f"{float(f'{gb_per_s:.3g}'):g}{units.NBSP}GB/s"


def _seen_in(window: rank_steps.Window) -> set[str]:
    """Returns the causes, and "wait" and "other", as far as they fill a pixel of some rank's row."""
    times: defaultdict[tuple[str, str], float] = defaultdict(float)
    for title, step in window.steps:
        stretches = [(mark.cause, mark.begin_ns, mark.end_ns) for mark in step.marks]
        stretches += [("wait", bucket.start_ns, bucket.transfer_start_ns) for bucket in step.buckets]
        stretches += [("other", *stretch) for stretch in step.other]
        for name, begin, end in stretches:
            times[title, name] += max(min(end, window.end_ns) - max(begin, window.begin_ns), 0.0)
    return {name for (_, name), ns in times.items() if ns > (window.end_ns - window.begin_ns) / canvas.WIDE.width}


def _title(rank: int | None, found: TraceDiagnosis) -> str:
    if rank is None:
        return "this rank"
    return f"rank {rank}" + (" (late)" if rank in found.late_ranks else "")


def _drawn(ranks: list[int | None], found: TraceDiagnosis, notable: frozenset[int] = frozenset()) -> list[int]:
    """Returns the indices of the ranks to draw: the reference, late and `notable` ones, and then the first ones."""
    late = found.late_ranks[: MAX_RANKS_DRAWN // 2]
    order = sorted(
        range(len(ranks)), key=lambda i: (ranks[i] != found.reference_rank, ranks[i] not in late, i not in notable)
    )
    return sorted(order[:MAX_RANKS_DRAWN])


def _grid(found: TraceDiagnosis) -> ranks_by_steps.Grid | None:
    """Of many steps it keeps those around the longest. Of many ranks it keeps the latest of the longest steps."""
    if not found.by_step or not found.ranks:
        return None
    longest = sorted(range(len(found.by_step)), key=lambda i: -found.by_step[i].ns)[:4]
    first = max(min(longest[0] - MAX_STEPS_DRAWN // 2, len(found.by_step) - MAX_STEPS_DRAWN), 0)
    waits = [[parts[-1] for parts in found.by_step[i].parts] for i in longest]
    ranks = [rank.rank for rank in found.ranks]
    drawn = _drawn(ranks, found, frozenset(of_step.index(min(of_step)) for of_step in waits))
    rows = tuple((_title(ranks[i], found), i) for i in drawn)
    return ranks_by_steps.Grid(rows, found.by_step[first : first + MAX_STEPS_DRAWN])


def _whole_step(found: TraceDiagnosis) -> rank_steps.Window | None:
    """Selects the whole step for drawing."""
    steps = [found.steps[i] for i in _drawn([step.rank for step in found.steps], found)]
    ends = [time for step in steps for time in (step.end_ns, *(bucket.end_ns for bucket in step.buckets))]
    end = max(ends, default=0.0)
    return rank_steps.Window(tuple((_title(step.rank, found), step) for step in steps), 0.0, end) if end > 0 else None


def _tail(whole: rank_steps.Window) -> rank_steps.Window | None:
    """Selects the time from just before any rank's last bucket is ready until all ranks have received that bucket.

    Returns None if that time is long enough to be seen in the figure of the whole step.
    """
    last = [step.buckets[-1] for _, step in whole.steps if step.buckets]
    begin, end = min((b.ready_ns for b in last), default=0.0), max((b.end_ns for b in last), default=0.0)
    if not 0 < end - begin < _SHORT_TAIL * whole.end_ns:
        return None
    margin = (end - begin) / 4
    return rank_steps.Window(whole.steps, max(begin - margin, 0.0), end + margin)
