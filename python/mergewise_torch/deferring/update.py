# SPDX-License-Identifier: Apache-2.0
"""Records an optimizer's step for some weights, and runs it later."""

from __future__ import annotations

from itertools import islice
from typing import Any

import torch
from torch import nn
from torch.optim import Optimizer

from mergewise_torch import deferring_internals as private
from mergewise_torch.deferring.causes import Cause


class Update:
    """One optimizer's step for one bucket, which a twin of the optimizer runs.

    The twin has this step's settings and the optimizer's own tensors of state, which it changes in place. The lists
    are flat, to spare the garbage collector.
    """

    def __init__(self, optimizer: Optimizer) -> None:
        self.weights: list[nn.Parameter] = []
        self.state: list[Any] = []
        self._names: list[str] = []  # of the entries in `state`
        self._counts: list[int] = []  # of each weight's entries in `state`
        self._settings: list[dict[str, Any]] = []  # of each weight's group
        self._twin: Any = object.__new__(type(optimizer))
        vars(self._twin).update(vars(optimizer))

    def add(self, weight: nn.Parameter, settings: dict[str, Any], state: dict[str, Any]) -> None:
        self.weights.append(weight)
        self.state += state.values()
        self._names += state.keys()
        self._counts.append(len(state))
        self._settings.append(settings)

    def obstacle(self, exposed: dict[Cause, set[int]]) -> Cause | None:
        """Returns why this update cannot wait, if so. `exposed` has the ids of the tensors that must not be late."""
        for cause, ids in exposed.items():
            if ids and not ids.isdisjoint(map(id, self.weights + self.state)):
                return cause
        if self._makes_state():
            return Cause.NEW_STATE
        if set(map(type, self.weights)) != {nn.Parameter} or self._twin.defaults.get("differentiable"):
            return Cause.UNUSUAL_UPDATE
        return None

    def _makes_state(self) -> bool:
        """Returns whether the step would add or replace entries of the state, which only the twin would get."""
        if set(map(type, self.state)) - {torch.Tensor}:
            return True
        stateless = [settings for settings, count in zip(self._settings, self._counts, strict=True) if count == 0]
        if type(self._twin) is torch.optim.SGD:
            return any(settings["momentum"] for settings in stateless)
        return bool(stateless)

    def run(self, gradients: list[torch.Tensor]) -> None:
        """Updates the weights through aliases, since their own gradients may already be those of the next step."""
        if type(self._twin) is torch.optim.Adafactor:  # A GPU rounds its sums by the address, which must not differ.
            gradients = [gradient.clone() for gradient in gradients]
        groups: dict[int, dict[str, Any]] = {}
        entries = zip(self._names, self.state, strict=True)
        self._twin.state = {}
        for weight, settings, count, mean in zip(self.weights, self._settings, self._counts, gradients, strict=True):
            alias = weight.detach()
            alias.grad = mean
            self._twin.state[alias] = dict(islice(entries, count))
            if id(settings) not in groups:
                groups[id(settings)] = {**settings, "params": []}
            groups[id(settings)]["params"].append(alias)
        self._twin.param_groups = list(groups.values())
        private.step_without_hooks(self._twin)


def settings_of(group: dict[str, Any]) -> dict[str, Any]:
    """Copies a parameter group's settings, which a scheduler may change in place before the update runs."""
    return {key: _copied(value) for key, value in group.items() if key not in ("params", "param_names")}


def _copied(value: object) -> object:
    if type(value) is list or type(value) is tuple:
        return type(value)(map(_copied, value))
    return value.clone() if isinstance(value, torch.Tensor) else value
