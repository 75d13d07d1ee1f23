# SPDX-License-Identifier: Apache-2.0
"""Leaves a model and the generators of random numbers as they were, to the bit."""

import contextlib
import random
import sys
from collections.abc import Iterator
from typing import Any

import torch


@contextlib.contextmanager
def model_kept(model: Any) -> Iterator[None]:
    """Weights, buffers, gradients and training modes. The copies lie in the host's memory, which has more room."""
    values = [(tensor, tensor.detach().to("cpu", copy=True)) for tensor in (*model.parameters(), *model.buffers())]
    gradients = [(parameter, parameter.grad) for parameter in model.parameters()]
    # A forward pass may put a new tensor in a buffer's place instead of writing into it.
    modules = [(module, module.training, dict(module._buffers)) for module in model.modules()]
    for parameter, _ in gradients:
        parameter.grad = None
    try:
        yield
    finally:
        for module, training, buffers in modules:
            module.training = training
            module._buffers.update(buffers)
        for tensor, value in values:
            _put_back(tensor, value)
        for parameter, gradient in gradients:
            parameter.grad = gradient


def _put_back(tensor: Any, value: Any) -> None:
    if tensor.shape != value.shape:
        tensor.data = value.to(tensor.device)  # An observer of quantisation resizes its buffers.
    elif not _is_expanded(tensor):
        tensor.data.copy_(value)


def _is_expanded(tensor: Any) -> bool:
    """Such a view cannot be written, neither by a step nor here. A buffer of positions often is one."""
    return tensor.layout == torch.strided and any(
        size > 1 and stride == 0 for size, stride in zip(tensor.shape, tensor.stride(), strict=True))


@contextlib.contextmanager
def random_state_kept(gpus: list[Any]) -> Iterator[None]:
    """That of PyTorch on the host and on these GPUs, of Python, and of NumPy where it is in use."""
    numpy = sys.modules.get("numpy")
    of_python, of_numpy = random.getstate(), numpy.random.get_state() if numpy else None
    try:
        with torch.random.fork_rng(devices=gpus):
            yield
    finally:
        random.setstate(of_python)
        if numpy:
            numpy.random.set_state(of_numpy)
