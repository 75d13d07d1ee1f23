# SPDX-License-Identifier: Apache-2.0
"""Shares PyTorch's global hooks among the models, and removes each once no model needs it."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

import torch
from torch import nn
from torch.utils.hooks import RemovableHandle

from mergewise_torch import internals


class GlobalHook:
    """Passes the calls of one of PyTorch's global hooks on to observers. The hook exists only while there are any."""

    def __init__(self, register: Callable[[Callable[..., None]], RemovableHandle]) -> None:
        self.observers: list[Callable[..., None]] = []
        self._register = register
        self._handle: RemovableHandle | None = None
        self._is_running = self._is_paused = False

    def add(self, observer: Callable[..., None]) -> None:
        if observer not in self.observers:
            self.observers.append(observer)
        if self._handle is None:
            self._handle = self._register(self._run)

    def remove(self, observer: Callable[..., None], at_once: bool = True) -> None:
        """The garbage collector may run while PyTorch loops over its hooks, so it must not remove the hook at once."""
        if observer in self.observers:
            self.observers.remove(observer)
            if at_once:
                self._remove_if_idle()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        outer, self._is_paused = self._is_paused, True
        try:
            yield
        finally:
            self._is_paused = outer

    def _run(self, *arguments: object) -> None:
        outer, self._is_running = self._is_running, True
        try:
            for observer in [] if self._is_paused else list(self.observers):
                observer(*arguments)
            self._remove_if_idle()
        finally:
            self._is_running = outer

    def _remove_if_idle(self) -> None:
        # PyTorch's loop over its hooks raises if any but the last is removed during the loop. Such a hook stays idle.
        if self._handle and not self.observers and (not self._is_running or internals.is_last_hook(self._handle)):
            self._handle.remove()
            self._handle = None


# Their observers get a parent with a child's name and the child, a module with its inputs, and an optimizer with its
# arguments. A parent's constructor may still be running.
REGISTRATIONS = GlobalHook(lambda hook: nn.modules.module.register_module_module_registration_hook(hook))
FORWARD_PASSES = GlobalHook(
    lambda hook: nn.modules.module.register_module_forward_pre_hook(torch.compiler.disable(hook))
)
OPTIMIZER_STEPS = GlobalHook(lambda hook: internals.hook_after_steps(torch.compiler.disable(hook)))
