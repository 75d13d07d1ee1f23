# SPDX-License-Identifier: Apache-2.0
"""Tracks a model's parameters for the compression hook: their names, their layout in a bucket, and which were used."""

import weakref
from collections.abc import Callable, Iterable
from functools import partial

import torch
from torch.utils.hooks import RemovableHandle

from mergewise_torch import internals, reduced

Names = tuple[str, ...]


class Parameters:
    """A model's parameters under their unwrapped names, so that saved state does not depend on DDP or torch.compile."""

    def __init__(self, model: torch.nn.Module) -> None:
        self.by_name = internals.parameters_by_name(internals.unwrapped(model))
        self.indices = {name: index for index, name in enumerate(self.by_name)}
        self._names = {id(parameter): name for name, parameter in self.by_name.items()}
        self._once_trained = {name for name, parameter in self.by_name.items() if parameter.requires_grad}
        # The parameters that got a gradient since their bucket was last sent, in the order in which they got it.
        self.used: dict[str, None] = {}
        # Weak references to methods, which are called before a backward pass adds to any parameter's gradient.
        self.before_gradient: list[weakref.WeakMethod[Callable[[], None]]] = []
        self._handles: list[RemovableHandle] = []
        weakref.finalize(self, _remove, self._handles)

    @property
    def trained(self) -> list[torch.nn.Parameter]:
        """It includes those that have been frozen since this object was made, because DDP still reduces them."""
        return [
            parameter
            for name, parameter in self.by_name.items()
            if parameter.requires_grad or name in self._once_trained
        ]

    def watch(self) -> None:
        """Keeps `used` up to date while this object lives. Neither pickle nor deepcopy takes a tensor's hooks along."""
        if not self._handles:
            with reduced.thawed(self.trained):
                self._handles += [
                    parameter.register_hook(partial(_note_use, self.used, self.before_gradient, name))
                    for name, parameter in self.by_name.items()
                    if parameter.requires_grad
                ]

    def stop_watching(self) -> None:
        _remove(self._handles)
        self.used.clear()

    def has_any(self, parameters: Iterable[torch.Tensor]) -> bool:
        return any(id(parameter) in self._names for parameter in parameters)

    def known(self, parameters: Iterable[torch.Tensor]) -> list[str]:
        """Returns the names of those parameters that belong to this model."""
        return [self._names[id(parameter)] for parameter in parameters if id(parameter) in self._names]

    def names_of(self, parameters: Iterable[torch.Tensor]) -> Names:
        try:
            return tuple(map(self._names.__getitem__, map(id, parameters)))
        except KeyError:
            raise ValueError(
                "DDP has a parameter that the model did not have when the hook was made: "
                "make it with the finished model that this DDP wraps"
            ) from None

    def sizes(self, names: Names) -> list[int]:
        """Returns each parameter's number of bucket elements. A bucket stores a complex number as two real ones."""
        return [self.by_name[name].numel() * (2 if self.by_name[name].is_complex() else 1) for name in names]


def shaped_like(parameter: torch.Tensor, flat: torch.Tensor, floats: int) -> torch.Tensor:
    """Returns a view of `flat` in the parameter's shape. If `floats` per element is above 1, it adds a dimension."""
    # A bucket follows a parameter's strides, as those of channels_last, unless these leave gaps or overlap.
    strides = (parameter if _is_dense(parameter) else torch.empty(parameter.shape, device="meta")).stride()
    if floats == 1:
        return flat.as_strided(parameter.shape, strides)
    return flat.as_strided((*parameter.shape, floats), (*(floats * stride for stride in strides), 1))


def _is_dense(tensor: torch.Tensor) -> bool:
    expected = 1
    for stride, length in sorted(zip(tensor.stride(), tensor.shape, strict=True)):
        if length > 1 and stride != expected:
            return False
        expected *= length
    return True


@internals.uncompiled
def _note_use(
    used: dict[str, None],
    before_gradient: list[weakref.WeakMethod[Callable[[], None]]],
    name: str,
    gradient: torch.Tensor | None,
) -> None:
    for reference in before_gradient:
        if (method := reference()) is not None:
            method()
    if gradient is not None:
        used.pop(name, None)
        used[name] = None


def _remove(handles: list[RemovableHandle]) -> None:
    while handles:
        handles.pop().remove()
