# SPDX-License-Identifier: Apache-2.0
"""Hooks into a DDP's forward and backward passes, to time each step and to swap the spare reducer in and out.

The spare reducer is a second reducer that has a candidate's buckets. A step ends with a backward pass whose gradients
are reduced, and the spare reducer is in the DDP only for that pass and its forward pass. Between steps the DDP is
unchanged, so checkpoints and join() work as usual.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced
from mergewise_torch.attachment.step_end import BackwardHooks
from mergewise_torch.reducer_internals import SpareReducer
from mergewise_torch.search.model_info import DdpModelInfo

MAX_PASSES = 4096  # per step; this bounds the memory if a training loop never leaves no_sync()


@dataclass
class Step:
    """The timestamps of one step."""

    passes: list[tuple[object, object]] = field(default_factory=list)  # from each forward to the end of its backward
    first_gradient: object = None  # of the last pass
    compiled: bool = False  # whether torch.compile compiled anything in these passes


class Listener(Protocol):
    def before_pass(self, ddp: DistributedDataParallel) -> bool:
        """Returns whether this pass should use the spare reducer, if its gradients are reduced."""

    def after_step(self, ddp: DistributedDataParallel, step: Step) -> None: ...

    def decline(self, reason: str) -> None: ...

    def note(self, error: Exception) -> None:
        """Records an error of the search that happened only on this rank."""


class _GuardedClock:
    """A clock that reports errors instead of raising them, since it runs inside the user's backward pass."""

    def __init__(self, info: DdpModelInfo, note: Callable[[Exception], None]) -> None:
        self._clock, self._note = info.clock, note
        self.settle, self.between = info.clock.settle, info.clock.between

    def stamp(self) -> object:
        try:
            return self._clock.stamp()
        except Exception as error:
            self._note(error)
            return None


class StepHooks(BackwardHooks):
    def __init__(self, ddp: DistributedDataParallel, info: DdpModelInfo, listener: Listener) -> None:
        super().__init__(ddp)
        self.spare: SpareReducer | None = None
        self.saw_unused = False
        self._info, self._listener = info, listener
        self._count = len(reduced.parameters_of(ddp))
        info.clock = _GuardedClock(info, listener.note)
        self._step = Step()
        self._start: object = None
        self._compilations = 0
        self._used: set[int] = set()
        self._decline_reason = ""
        self._register(ddp, on_outputs=info.static)

    def close(self, keep_spare: bool = False) -> None:
        super().close()
        ddp, spare = self._ddp(), self.spare
        if spare is not None and ddp is not None:
            if spare.is_in_use:
                spare.swap(ddp)
            if keep_spare:
                spare.keep(ddp)
        self.drop_spare()

    def drop_spare(self) -> None:
        spare, self.spare = self.spare, None
        if spare is not None:
            spare.drop()

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        wants_spare = self._listener.before_pass(ddp)
        if not self._is_open:
            return
        if ddp.require_backward_grad_sync:
            if wants_spare and self.spare is not None and not self.spare.is_in_use:
                self.spare.swap(ddp)
            self._step.first_gradient = None
            self._used.clear()
        self._arm(ddp)
        self._compilations = internals.compilations()
        with self._info.on_device():
            self._start = self._info.clock.stamp()

    def _on_error(self, error: Exception) -> None:
        self._listener.note(error)

    def _after_forward(self, ddp: DistributedDataParallel, _inputs: object, output: object) -> None:
        if self._is_learning and self._is_armed:
            if reason := internals.hides_tensors(output):
                return self._listener.decline(reason)
            super()._after_forward(ddp, _inputs, output)

    def _on_gradient(self, index: int, _results: object, gradients: tuple[torch.Tensor | None, ...]) -> None:
        if self._is_armed:
            if self._step.first_gradient is None:
                self._step.first_gradient = self._info.clock.stamp()
            if gradients[0] is not None:
                self._used.add(index)
        super()._on_gradient(index, _results, gradients)

    def _queue(self) -> None:
        super()._queue()
        ddp = self._ddp()
        assert ddp is not None
        if internals.is_in_forward(ddp):
            self._decline_reason = (
                "backward() is called inside DDP's forward pass, as under Lightning's manual optimization"
            )
        elif not self._is_armed and internals.is_reducing(ddp):
            self._decline_reason = "the training calls ddp.forward() itself, which bypasses hooks"

    def _after_backward(self, ddp: DistributedDataParallel) -> None:
        if self._decline_reason:
            self._listener.decline(self._decline_reason)
            return
        # Reentrant checkpointing, or a backward pass for each of several losses, makes the gradients in parts.
        if self._is_armed and self._is_unfinished(ddp):
            return
        with self._info.on_device():
            if self._start is not None and (self._is_armed or len(self._step.passes) < MAX_PASSES):
                self._end_pass()
            if not self._is_armed:
                return
            step, self._step, self._is_armed, self._start = self._step, Step(), False, None
            self.saw_unused |= len(self._used) < self._count
            if self.spare is not None:
                try:
                    self.spare.forget_used(ddp)
                except Exception as error:
                    self._listener.note(error)
                if self.spare.is_in_use:
                    self.spare.swap(ddp)
            self._listener.after_step(ddp, step)

    def _is_unfinished(self, ddp: DistributedDataParallel) -> bool:
        try:
            return internals.is_reducing(ddp)
        except Exception as error:  # The step must still be counted, or this rank would miss the next sync point.
            self._listener.note(error)
            return False

    def _end_pass(self) -> None:
        self._step.compiled |= internals.compilations() != self._compilations
        passes = self._step.passes
        if passes and passes[-1][0] is self._start:  # The previous entry covered only a part of this pass.
            passes.pop()
        passes.append((self._start, self._info.clock.stamp()))
