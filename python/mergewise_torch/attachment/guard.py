# SPDX-License-Identifier: Apache-2.0
"""Stands between a reducer and the hook's state, so that all ranks run the same collectives and none waits in the hook.

A bucket is sent at once if its buffers exist. Otherwise it is held back, with all later ones, until the end of the
backward pass, where DDP would wait for the other ranks too. There the ranks allocate, and agree that all have
succeeded. If one has not, all of them send these buckets and all later ones dense.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch.futures import Future
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reducer_internals
from mergewise_torch.attachment.compressor import Hook
from mergewise_torch.attachment.traffic import Traffic
from mergewise_torch.compressing import CompressionState, compression_hook
from mergewise_torch.compressing.exchange import Exchange
from mergewise_torch.errors import CompressionError
from mergewise_torch.kernels.streams import new_future
from mergewise_torch.ranks import agreement, failure


class Guard:
    """It is the state of compression_hook() in one reducer. Without a working hook it is a plain all-reduce."""

    def __init__(self, ddp: DistributedDataParallel, traffic: Traffic, hook: Hook | None, is_learning: bool) -> None:
        """`is_learning` tells whether the reducer's next pass is the first of a static graph."""
        self.hook = hook
        # If this is set, each step must first ask it whether to use the hook. It waits for the other ranks.
        self.confirm: Callable[[], bool] | None = None
        self._ddp, self._group, self._traffic = weakref.ref(ddp), ddp.process_group, traffic
        self._is_learning = is_learning
        self._parameters, self._received = len(internals.parameters_to_reduce(ddp)), 0
        self._held: list[tuple[dist.GradBucket, Future[torch.Tensor]]] = []
        self._is_counted = False
        self._dense = Exchange()

    @property
    def comm_hook(self) -> reducer_internals.CommHook:
        return self, compression_hook

    def reduce(self, bucket: dist.GradBucket) -> Future[torch.Tensor]:
        if self._received == 0:
            self._is_counted = False
        # In a static graph's first pass, DDP calls no bucket the last one.
        self._received += len(bucket.parameters())
        if is_last := bucket.is_last() or self._received >= self._parameters:
            self._received = 0
        state = self.hook.state if self.hook is not None and not self.hook.failure else None
        try:
            if self._held or self.confirm is not None or (state is not None and not state.is_ready_for(bucket)):
                self._held.append((bucket, future := new_future(bucket.buffer().device)))
                if is_last:
                    self._end_pass()
            else:
                future = self._send(bucket, state)
        except Exception as error:
            self._wake_others(error)
            raise
        self._is_learning &= not is_last
        return future

    def _end_pass(self) -> None:
        ddp, held, self._held = self._ddp(), self._held, []
        buckets, means = [bucket for bucket, _ in held], []
        # DDP's all-reduce of the used parameters follows. A rank that sends as DDP does has sent its buckets by then.
        confirmed = None
        if ddp is not None and ddp.find_unused_parameters:
            confirmed = self.confirm is None or self.confirm()
            if not confirmed or reducer_internals.active_ranks(ddp) < self._group.size():
                means = self._start(buckets, confirmed)

        def finish() -> None:
            try:
                with torch.no_grad():
                    for (_, future), mean in zip(held, means or self._start(buckets, confirmed), strict=True):
                        future.set_result(mean.wait())  # On a GPU only the current stream waits.
            except Exception as error:
                self._wake_others(error)
                raise

        # A static graph's first pass and a rank that has joined wait for the buckets right after this call.
        if self._is_learning or not internals.before_ddp_waits(finish):
            finish()

    def _start(self, buckets: list[dist.GradBucket], confirmed: bool | None) -> list[Future[torch.Tensor]]:
        if confirmed is None:
            confirmed = self.confirm is None or self.confirm()
        hook = self.hook
        state = hook.state if confirmed and hook is not None and not hook.failure else None
        if hook is not None and state is not None:
            try:
                self._prepare(state, buckets)
            except (CompressionError, agreement.Disagreement) as error:
                hook.fail(str(error))
                state = None
        return [self._send(bucket, state) for bucket in buckets]

    def _prepare(self, state: CompressionState, buckets: list[dist.GradBucket]) -> None:
        if state.needs_check:
            state.agree()
        problem = ""
        try:
            state.allocate(*buckets)
        except Exception as error:
            problem = f"rank {state.rank} could not allocate memory for the compressor ({type(error).__name__})"
        agreement.agree(agreement.Vote(problem=problem), self._group, buckets[0].buffer().device)

    def _send(self, bucket: dist.GradBucket, state: CompressionState | None) -> Future[torch.Tensor]:
        ddp, divisor = self._ddp(), self._group.size()
        if ddp is not None and internals.divides_by_active_ranks(ddp):
            divisor = reducer_internals.active_ranks(ddp) or divisor  # The reducer has waited for this count.
        steps, self._is_counted = int(not self._is_counted), True
        if state is None:
            # DDP's own all-reduce multiplies too, which rounds other than a division.
            future = self._dense.sum(bucket.buffer().mul_(1 / divisor), self._group)
            self._traffic.count(steps, 0, self._dense.bytes_sent)
            return future
        if divisor != state.ranks:
            bucket.buffer().mul_(state.ranks / divisor)
        lossy_steps, bytes_sent = state.lossy_steps, state.bytes_sent
        future = state.reduce(bucket)
        self._traffic.count(steps, state.lossy_steps - lossy_steps, state.bytes_sent - bytes_sent)
        return future

    def _wake_others(self, error: Exception) -> None:
        """No agreement is possible in the middle of a step. A CompressionError is one that all ranks get."""
        if not isinstance(error, CompressionError):
            failure.wake_others(self._group)
            if self.hook is not None and self.hook.state is not None:
                self.hook.state.close()
