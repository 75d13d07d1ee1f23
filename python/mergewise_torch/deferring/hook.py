# SPDX-License-Identifier: Apache-2.0
"""Sends the buckets of one reducer: in ready order a reduce-scatter or an all-reduce of each, then one all-reduce for
the norms, and then the missing all-gathers in forward order."""

from __future__ import annotations

import contextlib
import threading
import weakref
from collections.abc import Callable, Sequence
from functools import partial

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals, reduced
from mergewise_torch.deferring import late
from mergewise_torch.deferring.bucket import INTERRUPTED, Bucket, State
from mergewise_torch.deferring.causes import Cause, Loss
from mergewise_torch.deferring.gain import Gain
from mergewise_torch.deferring.link import THREAD, Link
from mergewise_torch.deferring.overlap import Overlap
from mergewise_torch.deferring.poll import PASSES_PER_VOTE, Poll
from mergewise_torch.deferring.readers import Readers
from mergewise_torch.deferring.steps import Steps
from mergewise_torch.errors import BucketError
from mergewise_torch.kernels.streams import is_capturing


class DeferringHook:
    """Takes the place of DDP's all-reduce in one reducer.

    `defers` tells whether to defer a bucket. It gets the offset of the bucket's middle in the bytes of all gradients,
    and whether the bucket is the last one.
    """

    def __init__(
        self,
        ddp: DistributedDataParallel,
        link: Link,
        defers: Callable[[float, bool], bool],
        optimizers: Sequence[weakref.ref[torch.optim.Optimizer]],
        gain: Gain,
    ) -> None:
        self.link = link
        self.weights = reduced.parameters_of(ddp)
        self._defers = defers
        self._optimizers = optimizers
        self._gain = gain
        self._has_bucket_views = bool(ddp.gradient_as_bucket_view)
        device = self.weights[0].device
        counter = private.collective_counter(ddp.process_group, device) if link.is_shared else None
        self._overlap = Overlap(gain, counter)
        self._poll = Poll(link, device)
        self._readers = Readers(ddp)
        self._buckets: list[Bucket] = []
        self._buffers: list[torch.Tensor] = []  # DDP's, of this pass
        self._hooks = contextlib.ExitStack()  # Closing it removes them.
        self._has_started = False
        self._passes_with_buffers = 0
        weakref.finalize(ddp, _stop_if_alive, weakref.ref(self)).atexit = False

    @property
    def has_given_up(self) -> bool:
        """Whether the ranks have agreed to return to DDP's all-reduce."""
        return self._gain.is_given_up

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        self._overlap.before_training_pass()
        if not internals.has_rebuilt_buckets(ddp):
            self._drop_buckets()
        if not self._has_started:
            self._start(ddp)
        self._readers.before_forward(ddp, self._buckets)

    def _start(self, ddp: DistributedDataParallel) -> None:
        self._has_started = True
        late.finish()
        private.before_compiling(late.finish)
        for reference in self._optimizers:
            if (optimizer := reference()) is not None:
                for handle in Steps(optimizer, self._buckets, self._readers).handles:
                    self._hooks.callback(handle.remove)
        self._hooks.callback(internals.hook_forward(ddp, self._readers.after_forward, after=True))
        self._readers.start_probes(self.weights)

    def send(self, ddp: DistributedDataParallel, given: dist.GradBucket) -> bool:
        """Starts to reduce a bucket, or returns False if the caller must all-reduce it. All ranks decide alike."""
        if self.has_given_up:
            return False
        obstacle = self.obstacle(ddp, given.buffer())
        if given.index() == 0:
            self._buffers = []
        if given.is_last():
            self._readers.end_probes()
            if obstacle is not None:
                self._lose_pass(obstacle)
        if obstacle is not None or not internals.has_rebuilt_buckets(ddp):
            return False
        self._buffers.append(given.buffer())
        if given.index() == len(self._buckets):
            self._add_bucket(given)
        self._buckets[given.index()].reduce(given.buffer())
        if given.is_last():
            # DDP takes these for the means. Code that reads them without asking for their class must not look right.
            for buffer in self._buffers:
                buffer.fill_(torch.nan)
            internals.after_backward(self._end_backward)
        return True

    def obstacle(self, ddp: DistributedDataParallel, buffer: torch.Tensor) -> Cause | None:
        """Returns why no rank can send this pass in halves, if so."""
        if internals.is_joining(ddp):
            return Cause.JOIN
        if ddp.static_graph:
            return Cause.STATIC_GRAPH
        if internals.uses_compiled_autograd() or is_capturing(buffer):
            return Cause.COMPILED_BACKWARD
        if self.link.is_shared and ddp.broadcast_buffers and ddp.modules_buffers:
            return Cause.BUFFERS
        return None

    def _lose_pass(self, obstacle: Cause) -> None:
        self._gain.begin_step()
        self._gain.lose(Loss(obstacle))
        if obstacle is Cause.BUFFERS:  # This one stays, and all ranks have it, so they need no vote.
            self._passes_with_buffers += 1
            if self._passes_with_buffers == PASSES_PER_VOTE:
                self._gain.give_up(0, Loss(obstacle))

    def _add_bucket(self, given: dist.GradBucket) -> None:
        middle = sum(buffer.nbytes for buffer in self._buffers) - given.buffer().nbytes / 2
        weights: list[nn.Parameter] = given.parameters()  # type: ignore[assignment]
        bucket = Bucket(weights, self.link, self._defers(middle, given.is_last()), self._overlap)
        self._buckets.append(bucket)
        with torch.enable_grad(), reduced.thawed(weights):
            for place, weight in enumerate(weights):
                accumulator = torch.autograd.graph.get_gradient_edge(weight).node
                handle = accumulator.register_prehook(partial(_before_accumulation, weakref.ref(bucket), place))
                self._hooks.callback(handle.remove)

    def _end_backward(self) -> None:
        """Makes the gradients late, at the point where DDP would have waited for its all-reduces."""
        self._buffers = []
        self._gain.begin_step()
        is_viewed = self._has_viewed_gradient()
        try:
            with torch.no_grad():
                self._gather()
        except torch.OutOfMemoryError as error:  # A loop that skipped this batch would mismatch the ranks' collectives.
            self.link.disconnect()
            raise BucketError(INTERRUPTED) from error
        if any(map(private.is_traced, self.weights)):
            self.finish(Cause.COMPILED_WEIGHTS)
        elif is_viewed:
            self.finish(Cause.GRADIENT_VIEWED)

    def _has_viewed_gradient(self) -> bool:
        gradients = [gradient for weight in self.weights if (gradient := weight.grad) is not None]
        is_in_graph = any(gradient.requires_grad for gradient in gradients)
        return is_in_graph or bool(private.viewed(gradients, self._has_bucket_views))

    def _gather(self) -> None:
        """Waits for the first halves, and starts the sum of their norms and the second halves."""
        sizes = [len(bucket.weights) for bucket in self._buckets]
        norms = torch.zeros(sum(sizes), dtype=torch.float64, device=self.weights[0].device)
        parts = list(zip(self._buckets, norms.split(sizes), strict=True))
        for bucket, part in parts:
            bucket.write_norms(part)
        norms.square_()
        wait_for_squares = self.link.all_reduce(norms)
        self._vote()  # Any later, it would wait behind the all-gathers.
        for bucket, part in reversed(parts):
            bucket.gather(part, wait_for_squares)
        self._overlap.after_gathers(sum(bucket.is_deferred for bucket in self._buckets))

    def _vote(self) -> None:
        losses = self._poll.after_pass(self._gain.lasting_loss())
        if losses:
            first = min(losses)
            self._gain.give_up(first, losses[first])

    def finish(self, cause: Cause) -> None:
        for bucket in reversed(self._buckets):
            bucket.settle_early(Loss(cause))

    def stop(self) -> None:
        """Applies what is due, and takes our classes and the optimizers' hooks away. send() still works."""
        self._has_started = True
        self._readers.end_probes()
        self._hooks.close()
        self._drop_buckets()

    def _drop_buckets(self) -> None:
        with contextlib.ExitStack() as all_of_them:  # One may raise, if another rank has ended.
            for bucket in self._buckets:
                all_of_them.callback(bucket.close)
            self._buckets.clear()


def _before_accumulation(reference: weakref.ref[Bucket], place: int, _gradients: object) -> None:
    """Settles a bucket before autograd adds to one of its gradients, which it does without asking for the class."""
    bucket = reference()
    if bucket is None or (bucket.state is State.SETTLED and not bucket.places):
        return
    if type(bucket.weights[place]) is late.LateWeight:
        raise BucketError(
            "a weight was used before its deferred update, by a compiled extension or by a forward "
            "pass before the optimizer's step: train without defer_updates"
        )
    if bucket.gain.has_forward:
        bucket.settle()
    else:
        bucket.settle_early(Loss(Cause.SECOND_BACKWARD))
    bucket.release(list(bucket.places))


def _stop_if_alive(reference: weakref.ref[DeferringHook]) -> None:
    """Stops the hook of a deleted DDP, unless the collector runs on the link's thread, which cannot wait for itself."""
    if (hook := reference()) is not None and not threading.current_thread().name.startswith(THREAD):
        hook.stop()
        hook.weights.clear()  # The result of the call may outlive the model.
