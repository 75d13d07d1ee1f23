# SPDX-License-Identifier: Apache-2.0
"""Decides which runs are made: the search for each learning rate, the paired seeds, and the longer runs."""

import math
from collections.abc import Callable
from dataclasses import dataclass

from mergewise_torch.convergence.errors import RunError
from mergewise_torch.convergence.store import Store
from mergewise_torch.convergence.tasks import RANKS, Task
from mergewise_torch.convergence.training import Run, train
from mergewise_torch.convergence.variants import DENSE, OPTIMIZERS, Variant

TUNING_SEED = 0
SEEDS = (1, 2, 3)
# A variant that misses the dense result is trained again from the start, with these multiples of the steps.
LONGER = (2, 4)
# A loss this close to the dense one counts as equal. Rounding alone moves a run's loss by a part of this.
TOLERANCE = 0.02
POINTS = 10
MAX_DOUBLINGS = 12  # The search ends this many factors of 2 from its start.


@dataclass(frozen=True)
class Outcome:
    variant: Variant
    rate: float | None  # There is none where every rate diverged.
    runs: list[Run]  # These have the dense training's steps, one run for each seed.
    reaching: list[Run]  # These are the shortest runs that reached the dense result, if any did.
    reached: int | None  # From this step on, all of them stayed at the dense result or below.
    cpu_seconds: float


def best_rate(loss_at: Callable[[float], float], start: float) -> float | None:
    """Moves by factors of 2 until neither neighbouring rate is better. It goes down from a rate that diverges."""
    power = 0
    while abs(power) < MAX_DOUBLINGS:
        here = loss_at(start * 2.0**power)
        if math.isinf(here) or loss_at(start * 2.0 ** (power - 1)) < here:
            power -= 1
        elif loss_at(start * 2.0 ** (power + 1)) < here:
            power += 1
        else:
            break
    return None if math.isinf(loss_at(start * 2.0**power)) else start * 2.0**power


def reached_at(run: Run, dense: Run) -> int | None:
    """Returns the first evaluated step from which the run stays at the dense run's final loss."""
    target = dense.loss * (1 + TOLERANCE)
    if not run.loss <= target:
        return None
    above = [index for index, loss in enumerate(run.losses) if loss > target]
    return run.steps[above[-1] + 1 if above else 0]


class Experiment:
    """One task with one optimizer. Dense must be measured first, since the others are compared with it."""

    def __init__(
        self, task: Task, optimizer: str, steps: int, store: Store, report: Callable[[str], None], ranks: int = RANKS
    ) -> None:
        self.task, self.optimizer, self.steps, self.store, self.report = task, optimizer, steps, store, report
        self.ranks = ranks
        self.title = f"{task.title}, {OPTIMIZERS[optimizer]}" + ("" if ranks == RANKS else f", {ranks} ranks")
        self.weights = task.weights()
        self.outcomes: list[Outcome] = []
        self._runs: dict[tuple[Variant, float, int, int], Run] = {}

    def _run(self, variant: Variant, rate: float, seed: int, factor: int = 1) -> Run:
        key, steps = (variant, rate, seed, factor), factor * self.steps
        if key not in self._runs:
            settings = {
                "task": self.task.name,
                "data": self.task.digest,
                "weights": self.weights,
                "ranks": self.ranks,
                "batch": self.task.batch,
                "optimizer": self.optimizer,
                "variant": variant.stored_name,
                "rate": rate,
                "seed": seed,
                "steps": steps,
            }
            run = self.store.get(settings)
            if run is None:
                points = 1 if seed == TUNING_SEED else POINTS
                run = train(self.task, self.optimizer, variant, rate, seed, steps, points, self.ranks)
                self.store.put(settings, run)
                result = "diverged" if run.accuracy is None else f"loss {run.loss:.4f}"
                self.report(f"rate {rate:.2g}, seed {seed}, {steps} steps: {result} ({run.cpu_seconds:.0f} s)")
            self._runs[key] = run
        return self._runs[key]

    def _first_rate(self, variant: Variant) -> float:
        if variant.votes:
            # A majority vote has magnitude 1 for any gradient, and so has an update of AdamW.
            return self.task.first_rates["adamw"]
        return (self.outcomes[0].rate if self.outcomes else None) or self.task.first_rates[self.optimizer]

    def _reach(self, variant: Variant, rate: float, dense: list[Run]) -> tuple[list[Run], int | None]:
        for factor in (1, *LONGER):
            runs, steps = [], []
            for seed, pair in zip(SEEDS, dense, strict=True):
                runs.append(self._run(variant, rate, seed, factor))
                step = reached_at(runs[-1], pair)
                if step is None:
                    break
                steps.append(step)
            else:
                return runs, max(steps)
        return [], None

    def measure(self, variant: Variant) -> None:
        rate = (
            self.outcomes[0].rate
            if variant.bits
            else best_rate(lambda rate: self._run(variant, rate, TUNING_SEED).loss, self._first_rate(variant))
        )
        runs = [self._run(variant, rate, seed) for seed in SEEDS] if rate else []
        if variant == DENSE and not (runs and all(math.isfinite(run.loss) for run in runs)):
            raise RunError(
                f"{self.title}: the dense training diverged, so nothing can be compared with it; "
                "try more --steps or other data"
            )
        dense = runs if variant == DENSE else self.outcomes[0].runs
        reaching, reached = self._reach(variant, rate, dense) if rate else ([], None)
        seconds = sum(run.cpu_seconds for key, run in self._runs.items() if key[0] == variant)
        self.outcomes.append(Outcome(variant, rate, runs, reaching, reached, seconds))
