# SPDX-License-Identifier: Apache-2.0
"""Tests whether the runs of two sides differ.

It uses a t test on the logarithms of the values. The variances are shrunk towards a common prior, and Holm's method
corrects for testing many cases.
"""

import math
from dataclasses import dataclass
from statistics import fmean, median

import numpy as np
from numpy.typing import NDArray
from scipy import special

Array = NDArray[np.float64]

MIN_RUNS = 3
FALSE_ALARMS = 0.05
MAX_RUNS = 200  # Nobody would wait for more.
_MIN_SPREAD = 1e-3  # Equal values come from coarse clocks, not from a machine without noise.
_MIN_OUTLIER_DISTANCE = 0.15
_ASSUMED_DEGREES = 100.0
POWER = 0.84  # A change that lies this many standard errors beyond a limit is measured beyond it in 80 % of tries.
_MAX_PRIOR_DEGREES = 10  # This lets a noisy case among many quiet ones keep much of its own variance.


@dataclass(frozen=True)
class Finding:
    """The test result of one case. The floats are logarithms of ratios, and a positive change is slower."""

    verdict: str
    change: float
    low: float  # `low` and `high` bound the 95 % interval.
    high: float
    threshold: float
    more_launches: int | None = None  # The runs per side that would settle an unclear case, or None if too many.
    detectable: float = 0  # The smallest slowdown that would be called "slower" four times out of five.


def moderated(variances: Array, degrees: Array) -> tuple[Array, Array]:
    """Shrinks the variances towards a common prior. Returns standard deviations and their degrees of freedom.

    The method is from Smyth, "Linear models and empirical Bayes methods" (2004), section 6.2.
    """
    variances = np.maximum(variances, _MIN_SPREAD**2)
    if len(variances) < 3:
        return np.sqrt(variances), degrees
    logs = np.log(variances) - special.digamma(degrees / 2) + np.log(degrees / 2)
    excess = np.var(logs, ddof=1) - np.mean(special.polygamma(1, degrees / 2))
    # The prior cannot know more than the other cases do.
    halves = np.geomspace(min(_MAX_PRIOR_DEGREES, degrees.sum() - degrees.max()) / 2, 0.05, 60)
    half = np.interp(excess, special.polygamma(1, halves), halves)
    prior = np.exp(np.mean(logs) + special.digamma(half) - np.log(half))
    return np.sqrt((2 * half * prior + degrees * variances) / (2 * half + degrees)), degrees + 2 * half


def holm(p_values: Array, alpha: float) -> NDArray[np.bool_]:
    """Returns which p-values are significant at the family-wise error rate `alpha`."""
    order = np.argsort(p_values)
    significant = np.empty(len(p_values), dtype=bool)
    significant[order] = np.logical_and.accumulate(p_values[order] <= alpha / np.arange(len(p_values), 0, -1))
    return significant


def bounds(threshold: float, spread: float) -> tuple[float, float]:
    """Returns the smallest change that counts, and the largest interval bound that still gives the verdict "same".

    Noise raises both. The second is capped at twice the threshold, so that a very noisy machine cannot pass.
    """
    asked = math.log1p(threshold)
    raised = max(asked, 2 * spread)
    return raised, min(raised, 2 * asked) if asked else raised


def verdict_of(change: float, interval: tuple[float, float], significant: bool, limits: tuple[float, float]) -> str:
    counts, same = limits
    if significant and abs(change) >= counts - 1e-12:
        return "slower" if change > 0 else "faster"
    return "same" if -same <= interval[0] and interval[1] <= same else "unclear"


def _runs_to_settle(change: float, spread: float, limits: tuple[float, float], alpha: float) -> float:
    """Estimates the runs per side that a verdict needs, assuming that the change and the noise stay the same."""
    room, chance = (abs(change), alpha) if abs(change) >= limits[0] else (limits[1] - abs(change), 0.05)
    if room <= 0:
        return math.inf
    normal = float(special.ndtri(1 - chance / 2))
    return 2 * (normal * spread / room) ** 2 + normal**2 / 4  # Guenther's correction for a t test (1981).


def outlier_distance(*sides: list[float]) -> float:
    """Returns how far a run may lie from its side's median. That is 8 sigma for normal noise."""
    middles = [(side, median(side)) for side in sides if side]
    return max(_MIN_OUTLIER_DISTANCE, 12 * median(abs(value - middle) for side, middle in middles for value in side))


def without_outliers(old: list[float], new: list[float]) -> tuple[list[float], list[float]]:
    """Removes runs that lie far from their side's median, such as a cold first run, unless they exceed a quarter.

    A single outlier would raise the noise estimate, and with it the threshold, above any real change.
    """
    limit, sides = outlier_distance(old, new), []
    for side in (old, new):
        middle = median(side)
        kept = [value for value in side if abs(value - middle) <= limit]
        sides.append(kept if 4 * len(kept) >= 3 * len(side) else side)
    return sides[0], sides[1]


def _squares(values: list[float]) -> float:
    middle = fmean(values)
    return sum((value - middle) ** 2 for value in values)


def margin_of(logs: list[float]) -> float | None:
    """Returns half the width of the 95 % interval of the mean, or None if there are too few values."""
    if len(logs) < MIN_RUNS:
        return None
    return float(special.stdtrit(len(logs) - 1, 0.975)) * math.sqrt(_squares(logs) / (len(logs) - 1) / len(logs))


def differ(old: list[float], new: list[float], alpha: float) -> bool:
    """Whether a t test tells two sides apart. Two single values show no noise, so they differ if they are unequal."""
    if (degrees := len(old) + len(new) - 2) == 0:
        return old != new
    error = math.sqrt((_squares(old) + _squares(new)) / degrees * (1 / len(old) + 1 / len(new)))
    return abs(fmean(new) - fmean(old)) > -float(special.stdtrit(degrees, alpha / 2)) * error


def column_effect(table: Array) -> float:
    """Returns the p-value of a difference between the columns, by a two-way analysis of variance."""
    within = table - table.mean(axis=1, keepdims=True)
    effects, (rows, columns) = within.mean(axis=0), table.shape
    degrees = (rows - 1) * (columns - 1)
    noise = max(float(((within - effects) ** 2).sum()) / degrees, _MIN_SPREAD**2)
    return float(special.fdtrc(columns - 1, degrees, rows * float(effects @ effects) / (columns - 1) / noise))


def judge(
    cases: list[tuple[list[float], list[float]]], threshold: float, alpha: float, assumed: list[float] | None = None
) -> list[Finding]:
    """Tests each case, which is a pair of the log values of its base and new runs.

    Each side needs MIN_RUNS values, unless `assumed` has a standard deviation above 0 for the case.
    """
    own_degrees = np.array([len(old) + len(new) - 2.0 for old, new in cases])
    squares = np.array([_squares(old) + _squares(new) for old, new in cases])
    variances, least = squares / np.maximum(own_degrees, 1), np.array(assumed or [0.0] * len(cases))
    spreads, degrees = np.maximum(np.sqrt(variances), least), np.full(len(cases), _ASSUMED_DEGREES)
    spreads[least == 0], degrees[least == 0] = moderated(variances[least == 0], own_degrees[least == 0])
    errors = spreads * np.sqrt([1 / len(old) + 1 / len(new) for old, new in cases])
    shifts = np.array([fmean(new) - fmean(old) for old, new in cases])
    significant = holm(2 * special.stdtr(degrees, -np.abs(shifts) / errors), alpha)
    margins = special.stdtrit(degrees, 0.975) * errors
    criticals = -special.stdtrit(degrees, alpha / 2 / max(len(cases), 1)) * errors
    findings = []
    for (old, new), spread, shift, margin, sure, error, critical in zip(
        cases,
        spreads.tolist(),
        shifts.tolist(),
        margins.tolist(),
        significant,
        errors.tolist(),
        criticals.tolist(),
        strict=True,
    ):
        change, limits = median(new) - median(old), bounds(threshold, spread)
        interval = min(shift - margin, change), max(shift + margin, change)
        verdict, more = verdict_of(change, interval, sure and change * shift > 0, limits), None
        if verdict == "unclear":
            needed = _runs_to_settle(change, spread, limits, alpha / len(cases))
            more = max(1, math.ceil(needed) - min(len(old), len(new))) if needed <= MAX_RUNS else None
        findings.append(Finding(verdict, change, *interval, limits[0], more, max(limits[0], critical) + POWER * error))
    return findings
