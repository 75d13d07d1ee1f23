# SPDX-License-Identifier: Apache-2.0
"""Takes the calls for one model. Each takes effect in the next step, on all ranks or on none.

A rank signs in at the store once it has made a call and the model has a wrapper. So at a forward pass the others know
that it will come, however late it is. They wait only for a rank that has not signed in, and only until a deadline. A
model without a wrapper takes part in no vote, since the other ranks may not have it.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import weakref
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, output
from mergewise_torch.attachment import checkpoint, support
from mergewise_torch.attachment.checkpoint import Saved, Source
from mergewise_torch.attachment.confirmation import Voters
from mergewise_torch.attachment.policy import Policy
from mergewise_torch.attachment.setup import Request
from mergewise_torch.compressing.state_dict import write
from mergewise_torch.errors import BucketError, MergewiseError
from mergewise_torch.global_hooks import OPTIMIZER_STEPS
from mergewise_torch.ranks import agreement
from mergewise_torch.ranks.attempt import current_attempt
from mergewise_torch.tuning_result import Tuning

if TYPE_CHECKING:
    from mergewise_torch.attachment.attachment import Attachment

REPLACED = "A later call replaced this one."
CALLS_DIFFER = "the ranks called it with different arguments, or have different releases of mergewise"
# A rank whose model has no wrapper yet is waited for during this share of the group's timeout. Its call may be for
# another model, and then its all-reduce must not time out.
TIMEOUT_SHARE = 0.9
Arguments = tuple[type[Policy], Request, Source | None, str, Tuning]  # of Calls.call()

_forks = 0  # of this process, while it had no process group


def _note_fork() -> None:
    global _forks
    _forks += not (dist.is_available() and dist.is_initialized())


os.register_at_fork(before=_note_fork)


@dataclass
class _Pending:
    """A call that has not reached a step yet."""

    policy: Policy
    source: Source | None
    problem: str  # why this rank cannot follow it
    # A model's first search changes nothing at first, and finds out by itself whether all ranks take part.
    needs_all: bool
    vote: agreement.Vote | None = None
    ballots: dict[Voters, agreement.Ballot] = field(default_factory=dict)
    saved: Saved | None = None

    def own_vote(self) -> agreement.Vote:
        """Reads the checkpoint the first time."""
        if self.vote is None or self.vote.rank != dist.get_rank():
            offer = {"position": "", "unreadable": ""}
            if self.source is not None:
                try:
                    self.saved = Saved.read(self.source, dist.get_rank(), self.policy.request)
                    offer["position"] = self.saved.position
                except Exception as error:
                    offer["unreadable"] = agreement.problem_of(error)
            self.vote = agreement.Vote({"call": f"{self.policy.request}, {self.source is None}"}, self.problem, offer)
        return self.vote


class Calls:
    def __init__(self, attachment: Attachment) -> None:
        self.current: Policy | None = None  # the call that is in effect
        self.pending: list[_Pending] = []
        self.attachment = attachment
        self._latest: Policy | None = None
        self._results: list[Tuning] = []
        self._voters: set[Voters] = set()  # of each wrapper that the model has had
        self._warned: set[str] = set()
        self._layers: list[weakref.ref[torch.nn.Module]] = []
        self._has_scanned_again = self._logs_at_exit = False
        self._forks = _forks

    @property
    def latest(self) -> Policy | None:
        """The call that is about to take effect, or else the one that is in effect or has ended last."""
        if self.pending and not (self.pending[-1].policy.done and self.current is not None):
            return self.pending[-1].policy
        return self.current or self._latest

    def warn_once(self, text: str) -> None:
        if own_rank() == 0 and text not in self._warned:
            output.warn(text)
        self._warned.add(text)

    def call(
        self,
        kind: type[Policy],
        request: Request,
        source: Source | None,
        problem: str = "",
        tuning: Tuning | None = None,
    ) -> Tuning:
        latest = self.latest
        if latest is not None and latest.request.arguments == request.arguments and not problem:
            tuning = latest.tuning
            if source is None and (latest.outcome is not None or not latest.done):
                self._rebind(latest, request)
                return tuning
        else:
            self._results.append(tuning := tuning or Tuning())
            tuning._calls = self  # type: ignore[attr-defined]
        self._latest = policy = kind(self.attachment, tuning, request, source)
        self.pending.append(_Pending(policy, source, problem, bool(latest or source or not request.searches)))
        self.refresh()
        try:
            self._wait_for_a_step(policy, problem)
        except Exception as error:
            self.end_latest(error)
        return tuning

    def _rebind(self, policy: Policy, request: Request) -> None:
        """Takes the scaler and the process group of a later call whose other arguments are equal."""
        old, new = policy.request.compress, request.compress
        if old and new and (new.scaler is not old.scaler or new.group is not old.group):
            policy.request = replace(policy.request, compress=new)
            self.attachment.installer.renew(new)

    def _wait_for_a_step(self, policy: Policy, problem: str) -> None:
        model = self.attachment.model()
        assert model is not None
        self._layers = [weakref.ref(module) for module in model.modules()]
        support.check_torch()
        self.sign_in()
        if problem:
            if self._owes_a_vote():
                self.attachment.watch(policy.takes_fsdp2)
            raise BucketError(problem)
        for module in model.modules():
            support.check_wrapper(module, policy.takes_fsdp2)
        self._has_scanned_again, self._logs_at_exit, self._forks = False, own_rank() == 0, _forks
        atexit.unregister(self._at_exit)
        atexit.register(self._at_exit)
        if not (policy.request.searches and self.attachment.finder.has_ddp):
            OPTIMIZER_STEPS.add(self._on_optimizer_step)
        self.attachment.watch(policy.takes_fsdp2)

    def depart(self) -> list[Arguments]:
        """Returns the pending calls for a new process, which then tells what has become of them."""
        self._logs_at_exit = False
        return [
            (type(call.policy), call.policy.request, call.source, call.problem, call.policy.tuning)
            for call in self.pending
        ]

    def sign_in(self, *of_wrappers: Voters) -> None:
        """Reads the checkpoints of the pending calls, and tells the ranks of these and all earlier wrappers."""
        self._voters.update(of_wrappers)
        calls = [call for call in self.pending if call.needs_all and dist.is_initialized()]
        for call in calls:
            vote = call.own_vote()
            for voters in self._voters:
                if voters not in call.ballots or not call.ballots[voters].is_current:
                    call.ballots[voters] = agreement.Ballot(("call", voters), vote)
        if calls:
            current_attempt().promise(self, is_open=not self._voters)

    def _owes_a_vote(self) -> bool:
        """Whether a call has failed on this rank, and the others must still learn that."""
        return any(call.problem and call.needs_all and not call.ballots for call in self.pending)

    def take_effect(
        self, voters: Voters, group: dist.ProcessGroup, device: torch.device, ddp: DistributedDataParallel | None
    ) -> None:
        """Applies the pending calls in their order, as a rank does that has made a forward pass between them."""
        self.sign_in(voters)
        calls, self.pending, is_first = self.pending, [], dist.get_rank() == voters.members[0]
        OPTIMIZER_STEPS.remove(self._on_optimizer_step)
        self._logs_at_exit = own_rank() == 0
        for call in calls:
            policy, earlier = call.policy, self.current
            has_earlier = earlier is not None and (self.attachment.is_in_use or not earlier.done)
            try:
                if policy.done:
                    continue
                saved = self._agree(call, voters, group, device, has_earlier)
                if isinstance(saved, Saved) and ddp is not None:
                    saved = self._fitting(saved, ddp.module)
                self._start(policy, saved, ddp, is_first)
            except agreement.Disagreement as error:
                policy.rejected(_reason_of(error, "make the same call on all of them"), error.should_log, has_earlier)
            except support.Unsupported as error:
                policy.rejected(str(error), is_first, True) if has_earlier else policy.declined(str(error), is_first)
            else:
                self.current = policy
                if earlier is not None and not earlier.done:
                    earlier.end(REPLACED)
        self.refresh()

    def _agree(
        self, call: _Pending, voters: Voters, group: dist.ProcessGroup, device: torch.device, has_earlier: bool
    ) -> Saved | MergewiseError | None:
        """Raises a Disagreement unless all ranks have made the call. Returns its checkpoint, or why none can resume."""
        try:
            votes = (
                []
                if not call.needs_all
                else call.ballots[voters].count(
                    voters.members,
                    agreement.deadline_for(group, device),
                    seconds_if_promised=TIMEOUT_SHARE * internals.timeout_of(group, device),
                )
            )
        except agreement.Disagreement as error:
            if has_earlier or not call.policy.request.searches:
                raise
            return BucketError(_reason_of(error, "pass resume= on all of them")) if call.source else None
        if unreadable := next(filter(None, (vote.offer["unreadable"] for vote in votes)), ""):
            return BucketError(unreadable)
        if len({vote.offer["position"] for vote in votes}) > 1:
            return BucketError("the ranks' files were saved at different steps")
        return call.saved

    def _fitting(self, saved: Saved, module: torch.nn.Module) -> Saved | MergewiseError:
        try:
            saved.check_job(self._job_of(module))
        except BucketError as error:
            return error
        return saved

    def _job_of(self, module: torch.nn.Module) -> dict[str, object]:
        return checkpoint.job_of(module, self.attachment.ranks, self.attachment.reduced_ids)

    def _start(
        self,
        policy: Policy,
        saved: Saved | MergewiseError | None,
        ddp: DistributedDataParallel | None,
        should_log: bool,
    ) -> None:
        policy.source = None
        if ddp is None:
            return policy.take_effect_in_fsdp(saved, should_log)
        if self.current is not None:
            self.current.leave_wrapper()
        policy.take_effect(ddp, saved, should_log)

    def end_latest(self, error: Exception) -> None:
        if (latest := self.latest) is not None and not latest.done:
            report = latest.declined if isinstance(error, support.Unsupported) else latest.failed
            report(agreement.problem_of(error), own_rank() == 0)

    def _on_optimizer_step(self, optimizer: torch.optim.Optimizer, *_: object) -> None:
        """Detects a model that is trained without DDP. It is called only until a DDP has been found, or has run."""
        attachment, model, latest = self.attachment, self.attachment.model(), self.latest
        assert latest is not None
        if model is None:
            if any(next(layer.parameters(), None) is not None for one in self._layers if (layer := one()) is not None):
                return latest.end(
                    f"{latest.name} has no effect: the model's layers were moved into another module, so "
                    "make the call on that one.",
                    warns=own_rank() == 0,
                )
            return latest.end("The model was deleted before it was trained.")
        try:
            if not self._has_scanned_again and not attachment.finder.has_ddp:
                self._has_scanned_again = True
                attachment.finder.scan()  # DeepSpeed wraps a model without registering it.
            if attachment.finder.has_ddp and latest.request.searches:
                return OPTIMIZER_STEPS.remove(self._on_optimizer_step)
            for module in model.modules():
                support.check_wrapper(module, latest.takes_fsdp2)
            ours = set(model.parameters())
            stepped = [
                parameter for group in optimizer.param_groups for parameter in group["params"] if parameter in ours
            ]
            if stepped and not latest.done:
                latest.stepped_without_wrapper(stepped, own_rank() == 0)
        except Exception as error:
            self.end_latest(error)

    def refresh(self) -> None:
        """Writes what runs into every object that a call has returned."""
        attachment, current, latest = self.attachment, self.current, self.latest
        for policy in filter(None, (current, latest)):
            policy.tuning.done, policy.tuning.text = policy.done, policy.text
        in_trial = current is not None and not current.done and attachment.compressor.hook is not None
        # Under torch.compile, DDP would also split the graph by such a list, and the buckets would not be the same.
        is_compiled = attachment.is_compiled or bool(current and current.outcome and current.outcome.compiled)
        caps = [] if is_compiled else attachment.installer.running.caps
        for tuning in self._results:
            tuning.compressed = attachment.compresses or (in_trial and attachment.traffic.was_lossy)
            tuning.buckets = {"bucket_cap_mb_list": list(caps)} if caps else {}
        if latest is not None and (latest.done or latest.text):
            OPTIMIZER_STEPS.remove(self._on_optimizer_step)
        if latest is not None and latest.done:
            atexit.unregister(self._at_exit)
            if not self._owes_a_vote():
                attachment.finder.stop_if_idle()

    def save(self, directory: Path) -> None:
        write(checkpoint.file_in(directory, own_rank()), self._state()[0])

    def state_dict(self, tuning: Tuning) -> checkpoint.State:
        state, request = self._state()
        return checkpoint.as_state_dict(state, own_rank(), tuning, request.is_portable)

    def load_state_dict(self, tuning: Tuning, state: Mapping[str, Any]) -> None:
        latest = self.latest
        assert latest is not None
        self.call(type(latest), replace(latest.request, steps_before=0), checkpoint.in_state_dict(state, tuning))

    def _state(self) -> tuple[checkpoint.State, Request]:
        attachment, latest = self.attachment, self.latest
        assert latest is not None
        request = latest.request
        resuming = next((call for call in reversed(self.pending) if call.policy.source is not None), None)
        if resuming is not None and resuming.source is not None:  # No step has used that checkpoint yet.
            with contextlib.suppress(BucketError):
                state = (resuming.saved or Saved.read(resuming.source, own_rank(), resuming.policy.request)).state
                if resuming.policy is not latest:  # Its residuals and counters stay, and its verdict goes.
                    state = {**state, "question": request.question, "steps": 0, "verdict": None}
                return state, request
        module, progress = attachment.module(), attachment.replicas.progress
        return {
            "schema": checkpoint.SCHEMA,
            "job": None if module is None else self._job_of(module),
            "question": request.question,
            "steps": latest.steps,
            "verdict": latest.outcome and asdict(latest.outcome),
            "counters": asdict(attachment.traffic.counters),
            "compression": None if resuming else attachment.compressor.state_dict(module),
            "replicas": progress and asdict(progress),
            "world": dist.get_world_size() if dist.is_initialized() else 1,
        }, request

    def _at_exit(self) -> None:
        if self.current is not None:
            self.current.leave_wrapper()
        latest = self.latest
        # A process that has forked before it had a process group may have left the training to its children.
        has_forked = self.pending and self._forks != _forks
        if self._logs_at_exit and not has_forked and latest and not latest.done and (text := latest.unfinished_text()):
            output.info(text)


def _reason_of(error: agreement.Disagreement, if_absent: str) -> str:
    if isinstance(error, agreement.RanksDiffer):
        return CALLS_DIFFER
    return f"{error}: {if_absent}" if isinstance(error, agreement.RankAbsent) else str(error)


def own_rank() -> int:
    """Returns this process's rank. Before the process group exists, it reads the launcher's environment variables."""
    if dist.is_available() and dist.is_initialized():
        return dist.get_rank()
    named = (os.environ.get(name, "") for name in ("RANK", "SLURM_PROCID", "OMPI_COMM_WORLD_RANK", "LOCAL_RANK"))
    return next((int(value) for value in named if value.isdecimal()), 0)
