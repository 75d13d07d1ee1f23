# SPDX-License-Identifier: Apache-2.0
"""Notices the end of each backward pass through a DDP, also if the DDP has no communication hook of ours."""

from __future__ import annotations

import abc
import contextlib
import functools
import weakref
from collections.abc import Callable

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced


class BackwardHooks(abc.ABC):
    """The hooks on one DDP. They refer to it weakly, because a reducer that outlived its DDP could still send."""

    def __init__(self, ddp: DistributedDataParallel) -> None:
        self._ddp = weakref.ref(ddp)
        self._hooks = contextlib.ExitStack()
        self._is_open = True
        self._is_armed = False  # The reducer in the DDP waits for gradients.
        self._is_learning = self._is_queued = False

    def _register(self, ddp: DistributedDataParallel, on_outputs: bool) -> None:
        with contextlib.ExitStack() as hooks, reduced.as_constructed(ddp):
            for index, parameter in enumerate(reduced.parameters_of(ddp)):
                # The reducer's hooks are on the same nodes, so ours run exactly when they do.
                node = torch.autograd.graph.get_gradient_edge(parameter).node
                hooks.callback(node.register_hook(self._guarded(functools.partial(self._on_gradient, index))).remove)
            if on_outputs:
                hooks.callback(internals.hook_forward(ddp, self._guarded(self._after_forward), after=True))
            self._hooks = hooks.pop_all()

    def close(self) -> None:
        self._is_open = False
        self._hooks.close()

    def _arm(self, ddp: DistributedDataParallel) -> None:
        """Call it before each forward pass."""
        self._is_queued = False  # A backward pass that raised has run no callback.
        if ddp.require_backward_grad_sync:
            self._is_armed, self._is_learning = True, internals.is_learning_graph(ddp)

    def _guarded(self, hook: Callable[..., None]) -> Callable[..., None]:
        def guarded(*arguments: object) -> None:
            try:
                if self._is_open:
                    hook(*arguments)
            except Exception as error:
                self._on_error(error)

        uncompiled: Callable[..., None] = torch.compiler.disable(guarded)
        return uncompiled

    def _after_forward(self, ddp: DistributedDataParallel, _inputs: object, output: object) -> None:
        if self._is_armed:
            for tensor in internals.tensors_in(output) if ddp.static_graph else internals.graph_roots_in(output):
                if tensor.grad_fn is not None:
                    tensor.grad_fn.register_prehook(self._guarded(self._on_output))

    def _on_output(self, _gradients: object) -> None:
        """A static graph's first pass is reduced at the end of the outermost backward pass.

        Under reentrant checkpointing, that backward pass may run no parameter's hook, but it runs those of the outputs.
        """
        if self._is_learning and not self._is_queued:
            self._queue()

    def _on_gradient(self, index: int, _results: object, gradients: tuple[torch.Tensor | None, ...]) -> None:
        if not self._is_queued and not (self._is_armed and self._is_learning):
            self._queue()

    def _queue(self) -> None:
        self._is_queued = True
        internals.after_backward(self._guarded(self._end_backward))

    def _end_backward(self) -> None:
        self._is_queued = False
        if (ddp := self._ddp()) is not None:
            self._after_backward(ddp)

    @abc.abstractmethod
    def _after_backward(self, ddp: DistributedDataParallel) -> None:
        """DDP has written the gradients that it has reduced. Reentrant checkpointing can leave a part for later."""

    @abc.abstractmethod
    def _on_error(self, error: Exception) -> None:
        """One of these hooks has raised, inside the user's pass."""
