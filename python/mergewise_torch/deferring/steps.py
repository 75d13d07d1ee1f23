# SPDX-License-Identifier: Apache-2.0
"""Hides the gradients that have not arrived from an optimizer's step, and leaves their updates to their buckets."""

from __future__ import annotations

from functools import partial
from typing import Any

import torch
from torch import nn
from torch.optim import Optimizer

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.deferring import late
from mergewise_torch.deferring.aliases import sharing_memory
from mergewise_torch.deferring.bucket import Bucket
from mergewise_torch.deferring.causes import Cause, Loss
from mergewise_torch.deferring.gradients import LateGradient, bucket_of
from mergewise_torch.deferring.readers import Readers
from mergewise_torch.deferring.update import Update, settings_of


class Steps:
    """Hooks the steps of one optimizer. It acts only on one reducer's `buckets`, as several can share an optimizer."""

    def __init__(self, optimizer: Optimizer, buckets: list[Bucket], readers: Readers) -> None:
        self._buckets = buckets
        self._readers = readers
        self._taken: list[tuple[list[nn.Parameter], list[Any]]] = []  # weights, with the gradients that they get back
        before = optimizer.register_step_pre_hook(self._before)
        after = optimizer.register_step_post_hook(self._after)
        saving = optimizer.register_state_dict_pre_hook(partial(self._settle, Cause.OPTIMIZER_SAVED))
        self.handles = [before, after, saving]
        self._before_id = before.id
        _, post_hooks = private.step_hooks_of(optimizer)
        post_hooks.move_to_end(after.id, last=False)  # The user's hooks must find the gradients again.

    @internals.uncompiled
    def _before(self, optimizer: Optimizer, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        self._taken = []
        if self._has_later_hook(optimizer):
            return None  # That hook must see all gradients. The step then waits for them, as any other code does.
        arguments = _with_closure_called(args, kwargs)
        self._settle(Cause.SECOND_STEP, optimizer)
        updates = self._updates_of(optimizer)
        exposed = self._exposed(list(updates.values()))
        private.before_compiling(late.finish)
        for bucket, update in updates.items():
            with bucket.lock:
                if (cause := update.obstacle(exposed)) is not None:
                    bucket.settle_early(Loss(cause))
                if bucket.is_pending and bucket.is_deferred:
                    self._defer(bucket, update)
                else:
                    bucket.settle()
                    bucket.release(id(weight.grad) for weight in update.weights)
        return arguments

    def _has_later_hook(self, optimizer: Optimizer) -> bool:
        pre_hooks, _ = private.step_hooks_of(optimizer)
        later = [hook for key, hook in pre_hooks.items() if key > self._before_id]
        return not all(isinstance(getattr(hook, "__self__", None), Steps) for hook in later)

    def _updates_of(self, optimizer: Optimizer) -> dict[Bucket, Update]:
        updates: dict[Bucket, Update] = {}
        for group in optimizer.param_groups:
            settings = settings_of(group)
            for weight in group["params"]:
                gradient = weight.grad
                if type(gradient) is not LateGradient:
                    continue
                bucket = bucket_of(gradient)
                place = bucket.places[id(gradient)]
                if bucket in self._buckets and bucket.weights[place] is weight:
                    if bucket not in updates:
                        updates[bucket] = Update(optimizer)
                    updates[bucket].add(weight, settings, optimizer.state.get(weight, {}))
        return updates

    def _exposed(self, updates: list[Update]) -> dict[Cause, set[int]]:
        """Returns the ids of the tensors whose memory can be read without a look at their class, by the reason."""
        weights = [weight for update in updates for weight in update.weights]
        state = [value for update in updates for value in update.state if isinstance(value, torch.Tensor)]
        return {
            Cause.UNSEEN_READER: self._readers.read_unseen,
            Cause.SHARED_MEMORY: sharing_memory(weights),
            Cause.WEIGHT_VIEWED: private.viewed([*weights, *state]),
        }

    def _defer(self, bucket: Bucket, update: Update) -> None:
        gradients = [weight.grad for weight in update.weights]
        bucket.record(gradients, update.run)
        for weight in update.weights:
            weight.grad = None
        self._taken.append((update.weights, gradients))
        bucket.mark(update.weights, update.state, self._readers.hooks.of(update.weights))
        bucket.gain.has_updates = True

    @internals.uncompiled
    def _after(self, *_: object) -> None:
        for weights, gradients in self._taken:
            for weight, gradient in zip(weights, gradients, strict=True):
                weight.grad = gradient
        self._taken = []

    def _settle(self, cause: Cause, optimizer: Optimizer) -> None:
        for group in optimizer.param_groups:
            for weight in group["params"]:
                owner = late.owners.get(id(weight)) if type(weight) is late.LateWeight else None
                if owner is not None and owner in self._buckets:
                    owner.settle_early(Loss(cause))


def _with_closure_called(args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Calls the step's closure, which makes the gradients. Returns arguments whose closure only repeats its loss."""
    closure = args[1] if len(args) > 1 else kwargs.get("closure")
    if closure is None:
        return args, kwargs
    with torch.enable_grad():
        loss = closure()
    return args[:1], {"closure": lambda: loss}
