# SPDX-License-Identifier: Apache-2.0
"""Knows the parameters of a DDP's reducer, which are those that required a gradient when the DDP was made.

`requires_grad` does not tell them later, because a GAN, for example, freezes and thaws its parts in every step.
"""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Iterable, Iterator
from typing import Any

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.utils._python_dispatch import TorchDispatchMode

from mergewise_torch import internals

_trained_ids: weakref.WeakKeyDictionary[DistributedDataParallel, set[int]] = weakref.WeakKeyDictionary()


class _WithoutMemory(TorchDispatchMode):
    """A reducer lists its parameters only together with a zeroed copy of each bucket."""

    def __torch_dispatch__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        return torch.empty(0) if func is torch.ops.aten.zeros_like.default else func(*args, **kwargs or {})


def remember(ddp: DistributedDataParallel, module: nn.Module) -> None:
    """Call it while the DDP of this module is being made, or later. A communication hook must not call it."""
    trained: list[torch.Tensor] = [parameter for parameter in module.parameters() if parameter.requires_grad]
    if vars(ddp).get("reducer") is not None:
        try:
            with _WithoutMemory():
                buckets = ddp.reducer._get_zeros_like_grad_buckets()
            trained = [parameter for bucket in buckets for parameter in bucket.parameters()]
        except RuntimeError:  # A sparse bucket has no tensor before its first step.
            if _fit_reducer(ddp, ddp._module_parameters):
                trained = list(ddp._module_parameters)
    _trained_ids[ddp] = set(map(id, trained))


@contextlib.contextmanager
def _toggled(parameters: list[nn.Parameter]) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for parameter in parameters:
            stack.callback(parameter.requires_grad_, parameter.requires_grad)
            parameter.requires_grad_(not parameter.requires_grad)
        yield


def thawed(parameters: Iterable[nn.Parameter]) -> contextlib.AbstractContextManager[None]:
    """Lets the block register hooks on these parameters. A hook stays while its parameter is frozen."""
    return _toggled([parameter for parameter in parameters if not parameter.requires_grad])


def as_constructed(ddp: DistributedDataParallel) -> contextlib.AbstractContextManager[None]:
    """Inside the block, the parameters of a remembered DDP are frozen as they were when it was made."""
    ids = _trained_ids.get(ddp)
    return _toggled(
        [
            parameter
            for parameter in ddp.module.parameters()
            if ids is not None and parameter.is_leaf and parameter.requires_grad != (id(parameter) in ids)
        ]
    )


def parameters_of(ddp: DistributedDataParallel) -> list[nn.Parameter]:
    """Returns the reducer's parameters in its order."""
    with as_constructed(ddp):
        return trained_now(ddp)


def trained_now(ddp: DistributedDataParallel) -> list[nn.Parameter]:
    """Returns the parameters that the reducer of a new DDP would have."""
    return list(ddp._build_params_for_reducer()[0])


def is_unchanged(ddp: DistributedDataParallel) -> bool:
    """Returns whether exactly the reducer's parameters are being trained."""
    trained = trained_now(ddp)
    return _fit_reducer(ddp, trained) and set(trained) == set(parameters_of(ddp))


def shapes_of(ddp: DistributedDataParallel) -> tuple[tuple[int, ...], ...]:
    """Returns what the models of all ranks share, unlike their classes and names. The DDP may be under construction."""
    return tuple(tuple(parameter.shape) for parameter in ddp._module_parameters)


def _fit_reducer(ddp: DistributedDataParallel, parameters: list[nn.Parameter]) -> bool:
    logged, size = ddp._get_ddp_logging_data(), sum(map(internals.bytes_of, parameters))
    return (len(parameters), size) == (logged["num_parameter_tensors"], logged["total_parameter_size_bytes"])
