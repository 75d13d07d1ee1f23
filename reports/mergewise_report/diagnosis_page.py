# SPDX-License-Identifier: Apache-2.0
"""Builds the HTML page of `mergewise diagnose`: a summary, all steps, one step's timeline, and tables."""

import os
import re

from mergewise_report import causes, units
from mergewise_report.diagnosis import TraceDiagnosis
from mergewise_report.figures import canvas, rank_steps, ranks_by_steps
from mergewise_report.lists import listed
from mergewise_report.rendering import render

MAX_RANKS_DRAWN = 16
MAX_STEPS_DRAWN = 100
MAX_OPEN_BUCKETS = 30
_SHORT_TAIL = 0.1  # A tail below this fraction of the step is drawn again, enlarged.


def build(found: TraceDiagnosis) -> str:
    """Returns the HTML of the whole page."""
    whole = _whole_step(found)
    tail = _tail(whole) if whole else None
    grid = _grid(found)
    filters = {"duration": units.duration, "size": units.size, "plural": units.plural}
    lead, period, rest = (found.findings[0].text if found.findings else found.summary).partition(". ")
    page: str = render(
        "diagnosis.html.j2",
        filters | {"unbroken": _unbroken, "rate": _rate},
        found=found,
        lead=lead + period.strip(),
        rest=rest,
        tiles=_tiles(found),
        source=_source(found.files),
        grid=grid and canvas.Drawing(ranks_by_steps, grid, "steps", canvas.WIDE),
        parts=ranks_by_steps.legend(grid) if grid else [],
        whole=whole and canvas.Drawing(rank_steps, whole, "step", canvas.WIDE),
        tail=tail and canvas.Drawing(rank_steps, tail, "tail", canvas.WIDE),
        marked=causes.in_order(mark.cause for step in found.steps for mark in step.marks),
        max_open=MAX_OPEN_BUCKETS,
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


def _tiles(found: TraceDiagnosis) -> list[tuple[str, str, str]]:
    """Returns the key figures as (value, label, remark)."""

    def share(ns: float) -> str:
        if found.mean_step_ns:
            return f"{units.percent(units.ratio(ns, found.mean_step_ns))} of the mean step"
        return f"{units.percent(units.ratio(ns, found.step_ns))} of the step"

    mean = f"; the mean is {units.duration(found.mean_step_ns)}" if found.mean_step_ns else " of the steps"
    tiles = [(units.duration(found.step_ns), "step time", "the median" + mean)]
    largest = found.findings[0] if found.findings else None
    if largest:
        tiles.append(
            (units.duration(largest.ns), f"largest cause: {causes.cause(largest.cause).words}", share(largest.ns))
        )
    if found.predicted_step_ns is not None:
        change = units.percent(units.longer_by(found.predicted_step_ns, found.step_ns), signed=True)
        tiles.append((units.duration(found.predicted_step_ns), "with the proposed buckets", f"{change}, predicted"))
    elif found.cost_ns is not None and not (largest and largest.cause == "buckets"):
        remark = share(found.cost_ns) + (", unsure" if found.unsure else "")
        tiles.append((units.duration(found.cost_ns), "waiting for buckets", remark))
    return tiles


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
