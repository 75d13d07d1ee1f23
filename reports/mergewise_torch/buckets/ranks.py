# SPDX-License-Identifier: Apache-2.0
"""How the ranks of a process group agree: on values, and on what went wrong."""

import contextlib
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from datetime import timedelta
from typing import Any, TypeVar

import torch
import torch.distributed as dist

from mergewise_torch.buckets.errors import BucketError, reason_of

T = TypeVar("T")

# A rank that failed waits so many seconds for the others to fail too, before it takes them to be stuck.
GRACE = 5.0


class Ranks:
    """Every method is a collective call. `device` is where the group's backend wants its tensors."""

    def __init__(self, group: Any, device: Any) -> None:
        self.group = group if group is not None else dist.group.WORLD
        self.device = device
        self.rank: int = dist.get_rank(self.group)
        self.size: int = dist.get_world_size(self.group)
        self.backend = str(dist.get_backend(self.group))

    def gather(self, value: T) -> list[T]:
        values = [value] * self.size
        dist.all_gather_object(values, value, group=self.group)
        return values

    def largest(self, numbers: Sequence[float]) -> list[float]:
        tensor = torch.tensor(numbers, dtype=torch.float64, device=self.device)
        dist.all_reduce(tensor, dist.ReduceOp.MAX, group=self.group)
        return list(tensor.tolist())

    def each(self, action: Callable[[], T]) -> list[T]:
        """What an action that communicates nothing gives on each rank. If it fails on one, all raise BucketError."""
        failure = None
        try:
            outcome: tuple[Any, str] = (action(), "")
        except Exception as error:
            failure = error
            outcome = (None, reason_of(error, self.rank))
        outcomes = self.gather(outcome)
        for _, reason in outcomes:
            if reason:
                raise BucketError(reason) from failure
        return [value for value, _ in outcomes]

    def first(self, action: Callable[[], T]) -> T:
        """The same for an action that only the first rank takes."""
        values: list[Any] = self.each(lambda: action() if self.rank == 0 else None)
        value: T = values[0]
        return value

    @contextlib.contextmanager
    def failing_alike(self) -> Iterator[None]:
        """Turns an error on any rank into the same BucketError on all, also while the others are in a collective.

        The message travels through the job's store, since the process group may be out of step by then.
        """
        key = f"mergewise/{self.first(lambda: uuid.uuid4().hex)}"
        try:
            yield
        except Exception as error:
            reason = reason_of(error, self.rank)
            # Without the store, whose host may be what failed, each rank says what it saw itself.
            with contextlib.suppress(RuntimeError):
                store = dist.distributed_c10d._get_default_store()
                reason = store.compare_set(f"{key}/reason", "", reason).decode()
                store.add(key, 1)
                # Ranks that wait for one which has only just been woken are woken by that one, without more grace.
                if store.add(f"{key}/ended", 0) > 0 or not self._all_come(store, key):
                    store.add(f"{key}/ended", 1)
                    self._hang_up()
                    self._all_come(store, key)
            if reason == str(error):
                raise
            raise BucketError(reason) from error

    def _all_come(self, store: Any, key: str) -> bool:
        end = time.monotonic() + GRACE
        while store.add(key, 0) < self.size:
            if time.monotonic() > end:
                return False
            time.sleep(0.02)
        return True

    def _hang_up(self) -> None:
        """Ends the collective in which the others wait for this rank. The group is of no use afterwards."""
        if self.device.type != "cpu" and "nccl" in self.backend:
            if hasattr(self.group, "abort"):
                self.group.abort()
            return
        # Gloo has no call for it, but closes all connections of a rank whose wait for a message runs out.
        unused_tag = 0x4D57
        for peer in set(range(self.size)) - {self.rank}:  # A peer that has hung up already is of no use for this.
            with contextlib.suppress(RuntimeError):
                self.group.recv([torch.zeros(1)], peer, unused_tag).wait(timedelta(milliseconds=1))
