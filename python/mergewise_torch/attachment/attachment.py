# SPDX-License-Identifier: Apache-2.0
"""Follows a model into each DDP that trains it, and passes that DDP's events on to the calls and the installer."""

from __future__ import annotations

import contextlib
import functools
import weakref
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, output, reduced, reducer_internals
from mergewise_torch.attachment import spawning, support
from mergewise_torch.attachment.calls import Arguments, Calls, own_rank
from mergewise_torch.attachment.compressor import Compressor
from mergewise_torch.attachment.confirmation import Confirmation, Voters
from mergewise_torch.attachment.finder import WrapperFinder
from mergewise_torch.attachment.installer import Installer, Phase
from mergewise_torch.attachment.replicas import Replicas
from mergewise_torch.attachment.setup import Setup
from mergewise_torch.attachment.traffic import Traffic
from mergewise_torch.ranks import agreement

_attachments: list[Attachment] = []


def attachment_of(model: nn.Module) -> Attachment:
    """Returns the attachment of this model, which may be wrapped or a part of another. The first call makes it."""
    module = internals.unwrapped(model)
    attachment = next((known for known in list(_attachments) if known.concerns(module)), None) or Attachment(module)
    attachment.finder.given = weakref.ref(model)
    return attachment


class Attachment:
    """Holds all that Mergewise has attached to one model.

    It keeps neither the model nor a DDP alive. It raises into the training only if the ranks cannot agree.
    """

    def __init__(self, model: nn.Module) -> None:
        self.calls, self.finder, self.traffic = Calls(self), WrapperFinder(self), Traffic()
        self.compressor = Compressor(self._on_hook_failure)
        self.installer = Installer(self)
        self.replicas = Replicas(self)
        self.model = weakref.ref(model)
        self.module: Callable[[], nn.Module | None] = lambda: None  # what the current DDP wraps
        self.ranks = 0  # of the current DDP
        self.reduced_ids: set[int] = set()  # of the parameters in the current DDP's reducer
        self.is_compiled = False  # whether the current DDP runs under torch.compile
        self.ddp: Callable[[], DistributedDataParallel | None] = lambda: None
        self.device = torch.device("cpu")  # of the current DDP
        self._parameter_ids: set[int] = set()
        _attachments.append(self)
        weakref.finalize(model, self._on_model_deleted).atexit = False

    def concerns(self, module: nn.Module) -> bool:
        """Returns whether one of the module and our model is a part of the other. Tied weights alone do not count."""
        model = self.model()
        if model is None:
            return False
        ours, theirs = _parameter_ids(model), _parameter_ids(module)
        is_nested = bool(ours & theirs) and (ours <= theirs or theirs <= ours)
        return is_nested or any(part is model for part in module.modules())

    @property
    def is_in_use(self) -> bool:
        return bool(self.installer.wanted or self.replicas.compress)

    @property
    def compresses(self) -> bool:
        return self.installer.compresses or self.replicas.is_lossy

    def watch(self, takes_fsdp2: bool) -> None:
        """Hooks the model's wrappers: those that exist, later ones, and those in the ranks that this process starts."""
        model = self.model()
        assert model is not None
        if not dist.is_initialized():
            spawning.send_along(model, lambda: functools.partial(_repeat, self.calls.depart()))
        if takes_fsdp2:
            self.replicas.watch(model)
        self.finder.watch(needs_wrapper=not self.replicas.units)

    # The events

    def on_compiled(self, ddp: DistributedDataParallel) -> None:
        if ddp is self.ddp():
            self.is_compiled = True
            self.calls.refresh()

    def on_unusable_wrapper(self, wrapper: nn.Module, error: Exception) -> None:
        expects_vote = self.installer.wanted or any(not call.policy.request.searches for call in self.calls.pending)
        if isinstance(wrapper, DistributedDataParallel) and not isinstance(error, support.Unsupported):
            with contextlib.suppress(RuntimeError, ValueError):  # A lazy module has no shapes, and DDP rejects it.
                self.calls.sign_in(Voters.of(wrapper))  # The other ranks will ask this one in their first step.
                if expects_vote:
                    Confirmation(wrapper, "", agreement.problem_of(error)).cast()
        self.calls.end_latest(error)
        self.installer.give_up(agreement.problem_of(error), own_rank() == 0)

    def before_forward(self, ddp: DistributedDataParallel, _inputs: object) -> None:
        if torch.is_grad_enabled():
            self._begin_pass(ddp)
            if ddp is self.ddp() and (self.installer.change or self.installer.rebuild_watch):
                self.installer.before_forward(ddp)

    def before_joined_pass(self, ddp: DistributedDataParallel) -> None:
        self._begin_pass(ddp)
        if ddp is self.ddp():
            self.installer.before_joined_pass()

    def after_joined_step(self, ddp: DistributedDataParallel) -> None:
        if ddp is self.ddp():
            self.installer.after_joined_step(ddp)

    def _begin_pass(self, ddp: DistributedDataParallel) -> None:
        """Makes the transitions that are due. It runs in every step, so it calls nothing that has no work."""
        is_new = self.installer.phase is Phase.DETACHED or ddp is not self.ddp()
        if is_new and not self._takes_over(ddp):
            return
        if self.traffic.watch is not None:
            self.traffic.release()
        if self.compressor.hook is not None and self.compressor.hook.failure and self.installer.running.compress:
            self.installer.stop_compressing()
        if is_new:
            self._move_to(ddp)
        if ddp.process_group is not self.installer.reducer.group():
            self.installer.leave_group(ddp)
        if self.installer.phase is Phase.SWAPPING and reducer_internals.can_change_reducer(ddp):
            self.installer.swap(ddp)
        if self.calls.pending:
            self.calls.take_effect(Voters.of(ddp), ddp.process_group, self.device, ddp)
        if (guard := self.installer.reducer.guard) is not None and guard.deferring is not None:
            if guard.deferring.has_given_up:
                self.installer.install(ddp, Setup(), None)  # The plan's buckets need not suit an all-reduce.
            else:
                guard.deferring.before_forward(ddp)
        try:  # Nothing below decides about a collective, except in a search, which reports its own failures.
            if self.compressor.has_residuals:
                self._check_weights(ddp, is_new)
            if self.installer.phase in (Phase.REBUILDING, Phase.RUNNING) and self.calls.current is not None:
                self.calls.current.before_forward(ddp)
            if self.installer.reducer.guard is None:
                self.traffic.begin_pass(ddp, is_new)
        except Exception as error:
            self.calls.end_latest(error)

    def before_all_reduce(self, voters: Voters, group: dist.ProcessGroup, device: torch.device) -> None:
        """FSDP2 is about to reduce gradients."""
        current = self.calls.current
        if self.calls.pending:
            self.calls.take_effect(voters, group, device, None)
        elif self.replicas.progress is None and self.installer.wanted.compress and current and current.takes_fsdp2:
            self.installer.wanted = Setup()  # It has been under DDP before.
            should_log = dist.get_rank() == voters.members[0]
            try:
                current.take_effect_in_fsdp(None, should_log)
            except (support.Unsupported, agreement.Disagreement) as error:
                current.failed(str(error), should_log)

    def _takes_over(self, ddp: DistributedDataParallel) -> bool:
        """Of several DDPs with different parts of the model, only one is ours, or the setup would move in each step."""
        if ddp.process_group.size() == 1 and self.ddp() is not None and self.ranks > 1:
            return False  # One rank alone may use such a DDP, and must then continue like the others.
        if nested := support.nested_in(ddp):
            self.calls.warn_once(support.NESTED)
            if any(_parameter_ids(inner) == _parameter_ids(ddp) for inner in nested):
                return False
        if ddp.module is self.module() or not self._parameter_ids:
            return True
        theirs = _parameter_ids(ddp.module)
        if theirs == self._parameter_ids or (not self.installer.knows(ddp) and theirs & self._parameter_ids):
            return True
        if self.installer.wanted.compress is not None and self.installer.wanted.compress.is_fixed:
            self.calls.warn_once(
                f"parts of the model are in several DDPs, and that of {type(ddp.module).__name__} is "
                "not compressed: call compress_gradients() for each part, and not for the whole."
            )
        return False

    def _move_to(self, ddp: DistributedDataParallel) -> None:
        if not self.installer.knows(ddp):
            weakref.finalize(ddp, self._on_ddp_deleted).atexit = False
        unconfirmed = self.installer.leave_for(ddp)
        self.ddp, self.module = weakref.ref(ddp), weakref.ref(ddp.module)
        self._parameter_ids, self.ranks = _parameter_ids(ddp.module), ddp.process_group.size()
        with contextlib.suppress(Exception):  # If PyTorch has changed, check_ddp() tells all ranks.
            self.reduced_ids = set(map(id, reduced.parameters_of(ddp)))
            if not self.reduced_ids.issuperset(map(id, reduced.trained_now(ddp))):
                self.calls.warn_once(support.THAWED)
        self.is_compiled = ddp in self.finder.compiled or internals.has_compiled_part(ddp)
        self.device = next(ddp.parameters()).device
        self.installer.enter(ddp, unconfirmed)

    def _check_weights(self, ddp: DistributedDataParallel, is_new: bool) -> None:
        drops = self.compressor.drop_if_weights_were_loaded(ddp, self.traffic.counters.steps, is_new)
        if drops and (policy := self.calls.current) is not None:
            self.calls.warn_once(
                f"other weights were loaded into the model, so {policy.name} drops the residuals of "
                f"the steps before: to return to a checkpoint exactly, also call {policy.name}() with "
                "resume=."
            )

    def _on_hook_failure(self) -> None:
        """It runs in the backward pass, so the hook is retired only in the next forward pass. A search warns itself."""
        if self.installer.running.compress is not None and (ddp := self.ddp()) is not None:
            if ddp.process_group.rank() == 0:
                output.warn(f"the training is no longer compressed: {self.compressor.failure}.")
            self.calls.refresh()

    def _on_ddp_deleted(self) -> None:
        if self.ddp() is None:
            with contextlib.suppress(Exception):  # The garbage collector may call this anywhere.
                self.traffic.release()
                self.installer.on_ddp_deleted()

    def _on_model_deleted(self) -> None:
        _attachments.remove(self)
        self.finder.close()


def _repeat(calls: list[Arguments], model: nn.Module) -> None:
    for arguments in calls:
        attachment_of(model).calls.call(*arguments)


def _parameter_ids(module: nn.Module) -> set[int]:
    return set(map(id, module.parameters()))
