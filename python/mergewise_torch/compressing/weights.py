# SPDX-License-Identifier: Apache-2.0
"""Notices that load_state_dict() has given a model other weights, as a rollback or Lightning's lr_find() does.

The residuals then belong to steps that the training has taken back. Weights that are swapped in for an evaluation and
out again do not count.
"""

import contextlib
from collections.abc import Iterable, Mapping

import torch

from mergewise_torch import internals


class LoadedWeights:
    def __init__(self, model: torch.nn.Module) -> None:
        places = [
            (module, name, parameter)
            for module in model.modules()
            for name, parameter in module.named_parameters(recurse=False)
            if parameter.requires_grad and parameter.is_floating_point()
        ]
        self._parameters = [parameter for _, _, parameter in places]
        self._is_watching = False
        self._before: list[float] | None = None  # the sums of all parameters before the first load
        self._loaded: list[float] = []  # the sum of the first parameter in the latest load
        if places:
            # The module of the first parameter is loaded before the others change, whichever ancestor is called.
            module, self._name, _ = places[0]
            internals.tell_before_load(module, self)

    def before_load(self, weights: Mapping[str, torch.Tensor], prefix: str) -> None:
        if self._is_watching:
            with contextlib.suppress(Exception), torch.no_grad():
                self._loaded = _sums_of([torch.empty_like(self._parameters[0]).copy_(weights[prefix + self._name])])
                self._before = self._before or _sums_of(self._parameters)

    def forget(self) -> None:
        """Call it when the residuals are replaced. Weights that are loaded before the next pass belong to those."""
        self._is_watching, self._before = False, None

    def begin_pass(self) -> bool:
        """Returns whether other weights were loaded since the previous pass."""
        before, self._before, self._is_watching = self._before, None, True
        # If the weights have changed since the load, the difference may be that of an optimizer's step.
        return before is not None and (now := _sums_of(self._parameters)) != before and now[:1] == self._loaded


def _sums_of(parameters: Iterable[torch.Tensor]) -> list[float]:
    """Returns numbers that change with the weights. It waits for the GPU."""
    sums = [parameter.detach().sum(dtype=torch.float32) for parameter in parameters]
    return [float(total) for total in sums]
