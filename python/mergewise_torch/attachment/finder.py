# SPDX-License-Identifier: Apache-2.0
"""Finds the DDP or other wrapper around a model, whether it is created before or after the user's call.

It uses PyTorch's global hooks. A hook in the model would be compiled, scripted and saved with the model, and some
wrappers would never call it.
"""

from __future__ import annotations

import gc
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced, reducer_internals
from mergewise_torch.attachment import support
from mergewise_torch.attachment.confirmation import Voters
from mergewise_torch.global_hooks import FORWARD_PASSES, REGISTRATIONS
from mergewise_torch.heap import live_objects

if TYPE_CHECKING:
    from mergewise_torch.attachment.attachment import Attachment

WRAPPED = ("module", "_orig_mod", "_fsdp_wrapped_module")


class WrapperFinder:
    """Lets each DDP of the model call the attachment before its forward pass."""

    def __init__(self, attachment: Attachment) -> None:
        self.has_ddp = False
        self.given: Callable[[], nn.Module | None] = lambda: None  # the argument of the latest call
        self.compiled: weakref.WeakSet[nn.Module] = weakref.WeakSet()  # the DDPs that torch.compile() has wrapped
        self._attachment = attachment

    def watch(self, needs_wrapper: bool) -> None:
        if self._on_registration not in REGISTRATIONS.observers:
            REGISTRATIONS.add(self._on_registration)
            self.scan()
        if (given := self.given()) is not None:
            self._look_inside(given)
        if needs_wrapper and not self.has_ddp and gc.get_freeze_count() > 0:
            FORWARD_PASSES.add(self._before_any_forward)

    def scan(self) -> None:
        """Looks at each wrapper of this process, unless gc.freeze() has hidden it."""
        for parent in live_objects(nn.Module):
            for child in _wrapped_by(parent):
                self._on_wrap(parent, child)

    def stop_if_idle(self) -> None:
        FORWARD_PASSES.remove(self._before_any_forward)
        if not self.has_ddp:
            REGISTRATIONS.remove(self._on_registration)

    def close(self) -> None:
        """The garbage collector may call it."""
        REGISTRATIONS.remove(self._on_registration, at_once=False)
        FORWARD_PASSES.remove(self._before_any_forward, at_once=False)

    def _look_inside(self, parent: nn.Module) -> None:
        for child in _wrapped_by(parent):
            self._look_inside(child)
            self._on_wrap(parent, child)

    def _before_any_forward(self, module: nn.Module, inputs: object) -> None:
        """Finds a DDP that gc.freeze() has hidden. PyTorch has already listed the hooks of this pass."""
        had_hook = internals.has_hidden_forward_hook(module)
        self._look_inside(module)
        if not had_hook and isinstance(module, DistributedDataParallel) and internals.has_hidden_forward_hook(module):
            self._attachment.before_forward(module, inputs)

    def _on_registration(self, parent: nn.Module, name: str, child: nn.Module | None) -> None:
        if name in WRAPPED and child is not None:
            self._on_wrap(parent, child)

    def _on_wrap(self, parent: nn.Module, child: nn.Module) -> None:
        attachment = self._attachment
        if type(parent).__name__ == "OptimizedModule" and isinstance(child, DistributedDataParallel):
            self.compiled.add(child)
            attachment.on_compiled(child)
        try:
            support.check_wrapper(parent, attachment.replicas.is_watching)
            if isinstance(parent, DistributedDataParallel) and attachment.concerns(child):
                self._hook(parent, child)
        except Exception as error:
            if attachment.concerns(child):
                attachment.on_unusable_wrapper(parent, error)

    def _hook(self, ddp: DistributedDataParallel, child: nn.Module) -> None:
        if isinstance(child, nn.ParameterList):  # It has no forward pass, so the user has not made this DDP.
            raise support.Unsupported(support.REPLICATE)
        if not internals.has_hidden_forward_hook(ddp):
            reduced.remember(ddp, child)
            internals.hook_forward(ddp, torch.compiler.disable(self._attachment.before_forward))
            reducer_internals.observe_join(ddp, self._attachment)
            self.has_ddp = True
            FORWARD_PASSES.remove(self._before_any_forward)
            if ddp.process_group in internals.process_groups():  # An old DDP can outlive its group.
                self._attachment.calls.sign_in(Voters.of(ddp))


def _wrapped_by(parent: nn.Module) -> list[nn.Module]:
    children = internals.submodules_of(parent)
    return [child for name in WRAPPED if (child := children.get(name)) is not None]
