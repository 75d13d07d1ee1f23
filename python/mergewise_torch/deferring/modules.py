# SPDX-License-Identifier: Apache-2.0
"""Hooks the modules that contain late weights, for code that does not ask a weight for its values.

A compiled extension reads a weight without a look at its class, so a module without children settles its weights before
it runs. A parent would do that long before it needs the last of them, so it settles only for inference.
"""

from __future__ import annotations

from functools import partial
from typing import Any

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import deferring_internals as private

Hooks = dict[Any, Any]  # that run before a module's forward pass


class ModuleHooks:
    """Finds the hooks of all modules around some weights of a model."""

    def __init__(self, model: nn.Module) -> None:
        self._by_weight: dict[int, list[Hooks]] = {}
        for module in model.modules():
            if not isinstance(module, DistributedDataParallel):
                for weight in module.parameters():
                    self._by_weight.setdefault(id(weight), []).append(private.forward_hooks_of(module))

    def of(self, weights: list[nn.Parameter]) -> list[Hooks]:
        unique = {id(hooks): hooks for weight in weights for hooks in self._by_weight.get(id(weight), ())}
        return list(unique.values())


class Hook:
    """The base of a forward hook that stays out of copies and pickles of the model."""

    def __init__(self) -> None:
        self._hooked: list[Hooks] = []

    @property
    def __name__(self) -> str:
        raise AttributeError("call finish() on the result of defer_updates before torch.jit.script() reads the model")

    def _hook(self, modules: list[Hooks]) -> None:
        for hooks in modules:
            hooks[self] = self
            # Both pickle and copy look for this method on the object before they look at its class.
            vars(hooks)["__reduce_ex__"] = partial(_reduce_without_ours, hooks)
        self._hooked += modules

    def _unhook(self) -> None:
        for hooks in self._hooked:
            hooks.pop(self, None)
            if not hooks or not any(isinstance(key, Hook) for key in list(hooks)):
                vars(hooks).pop("__reduce_ex__", None)
        self._hooked = []


def _reduce_without_ours(hooks: Hooks, _protocol: int) -> tuple[Any, ...]:
    others = [(key, hook) for key, hook in hooks.items() if not isinstance(key, Hook)]
    return type(hooks), (), None, None, iter(others)


def is_leaf(module: nn.Module) -> bool:
    return next(module.children(), None) is None


def may_infer(module: nn.Module, weights: list[nn.Parameter]) -> bool:
    """Returns whether a module may take a path for inference with these weights.

    TransformerEncoder, its layers and MultiheadAttention take theirs only with weights of the plain class, and give
    other outputs there. Such a path may also call a kernel that the training has never shown us.
    """
    if isinstance(module, nn.TransformerEncoder):
        module = next(iter(module.layers), module)  # It goes by the mode of its first layer.
    if module.training:
        return False
    return not torch.is_grad_enabled() or not all(weight.requires_grad for weight in weights)
