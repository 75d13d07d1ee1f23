# SPDX-License-Identifier: Apache-2.0
"""Counts the steps of a model, the lossy ones among them, and the bytes that they send."""

from dataclasses import dataclass

from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced
from mergewise_torch.attachment.support import STATELESS_HOOKS
from mergewise_torch.reducer_internals import ReductionWatch


@dataclass
class Counters:
    steps: int = 0
    lossy_steps: int = 0
    bytes_sent: int = 0


class Traffic:
    """Our hook reports its own steps. A step without it is noticed afterwards, so that needs no hook."""

    def __init__(self) -> None:
        self.was_lossy = False  # whether the latest step was
        self.watch: ReductionWatch | None = None
        self._counters = Counters()
        self._is_counted = True
        self._dense_bytes = 0
        self._sized_for: tuple[int, int] | None = None  # the DDP, and the number of the user's hooks

    @property
    def counters(self) -> Counters:
        self._settle(False)
        return self._counters

    def restore(self, counters: Counters) -> None:
        self._counters, self._is_counted = counters, True

    def begin_pass(self, ddp: DistributedDataParallel, is_new: bool) -> None:
        """Call it before a forward pass that may have no hook of ours, once the DDP has the reducer for that pass."""
        hooks = len(internals.comm_hooks_of(ddp))
        if is_new or (id(ddp), hooks) != self._sized_for:
            sent_as = STATELESS_HOOKS.get(internals.comm_hook_name(ddp))
            self._sized_for = id(ddp), hooks
            self._dense_bytes = sum(
                parameter.numel() * (sent_as or parameter.dtype).itemsize for parameter in reduced.parameters_of(ddp)
            )
        self.watch, self._is_counted = ReductionWatch(ddp), False

    def count(self, steps: int, lossy_steps: int, bytes_sent: int) -> None:
        self._is_counted = True
        self._counters.steps += steps
        self._counters.lossy_steps += lossy_steps
        self._counters.bytes_sent += bytes_sent
        self.was_lossy = lossy_steps > 0 or (self.was_lossy and not steps)

    def release(self, has_reduced: bool = False) -> None:
        """Counts the latest pass if it was a dense step, and lets go of the reducer, so that it can be freed."""
        self._settle(has_reduced)
        self.watch = None

    def _settle(self, has_reduced: bool) -> None:
        if not self._is_counted and (has_reduced or (self.watch is not None and self.watch.has_reduced())):
            self.count(1, 0, self._dense_bytes)
