# SPDX-License-Identifier: Apache-2.0
"""Defines how steps that stall are judged. They lengthen a training, but do not move the median step."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import fmean, median

from scipy import special

from mergewise_track.details import Details, quotient
from mergewise_track.inference import MIN_RUNS
from mergewise_track.verdicts import Row

MIN_THRESHOLD = 0.1
_STALLED = 1.5  # A step has stalled if it takes this multiple of the median.
_FALSE_ALARMS = 0.005  # The probability that chance stalls fail any case of one check.


def mean_against_median(steps: Sequence[float]) -> float:
    """Returns 0 for fewer than three steps, whose mean is their median."""
    return quotient(fmean(steps), median(steps)) if len(steps) > 2 else 0


def without_single_stall(steps: Sequence[float]) -> Sequence[float]:
    limit = _STALLED * median(steps or [0])
    usual = [step for step in steps if step <= limit]
    return usual if len(usual) == len(steps) - 1 else steps


def _has_stalled(run: Details) -> bool:
    return run.mean_step > 1 + MIN_THRESHOLD


def in_every_run(runs: Sequence[Details]) -> bool:
    """Any machine has a single stall now and then, but one in every run is a loss."""
    return len(runs) >= MIN_RUNS and all(map(_has_stalled, runs))


@dataclass(frozen=True)
class Chance:
    """How the steps of all cases stalled in the baseline. Among many cases, a few always have a bad streak."""

    cases: int
    stalls_per_run: float = 0
    stall_size: float = 0  # The share by which one stall raises its run's mean step.

    @classmethod
    def of(cls, baselines: Sequence[Sequence[Details]]) -> "Chance":
        runs = [run for own in baselines for run in own if run.mean_step]
        sizes = [run.mean_step - 1 for run in runs if _has_stalled(run)]
        # If most runs stall, the usual test sees that as noise.
        if not sizes or 2 * len(sizes) > len(runs):
            return cls(len(baselines))
        return cls(len(baselines), stalls_per_run=-math.log1p(-len(sizes) / len(runs)), stall_size=median(sizes))

    def _stalls_in(self, run: Details) -> int:
        has_several = run.stalling > 1 + MIN_THRESHOLD
        return max(2, round((run.mean_step - 1) / self.stall_size)) if has_several else int(_has_stalled(run))

    def explains(self, runs: Sequence[Details]) -> bool:
        """Whether some case would often get as many stalls as these runs have, if stalls came independently."""
        count = sum(map(self._stalls_in, runs)) if self.stalls_per_run else 0
        if not count:
            return False
        at_least_as_many = float(special.gammainc(count, self.stalls_per_run * len(runs)))  # Poisson's tail.
        return self.cases * at_least_as_many > _FALSE_ALARMS

    def explains_history(self, entries: Sequence[Details]) -> bool:
        """The same for the newest entries of a history, at any of which a loss may have begun."""
        stretches = [entries[begin:] for begin in range(len(entries))]
        with_stalls = [stretch for stretch in stretches if _has_stalled(stretch[0])]
        return bool(with_stalls) and all(map(self.explains, with_stalls))


def checked(row: Row, step: Row) -> Row | None:
    """Withdraws a loss if the mean step did not grow, because the same stalls weigh more beside a shorter median."""
    least = math.log1p(row.threshold or 0)
    has_shorter_median = step.apparent_slowdown <= -math.log1p(MIN_THRESHOLD)
    is_explained = has_shorter_median and row.slowdown >= least > row.slowdown + step.apparent_slowdown
    return None if is_explained else row
