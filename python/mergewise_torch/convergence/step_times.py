# SPDX-License-Identifier: Apache-2.0
"""Reads and writes the file of measured step times, which ci/compression_steps.sh produces for --step-times."""

import json
import math
from dataclasses import dataclass
from pathlib import Path

from mergewise_torch.convergence.errors import InputError
from mergewise_torch.convergence.tasks import RANKS, Task
from mergewise_torch.convergence.variants import DENSE, Variant

FORMAT = "mergewise/step-times/1"


@dataclass(frozen=True)
class StepTimes:
    link: str
    step_ms: dict[tuple[str, str, str], float]  # The key is the task, the optimizer and the variant.

    def of(self, task: str, optimizer: str, variant: Variant) -> float | None:
        return self.step_ms.get((task, optimizer, variant.name))

    def seconds(self, task: str, optimizer: str, variant: Variant, steps: int) -> float | None:
        """Returns the time of a training's first steps, of which some may be dense."""
        own, dense = self.of(task, optimizer, variant), self.of(task, optimizer, DENSE)
        if own is None or dense is None:
            return None
        first = min(steps, variant.dense_steps)
        return (first * dense + (steps - first) * own) / 1e3


def dumps(times: StepTimes, ranks: int, tasks: list[Task]) -> str:
    return (
        json.dumps(
            {
                "format": FORMAT,
                "link": times.link,
                "ranks": ranks,
                "models": {task.name: {"weights": task.weights(), "batch": task.batch} for task in tasks},
                "steps": [
                    {"task": task, "optimizer": optimizer, "variant": variant, "ms": round(ms, 3)}
                    for (task, optimizer, variant), ms in times.step_ms.items()
                ],
            },
            indent=1,
        )
        + "\n"
    )


def read(path: Path, tasks: list[Task], expected_ranks: int = RANKS) -> StepTimes:
    """Rejects times of another model or number of ranks, which would give a wrong time that looks right."""
    again = "measure it with ci/compression_steps.sh"
    try:
        saved = json.loads(path.read_bytes())
        if saved["format"] != FORMAT:
            raise ValueError
        times = StepTimes(
            str(saved["link"]),
            {(step["task"], step["optimizer"], step["variant"]): float(step["ms"]) for step in saved["steps"]},
        )
        ranks = saved["ranks"]
        models = {name: (model["weights"], model["batch"]) for name, model in saved["models"].items()}
    except OSError as error:
        raise InputError(f"{path}: cannot be read: {error.strerror or error}") from None
    except (ValueError, LookupError, TypeError, AttributeError):
        raise InputError(f"{path}: expected step times in the format {FORMAT}; {again}") from None
    for key, ms in times.step_ms.items():
        if not 0 < ms < math.inf:
            raise InputError(f"{path}: the step of {key[2]} takes {ms} ms, expected a positive time; {again}")
    if ranks != expected_ranks:
        raise InputError(f"{path}: was measured on {ranks} ranks, expected {expected_ranks}; {again}")
    timed = [task for task in tasks if any(key[0] == task.name for key in times.step_ms)]
    if not timed:
        raise InputError(f"{path}: has no step times for {' or '.join(task.name for task in tasks)}; {again}")
    for task in timed:
        weights, batch = models.get(task.name, (None, None))
        if (weights, batch) != (task.weights(), task.batch):
            raise InputError(
                f"{path}: its {task.name} model has {weights} weights and a batch of {batch}, expected "
                f"{task.weights()} and {task.batch}; {again} on the same data"
            )
    return times
