# SPDX-License-Identifier: Apache-2.0
"""Defines how steps that stall are judged. They lengthen a training, but do not move the median step."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import chain, zip_longest
from statistics import fmean, median

import numpy as np
from scipy import special

from mergewise_track.details import Details, quotient
from mergewise_track.inference import MIN_RUNS, Array
from mergewise_track.verdicts import Row

NAME = "mean step against the median"
MIN_THRESHOLD = 0.1
_STALLED = 1.5  # A step has stalled if it takes this multiple of the median.
_FALSE_ALARMS = 0.005  # The probability that chance stalls fail any case of one check.
_WITHOUT_WORST_RUN = 0.05  # More stalls in all cases must still be this unlikely without the run that had most.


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
class Runs:
    """The runs of one case that have a mean step, the oldest first."""

    old: Sequence[Details]
    new: Sequence[Details]
    latest: Sequence[Details]  # The new ones in which a loss must last.
    accepted: float = 0  # The mean step of a history's baseline, which is no loss.

    @classmethod
    def of_sides(cls, old: Sequence[Details], new: Sequence[Details]) -> "Runs":
        old, new = ([run for run in side if run.mean_step] for side in (old, new))
        return cls(old, new, latest=new)

    @classmethod
    def of_history(cls, up_to_baseline: Sequence[Details], since: Sequence[Details]) -> "Runs":
        both = cls.of_sides(up_to_baseline, since)
        return cls(both.old, both.new, latest=both.new[-MIN_RUNS:], accepted=up_to_baseline[-1].mean_step)

    @property
    def are_enough(self) -> bool:
        return bool(self.old) and len(self.latest) >= MIN_RUNS

    @property
    def usual(self) -> float:
        return max(fmean(run.mean_step for run in self.old), self.accepted)


def _by_run(cases: Iterable[Sequence[float]]) -> list[list[float]]:
    """Turns the values of each case into those of each run. A case that has fewer lacks the oldest runs."""
    return [[value for value in run if value is not None] for run in zip_longest(*map(reversed, cases))]


def _stalled(runs: Iterable[Details]) -> list[float]:
    return [float(_has_stalled(run)) for run in runs]


def _chance_of_as_many(new: Sequence[float], old: Sequence[float]) -> float:
    """Fisher's exact test: the probability that at least this many of all runs with a stall are new ones."""

    def log_choose(count: int, chosen: Array | float) -> Array:
        return np.asarray(-math.log1p(count) - special.betaln(count - chosen + 1, chosen + 1))

    stalls = sum(new) + sum(old)
    in_new = np.arange(sum(new), min(stalls, len(new)) + 1)
    ways = log_choose(len(new), in_new) + log_choose(len(old), stalls - in_new)
    return float(np.exp(ways - log_choose(len(new) + len(old), stalls)).sum())


def _stall_more_often(cases: Sequence[Runs]) -> bool:
    """A faulty link makes all cases stall, each only as often as chance could. A busy machine spoils a single run."""
    cases = [case for case in cases if case.are_enough]
    old = _stalled(run for case in cases for run in case.old)
    new = _stalled(run for case in cases for run in case.new)
    latest = sorted(_by_run(_stalled(case.latest) for case in cases), key=sum)
    is_significant = min(_chance_of_as_many(own, old) for own in (new, list(chain(*latest)))) < _FALSE_ALARMS
    return is_significant and _chance_of_as_many(list(chain(*latest[:-1])), old) < _WITHOUT_WORST_RUN


def shared_losses(cases: Sequence[Runs], threshold: float) -> list[Row | None]:
    """Returns for each case its share in a loss that only all cases together prove, or None.

    They must stall more often, and their mean step must have grown by the threshold in three quarters of the runs.
    """
    threshold = max(threshold, MIN_THRESHOLD)
    growths = ([run.mean_step / case.usual for run in case.latest] for case in cases if case.are_enough)
    of_runs = sorted(map(fmean, _by_run(growths)))
    if not of_runs or of_runs[len(of_runs) // 4] < 1 + threshold or not _stall_more_often(cases):
        return [None] * len(cases)
    advice = (
        f"stalls make the mean step of all cases together {100 * (fmean(of_runs) - 1):.0f} % longer: find the cause, "
        "or accept it as the new base"
    )

    def share_of(case: Runs) -> Row | None:
        base, new = case.usual, fmean(run.mean_step for run in case.latest)
        row = Row(
            NAME, "slower", advice, fails=True, unit="", base=base, new=new, ratio=new / base, threshold=threshold
        )
        return row if new / base >= 1 + threshold else None

    return [share_of(case) if case.are_enough else None for case in cases]


@dataclass(frozen=True)
class Chance:
    """How the steps of all cases stalled in the baseline. Among many cases, a few always have a bad streak."""

    cases: int
    stalls_per_run: float = 0
    stall_size: float = 0  # The share by which one stall raises its run's mean step.

    @classmethod
    def of(cls, cases: Sequence[Runs]) -> "Chance":
        runs = [run for case in cases for run in case.old]
        sizes = [run.mean_step - 1 for run in runs if _has_stalled(run)]
        # If most runs stall, the usual test sees that as noise.
        if not sizes or 2 * len(sizes) > len(runs) or _stall_more_often(cases):
            return cls(len(cases))
        return cls(len(cases), stalls_per_run=-math.log1p(-len(sizes) / len(runs)), stall_size=median(sizes))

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
