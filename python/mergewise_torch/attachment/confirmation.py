# SPDX-License-Identifier: Apache-2.0
"""Lets the ranks of a DDP confirm a new setup during its first step, and wait only where that step waits anyway.

A rank votes when its backward pass begins, so a forward pass on one rank alone changes nothing. The votes go through
the store, because a rank that cannot take our hook is in DDP's own all-reduce. They are counted before our hook sends
its first bucket, or else once DDP has reduced the gradients.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import NamedTuple

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced
from mergewise_torch.attachment.step_end import BackwardHooks
from mergewise_torch.ranks import agreement, failure


class Voters(NamedTuple):
    """Names a model in the votes of its ranks. Only its wrapper tells which ranks have it."""

    members: tuple[int, ...]
    shapes: tuple[tuple[int, ...], ...] = ()  # of the parameters under DDP

    @classmethod
    def of(cls, ddp: DistributedDataParallel) -> Voters:
        return cls(tuple(internals.members_of(ddp.process_group)), reduced.shapes_of(ddp))


class Confirmation:
    """`problem` is why this rank cannot have the setup. A rank `is_idle` if it has had no batch under join() so far."""

    def __init__(self, ddp: DistributedDataParallel, setup: str, problem: str) -> None:
        self.problem, self.is_idle = problem, True
        self._group, self._setup = ddp.process_group, setup
        self.is_first = self._group.rank() == 0
        self._voters = Voters.of(ddp)
        self._ballot: agreement.Ballot | None = None

    def cast(self) -> agreement.Ballot:
        if self._ballot is None:
            vote = agreement.Vote({"the setup": self._setup}, self.problem, {"idle": str(self.is_idle)})
            self._ballot = agreement.Ballot(("setup", self._voters), vote)
        return self._ballot

    def count(self, device: torch.device) -> bool:
        """Returns False if this step must be dense since a rank is idle, or raises a Disagreement."""
        ballot, self._ballot = self.cast(), None
        votes = ballot.count(
            self._voters.members,
            internals.timeout_of(self._group, device),
            functools.partial(failure.check_connections, self._group),
        )
        return all(vote.offer["idle"] == "False" for vote in votes)


class StepWatch(BackwardHooks):
    """Calls `on_backward` from the beginning of a step's backward pass on, and `on_step` at its end."""

    def __init__(
        self,
        ddp: DistributedDataParallel,
        on_backward: Callable[[], object],
        on_step: Callable[[DistributedDataParallel], None],
    ) -> None:
        super().__init__(ddp)
        self._on_backward, self._on_step = on_backward, on_step
        self._register(ddp, on_outputs=ddp.static_graph or ddp.find_unused_parameters)

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        self._arm(ddp)

    def call_only(self, on_step: Callable[[DistributedDataParallel], None]) -> None:
        """Gives the hooks another job. Registering new ones could fail on one rank alone."""
        self._on_backward, self._on_step = lambda: None, on_step

    def _on_output(self, _gradients: object) -> None:
        self._on_backward()
        super()._on_output(_gradients)

    def _on_gradient(self, index: int, _results: object, gradients: tuple[torch.Tensor | None, ...]) -> None:
        if self._is_armed:
            self._on_backward()
            super()._on_gradient(index, _results, gradients)

    def _after_backward(self, ddp: DistributedDataParallel) -> None:
        if self._is_armed and not internals.is_reducing(ddp):
            self._is_armed = False
            self._on_step(ddp)

    def _on_error(self, error: Exception) -> None:
        """The ranks could not vote, so this one cannot know what the others will send."""
        if (ddp := self._ddp()) is not None:
            failure.wake_others(ddp.process_group)
        raise error
