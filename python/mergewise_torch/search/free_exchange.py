# SPDX-License-Identifier: Apache-2.0
"""Bounds what any compressor can gain, before it is measured. This module needs neither PyTorch nor the binary."""

import bisect
import itertools
import math
from collections.abc import Sequence
from typing import Any

CAPS = (1 << 20, 5 << 20, 25 << 20, 125 << 20, math.inf)  # bytes


def free_and_dense_ns(profile: dict[str, Any]) -> tuple[float, float]:
    """Returns the time of a step whose exchange costs nothing, and a time that the best dense plan does not exceed."""
    tensors, points = profile["tensors"], profile["all_reduce"]["variants"]["isolated"]["points"]
    ready = list(itertools.accumulate((tensor["backward_ns"] for tensor in tensors), initial=profile["forward_ns"]))

    def step_ns(cap: float) -> float:
        end, filled = 0.0, 0
        for tensor, time in zip(tensors, ready[1:], strict=True):
            filled += tensor["bytes"]
            if filled >= cap or tensor is tensors[-1]:
                end, filled = max(end, time) + _interpolated(points, filled), 0
        return end

    return ready[-1], min(map(step_ns, CAPS))


def _interpolated(points: Sequence[tuple[int, float]], size: int) -> float:
    """Beyond the largest measured size, the time grows in proportion, which can only overestimate it."""
    above = bisect.bisect_left(points, size, key=lambda point: point[0])
    if above in (0, len(points)):
        return points[0][1] if above == 0 else points[-1][1] * size / points[-1][0]
    (low, low_ns), (high, high_ns) = points[above - 1 : above + 1]
    return low_ns + (high_ns - low_ns) * (size - low) / (high - low)
