# SPDX-License-Identifier: Apache-2.0
"""Estimates the noise of a series from the differences of successive entries.

Machines become quieter or noisier, so a series is cut into periods that each have their own noise.
"""

import math
from itertools import pairwise

import numpy as np

from mergewise_track.inference import Array

MEMORY, RECENT = 120, 40
# So many of the newest entries form a period of their own, if their variance differs by this factor.
_RATIOS = {MEMORY: 1.7, RECENT: 2.5}
_SHORTEST_PERIOD = 12
_CRITICAL = 4.5  # The noise must change by this many standard errors.
_NEGLIGIBLE = 0.002  # Differences below this are alike, whatever their ratio is.


def variance_of(series: Array) -> tuple[float, float]:
    """Returns the noise variance and its degrees of freedom, ignoring step changes."""
    differences = np.sort(np.diff(series))
    distances = np.abs(differences - differences[len(differences) // 2])
    # The upper quartile of normal distances is 1.15 sigma.
    usual = differences[distances <= 3.5 * np.sort(distances)[3 * (len(distances) - 1) // 4] + 0.01]
    usual -= usual.sum() / len(usual)
    return float(usual @ usual) / (len(usual) - 1) / 2, 2 * len(usual) / 3


def _sudden_changes(series: Array) -> list[int]:
    """Returns 0 and the indices at which the noise changes. The logarithm keeps a spike from being such a change."""
    sizes = np.log(np.abs(np.diff(series)) + _NEGLIGIBLE)
    begins, parts = [0], [(0, len(sizes))]
    while parts:
        begin, end = parts.pop()
        counts = np.arange(_SHORTEST_PERIOD, end - begin - _SHORTEST_PERIOD + 1)
        if not len(counts):
            continue
        centred = sizes[begin:end] - sizes[begin:end].mean()
        explained = np.cumsum(centred)[counts - 1] ** 2 / (counts * (1 - counts / len(centred)))
        best = int(explained.argmax())
        if explained[best] > _CRITICAL**2 * max((centred @ centred - explained[best]) / len(centred), 0.1):
            begins.append(begin + int(counts[best]))
            parts += [(begin, begins[-1]), (begins[-1], end)]
    return sorted(begins)


def period_begins(series: Array) -> list[int]:
    """Returns the first index of each period, in ascending order."""
    begins = _sudden_changes(series)
    # On shared machines mostly the share of disturbed entries changes, which the variance shows sooner.
    for count, ratio in _RATIOS.items():
        older = series[begins[-1] : -count][-3 * count :]
        if len(older) >= count:
            low, high = sorted(variance_of(part)[0] + _NEGLIGIBLE**2 for part in (older, series[-count:]))
            if high > ratio * low:
                begins.append(len(series) - count)
    return begins


def spreads_of(series: Array, begins: list[int], present: float) -> Array:
    """Returns the standard deviation of each entry. That of the last period is `present`."""
    spreads = np.full(len(series), present)
    for begin, end in pairwise(begins):
        spreads[begin:end] = max(math.sqrt(variance_of(series[begin:end])[0]), _NEGLIGIBLE)
    # Where a period ends is known only roughly, and a noisy entry among quiet ones would pass for a level.
    for begin in begins[1:]:
        spreads[begin - 3 : begin + 3] = max(spreads[begin - 1], spreads[begin])
    return spreads
