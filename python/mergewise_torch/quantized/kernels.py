# SPDX-License-Identifier: Apache-2.0
"""Defines the three kernels of the quantized all-reduce and checks their arguments. They need no torch.distributed."""

import abc
import functools
from dataclasses import dataclass

import torch

from mergewise_torch.kernels.arguments import COMPRESSED_TYPES, checked_pointer, require_within
from mergewise_torch.quantized.layout import SHARE_ALIGNMENT, Layout

MEAN = 0xFFFFFFFF  # The sender whose random draws round the result.


@dataclass(frozen=True)
class Launch:
    """The arguments of a kernel besides its tensors, as in MwBlocksCall of kernels/capi/mergewise.h."""

    first_share: int
    share_count: int
    seed: int = 0
    step: int = 0
    sender: int = 0
    inputs: int = 1
    factor: float = 1.0
    is_sum: bool = False


class Kernels(abc.ABC):
    """Values are contiguous tensors of fp32, fp16 or bf16, and shares are uint8. It keeps no state, so any threads and
    simulated ranks can share one object. On a GPU, the kernels run on the current stream.
    """

    def __init__(self, layout: Layout, device: torch.device | str = "cpu") -> None:
        self.layout = layout
        self.device: torch.device = torch.empty(0, device=device).device  # as its tensors name it
        self._span = functools.cache(layout.span)

    def new_shares(self, count: int) -> torch.Tensor:
        return torch.empty((count, self.layout.share_bytes), dtype=torch.uint8, device=self.device)

    def encode(
        self,
        values: torch.Tensor,
        shares: torch.Tensor,
        *,
        seed: int,
        step: int,
        sender: int,
        first_share: int = 0,
        share_count: int | None = None,
        scale: float = 1.0,
    ) -> None:
        """Quantizes `values`, the elements of `share_count` shares, by default of all.

        If `values` has two dimensions, its rows are multiplied by `scale` and added in order, in fp32.
        """
        share_count = self.layout.shares - first_share if share_count is None else share_count
        launch = Launch(first_share, share_count, seed, step, sender, len(values) if values.dim() == 2 else 1, scale)
        self._check(launch)
        size = self.layout.share_bytes
        span = self._span(first_share, share_count)
        self._check_values("gradient", values, launch.inputs * (span.stop - span.start))
        checked_pointer("message", shares, torch.uint8, share_count * size, self.device, SHARE_ALIGNMENT)
        if self.layout.blocks > 0:
            self._encode(values.view(launch.inputs, span.stop - span.start), shares.view(share_count, -1), launch)

    def reduce(
        self, received: torch.Tensor, result: torch.Tensor, *, seed: int, step: int, share: int, divisor: float
    ) -> None:
        """`received` has a row for each sender's copy of a share. Quantizes their sum over `divisor` into `result`."""
        launch = Launch(share, 1, seed, step, MEAN, len(received), divisor)
        self._check(launch)
        size = self.layout.share_bytes
        checked_pointer("received shares", received, torch.uint8, launch.inputs * size, self.device, SHARE_ALIGNMENT)
        checked_pointer("result", result, torch.uint8, size, self.device, SHARE_ALIGNMENT)
        if self.layout.blocks > 0:
            self._reduce(received.view(launch.inputs, -1), result.view(-1), launch)

    def decode(self, message: torch.Tensor, values: torch.Tensor, *, mean: bool = True) -> None:
        """Writes all elements of the bucket, given all shares.

        Rounding up never lifts a mean out of its type's range. A sum overflows to infinity, as a loss scaler expects.
        """
        size = self.layout.share_bytes
        checked_pointer("message", message, torch.uint8, self.layout.shares * size, self.device, SHARE_ALIGNMENT)
        self._check_values("mean", values, self.layout.elements)
        if self.layout.blocks > 0:
            self._decode(
                message.view(self.layout.shares, -1), values.view(-1), Launch(0, self.layout.shares, is_sum=not mean)
            )

    def _check(self, launch: Launch) -> None:
        shares = self.layout.shares
        require_within(
            ("the first share", launch.first_share, 0, shares),
            ("the number of shares", launch.share_count, 1, shares - launch.first_share + 1),
            ("the number of inputs", launch.inputs, 1, 2**16),
            ("the seed", launch.seed, 0, 2**64),
            ("the step", launch.step, 0, 2**32),
            ("the sender", launch.sender, 0, 2**32),
        )

    def _check_values(self, what: str, values: torch.Tensor, count: int) -> None:
        if values.dtype not in COMPRESSED_TYPES:
            raise ValueError(
                f"the {what} has the type {values.dtype}, expected one of {', '.join(map(str, COMPRESSED_TYPES))}"
            )
        checked_pointer(what, values, values.dtype, count, self.device)

    @abc.abstractmethod
    def _encode(self, values: torch.Tensor, shares: torch.Tensor, launch: Launch) -> None: ...

    @abc.abstractmethod
    def _reduce(self, received: torch.Tensor, result: torch.Tensor, launch: Launch) -> None: ...

    @abc.abstractmethod
    def _decode(self, message: torch.Tensor, values: torch.Tensor, launch: Launch) -> None: ...
