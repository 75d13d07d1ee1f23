# SPDX-License-Identifier: Apache-2.0
"""Checks the confidence interval of a speedup. Its module is loaded without the package, so no PyTorch is needed."""

import math
import random
import runpy
from pathlib import Path

import pytest
from scipy import stats

SPEEDUP = runpy.run_path(str(Path(__file__).parents[2] / "python/mergewise_torch/search/speedup.py"))


def rounds(draw, count, factor):
    """Two sides on a machine that drifts, with 2 % of noise and now and then a step that is a third slower."""
    level = [math.exp(0.01 * index) for index in range(count)]
    return [
        [time * scale * math.exp(draw.gauss(0, 0.02)) * (1.3 if draw.random() < 0.05 else 1) for time in level]
        for scale in (1, factor)
    ]


@pytest.mark.parametrize("freedom", [3, 5, 30])
@pytest.mark.parametrize("probability", [0.975, 0.9875])
def test_the_quantile_is_students(probability, freedom):
    assert SPEEDUP["t_quantile"](probability, freedom) == pytest.approx(stats.t.ppf(probability, freedom), rel=0.01)


@pytest.mark.parametrize("count", [6, 12, 40])
def test_the_interval_holds_the_true_gain_in_95_of_100(count):
    draw = random.Random(count)
    gains = [SPEEDUP["paired_speedup"](*rounds(draw, count, 0.9)) for _ in range(1000)]
    assert sum(gain.low < 0.1 < gain.high for gain in gains) >= 935


def test_a_tenth_is_found_in_twelve_rounds_despite_outliers():
    draw = random.Random(1)
    assert sum(SPEEDUP["paired_speedup"](*rounds(draw, 12, 0.9), 2).low > 0 for _ in range(200)) >= 180
