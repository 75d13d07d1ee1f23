# SPDX-License-Identifier: Apache-2.0
"""Places values on the vertical axis of the pages' charts, and chooses the labels of that axis."""

import math
from dataclasses import dataclass

import numpy as np

from mergewise_track.inference import Array

HEIGHT = 1000  # Positions are whole numbers up to this, which keeps the pages of long histories small.
_TIMES = (("s", 1e9), ("ms", 1e6), ("µs", 1e3), ("ns", 1.0))
_PREFIXES = (("T", 1e12), ("G", 1e9), ("M", 1e6), ("k", 1e3), ("", 1.0))


def unit_for(value: float, unit: str) -> tuple[str, float]:
    """Returns the name and size of the multiple of `unit` that suits this value."""
    choices = _TIMES if unit == "ns" else tuple((prefix + unit, size) for prefix, size in _PREFIXES)
    return next((choice for choice in choices if value >= choice[1]), choices[-1])


@dataclass(frozen=True)
class Scale:
    """A vertical axis with `high` at the top. A logarithmic one needs `low` to be above 0."""

    low: float
    high: float
    logarithmic: bool = True

    def heights(self, values: list[float] | Array) -> list[int]:
        """Returns the distances from the top. A value beyond the axis is placed at its end."""
        numbers = np.r_[self.low, self.high, np.clip(values, self.low, self.high)]
        numbers = np.log(numbers) if self.logarithmic else numbers
        return list(np.rint(HEIGHT * (numbers[1] - numbers[2:]) / (numbers[1] - numbers[0])).astype(int).tolist())

    def _marks(self) -> list[float]:
        if self.logarithmic and self.high > 5 * self.low:
            powers = range(math.floor(math.log10(self.low)), math.ceil(math.log10(self.high)) + 1)
            factors = (1, 2, 5) if self.high < 200 * self.low else (1,)
            return [factor * 10.0**power for power in powers[:: 1 + len(powers) // 8] for factor in factors]
        rough = (self.high - self.low) / 5
        power = 10.0 ** math.floor(math.log10(rough))
        step = next(factor * power for factor in (1, 2, 5, 10) if factor * power >= rough)
        return [step * count for count in range(math.ceil(self.low / step), math.floor(self.high / step) + 1)]

    def ticks(self, unit: str) -> list[tuple[int, str]]:
        """Returns the heights and labels of some round values. An empty `unit` stands for a ratio."""
        marks = [mark for mark in self._marks() if self.low <= mark <= self.high]
        units = [
            unit_for(mark if self.high > 5 * self.low > 0 else self.high, unit) if unit else ("", 1.0) for mark in marks
        ]
        return [
            (height, f"{mark / size:.4g} {name}".strip())
            for height, mark, (name, size) in zip(self.heights(marks), marks, units, strict=True)
        ]
