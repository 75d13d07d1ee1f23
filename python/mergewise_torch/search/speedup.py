# SPDX-License-Identifier: Apache-2.0
"""Estimates the speedup between two interleaved series of step times, with a confidence interval."""

import math
import statistics
from collections.abc import Sequence
from dataclasses import dataclass

MIN_ROUNDS = 6
MIN_SPEEDUP = 0.01  # A smaller speedup does not justify changing the buckets.
# A trial stops early once its confidence interval is narrower than this, but only after the minimum of rounds.
TARGET_CI_WIDTH = 0.005
MIN_ROUNDS_TO_STOP = 10


@dataclass(frozen=True)
class Speedup:
    """`before` and `after` are trimmed mean times. `low` and `high` bound the fraction of `before` that is saved."""

    before: float
    after: float
    low: float
    high: float

    @property
    def fraction(self) -> float:
        return 1 - self.after / self.before


def paired_speedup(before: Sequence[float], after: Sequence[float], candidates: int = 1) -> Speedup:
    """Returns the speedup with Yuen's 95 % confidence interval for paired samples, computed on logarithms.

    A fifth of the samples is trimmed at each end, since step times have outliers. The interval is Bonferroni-corrected
    for the number of `candidates`, so it is also valid for the one that was picked as the fastest.
    """
    count = len(before)
    cut = count // 5
    kept = count - 2 * cut
    means, winsorized = [], []
    for times in (before, after):
        logs = [math.log(time) for time in times]
        middle = sorted(logs)[cut : count - cut]
        means.append(statistics.fmean(middle))
        winsorized.append([min(max(log, middle[0]), middle[-1]) for log in logs])
    variance = statistics.variance([a - b for a, b in zip(*winsorized, strict=True)])
    half = t_quantile(1 - 0.025 / candidates, kept - 1) * math.sqrt((count - 1) * variance / (kept * (kept - 1)))
    ratio = means[1] - means[0]
    return Speedup(math.exp(means[0]), math.exp(means[1]), 1 - math.exp(ratio + half), 1 - math.exp(ratio - half))


def t_quantile(probability: float, freedom: int) -> float:
    """Returns a quantile of Student's t distribution without SciPy, which a training environment may lack.

    It uses Fisher's expansion, whose error is below 1 % for 3 or more degrees of freedom.
    """
    z = statistics.NormalDist().inv_cdf(probability)
    terms = (
        z,
        (z**3 + z) / 4,
        (5 * z**5 + 16 * z**3 + 3 * z) / 96,
        (3 * z**7 + 19 * z**5 + 17 * z**3 - 15 * z) / 384,
        (79 * z**9 + 776 * z**7 + 1482 * z**5 - 1920 * z**3 - 945 * z) / 92160,
    )
    return float(sum(term / freedom**power for power, term in enumerate(terms)))
