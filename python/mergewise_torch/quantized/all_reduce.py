# SPDX-License-Identifier: Apache-2.0
"""All-reduces one flat tensor in two rounds of quantized blocks. All ranks end with the same bits.

Each rank encodes its tensor, and an all-to-all gives it every rank's copy of the share that it owns. It adds them and
encodes the result, which an all-gather hands to all. If the topology is hierarchical, the ranks of a host first
exchange unquantized slices, each runs the two rounds for its slice with the other hosts, and they gather the results.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import torch
from torch.futures import Future

from mergewise_torch.kernels.arguments import COMPRESSED_TYPES, require_within
from mergewise_torch.kernels.streams import new_future, refuse_capture
from mergewise_torch.quantized.devices import kernels_for
from mergewise_torch.quantized.layout import Layout
from mergewise_torch.quantized.peers import Peers
from mergewise_torch.quantized.topology import Topology
from mergewise_torch.quantized.transport import Kernel, Stage


@dataclass(frozen=True)
class _Buffers:
    slices: torch.Tensor  # this rank's slice from each rank of its host, in the tensor's type; empty if flat
    received: torch.Tensor  # each sender's copy of the share that this rank owns
    # The result. The first round sends from here too: a share's owner has it before it can send the mean back.
    message: torch.Tensor


@dataclass(frozen=True)
class _Route:
    """The views and the prepared stages, which last as long as the buffers."""

    own_slice: torch.Tensor  # the shares of the message that this rank sends
    own_share: torch.Tensor
    first_round: Any  # Each transport has its own type of a prepared stage.
    second_round: Any
    gather: Any  # within the host; None if flat


def buffer_bytes(layout: Layout, topology: Topology, dtype: torch.dtype) -> list[int]:
    """Returns the size of each of the _Buffers, on the rank that needs the most."""
    local_ranks = topology.ranks_per_sender
    slices = 0 if local_ranks == 1 else local_ranks * max(_slice_sizes(layout, topology))
    return [torch.finfo(dtype).bits // 8 * slices, len(topology.senders) * layout.share_bytes, layout.message_bytes]


def _slice_sizes(layout: Layout, topology: Topology) -> list[int]:
    """Returns the elements that each rank of a host sends across the network."""
    senders = len(topology.senders)
    spans = [layout.span(local * senders, senders) for local in range(topology.ranks_per_sender)]
    return [span.stop - span.start for span in spans]


class QuantizedAllReduce:
    """The all-reduce of a flat tensor that consists of tensors with these `sizes`. Making it is no collective.

    `ids` are the tensors' indices in the model. With the seed and the step, they determine the random draws.
    """

    def __init__(
        self,
        peers: Peers,
        bits: int,
        sizes: Sequence[int],
        ids: Sequence[int] | None = None,
        dtype: torch.dtype = torch.float32,
    ) -> None:
        if dtype not in COMPRESSED_TYPES:
            raise ValueError(f"the type is {dtype}, expected one of {', '.join(map(str, COMPRESSED_TYPES))}")
        self.layout = Layout(bits, sizes, peers.topology.ranks, ids)
        self.kernels = kernels_for(self.layout, peers.device)
        self._peers, self._dtype = peers, dtype
        self._senders = len(peers.topology.senders)
        self._sender, self._local = peers.topology.place_of(peers.rank)
        self._neighbours = peers.topology.senders[self._sender]  # the ranks of this host
        self._partners = [ranks[self._local] for ranks in peers.topology.senders]  # the ranks with the same slice
        self._first_share, self._slice_sizes = self._local * self._senders, _slice_sizes(self.layout, peers.topology)
        self._buffers: _Buffers | None = None
        self._route: _Route | None = None

    @property
    def message_bytes(self) -> int:
        """The size of the quantized blocks. The two rounds move as many bytes as a ring all-reduce of that size.

        It leaves out the padding of about one block for each rank, so its sum does not depend on the buckets.
        """
        return self.layout.blocks * (self.layout.level_bytes + 2)

    def allocate(self) -> None:
        """Allocates the buffers now, which the first start() would do otherwise. It is no collective."""
        if self._buffers is not None:
            return
        local_ranks, prepare = len(self._neighbours), self._peers.transport.prepare
        slices = torch.empty(
            (local_ranks, self._slice_sizes[self._local] if local_ranks > 1 else 0),
            dtype=self._dtype,
            device=self._peers.device,
        )
        received, message = self.kernels.new_shares(self._senders), self.kernels.new_shares(self.layout.shares)
        own_slice = message[self._first_share : self._first_share + self._senders]
        self._route = _Route(
            own_slice,
            own_slice[self._sender],
            prepare(Stage(self._partners, received, own_slice, is_round=True)),
            prepare(Stage(self._partners, own_slice, is_round=True)),
            prepare(Stage(self._neighbours, message.view(local_ranks, -1))) if local_ranks > 1 else None,
        )
        self._buffers = _Buffers(slices, received, message)

    def release(self) -> None:
        """Frees the buffers. Call it only after waiting for the latest future, on the stream that called start()."""
        self._buffers = self._route = None

    def start(self, tensor: torch.Tensor, *, seed: int, step: int, mean: bool = True) -> "Future[torch.Tensor]":
        """Returns a future of `tensor`, which then holds the mean or the sum. It does not make the host wait.

        All ranks must start the all-reduces of their Peers in the same order, with the same arguments. Wait for the
        future before this object's next start(). On a GPU, that wait only holds back the current stream.
        """
        self._check(tensor, seed, step)
        if self.layout.elements == 0:
            future = new_future(tensor.device)
            future.set_result(tensor)
            return future
        return self._peers.transport.run(*self._chain(tensor, seed, step, mean))

    def in_parts(self, tensor: torch.Tensor) -> tuple[Callable[[], Any], ...]:
        """Returns start() as three functions that can be timed: the kernels before the first transfer, the transfers
        with the kernels between them, and the kernels after the last one. The second function returns a future.
        """
        self._check(tensor, 0, 0)
        ((compress, first), *later), decompress = self._chain(tensor, 0, 0, True)
        return compress, lambda: self._peers.transport.run([(_nothing, first), *later], lambda: tensor), decompress

    def _chain(
        self, tensor: torch.Tensor, seed: int, step: int, mean: bool
    ) -> tuple[list[tuple[Kernel, Any]], Callable[[], torch.Tensor]]:
        self.allocate()
        buffers, route, flat = self._buffers, self._route, tensor.detach().view(-1)
        assert buffers is not None and route is not None
        encode = partial(
            self.kernels.encode,
            flat if route.gather is None else buffers.slices,
            route.own_slice,
            seed=seed,
            step=step,
            sender=self._sender,
            first_share=self._first_share,
            share_count=self._senders,
            scale=1 / len(self._neighbours) if mean else 1,
        )
        reduce = partial(
            self.kernels.reduce,
            buffers.received,
            route.own_share,
            seed=seed,
            step=step,
            share=self._first_share + self._sender,
            divisor=self._senders if mean else 1,
        )

        def decode() -> torch.Tensor:
            self.kernels.decode(buffers.message, flat, mean=mean)
            return tensor

        rounds: list[tuple[Kernel, Any]] = [(encode, route.first_round), (reduce, route.second_round)]
        if route.gather is None:
            return rounds, decode
        # Only this stage is prepared in each step. Keeping it would keep alive a bucket that DDP has replaced.
        scatter = self._peers.transport.prepare(Stage(self._neighbours, buffers.slices, flat.split(self._slice_sizes)))
        return [(_nothing, scatter), *rounds, (_nothing, route.gather)], decode

    def _check(self, tensor: torch.Tensor, seed: int, step: int) -> None:
        expected = self.layout.elements, self._dtype, self._peers.device
        if (tensor.numel(), tensor.dtype, tensor.device) != expected or not tensor.is_contiguous():
            raise ValueError(
                f"the tensor has {tensor.numel()} elements of {tensor.dtype} on {tensor.device}, expected "
                f"{expected[0]} contiguous ones of {expected[1]} on {expected[2]}"
            )
        require_within(("the seed", seed, 0, 2**64), ("the step", step, 0, 2**32))
        if tensor.is_cuda:
            refuse_capture(tensor)


def _nothing() -> None:
    pass
