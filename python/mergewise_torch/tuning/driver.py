# SPDX-License-Identifier: Apache-2.0
"""Runs the search of tune() on one DDP as a state machine, and ends it in the same way on all ranks.

    two steps --> participation check --> sync --> steps --> sync --> ... --> outcome

The search yields a schedule of training steps. It resumes at a sync point, which is the end of the last step's backward
pass. Only there are all ranks known to be at the same point, so the search communicates nowhere else. It ends in one of
three ways:

- It has an outcome, which all ranks have confirmed.
- It fails. A rank that fails between sync points still follows the schedule, and reports at the next one.
- It declines because of something that the training does on all ranks, such as join(). This needs no communication.
"""

import contextlib
from collections import deque
from dataclasses import replace
from typing import Protocol

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals
from mergewise_torch.attachment import support
from mergewise_torch.attachment.attachment import Attachment
from mergewise_torch.attachment.confirmation import Voters
from mergewise_torch.attachment.guard import Guard
from mergewise_torch.attachment.setup import Outcome, Request
from mergewise_torch.ranks import agreement
from mergewise_torch.ranks.group import SearchFailed, TrainingRanks
from mergewise_torch.search.model_info import DdpModelInfo
from mergewise_torch.tuning.compressed import CompressedSearch
from mergewise_torch.tuning.search import Search, min_steps
from mergewise_torch.tuning.step_hooks import Step, StepHooks


class Report(Protocol):
    """Follows the search. One of the last three methods is called, after the hooks are removed. One rank should log."""

    def began(self, request: Request, should_log: bool) -> None: ...

    def found(self, ddp: DistributedDataParallel, outcome: Outcome, guard: Guard | None, should_log: bool) -> None: ...

    def declined(self, reason: str, should_log: bool) -> None: ...

    def failed(self, reason: str, should_log: bool) -> None: ...


class Driver:
    def __init__(self, request: Request, report: Report, attachment: Attachment) -> None:
        self.steps_made = 0
        self._attachment, self._request, self._report = attachment, request, report
        # An entry is True if that step uses the spare reducer. The first step tests this rank's hooks, and the second
        # one carries the participation check.
        self._schedule = deque([False, False])
        self._steps: list[Step] = []
        self._failure = ""
        self._should_log = self._has_ended = False
        self._topic: object = None
        self._ballot: agreement.Ballot | None = None
        self._step_hooks: StepHooks | None = None
        self._search: Search | None = None

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        try:
            if self._step_hooks is None and not self._has_ended:
                self._begin(ddp)
            if self._step_hooks is not None and not self._has_ended:
                self._step_hooks.before_forward(ddp)
        except support.Unsupported as error:
            self.decline(str(error))
        except Exception as error:
            self.note(error)
        if self._failure and self._ballot is None:
            self._fail(self._failure)

    def _begin(self, ddp: DistributedDataParallel) -> None:
        request, self._group = self._request, ddp.process_group
        self._members, self._should_log = internals.members_of(self._group), self._group.rank() == 0
        self._topic = "search", Voters.of(ddp)
        support.check_ddp(ddp, request.compress)
        support.check_step(ddp)
        if request.steps < (needed := min_steps(request, ddp.static_graph)):
            raise support.Unsupported(f"steps={request.steps} is too few, expected {needed} or more")
        self._hooks = internals.comm_hooks_of(ddp)
        info = DdpModelInfo(
            ddp.module,
            {
                **internals.live_caps(ddp),
                "static_graph": bool(ddp.static_graph),
                "find_unused_parameters": bool(ddp.find_unused_parameters),
                "gradient_as_bucket_view": bool(ddp.gradient_as_bucket_view),
            },
        )
        self._info, info.compiled = info, self._attachment.is_compiled
        self._ranks = TrainingRanks(self._group, info.devices[0])
        self._step_hooks = StepHooks(ddp, info, self)
        arguments = ddp, info, self._step_hooks, self._ranks, request
        self._search = CompressedSearch(*arguments, self._attachment) if request.compress else Search(*arguments)
        self._report.began(request, self._should_log)

    def before_pass(self, ddp: DistributedDataParallel) -> bool:
        try:
            self._check_unchanged(ddp)
        except support.Unsupported as error:
            self.decline(str(error))
            return False
        except Exception as error:
            self.note(error)
        return self._schedule[0]

    def _check_unchanged(self, ddp: DistributedDataParallel) -> None:
        if self._info.gpus and torch.cuda.is_current_stream_capturing():
            raise support.Unsupported("the step is being captured in a CUDA graph")
        if ddp.process_group is not self._group:
            raise support.Unsupported("DDP got another process group during the search")
        if len(internals.comm_hooks_of(ddp)) != len(self._hooks):
            raise support.Unsupported("DDP got a communication hook during the search")
        # A step's second forward pass finds the spare reducer in the DDP.
        spare = self._step_hooks.spare if self._step_hooks else None
        support.check_step(ddp, has_our_hook=spare is not None and spare.is_in_use)

    def after_step(self, ddp: DistributedDataParallel, step: Step) -> None:
        self.steps_made += 1
        self._steps.append(step)
        self._schedule.popleft()
        self._attachment.traffic.release(has_reduced=True)
        self._attachment.calls.refresh()
        if self.steps_made == 1 and not self._failure:
            self._sign_in()
        if self._schedule:
            return
        try:
            if self.steps_made == 2:
                self._check_participation()
            self._synchronize(ddp)
        except Exception as error:
            self._fail(agreement.problem_of(error))
        except BaseException:  # A KeyboardInterrupt, for example, propagates after the cleanup.
            self.leave()
            raise

    def _sign_in(self) -> None:
        self._ballot = agreement.Ballot(self._topic, agreement.Vote({"the search": str(self._request)}))

    def _check_participation(self) -> None:
        """Checks that all ranks have called tune(), before the search sends anything on the process group.

        No rank can finish the second step's all-reduce before all have ended the first step, so none has to wait here.
        """
        assert self._ballot is not None
        if self._info.gpus:
            torch.cuda.current_stream().synchronize()  # Until then the all-reduce is only enqueued.
        try:
            self._ballot.count(self._members, 0)
        except agreement.Disagreement as error:
            self._should_log = error.should_log
            if isinstance(error, agreement.RankAbsent):
                raise SearchFailed(
                    f"rank {error.rank} does not take part: call tune() on all ranks, before the same step"
                ) from None
            differ = isinstance(error, agreement.RanksDiffer)
            raise SearchFailed(f"{error}, expected the same on all" if differ else str(error)) from None

    def _synchronize(self, ddp: DistributedDataParallel) -> None:
        search = self._search
        assert search is not None
        steps, self._steps = self._steps, []
        try:
            if failure := self._failure or self._attachment.compressor.failure:
                self._ranks.fail(failure)
            decision = search.advance(steps)
        except SearchFailed:
            raise
        except Exception as error:
            self._ranks.fail(agreement.problem_of(error))
        # The text may differ between the ranks, since it names options such as the seed.
        self._ranks.close(repr(replace(decision, text="") if isinstance(decision, Outcome) else decision))
        if isinstance(decision, Outcome):
            self.leave(keep_spare=bool(decision.buckets))
            self._report.found(ddp, decision, search.guard if decision.compressed else None, self._should_log)
        else:
            self._schedule.extend(decision)

    def note(self, error: Exception) -> None:
        self._failure = self._failure or agreement.problem_of(error)

    def decline(self, reason: str) -> None:
        if not self._has_ended:
            self.leave(f"rank {dist.get_rank()} declined, since {reason}")
            self._report.declined(reason, self._should_log)

    def _fail(self, reason: str) -> None:
        if not self._has_ended:
            self.leave(reason)
            self._report.failed(reason, self._should_log)

    def leave(self, reason: str = "", keep_spare: bool = False) -> None:
        """Removes the search's hooks from the DDP. It sends nothing on the process group."""
        self._has_ended, step_hooks, search = True, self._step_hooks, self._search
        self._step_hooks = self._search = None
        if step_hooks is not None:
            step_hooks.close(keep_spare)
            if not keep_spare:
                self._attachment.compressor.use(None)
        if search is not None:
            with contextlib.suppress(ValueError):  # It is running, and has caused this call.
                search.close()
        if reason and self._ballot is None:
            self._ballot = agreement.Ballot(self._topic, agreement.Vote(problem=reason))
