# SPDX-License-Identifier: Apache-2.0
"""Runs the trial of tune(): it interleaves baseline and candidate steps, and decides when to stop.

It needs no PyTorch.
"""

import itertools
import math
import random
import statistics
from collections.abc import Generator
from dataclasses import dataclass, field
from typing import Protocol, TypeVar

from mergewise_torch.search.candidate import Buckets, Candidate
from mergewise_torch.search.speedup import (
    MIN_ROUNDS,
    MIN_ROUNDS_TO_STOP,
    MIN_SPEEDUP,
    TARGET_CI_WIDTH,
    Speedup,
    paired_speedup,
)

T = TypeVar("T")
# A stage of the search. It yields a schedule of steps, where True selects the candidate, and resumes after them.
Steps = Generator[list[bool], None, T]

MAX_ROUNDS = 200
# A second candidate is tried only if this many rounds remain for the better one.
ROUNDS_TO_DECIDE = 12


class Timed(list[bool]):
    """A schedule whose times are used. A step in which any rank compiles is discarded, and made again."""


@dataclass(frozen=True)
class Timing:
    """The times of one step in nanoseconds, counted from the moment when the last rank began it."""

    step: float  # until the gradients were reduced
    time_to_first_grad: float  # The buckets do not affect this time.


class TrialHost(Protocol):
    """The training run in which the trial takes place."""

    @property
    def steps_left(self) -> int: ...

    @property
    def steps_to_install(self) -> int:
        """The maximum number of steps that install_candidate() takes."""

    def install_candidate(self, buckets: Buckets) -> Steps[None]:
        """Makes these buckets the current candidate, which replaces any earlier one."""

    def timings(self) -> list[Timing]:
        """Returns the times of the steps that were yielded last."""

    def actual_bucket_sizes(self, candidate: bool) -> list[int]: ...


@dataclass
class _PairedComparison:
    """The rounds of one candidate. Each round has one baseline step and one candidate step, in random order."""

    buckets: Buckets
    baseline: list[Timing] = field(default_factory=list)
    candidate: list[Timing] = field(default_factory=list)
    built: list[int] = field(default_factory=list)

    def measure(self, host: TrialHost, rounds: int, draw: random.Random) -> Steps[None]:
        # Each side begins half of the rounds, or batches that alternate would favour one.
        begins = draw.sample([number % 2 == 0 for number in range(rounds)], rounds)
        turns = [turn for first in begins for turn in (first, not first)]
        yield Timed(turns)
        for turn, timing in zip(turns, host.timings(), strict=True):
            (self.candidate if turn else self.baseline).append(timing)
        self.built = host.actual_bucket_sizes(True)

    def gain(self, count: int) -> Speedup:
        baseline, candidate = at_equal_work(self.baseline, self.candidate)
        return paired_speedup(baseline, candidate, count)


def trial(host: TrialHost, plans: list[Buckets], seed: str, forced: bool = False) -> Steps[list[Candidate]]:
    """Times up to two candidates against the baseline, which is the first plan.

    Returns the baseline, then the candidate that is still installed, and then the dropped one. There must be enough
    steps to install one candidate and run MIN_ROUNDS rounds. A `forced` candidate is timed further even if it is
    slower.
    """
    baseline_plan, *candidates = plans
    has_time = host.steps_left >= 3 * host.steps_to_install + 2 * (2 * MIN_ROUNDS + ROUNDS_TO_DECIDE)
    # The most promising plan comes last, so that it need not be built again if it wins.
    comparisons = [_PairedComparison(buckets) for buckets in reversed(candidates[: 2 if has_time else 1])]
    draw = random.Random(seed)
    for comparison in comparisons:
        yield from host.install_candidate(comparison.buckets)
        yield from comparison.measure(host, MIN_ROUNDS, draw)
    baseline_sizes = host.actual_bucket_sizes(False)
    best = max(reversed(comparisons), key=lambda pairs: (pairs.built != baseline_sizes, pairs.gain(1).fraction))
    if best is not comparisons[-1]:
        yield from host.install_candidate(best.buckets)
    while rounds := min(len(best.baseline), host.steps_left // 2, MAX_ROUNDS - len(best.baseline)):
        gain = best.gain(len(comparisons))
        # The trial never stops early for a significant speedup, since repeated tests would add false positives.
        narrow = len(best.baseline) >= MIN_ROUNDS_TO_STOP and gain.high - gain.low < TARGET_CI_WIDTH
        if narrow or best.built == baseline_sizes or (gain.high < MIN_SPEEDUP and not forced):
            break
        yield from best.measure(host, rounds, draw)
    comparisons.sort(key=lambda comparison: comparison is not best)
    return [
        Candidate(baseline_plan, at_equal_work(best.baseline, best.candidate)[0], baseline_sizes),
        *(
            Candidate(pairs.buckets, at_equal_work(pairs.baseline, pairs.candidate)[1], pairs.built)
            for pairs in comparisons
        ),
    ]


def at_equal_work(*sides: list[Timing]) -> list[list[float]]:
    """Adjusts the step times for the varying work per batch, as if every step had had the typical batch.

    The time to the first gradient measures a batch's work, and the buckets do not affect it. The step time is regressed
    on it within each side, which preserves the difference between the sides. The Theil-Sen estimator resists outliers.
    """
    logs = [
        [(math.log(max(timing.time_to_first_grad, 1)), math.log(max(timing.step, 1))) for timing in side]
        for side in sides
    ]
    slopes = [
        (b[1] - a[1]) / (b[0] - a[0]) for side in logs for a, b in itertools.combinations(side, 2) if a[0] != b[0]
    ]
    slope = min(max(statistics.median(slopes), 0), 2) if slopes else 0
    typical = statistics.fmean(lead for side in logs for lead, _ in side)
    adjusted = []
    for side in logs:
        times = [step - slope * (lead - typical) for lead, step in side]
        # The slope was fitted to these very steps, so they scatter less than they should, by one degree of freedom.
        middle, spread = statistics.fmean(times), math.sqrt((len(times) - 1) / (len(times) - 2))
        adjusted.append([math.exp(middle + spread * (time - middle)) for time in times])
    return adjusted
