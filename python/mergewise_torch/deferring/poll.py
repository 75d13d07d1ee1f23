# SPDX-License-Identifier: Apache-2.0
"""Tells all ranks, in the same step, that one of them keeps losing the gain."""

from __future__ import annotations

from collections.abc import Callable

import torch

from mergewise_torch.deferring.causes import Cause, Loss
from mergewise_torch.deferring.link import Link

# With the steps that make a loss last, and those that rebuild DDP's buckets, a loss ends within 30 steps.
PASSES_PER_VOTE = 15
_CHOICES = (None, *Cause)  # A vote is an index into these.


class Poll:
    """Collects the ranks' losses now and then. It reads them a pass later, so that the host stays ahead of a GPU."""

    def __init__(self, link: Link, device: torch.device) -> None:
        self._link = link
        self._device = device
        self._passes = 0
        self._read: Callable[[], list[int]] | None = None

    def after_pass(self, own: Loss | None) -> dict[int, Loss]:
        """Returns the losses by rank, in the pass after a vote. It is a collective, for each backward pass."""
        votes = self._read() if self._read is not None else []
        self._passes += 1
        self._read = self._cast(own) if self._passes % PASSES_PER_VOTE == 0 else None
        causes = [_CHOICES[vote] for vote in votes]
        return {rank: Loss(cause) for rank, cause in enumerate(causes) if cause is not None}

    def _cast(self, own: Loss | None) -> Callable[[], list[int]]:
        """Sends this rank's vote, and returns a function that reads all votes."""
        votes = torch.zeros(self._link.size, dtype=torch.int32, device=self._device)
        if own is not None:
            votes[self._link.rank].fill_(_CHOICES.index(own.cause))
        wait = self._link.all_reduce(votes)
        wait()
        if not votes.is_cuda:
            return votes.tolist
        on_host = torch.empty(votes.shape, dtype=votes.dtype, device="cpu", pin_memory=True)
        on_host.copy_(votes, non_blocking=True)
        copied = torch.cuda.current_stream(self._device).record_event()

        def read() -> list[int]:
            copied.synchronize()
            return on_host.tolist()

        return read
