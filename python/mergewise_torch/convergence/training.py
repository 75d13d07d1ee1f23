# SPDX-License-Identifier: Apache-2.0
"""Trains a model once on simulated ranks, and records its held-out loss."""

import math
import time
from collections.abc import Iterable
from dataclasses import dataclass

import torch

from mergewise_torch.convergence.averaging import averaging
from mergewise_torch.convergence.ranks import Ranks, views
from mergewise_torch.convergence.tasks import RANKS, Task, loss_of
from mergewise_torch.convergence.variants import Variant

WARM_UP = 0.05
# A run has diverged once the loss of a batch is this many times that of the untrained model.
DIVERGED = 10


@dataclass(frozen=True)
class Run:
    steps: list[int]
    losses: list[float]  # These are the held-out losses after `steps`.
    accuracy: float | None  # A run that diverged has none.
    cpu_seconds: float

    @property
    def loss(self) -> float:
        return math.inf if self.accuracy is None else self.losses[-1]


def optimizer_for(
    name: str, variant: Variant, parameters: Iterable[torch.Tensor], rate: float
) -> torch.optim.Optimizer:
    momentum = 0.0 if variant.is_optimizer else 0.9
    fused = {"fused": True} if torch.__version__ >= "2.4" else {}
    if name == "adamw":
        return torch.optim.AdamW(parameters, rate, betas=(momentum, 0.999), weight_decay=0.01, **fused)
    return torch.optim.SGD(parameters, rate, momentum=momentum, **fused)


def schedule(step: int, steps: int) -> float:
    """Returns the learning rate's factor. It decays, since a constant rate's noise hides what compression costs."""
    return min(1.0, (step + 1) / (WARM_UP * steps), (steps - step) / ((1 - WARM_UP) * steps))


class Training:
    """A seed fixes the first weights and the batches, so the runs of two variants form a pair."""

    def __init__(self, task: Task, optimizer: str, variant: Variant, seed: int, ranks: int = RANKS) -> None:
        self.task, self.count, self.model = task, ranks, task.model(seed)
        parameters = list(self.model.parameters())
        shapes = [parameter.shape for parameter in parameters]
        self.weights = torch.cat([parameter.detach().flatten() for parameter in parameters])
        self.weights.grad = self._mean = torch.zeros_like(self.weights)
        for parameter, view in zip(parameters, views(self.weights, shapes), strict=True):
            parameter.data = view
        self.averaging = averaging(variant, parameters, ranks, seed)
        self.ranks = Ranks(self.model, 1 if self.averaging.linear else ranks)
        self.optimizer = optimizer_for(optimizer, variant, [self.weights], 0.0)
        self.generator = torch.Generator().manual_seed(seed)
        self.done = 0

    def step(self, rate: float) -> float:
        """Returns the loss of the step's batch."""
        loss = self.ranks.backward(self.task.draw(self.generator, self.count))
        self.averaging.average(self.done, self.ranks.gradients, self._mean)
        self.optimizer.param_groups[0]["lr"] = rate
        self.optimizer.step()
        self.done += 1
        return loss

    def evaluate(self) -> tuple[float, float]:
        """Returns the loss and the accuracy on the held-out data."""
        inputs, labels = self.task.held_out
        with torch.no_grad():
            logits = self.model(inputs)
        return float(loss_of(logits, labels)), float((logits.argmax(-1) == labels).float().mean())


def train(
    task: Task, optimizer: str, variant: Variant, rate: float, seed: int, steps: int, points: int, ranks: int = RANKS
) -> Run:
    """Evaluates the model `points` times, at equal distances and after the last step."""
    began, training = time.process_time(), Training(task, optimizer, variant, seed, ranks)
    stops = sorted({math.ceil(steps * (point + 1) / points) for point in range(points)})
    losses: list[float] = []
    limit, accuracy = None, None
    for step in range(steps):
        loss = training.step(rate * schedule(step, steps))
        limit = limit or DIVERGED * loss
        if training.done in stops and loss <= limit:
            loss, accuracy = training.evaluate()
            losses += [loss] if loss <= limit else []
        if not loss <= limit:
            accuracy = None
            break
    return Run(stops[: len(losses)], losses, accuracy, time.process_time() - began)
