# SPDX-License-Identifier: Apache-2.0
"""Describes a chain of kernels and transfers, and runs it as collectives of the user's process group.

That is the way for NCCL, where a collective is only enqueued: all ranks enqueue all stages of a bucket at once, so they
have one order, also with the user's own collectives. A second NCCL communicator could deadlock with the first.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

import torch
import torch.distributed as dist
from torch.futures import Future

from mergewise_torch.kernels import streams
from mergewise_torch.quantized import nccl_memory
from mergewise_torch.ranks.group import start_all_gather

Kernel = Callable[[], object]
Pair = tuple[torch.Tensor, torch.Tensor]  # what is sent, and the place for what is received


@dataclass(frozen=True)
class Stage:
    """An all-to-all among `peers`, of which this rank is one. `received` and `sent` have a flat row for each of them.

    Without `sent` it is an all-gather in place, to which each rank contributes its own row of `received`.
    """

    peers: Sequence[int]
    received: torch.Tensor
    sent: torch.Tensor | Sequence[torch.Tensor] | None = None
    is_round: bool = False  # Only the two rounds leave a host. All their messages have the same size.

    def messages(self, rank: int) -> tuple[dict[int, Pair], Pair | None]:
        """Returns the messages between `rank` and each other peer, and the row that it must copy itself, if any."""
        received = self.received.unbind()
        sent = [received[self.peers.index(rank)]] * len(received) if self.sent is None else self.sent
        messages = dict(zip(self.peers, zip(sent, received, strict=True), strict=True))
        own = messages.pop(rank)
        return messages, None if self.sent is None else own


class Transport(Protocol):
    def prepare(self, stage: Stage) -> Any:
        """Returns a stage in the form that run() takes any number of times. It is no collective."""

    def run(self, chain: Sequence[tuple[Kernel, Any]], finish: Callable[[], torch.Tensor]) -> Future[torch.Tensor]:
        """Starts each kernel and then its prepared stage, one after the other, and returns the future of finish().

        All ranks must start their chains in the same order.
        """


def on_own_stream(device: torch.device) -> contextlib.AbstractContextManager[object]:
    return torch.cuda.stream(streams.own_stream(device)) if device.type == "cuda" else contextlib.nullcontext()


class Collectives:
    """The group must already have run a collective on this device.

    A batch of sends and receives then uses that communicator, and needs no ranks besides its peers.
    """

    def __init__(self, group: dist.ProcessGroup, device: torch.device) -> None:
        self._group, self._device, self._rank = group, device, group.rank()

    def prepare(self, stage: Stage) -> Callable[[], list[dist.Work]]:
        """Returns a function that enqueues the stage, and returns what to wait for."""
        received, sent, group = stage.received, stage.sent, self._group
        if len(stage.peers) == group.size():
            if sent is None:
                own_row = received[self._rank]
                return lambda: [start_all_gather(received, own_row, group)]
            if isinstance(sent, torch.Tensor):
                return lambda: [dist.all_to_all_single(received, sent, group=group, async_op=True)]
        # An all-to-all with empty entries would do, but NCCL connects every pair that has an entry of any size.
        messages, own = stage.messages(self._rank)
        batch = [operation for peer in sorted(messages) for operation in self._operations(peer, *messages[peer])]

        def start() -> list[dist.Work]:
            if own is not None:
                own[1].copy_(own[0])
            return dist.batch_isend_irecv(batch) if batch else []

        return start

    def run(self, chain: Sequence[tuple[Kernel, Any]], finish: Callable[[], torch.Tensor]) -> Future[torch.Tensor]:
        # The first stage waits for the caller's stream, and not for the previous bucket's last kernel on ours.
        (kernel, start), *later = chain
        kernel()
        works, future = start(), streams.new_future(self._device)
        with on_own_stream(self._device):
            for kernel, start in later:
                _wait_for(works)
                kernel()
                works = start()
            _wait_for(works)
            future.set_result(finish())
        nccl_memory.due[self._group] = 0
        return future

    def _operations(self, peer: int, sent: torch.Tensor, received: torch.Tensor) -> list[dist.P2POp]:
        """The lower rank sends first, so that even a backend that runs a batch one by one cannot deadlock."""
        both = [
            dist.P2POp(operation, values, dist.get_global_rank(self._group, peer), self._group)
            for operation, values in ((dist.isend, sent), (dist.irecv, received))
            if values.numel() > 0
        ]
        return both if self._rank < peer else both[::-1]


def _wait_for(works: list[dist.Work]) -> None:
    for work in works:
        work.wait()
