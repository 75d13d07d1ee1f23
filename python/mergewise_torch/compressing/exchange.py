# SPDX-License-Identifier: Apache-2.0
"""Averages the gradients of one bucket over the ranks, with or without compression.

Every buffer lives as long as its bucket, so no step allocates one and none needs record_stream(). A callback may run on
a thread of the process group, so it must not start a collective or read a counter of the hook's state. It must not
refer to the process group either, which aborts if its last reference is dropped on one of its own threads.
"""

from __future__ import annotations

from collections.abc import Callable

import torch
import torch.distributed as dist
from torch.futures import Future

from mergewise_torch import internals
from mergewise_torch.compressing import shutdown
from mergewise_torch.compressing.codec import Codec
from mergewise_torch.kernels import streams
from mergewise_torch.ranks.group import start_all_gather


class Exchange:
    """Averages a bucket with an uncompressed all-reduce."""

    def __init__(self) -> None:
        self.bytes_sent = 0  # The size of the tensor that the latest run() gave to its collective.
        self.finite: torch.Tensor | None = None  # If this flag is given, it is set to whether each mean is finite.
        self._latest: object = None

    def allocate(self, iteration: int) -> None:
        """Allocates the buffers that run() would allocate. It starts no collective."""

    def run(self, buffer: torch.Tensor, iteration: int, group: dist.ProcessGroup) -> Future[torch.Tensor]:
        """Returns a future of the mean, which replaces the content of a dense `buffer`."""
        return self.sum(buffer.div_(dist.get_world_size(group)), group)

    def sum(self, buffer: torch.Tensor, group: dist.ProcessGroup) -> Future[torch.Tensor]:
        self.bytes_sent = internals.bytes_of(buffer)

        def arrived(future: Future[torch.Tensor | list[torch.Tensor]]) -> torch.Tensor:
            result = future.wait()
            return self._checked(result[0] if isinstance(result, list) else result)

        return self._after(dist.all_reduce(buffer, group=group, async_op=True), buffer.device, arrived)

    def _after(
        self, work: dist.Work, device: torch.device, arrived: Callable[..., torch.Tensor]
    ) -> Future[torch.Tensor]:
        shutdown.wait_at_exit_for(arrived)
        future = streams.after(work, device, arrived)
        if device.type == "cpu":
            # Otherwise Gloo's thread would destroy both, perhaps while the interpreter shuts down. On a GPU this would
            # keep the memory of a bucket that DDP has replaced.
            self._latest = work, future
        return future

    def _checked(self, mean: torch.Tensor) -> torch.Tensor:
        # The GradScaler checks the mean, which can overflow even if every rank's gradient was finite.
        if self.finite is not None:
            values = internals.sparse_values(mean) if mean.is_sparse else mean
            if values.numel() > 0:
                torch.all(torch.stack(torch.aminmax(values)).isfinite(), dim=0, out=self.finite)
            else:
                self.finite.fill_(True)
        return mean


class CompressedExchange(Exchange):
    """Sends one message of a codec, in an all-gather or an all-reduce."""

    def __init__(self, codec: Codec, dtype: torch.dtype, rank: int) -> None:
        super().__init__()
        self._codec, self._rank, self._memory = codec, rank, codec.new_memory()
        self._wide = None if dtype == torch.float32 else self._memory.new_empty(codec.elements)
        self._message = self._received = self._memory.new_empty(0)

    def allocate(self, iteration: int) -> None:
        self._fit_messages(iteration)
        self._codec.allocate()

    def run(self, buffer: torch.Tensor, iteration: int, group: dist.ProcessGroup) -> Future[torch.Tensor]:
        values = buffer if self._wide is None else self._wide.copy_(buffer)
        self._fit_messages(iteration)
        self._compress(values, iteration)
        received, summed_as = self._received, self._codec.summed_as

        def arrived(future: Future[object]) -> torch.Tensor:
            future.wait()  # It raises if the collective failed, whose bytes would otherwise be used as indices.
            self._decompress(received, values, iteration)
            return self._checked(buffer if values is buffer else buffer.copy_(values))

        self.bytes_sent = internals.bytes_of(self._message)
        work = (
            start_all_gather(received, self._message, group)
            if summed_as is None
            else dist.all_reduce(self._message.view(summed_as), group=group, async_op=True)
        )
        return self._after(work, buffer.device, arrived)

    def _fit_messages(self, iteration: int) -> None:
        size = self._codec.message_bytes(iteration)
        if self._message.dtype != torch.uint8 or self._message.numel() != size:
            message, codec = self._codec.new_message(iteration), self._codec
            self._received = message.new_empty((codec.ranks, size)) if codec.summed_as is None else message
            self._message = message

    def _compress(self, values: torch.Tensor, iteration: int) -> None:
        self._codec.compress(values, self._memory, self._message, rank=self._rank, iteration=iteration)

    def _decompress(self, received: torch.Tensor, values: torch.Tensor, iteration: int) -> None:
        self._codec.decompress(received, values, iteration=iteration)
