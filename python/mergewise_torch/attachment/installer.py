# SPDX-License-Identifier: Apache-2.0
"""Defines the state machine that keeps a setup of buckets and a compressor in the DDP that trains a model.

    DETACHED --forward--> CONFIRMING --step--> SWAPPING --forward--> REBUILDING --step--> RUNNING

A new DDP or a new call leads back to CONFIRMING. A phase is left out if it has nothing to do, and a failure on any rank
leads all of them to RUNNING without compression. A forward pass changes only this rank and waits for no other, because
one rank may make it alone. The ranks agree in a step, where DDP waits for all of them anyway.
"""

from __future__ import annotations

import enum
import weakref
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, output, reduced, reducer_internals
from mergewise_torch.attachment import support
from mergewise_torch.attachment.checkpoint import Saved
from mergewise_torch.attachment.confirmation import Confirmation, StepWatch
from mergewise_torch.attachment.guard import Guard
from mergewise_torch.attachment.policy import Policy
from mergewise_torch.attachment.setup import Compress, Setup
from mergewise_torch.ranks import agreement
from mergewise_torch.reducer_internals import SpareReducer

if TYPE_CHECKING:
    from mergewise_torch.attachment.attachment import Attachment


class Phase(enum.Enum):
    DETACHED = enum.auto()  # No DDP has the setup.
    CONFIRMING = enum.auto()  # This rank has prepared the setup, and the ranks vote on it in the next step.
    SWAPPING = enum.auto()  # All ranks have built a reducer for the setup, which the next forward pass puts in place.
    REBUILDING = enum.auto()  # That reducer learns the ready order, and the ranks rebuild its buckets in a step.
    RUNNING = enum.auto()


@dataclass
class _Reducer:
    """What one DDP's reducer has of ours."""

    own_buckets: dict[str, Any]
    caps: list[float]
    guard: Guard | None = None
    group: Callable[[], dist.ProcessGroup | None] = lambda: None  # that the setup was made for
    left_at: object = None  # the model's steps and hook when another DDP took over, if this one was running


@dataclass
class _Change:
    """The installation that is under way. Without a policy, the setup is following the model into another DDP."""

    confirmation: Confirmation
    policy: Policy | None
    has_resumed: bool
    watch: StepWatch | None = None
    is_confirmed: bool | None = None  # It is None until the votes of this step are counted.
    spare: SpareReducer | None = None
    guard: Guard | None = None  # of the spare reducer


class Installer:
    """Puts a setup into the current DDP of an attachment, on all ranks or on none."""

    def __init__(self, attachment: Attachment) -> None:
        self.phase = Phase.DETACHED
        self.wanted = Setup()  # Each new DDP gets this.
        self.running = Setup()  # The current DDP has this, or is getting it.
        self._attachment = attachment
        self._calls = attachment.calls
        self._compressor = attachment.compressor
        self._traffic = attachment.traffic
        self.reducer = _Reducer({}, [])  # of the current DDP
        self._reducers: weakref.WeakKeyDictionary[DistributedDataParallel, _Reducer] = weakref.WeakKeyDictionary()
        self.change: _Change | None = None
        self.rebuild_watch: StepWatch | None = None  # It outlasts its change if a new call ends that early.
        self._searches = False  # whether the setup is that of tune()

    @property
    def compresses(self) -> bool:
        state = self._compressor.state
        in_ddp = self.running.compress and state and state.steps >= state.start and not self._compressor.failure
        return bool(in_ddp and not (self.change and self.change.is_confirmed is False))

    def knows(self, ddp: DistributedDataParallel) -> bool:
        return ddp in self._reducers

    # The events of the current DDP

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        if self.rebuild_watch is not None:
            self.rebuild_watch.before_forward(ddp)
        if (change := self.change) is not None:
            change.confirmation.is_idle = False
            if change.watch is not None:
                change.watch.before_forward(ddp)

    def before_joined_pass(self) -> None:
        if self.phase is Phase.CONFIRMING and self.change is not None:
            self.change.confirmation.cast()

    def after_joined_step(self, ddp: DistributedDataParallel) -> None:
        if self.change is not None and self.change.watch is not None:
            self._after_step(ddp)
        else:
            self._rebuild(ddp)

    def _after_step(self, ddp: DistributedDataParallel) -> None:
        self._rebuild(ddp)  # Its collective comes first, whichever of two watches ends the step first.
        if self.phase is Phase.CONFIRMING and (change := self.change) is not None:
            if not self._confirm():
                change.is_confirmed = None
            elif self._needs_reducer():
                self._build_reducer(ddp, change)

    def on_ddp_deleted(self) -> None:
        self._close_rebuild_watch()
        if (change := self.change) is not None and change.confirmation.problem:
            self._reject(change, change.confirmation.problem, change.confirmation.is_first)
        self._leave_wrapper()

    # The transitions

    def install(
        self, ddp: DistributedDataParallel, setup: Setup, policy: Policy | None, saved: Saved | None = None
    ) -> None:
        """Prepares this rank for a setup, and tells the policy once the ranks have confirmed it or not.

        The residuals carry over, unless `saved` replaces them.
        """
        self._end_change()
        if self.wanted.defer is not None and policy is not None and policy.request.defer is None:
            self._calls.warn_once(f"{policy.name} replaces the call of defer_updates, so no update is deferred.")
        if not (keeps_deferring := self._has_deferring(setup)):
            self._stop_deferring()
        self.wanted = self.running = setup
        self.reducer.group, problem = weakref.ref(ddp.process_group), ""
        if policy is not None:
            self._searches = policy.request.searches
        needs_vote = bool(setup.compress or (setup.defer and not keeps_deferring) or self._needs_reducer())
        try:
            with reduced.as_constructed(ddp):
                if needs_vote:
                    support.check_ddp(ddp, setup.compress, self.reducer.guard is not None)
                self._prepare(ddp, setup, saved)
        except Exception as error:
            problem = agreement.problem_of(error)
        if needs_vote:
            confirmation = Confirmation(ddp, repr(self.running.caps), problem)
            self._await_votes(ddp, _Change(confirmation, policy, saved is not None))
        elif policy is not None:
            should_log = ddp.process_group.rank() == 0
            policy.not_confirmed(problem, should_log) if problem else policy.confirmed(should_log)
        self._calls.refresh()

    def _prepare(self, ddp: DistributedDataParallel, setup: Setup, saved: Saved | None) -> None:
        if setup.defer is not None:
            if self._attachment.is_compiled and setup.defer.has_hook:
                raise support.Unsupported(support.COMPILED)
            caps = setup.defer.caps_for(ddp, self._attachment.model(), self.reducer.guard is not None)
            self.wanted = self.running = replace(setup, caps=caps)
        if setup.compress is not None and self.reducer.guard is None:
            guard = Guard(ddp, self._traffic, None, internals.is_learning_graph(ddp))
            reducer_internals.register_unlisted_hook(ddp, *guard.comm_hook)
            self._note_reducer(ddp, self.reducer.caps, guard)
        if saved is None:
            self._compressor.move_to(ddp, setup)
        else:
            self._compressor.restore(ddp, setup, saved.state["compression"] or {"hook": None, "owed": {}})
            self._traffic.restore(saved.counters)
        if self._compressor.hook is not None:
            self._compressor.hook.wrappers.pin(ddp, setup.caps if self._needs_reducer() else None)

    def _await_votes(self, ddp: DistributedDataParallel, change: _Change) -> None:
        self.phase, self.change, guard = Phase.CONFIRMING, change, self.reducer.guard
        if guard is not None:
            guard.hook, guard.confirm = self._compressor.hook, self._confirm
        # Our hook alone sees too little if another reducer is due, or if it must vote before its first bucket.
        if guard is None or self._needs_reducer() or ddp.find_unused_parameters:
            try:
                change.watch = StepWatch(ddp, self._cast, self._after_step)
            except Exception as error:
                change.confirmation.problem = change.confirmation.problem or agreement.problem_of(error)
                if guard is None:
                    change.confirmation.cast()
                    self._reject(change, change.confirmation.problem, ddp.process_group.rank() == 0)

    def _cast(self) -> None:
        if self.change is not None and self.change.is_confirmed is None:
            self.change.confirmation.cast()

    def _confirm(self) -> bool:
        """Returns whether all ranks use the setup in this step. It waits until they have begun the backward pass."""
        change = self.change
        if change is None or change.is_confirmed is not None:
            return change is not None and bool(change.is_confirmed)
        try:
            confirmed = change.is_confirmed = change.confirmation.count(self._attachment.device)
        except agreement.Disagreement as error:
            self._reject(change, str(error), error.should_log)
            return False
        if confirmed and change.policy is not None:
            change.policy.confirmed(change.confirmation.is_first)
        if confirmed and not self._needs_reducer():
            self._end_change()
        self._calls.refresh()
        if change.watch is None:
            change.is_confirmed = None
        return confirmed

    def _needs_reducer(self) -> bool:
        """Without a compressor our hook sends as DDP does, so it is only in the way of a search."""
        has_needless_hook = self.reducer.guard is not None and self.running.compress is None and self._searches
        lacks_hook = self.running.defer and self.running.defer.has_hook and not self._has_deferring(self.running)
        return self.running.caps != self.reducer.caps or has_needless_hook or bool(lacks_hook)

    def _has_deferring(self, setup: Setup) -> bool:
        guard = self.reducer.guard
        return setup.defer is not None and guard is not None and guard.deferring in setup.defer.hooks

    def _stop_deferring(self) -> None:
        if self.reducer.guard is not None:
            self.reducer.guard.stop_deferring()

    def _build_reducer(self, ddp: DistributedDataParallel, change: _Change) -> None:
        """All ranks have just ended the same step, so they can vote with a collective."""
        setup, problem = self.running, ""
        try:
            if setup.compress:
                change.guard = Guard(ddp, self._traffic, self._compressor.hook, ddp.static_graph)
            if setup.defer is not None and setup.defer.has_hook:
                deferring = setup.defer.connect(ddp)  # It begins with a collective, which no rank may miss.
                change.guard = Guard(ddp, self._traffic, None, False)
                change.guard.deferring = deferring
            change.spare = SpareReducer(
                ddp, setup.caps or self.reducer.own_buckets, change.guard.comm_hook if change.guard else None
            )
        except Exception as error:
            problem = agreement.problem_of(error)
        try:
            agreement.agree(agreement.Vote(problem=problem), ddp.process_group, self._attachment.device)
        except agreement.Disagreement as error:
            return self._reject(change, str(error), error.should_log)
        self.phase = Phase.SWAPPING

    def swap(self, ddp: DistributedDataParallel) -> None:
        change = self.change
        assert change is not None and change.spare is not None
        change.spare.forget_used(ddp)
        change.spare.keep(ddp)
        self._note_reducer(ddp, self.running.caps, change.guard)
        if (hook := self._compressor.hook) is not None and hook.state is not None:
            hook.wrappers.pin(ddp)
            hook.state.keep_buckets()
        # DDP would rebuild in a forward pass, with a collective that plain DDP does not have there.
        self._close_rebuild_watch()
        self.phase, self.rebuild_watch, change.watch = Phase.REBUILDING, change.watch, None
        assert self.rebuild_watch is not None
        self.rebuild_watch.call_only(self._rebuild)

    def _rebuild(self, ddp: DistributedDataParallel) -> None:
        if self.rebuild_watch is not None and reducer_internals.rebuild_buckets(ddp):
            self._close_rebuild_watch()
            if self.phase is Phase.REBUILDING:
                self._end_change()

    def _close_rebuild_watch(self) -> None:
        watch, self.rebuild_watch = self.rebuild_watch, None
        if watch is not None:
            watch.close()

    def adopt(self, ddp: DistributedDataParallel, setup: Setup, guard: Guard | None) -> None:
        """Notes that a search has given the current DDP a reducer with this setup."""
        self.wanted = self.running = setup
        self._note_reducer(ddp, setup.caps, guard)

    def renew(self, compress: Compress) -> None:
        """Makes the hook again in the next forward pass, since the training has another scaler or process group."""
        self.phase = Phase.DETACHED
        if str(self.wanted.compress) == str(compress):
            self.wanted = replace(self.wanted, compress=compress)

    def _reject(self, change: _Change, reason: str, should_log: bool) -> None:
        """The DDP keeps its reducer, and a later DDP gets the wanted setup again."""
        self._end_change()
        self.running = Setup(self.reducer.caps)
        if change.has_resumed and not change.is_confirmed:
            self._compressor.discard()
        if change.policy is None:
            return self.give_up(reason, should_log)
        self.stop_compressing()
        change.policy.not_confirmed(reason, should_log)

    def _end_change(self) -> None:
        change, self.change, self.phase = self.change, None, Phase.RUNNING
        if self.reducer.guard is not None:
            self.reducer.guard.confirm = None
        if change is not None and change.watch is not None:
            change.watch.close()
        if change is not None and change.spare is not None:
            change.spare.drop()

    def leave_for(self, ddp: DistributedDataParallel) -> Policy | None:
        """Leaves the current DDP. Returns the call that is still waiting for its confirmation, if there is one."""
        policy = self.change.policy if self.change is not None and not self.change.is_confirmed else None
        is_settled = self.phase is Phase.RUNNING and self.running == self.wanted
        self.reducer.left_at = self._position() if is_settled else None
        self._leave_wrapper()
        if ddp is not self._attachment.ddp():
            self._close_rebuild_watch()
        if ddp not in self._reducers:
            self._reducers[ddp] = _Reducer(reducer_internals.bucket_settings(ddp), [])
        self.reducer = self._reducers[ddp]
        return policy

    def enter(self, ddp: DistributedDataParallel, policy: Policy | None) -> None:
        """Gives the wanted setup to the DDP that has just become the current one."""
        if self.reducer.left_at != self._position():
            return self.install(ddp, self.wanted, policy)
        # Only forward passes were made in between, perhaps by this rank alone, so the others may expect no vote.
        self.phase, self.running = Phase.RUNNING, self.wanted
        if self._compressor.hook is not None:
            self._compressor.hook.wrappers.pin(ddp)

    def _position(self) -> object:
        return self._traffic.counters.steps, self.wanted, weakref.ref(self._compressor.hook or self)

    def _leave_wrapper(self) -> None:
        self._end_change()
        self.phase = Phase.DETACHED
        if self._calls.current is not None:
            self._calls.current.leave_wrapper()

    def leave_group(self, ddp: DistributedDataParallel) -> None:
        """The compressor, an open vote and a spare reducer all belong to the ranks of the DDP's earlier group."""
        self._end_change()
        self._close_rebuild_watch()
        self.reducer.group, self._attachment.ranks = weakref.ref(ddp.process_group), ddp.process_group.size()
        if self.running != Setup(self.reducer.caps):
            self.running = Setup(self.reducer.caps)
            self.give_up(support.NEW_GROUP, ddp.process_group.rank() == 0)

    def _note_reducer(self, ddp: DistributedDataParallel, caps: list[float], guard: Guard | None) -> None:
        reducer, reference = self._reducers[ddp], weakref.ref(ddp)
        reducer.caps, reducer.guard = caps, guard
        reducer_internals.before_comm_hook(ddp, (lambda: self._yield_to_hook(reference())) if guard else None)

    def _yield_to_hook(self, ddp: DistributedDataParallel | None) -> None:
        """A reducer takes one hook, so the DDP needs another before the user can register theirs."""
        assert ddp is not None
        if (guard := self._reducers[ddp].guard) is not None:
            guard.stop_deferring()
        SpareReducer(ddp, self._reducers[ddp].own_buckets).keep(ddp)
        if ddp is self._attachment.ddp():
            self._end_change()
            self._close_rebuild_watch()
            self.running = Setup()
            self.give_up("DDP got a communication hook of yours", ddp.process_group.rank() == 0)
        self._note_reducer(ddp, [], None)

    def give_up(self, reason: str, should_log: bool) -> None:
        self.stop_compressing()
        if self.wanted and should_log:
            loss = "is no longer compressed" if self.wanted.compress else "continues with DDP's own buckets"
            loss = "no longer defers its updates" if self.wanted.defer else loss
            output.warn(f"the training {loss}: {reason}.")

    def stop_compressing(self) -> None:
        self.running = replace(self.running, compress=None, defer=None)
        self._stop_deferring()
        self._compressor.use(None)
        self._calls.refresh()
