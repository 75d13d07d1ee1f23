# SPDX-License-Identifier: Apache-2.0
"""Adds the residuals of a hook that has been retired to the next gradients, so that none is lost."""

from __future__ import annotations

import torch
from torch import nn
from torch.utils.hooks import RemovableHandle

from mergewise_torch import internals, reduced
from mergewise_torch.kernels import streams

ByParameter = dict[nn.Parameter, torch.Tensor]  # residuals without the loss scale


class Leftovers:
    def __init__(self) -> None:
        self.scaler: torch.amp.GradScaler | None = None  # the training's latest one, whose scale the gradients have
        self.residuals: ByParameter = {}
        self._handles: dict[nn.Parameter, RemovableHandle] = {}
        self._added: ByParameter = {}  # what has gone into a step that the scaler may still skip
        self._added_at: tuple[torch.amp.GradScaler, float] | None = None  # that scaler, and its scale
        # The version and the sum of each parameter whose gradient has got a residual in this step.
        self._marks: dict[nn.Parameter, tuple[int, torch.Tensor]] = {}

    def __bool__(self) -> bool:
        return bool(self.residuals or self._marks)

    def add(self, residuals: ByParameter) -> None:
        """Adds each tensor to its parameter's next gradient, before DDP reduces that."""
        for parameter, residual in residuals.items():
            if parameter in self.residuals:
                self.residuals[parameter] += residual.to(self.residuals[parameter].device)
            else:
                self.residuals[parameter] = residual
                with reduced.thawed([parameter]):
                    self._handles[parameter] = parameter.register_post_accumulate_grad_hook(self._add_to_gradient)

    def clear(self) -> None:
        for handle in self._handles.values():
            handle.remove()
        self.residuals, self._handles = {}, {}
        self.end_step()

    def end_step(self) -> None:
        self._added, self._marks = {}, {}

    def restore_after_overflow(self) -> None:
        if self._added and self._added_at is not None and self._added_at[0].get_scale() < self._added_at[1]:
            added = self._added
            self.end_step()
            self.add(added)

    def is_ahead(self) -> bool:
        """Whether residuals are in gradients that no optimizer has applied yet. Some optimizers change no version."""
        return bool(self._marks) and all(
            parameter.grad is not None and parameter.device == mark[1].device and _mark_of(parameter) == mark
            for parameter, mark in self._marks.items()
        )

    @internals.uncompiled
    def _add_to_gradient(self, parameter: nn.Parameter) -> None:
        # Each replay of a CUDA graph would add the residual again, from memory that has been freed.
        if parameter.grad is None or streams.is_capturing(parameter):
            return
        self._handles.pop(parameter).remove()
        residual = self.residuals.pop(parameter).to(parameter.device)
        scale = self.scaler.get_scale() if self.scaler else 1.0
        with torch.no_grad():
            parameter.grad.add_(residual, alpha=scale)
        self._marks[parameter] = _mark_of(parameter)
        if self.scaler:
            self._added[parameter], self._added_at = residual, (self.scaler, scale)


def _mark_of(parameter: nn.Parameter) -> tuple[int, torch.Tensor]:
    """The sum stays a tensor, so that the backward pass does not wait for the GPU."""
    return internals.version_of(parameter), parameter.detach().sum(dtype=torch.float32)
