# SPDX-License-Identifier: Apache-2.0
"""The ticks of a curve's axis, and the places of the names at its right."""

import math


def log_ticks(low, high):
    """1, 2 and 5 times powers of ten from below `low` to above `high`, or the powers alone."""
    powers = range(math.floor(math.log10(low)), math.ceil(math.log10(high)) + 1)
    for steps in ((1, 2, 5), (1, 3), (1,)):
        ticks = [s * 10.0**p for p in powers for s in steps]
        below = max((t for t in ticks if t <= low), default=ticks[0])
        above = min((t for t in ticks if t >= high), default=ticks[-1])
        ticks = [t for t in ticks if below <= t <= above]
        if len(ticks) <= 8:
            break
    return ticks


def linear_ticks(low, high):
    """Even ticks from below `low` (0 if that is near) to above `high`."""
    low = 0.0 if low < 0.4 * high else low
    step = 10.0 ** math.floor(math.log10(high - low))
    step = next(step * s for s in (0.1, 0.2, 0.25, 0.5, 1, 2) if (high - low) / (step * s) <= 5)
    first, last = math.floor(low / step + 1e-9), math.ceil(high / step - 1e-9)
    return [i * step for i in range(first, last + 1)]


def spread(wanted, apart, room):
    """Places near the wanted ones, at least `apart` from each other, within 0 and room + apart."""
    order = sorted(range(len(wanted)), key=lambda i: wanted[i])
    clusters = []  # [middle, members]: who would overlap stands around the mean of what they want
    for i in order:
        clusters.append([wanted[i], [i]])
        while len(clusters) > 1 and _touch(*clusters[-2:], apart):
            last = clusters.pop()[1]
            members = clusters[-1][1] + last
            clusters[-1] = [sum(wanted[m] for m in members) / len(members), members]
    places, least = [0.0] * len(wanted), 0.0
    for middle, members in clusters:
        first = max(least, middle - apart * (len(members) - 1) / 2)
        for step, i in enumerate(members):
            places[i] = first + step * apart
        least = first + apart * len(members)
    limit = room + apart / 2
    for i in reversed(order):
        limit = places[i] = min(places[i], limit)
        limit -= apart
    return places


def _touch(one, other, apart):
    return other[0] - one[0] < apart * (len(one[1]) + len(other[1])) / 2
