# SPDX-License-Identifier: Apache-2.0
"""Defines how steps that stall are judged. They lengthen a training, but do not move the median step."""

import math
from collections.abc import Sequence
from statistics import fmean, median

from mergewise_track.details import Details, quotient
from mergewise_track.inference import MIN_RUNS
from mergewise_track.verdicts import Row

MIN_THRESHOLD = 0.1
_STALLED = 1.5  # A step has stalled if it takes this multiple of the median.


def mean_against_median(steps: Sequence[float]) -> float:
    """Returns 0 for fewer than three steps, whose mean is their median."""
    return quotient(fmean(steps), median(steps)) if len(steps) > 2 else 0


def without_single_stall(steps: Sequence[float]) -> Sequence[float]:
    limit = _STALLED * median(steps or [0])
    usual = [step for step in steps if step <= limit]
    return usual if len(usual) == len(steps) - 1 else steps


def in_every_run(runs: Sequence[Details]) -> bool:
    """Any machine has a single stall now and then, but one in every run is a loss."""
    return len(runs) >= MIN_RUNS and all(run.mean_step > 1 + MIN_THRESHOLD for run in runs)


def checked(row: Row, step: Row) -> Row | None:
    """Withdraws a loss if the mean step did not grow, because the same stalls weigh more beside a shorter median."""
    least = math.log1p(row.threshold or 0)
    has_shorter_median = step.apparent_slowdown <= -math.log1p(MIN_THRESHOLD)
    is_explained = has_shorter_median and row.slowdown >= least > row.slowdown + step.apparent_slowdown
    return None if is_explained else row
