# SPDX-License-Identifier: Apache-2.0
"""Implements defer_updates(), whose policy is to give DDP a plan's buckets, and to defer the plan's all-gathers."""

from __future__ import annotations

import bisect
import hashlib
import itertools
import weakref
from typing import TYPE_CHECKING, Any

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import gpu_memory, output, reduced
from mergewise_torch.attachment import support
from mergewise_torch.attachment.attachment import attachment_of
from mergewise_torch.attachment.checkpoint import Saved
from mergewise_torch.attachment.setup import Outcome, Request, Setup
from mergewise_torch.deferred_updates import DeferredUpdates
from mergewise_torch.deferring.causes import Cause
from mergewise_torch.deferring.gain import Gain
from mergewise_torch.deferring.plan import DeferringPlan
from mergewise_torch.errors import BucketError, MergewiseError
from mergewise_torch.policies import arguments
from mergewise_torch.policies.without_search import WithoutSearch
from mergewise_torch.ranks import failure
from mergewise_torch.tuning_result import Tuning

if TYPE_CHECKING:
    from mergewise_torch.deferring.hook import DeferringHook

BUCKETS = 16  # without a plan
WRAPPERS = ("AcceleratedOptimizer", "LightningOptimizer")
NO_PLAN = (
    "there is no plan, without which it can be much slower than DDP on NCCL and on every other back end but Gloo: "
    "pass the file of `mergewise plan --strategy deferred_gather -o plan.json` as plan="
)


def start_deferring(model: nn.Module, optimizer: Any, plan: object) -> DeferredUpdates:
    with arguments.arguments_of(Defer.name):
        arguments.checked_source(model, None)
        given = list(optimizer) if isinstance(optimizer, list | tuple) else [optimizer]
        if not given or not all(isinstance(one, torch.optim.Optimizer) for one in given):
            raise TypeError(f"optimizer is a {type(optimizer).__name__}, expected an optimizer or a list of optimizers")
        deferral = Deferral(list(map(_unwrapped, given)), None if plan is None else DeferringPlan(plan))
    calls = attachment_of(model).calls
    if (
        (latest := calls.latest) is not None
        and latest.request.defer is None
        and (calls.attachment.is_in_use or (not latest.done and (latest.request.searches or latest.request.compress)))
    ):
        text = f"{Defer.name} has no effect: {latest.name} was called for this model."
        calls.warn_once(text)
        return DeferredUpdates(Tuning(True, text))
    tuning = calls.call(Defer, Request(0, None, defer=deferral), None)
    return DeferredUpdates(tuning, calls.latest.request.defer if calls.latest else None)  # An equal earlier call stays.


def _unwrapped(optimizer: Any) -> Any:
    is_wrapper = any(kind.__name__ in WRAPPERS for kind in type(optimizer).__mro__)
    return optimizer.optimizer if is_wrapper else optimizer


class Deferral:
    """The arguments of one call, which keep no optimizer alive. Without optimizers, it ends the earlier call."""

    def __init__(self, optimizers: list[torch.optim.Optimizer], plan: DeferringPlan | None) -> None:
        self.plan = plan
        self.gain = Gain()
        self.is_removal = not optimizers
        self.has_hook = bool(optimizers) and (plan is None or any(plan.deferred))
        self._optimizers = tuple(map(weakref.ref, dict.fromkeys(optimizers)))
        shared = self.has_hook, plan and (plan.buckets.groups, plan.deferred)
        self.digest = hashlib.sha256(repr(shared).encode()).hexdigest()
        self.hooks: weakref.WeakSet[DeferringHook] = weakref.WeakSet()

    @property
    def arguments(self) -> tuple[object, ...]:
        """What makes two calls equal. A new call is never equal to one that has given up, so it tries again."""
        return self.digest, self._optimizers, self.gain.is_given_up

    @property
    def optimizers(self) -> list[torch.optim.Optimizer]:
        return [optimizer for reference in self._optimizers if (optimizer := reference()) is not None]

    def __reduce__(self) -> Any:
        return Deferral, (self.optimizers, self.plan)

    def caps_for(self, ddp: DistributedDataParallel, model: nn.Module | None, has_our_hook: bool) -> list[float]:
        weights = reduced.trained_now(ddp)
        support.check_deferring(ddp, weights, self.optimizers if self.has_hook else None, has_our_hook)
        if self.has_hook and self.plan is None and not failure.is_gloo_on_cpus(ddp.process_group, weights[0].device):
            raise support.Unsupported(NO_PLAN)
        self._sizes = [sum(weight.nbytes for weight in weights) // BUCKETS]
        if self.plan is not None:
            # A plan has the names of the user's module, which a framework may have put into another one.
            is_whole = model is not None and set(weights) <= set(model.parameters())
            self._sizes = self.plan.bucket_bytes(model if model is not None and is_whole else ddp.module, set(weights))
        return [max(size, 1) / 2**20 for size in self._sizes]

    def connect(self, ddp: DistributedDataParallel) -> DeferringHook:
        """Makes the hook for a DDP, which is a collective."""
        # These modules need names that an old PyTorch lacks, with which the call only declines.
        from mergewise_torch.deferring.hook import DeferringHook
        from mergewise_torch.deferring.link import link_for

        weights = reduced.parameters_of(ddp)
        gpu = weights[0].device
        size = sum(weight.nbytes for weight in weights)
        link = link_for(ddp.process_group, gpu)
        if gpu.type == "cuda":
            try:  # The second copy is that of the old buckets, while DDP builds the new ones.
                gpu_memory.require_room(gpu, gpu_memory.expected_peak(gpu), 2 * size, 0, "it")
            except MemoryError as error:
                raise BucketError(f"on rank {torch.distributed.get_rank()}, {error}") from None
        plan = self.plan
        boundaries = list(itertools.accumulate(self._sizes))[:-1]

        def defers(middle: float, is_last: bool) -> bool:
            return plan.deferred[bisect.bisect(boundaries, middle)] if plan else not is_last

        hook = DeferringHook(ddp, link, defers, self._optimizers, self.gain)
        self.hooks.add(hook)
        return hook

    def finish(self) -> None:
        for hook in list(self.hooks):
            hook.finish(Cause.FINISHED)

    def remove(self, tuning: Tuning) -> None:
        """Ends the call. Its collectives stay until all ranks have ended it, in their next step."""
        self.gain.should_log = False
        for hook in list(self.hooks):
            hook.stop()
        calls = tuning._calls  # type: ignore[attr-defined]
        is_attached = calls.attachment.model() is not None and (calls.pending or calls.attachment.installer.wanted)
        if is_attached and calls.latest.request.defer is self:
            calls.call(Defer, Request(0, None, defer=Deferral([], None)), None)


class Defer(WithoutSearch):
    name = "defer_updates"

    def take_effect(self, ddp: DistributedDataParallel, saved: Saved | MergewiseError | None, should_log: bool) -> None:
        deferral = self.request.defer
        assert isinstance(deferral, Deferral)
        plan = deferral.plan
        deferral.gain.should_log = should_log
        if deferral.is_removal:
            text = "was removed, and DDP gets its own buckets again."
        elif plan is None:
            text = f"makes about {BUCKETS} equal buckets, and defers the all-gathers of all but the last."
        elif deferral.has_hook:
            text = f"defers the all-gathers of {sum(plan.deferred)} of the plan's {len(plan.deferred)} buckets."
        else:
            text = "only sets the plan's buckets, since the plan defers nothing."
        self.outcome = Outcome({}, text)
        self.end(f"{self.name} {text}")
        self._attachment.installer.install(ddp, Setup() if deferral.is_removal else Setup(defer=deferral), self)

    def confirmed(self, should_log: bool) -> None:
        if should_log:
            output.info(self.text)

    def declined(self, reason: str, should_log: bool) -> None:
        is_fsdp = reason in (support.FSDP2, support.OTHER_WRAPPERS["FullyShardedDataParallel"])
        super().declined("FSDP reduces this model's gradients, expected DDP" if is_fsdp else reason, should_log)

    def unfinished_text(self) -> str:
        return super().unfinished_text() if self.request.defer and self.request.defer.has_hook else ""
