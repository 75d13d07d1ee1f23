# SPDX-License-Identifier: Apache-2.0
"""Defines what the policies share. A policy is one call of the user, and decides what is attached to the model."""

from __future__ import annotations

import abc
from typing import TYPE_CHECKING, ClassVar

from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import output
from mergewise_torch.attachment import support
from mergewise_torch.attachment.checkpoint import Saved, Source
from mergewise_torch.attachment.setup import Outcome, Request
from mergewise_torch.errors import MergewiseError
from mergewise_torch.tuning_result import Tuning

if TYPE_CHECKING:
    from mergewise_torch.attachment.attachment import Attachment


class Policy(abc.ABC):
    """Its methods that take `should_log` are called on all ranks, and only one of those prints."""

    name: ClassVar[str]  # of the function that the user called
    takes_fsdp2: ClassVar[bool] = False

    def __init__(self, attachment: Attachment, tuning: Tuning, request: Request, source: Source | None) -> None:
        self.tuning, self.request, self.source = tuning, request, source
        self.done, self.text = False, ""
        self.outcome: Outcome | None = None
        self._attachment = attachment

    @property
    def steps(self) -> int:
        """The steps up to the outcome, which a checkpoint saves."""
        return self.request.steps_before

    @abc.abstractmethod
    def take_effect(self, ddp: DistributedDataParallel, saved: Saved | MergewiseError | None, should_log: bool) -> None:
        """Replaces what earlier calls have attached. `saved` is the checkpoint, or why the ranks cannot resume."""

    def take_effect_in_fsdp(self, saved: Saved | MergewiseError | None, should_log: bool) -> None:
        """Does the same for FSDP2, whose units are attachment.replicas. It may raise Unsupported or a Disagreement."""
        raise support.Unsupported(support.FSDP2)

    @abc.abstractmethod
    def confirmed(self, should_log: bool) -> None:
        """All ranks have what take_effect() has installed."""

    def not_confirmed(self, reason: str, should_log: bool) -> None:
        self.failed(reason, should_log)

    @abc.abstractmethod
    def before_forward(self, ddp: DistributedDataParallel) -> None:
        """The DDP has the reducer that the latest installation asked for."""

    @abc.abstractmethod
    def leave_wrapper(self) -> None:
        """The current DDP has been deleted, or another one takes its place."""

    @abc.abstractmethod
    def stepped_without_wrapper(self, parameters: list[nn.Parameter], should_log: bool) -> None:
        """An optimizer with these parameters of the model has made a step before this call took effect."""

    @abc.abstractmethod
    def declined(self, reason: str, should_log: bool) -> None:
        """The training uses something that is not supported."""

    @abc.abstractmethod
    def failed(self, reason: str, should_log: bool) -> None: ...

    @abc.abstractmethod
    def unfinished_text(self) -> str:
        """Returns what to say if the process ends before this call is done, or ""."""

    def rejected(self, reason: str, should_log: bool, has_earlier: bool) -> None:
        earlier = ", and the earlier one stays" if has_earlier else ""
        self.end(f"This call of {self.name} has no effect{earlier}: {reason}.", warns=should_log)

    def end(self, text: str, warns: bool = False) -> None:
        self.done, self.text, self.source = True, text, None
        self.tuning.done, self.tuning.text = True, text
        self.leave_wrapper()
        self._attachment.calls.refresh()
        if warns:
            output.warn(text)
