# SPDX-License-Identifier: Apache-2.0
"""The trial and the verdict of tune() on simulated times. They need no PyTorch."""

import importlib
import math
import random
import sys
import types
from pathlib import Path
from unittest import mock

import pytest

SEEDS = 200


def without_pytorch(*names):
    """The packages' own __init__.py would import it."""
    packages = {}
    for name in ("mergewise_torch", "mergewise_torch.search", "mergewise_torch.tuning"):
        packages[name] = types.ModuleType(name)
        packages[name].__path__ = [str(Path(__file__).parents[2] / "reports" / name.replace(".", "/"))]
    with mock.patch.dict(sys.modules, packages):
        return [importlib.import_module(f"mergewise_torch.{name}") for name in names]


trial, result, plans = without_pytorch("tuning.trial", "search.result", "search.candidate")
BATCHES = {
    "random": lambda draw, step: draw.uniform(1, 3),
    "short or long": lambda draw, step: draw.choice([1, 3]),
    "alternating": lambda draw, step: 1 + 2 * (step % 2),
    "sorted by length": lambda draw, step: 3 - 2 * (step % 25) / 24,
    "longest of two ranks": lambda draw, step: max(draw.uniform(1, 3), draw.uniform(1, 3)),
}


class Training:
    """A third of a step is the forward pass. Both parts have 3 % of noise, and now and then a step is disturbed."""

    steps_to_install = 3

    def __init__(self, seed, batch, factors, steps):
        self.draw, self.batch, self.factors = random.Random(seed), batch, factors
        self.steps_left = steps
        self.candidate = None

    def install_candidate(self, buckets):
        yield [False] * (self.candidate is not None) + [True, False]
        self.candidate = buckets.sizes[0]

    def timings(self):
        return self.made

    def actual_bucket_sizes(self, candidate):
        return [self.candidate if candidate else 0]

    def step(self, with_candidate):
        self.steps_left -= 1
        assert self.steps_left >= 0
        work = 1e8 * self.batch(self.draw, self.steps_left)
        lead, rest = (part * math.exp(self.draw.gauss(0, 0.03)) for part in (work, 2 * work + 1e8))
        rest *= 1.5 if self.draw.random() < 0.05 else 1
        factor = self.factors[self.candidate - 1] if with_candidate and self.candidate else 1
        return trial.Timing((lead + rest) * factor, lead)

    def search(self, seed):
        candidates = [
            plans.Buckets({"cap": number} if number else {}, [number], 1 - number / 10)
            for number in range(1 + len(self.factors))
        ]
        sequence = trial.trial(self, candidates, str(seed))
        try:
            while True:
                self.made = [self.step(turn) for turn in next(sequence)]
        except StopIteration as end:
            return result.choose_result(end.value, False, result.MessageOptions())


def answers(batch, factors, steps=94):
    """Of 100 steps, six come before the trial."""
    return [Training(seed, BATCHES[batch], factors, steps).search(seed).caps for seed in range(SEEDS)]


@pytest.mark.parametrize("batch", BATCHES)
@pytest.mark.parametrize(("factors", "steps"), [([1], 94), ([1, 1], 94), ([1], 14)])
def test_buckets_of_equal_cost_report_a_gain_in_at_most_5_of_100(batch, factors, steps):
    assert sum(map(bool, answers(batch, factors, steps))) <= 0.05 * SEEDS


@pytest.mark.parametrize("batch", BATCHES)
@pytest.mark.parametrize("factors", [[0.85], [0.85, 1], [1, 0.85]])
def test_a_gain_of_15_percent_is_found_in_at_least_80_of_100(batch, factors):
    assert answers(batch, factors).count({"cap": 1 + factors.index(0.85)}) >= 0.8 * SEEDS


def test_the_winner_is_the_candidate_that_stays_installed():
    for factors in ([0.5, 0.8], [0.8, 0.5]):
        training = Training(0, BATCHES["random"], factors, 94)
        assert training.search(0).caps == {"cap": training.candidate} == {"cap": 1 + factors.index(0.5)}


def test_a_candidate_that_clearly_loses_gets_few_steps():
    training = Training(0, BATCHES["random"], [2], 94)
    assert "leave it" in training.search(0).text
    assert training.steps_left == 94 - 14


@pytest.mark.parametrize(
    ("factor", "words"), [(0.8, "20.0 % faster"), (1.25, "25.0 % slower"), (1, "no clear difference")]
)
def test_a_forced_plan_is_kept_whatever_it_gains(factor, words):
    sides = [
        plans.Candidate(plans.Buckets(caps, [4], 1), [scale * (1e8 + step) for step in range(6)], [4])
        for caps, scale in (({}, 1), ({"cap": 1}, factor))
    ]
    found = result.forced_result(sides, False, "single", 1)
    assert found.caps == {"cap": 1} and words in found.text
