# SPDX-License-Identifier: Apache-2.0
"""Shares the measurements and results of a search among its ranks. Each exchange is a vote of agreement.py."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Callable, Iterator, Sequence
from typing import NoReturn, TypeVar, cast

import torch
import torch.distributed as dist

from mergewise_torch import internals
from mergewise_torch.errors import BucketError
from mergewise_torch.ranks import agreement
from mergewise_torch.ranks.failure import FailureChannel

T = TypeVar("T")

# A rank that failed waits this many seconds for the others to fail too, before it assumes that they are stuck.
GRACE = 5.0


def reason_of(error: BaseException, rank: int) -> str:
    if isinstance(error, BucketError):
        return str(error)
    return f"find_buckets failed on rank {rank} with {type(error).__name__}: {error}"


class Ranks:
    """The ranks of a process group. All of them must call each method. `device` holds the collectives' tensors."""

    def __init__(self, group: dist.ProcessGroup | None, device: torch.device | str) -> None:
        self.group = group if group is not None else internals.default_group()
        self.device = device
        self.rank: int = dist.get_rank(self.group)
        self.size: int = dist.get_world_size(self.group)
        self.backend = str(dist.get_backend(self.group))
        self._failure: FailureChannel | None = None

    def gather(self, value: T) -> list[T]:
        return agreement.gather(agreement.Vote(), value, self.group)

    def largest(self, numbers: Sequence[float]) -> list[float]:
        """Returns the element-wise maximum over all ranks."""
        tensor = torch.tensor(numbers, dtype=torch.float64, device=self.device)
        dist.all_reduce(tensor, dist.ReduceOp.MAX, group=self.group)
        return list(tensor.tolist())

    def run_and_gather(self, action: Callable[[], T]) -> list[T]:
        """Runs the action on every rank and returns all results. If it fails on one rank, all raise BucketError.

        The action may communicate only inside raise_on_all_ranks().
        """
        return cast(list[T], self.try_and_gather(action, lambda _: False))

    def try_and_gather(self, action: Callable[[], T], is_tolerated: Callable[[Exception], bool]) -> list[T | None]:
        """Works like run_and_gather(), but a tolerated error gives None unless it leaves another rank blocked."""
        failure, value, reason = None, None, ""
        try:
            value = action()
        except Exception as error:
            failure = error
            reason = "" if is_tolerated(error) else reason_of(error, self.rank)
        if self._failure is not None:
            self._failure.report_end(reason)
            # Another rank may be in a collective of the action, which must not be paired with the one below.
            if failure is not None and not self._failure.all_end():
                raise failure
        if not reason:
            failure = None  # Its traceback holds the memory of the action.
        try:
            return agreement.gather(agreement.Vote(problem=reason), value, self.group)
        except agreement.RankFailed as error:
            raise BucketError(str(error)) from failure

    def run_on_rank0(self, action: Callable[[], T]) -> T:
        """Runs the action on rank 0 and returns its result on all ranks. If it fails, all raise BucketError."""
        return cast(T, self.run_and_gather(lambda: action() if self.rank == 0 else None)[0])

    @contextlib.contextmanager
    def raise_on_all_ranks(self) -> Iterator[None]:
        """Turns an error on any rank into the same BucketError on all ranks.

        If other ranks are blocked in a collective, the process group is closed to wake them.
        """
        name = self.run_on_rank0(lambda: uuid.uuid4().hex)
        outer, failure = self._failure, FailureChannel(f"mergewise/{name}", self.group, self.size, GRACE)
        self._failure = failure
        with failure.watched():
            try:
                yield
                # No rank may return while another one can still fail. An aborted collective may seem to succeed.
                self.gather(None)
                failure.check()
            except BaseException as error:
                reason = failure.agree_on(reason_of(error, self.rank), isinstance(error, BucketError))
                # An interrupt or sys.exit() stays what it is.
                if reason == str(error) or not isinstance(error, Exception):
                    raise
                raise BucketError(reason) from error
            finally:
                self._failure = outer


class SearchFailed(BucketError):
    """The search has failed, and all ranks know it. It must not communicate any more."""


class TrainingRanks(Ranks):
    """The ranks of a search inside a training, whose group must survive a failure. Every exchange is the same vote.

    A rank that fails at a sync point therefore need not know how far the others are. Its fail() pairs up with their
    next exchange, which is close() at the latest, and all ranks raise SearchFailed there.
    """

    def gather(self, value: T) -> list[T]:
        return self._vote(agreement.Vote(), value)

    def largest(self, numbers: Sequence[float]) -> list[float]:
        return [max(column) for column in zip(*self.gather(list(numbers)), strict=True)]

    def smallest(self, numbers: Sequence[float]) -> list[float]:
        return [-number for number in self.largest([-number for number in numbers])]

    def run_and_gather(self, action: Callable[[], T]) -> list[T]:
        return self.gather(action())

    def close(self, decision: str) -> None:
        """Ends a sync point. Raises SearchFailed unless all ranks have made this decision."""
        self._vote(agreement.Vote({"the decision": decision}), None)

    def fail(self, reason: str) -> NoReturn:
        self._vote(agreement.Vote(problem=reason), None)
        raise SearchFailed(reason)

    def _vote(self, vote: agreement.Vote, value: T) -> list[T]:
        try:
            return agreement.gather(vote, value, self.group)
        except agreement.RanksDiffer:
            raise SearchFailed("the ranks came to different decisions") from None
        except Exception as error:
            raise SearchFailed(agreement.problem_of(error)) from error


def start_all_gather(received: torch.Tensor, message: torch.Tensor, group: dist.ProcessGroup) -> dist.Work:
    """Starts an asynchronous all-gather. `received` has a row for each rank's message."""
    if message.is_cuda and "nccl" in str(dist.get_backend(group)):
        # With a list, NCCL's process group gathers into a tensor of its own and copies from there.
        gather = getattr(dist, "all_gather_single", None) or dist.all_gather_into_tensor
        return cast("dist.Work", gather(received.view(-1), message, group=group, async_op=True))
    return cast("dist.Work", dist.all_gather(list(received), message, group=group, async_op=True))
