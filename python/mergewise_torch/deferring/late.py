# SPDX-License-Identifier: Apache-2.0
"""Gives a tensor whose values are not there yet another class, which asks its owner for them when it is used."""

from __future__ import annotations

import abc
import os
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any, ClassVar

import torch
from torch import nn

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.deferring import modules
from mergewise_torch.deferring.causes import Cause, Loss
from mergewise_torch.deferring.delay import Delay

_METADATA = {
    getattr(torch.Tensor, name)
    for name in (
        "grad",
        "grad_fn",
        "requires_grad",
        "requires_grad_",
        "is_leaf",
        "shape",
        "size",
        "stride",
        "ndim",
        "dim",
        "numel",
        "element_size",
        "nbytes",
        "dtype",
        "is_floating_point",
        "is_complex",
        "device",
        "is_cuda",
        "layout",
        "is_sparse",
    )
}
_GRAD: Any = torch.Tensor.grad

owners: dict[int, Owner] = {}  # by the id of each late tensor


class Late:
    """Makes a tensor wait for its values in each function of PyTorch that needs more than its metadata."""

    plain: ClassVar[type[torch.Tensor]] = torch.Tensor  # the tensor's own class
    cause: ClassVar[Cause]  # of the loss, if it is used early

    def __new__(cls, *arguments: Any, **options: Any) -> Any:
        """Makes a plain tensor for code such as deepcopy(), which calls the class of another tensor."""
        return cls.plain(*arguments, **options)

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        # torch.compile cannot guard on that set, so it gets the uncompiled way.
        if not torch.compiler.is_dynamo_compiling() and getattr(function, "__self__", function) in _METADATA:
            with private.ignoring_classes():
                return function(*args, **kwargs or {})
        return cls._use(function, args, kwargs or {})

    @classmethod
    def _use(cls, function: Any, args: Any, kwargs: Any) -> Any:
        return use(function, args, kwargs)

    # PyTorch does not call __torch_function__ for these two methods.

    def as_subclass(self, *args: Any, **kwargs: Any) -> Any:
        return use(torch.Tensor.as_subclass, (self, *args), kwargs)

    def set_(self, *args: Any, **kwargs: Any) -> Any:
        return use(torch.Tensor.set_, (self, *args), kwargs)


class LateWeight(Late, nn.Parameter):
    """A weight whose update is due."""

    plain = nn.Parameter
    cause = Cause.WEIGHTS_USED

    @property
    def grad(self) -> Any:
        """The gradient, without the slow way through __torch_function__, since each step reads and writes it."""
        with private.ignoring_classes():
            return _GRAD.__get__(self)

    @grad.setter
    def grad(self, gradient: Any) -> None:
        with private.ignoring_classes():
            _GRAD.__set__(self, gradient)

    @grad.deleter
    def grad(self) -> None:
        self.grad = None

    def detach(self) -> Any:
        """Also serves nn.Parameter(weight), which calls this for a subclass, and insists on the weight's class."""
        detached = torch.Tensor.detach(self)
        caller = sys._getframe(1)
        if caller.f_code is nn.Parameter.__new__.__code__ and caller.f_locals["cls"] is nn.Parameter:
            return nn.Parameter(detached)
        return detached


class LateState(Late, torch.Tensor):
    """A tensor of an optimizer's state whose update is due."""

    cause = Cause.STATE_USED


class Owner(modules.Hook, abc.ABC):
    """Makes tensors late, and gives them their values when they are used or when their module runs."""

    def __init__(self) -> None:
        super().__init__()
        self.delay = Delay()
        self._tensors: list[Any] = []

    @abc.abstractmethod
    def settle(self) -> None:
        """Gives the tensors their values."""

    def settle_early(self, loss: Loss) -> None:
        """Settles for a reason that costs the step its gain, unless the next forward pass has begun."""
        self.settle()

    def settle_for_layer(self) -> None:
        """Settles because a forward pass has reached the layer of one of the weights."""
        self.settle()

    def settle_for_inference(self) -> None:
        """Settles because a module around one of the weights is about to run without training it."""
        self.settle_for_layer()

    @internals.uncompiled
    def __call__(self, module: nn.Module, *_: object) -> None:
        if modules.is_leaf(module):
            self.settle_for_layer()
        elif modules.may_infer(module, self.delay.weights):
            self.settle_for_inference()

    def mark(self, weights: list[nn.Parameter], state: list[torch.Tensor], hooks: list[modules.Hooks]) -> None:
        """Makes these tensors late, and adds this owner to the hooks of the weights' modules."""
        self.delay.add(weights)
        for kind, tensors in ((LateWeight, weights), (LateState, state)):
            for tensor in tensors:
                owners[id(tensor)] = self
                tensor.__class__ = kind
            self._tensors += tensors
        self._hook(hooks)

    def unmark(self) -> None:
        for tensor in self._tensors:
            owner = owners.pop(id(tensor), None)
            if owner is not None:
                tensor.__class__ = tensor.plain
        self._tensors = []
        self._unhook()
        self.delay.end()
        self.delay = Delay()


@internals.uncompiled
def use(function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    """Calls the function once its late arguments have their values."""
    name = getattr(getattr(function, "__self__", None) or function, "__name__", "")
    user = "a GradScaler" if name.startswith("_amp_") else f"a call of `{name}`"
    late: list[Any] = list(_late_in((*args, *kwargs.values())))
    for tensor in late:
        if isinstance(tensor, Late) and (owner := owners.get(id(tensor))):
            owner.settle_early(Loss(tensor.cause, user))
    # A gradient keeps its class after it has arrived, but must not show it to the function.
    kept: list[Any] = [(tensor, type(tensor)) for tensor in late if isinstance(tensor, Late)]
    try:
        for tensor, kind in kept:
            tensor.__class__ = kind.plain
        return function(*args, **kwargs)
    finally:
        for tensor, kind in kept:
            if id(tensor) in owners:
                tensor.__class__ = kind


def _late_in(values: Iterable[object]) -> Iterator[Late]:
    for value in values:
        if isinstance(value, Late):
            yield value
        elif isinstance(value, list | tuple | dict | nn.ParameterList):
            yield from _late_in(value.values() if isinstance(value, dict) else value)


def finish(*_: object) -> None:
    """Settles all late tensors of this process."""
    for owner in dict.fromkeys(list(owners.values())):
        owner.settle()


os.register_at_fork(before=finish)  # The child would wait forever, since it lacks the thread of the link.
