# SPDX-License-Identifier: Apache-2.0
"""Gives the loader the verdicts for a result that stores none, so that views treat all results alike."""

from collections.abc import Hashable, Sequence
from itertools import permutations

from mergewise_report import metrics
from mergewise_report.result_types import Case

Interval = tuple[float, float]


def interval_verdicts(cases: Sequence[Case]) -> list[dict[int, str]]:
    """Returns each case's verdicts against the other plans of its job, by the indices of their cases.

    Two plans differ if their intervals do not overlap, and their times are at least 1 % apart.
    """
    index = {id(case): at for at, case in enumerate(cases)}
    jobs: dict[Hashable, list[Case]] = {}
    for case in sorted(filter(metrics.is_timed, cases), key=metrics.time_of):
        jobs.setdefault(metrics.job_of(case), []).append(case)
    found: list[dict[int, str]] = [{} for _ in cases]
    for job in jobs.values():
        plans = [(twins, metrics.time_of_plan(twins, False), _interval(twins)) for twins in metrics.by_plan(job)]
        for (ones, time, interval), (others, other_time, other_interval) in permutations(plans, 2):
            verdict = _verdict(interval, other_interval, metrics.differs(time, other_time))
            for one in ones:
                found[index[id(one)]].update((index[id(other)], verdict) for other in others)
    return found


def _interval(twins: Sequence[Case]) -> Interval | None:
    """A plan that ran under several names has an interval that spans those of all its cases."""
    known = [case.summary for case in twins if case.summary and metrics.has_interval(case.summary)]
    return (min(one.low_ns or 0 for one in known), max(one.high_ns or 0 for one in known)) if known else None


def _verdict(one: Interval | None, other: Interval | None, times_differ: bool) -> str:
    if one is None or other is None:
        return "too_few_samples"
    if times_differ and one[1] < other[0]:
        return "faster"
    return "slower" if times_differ and other[1] < one[0] else "no_difference"
