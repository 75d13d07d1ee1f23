# SPDX-License-Identifier: Apache-2.0
"""Defines what the policies share that take effect in their first step, or else say why they have no effect."""

from __future__ import annotations

import weakref

from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, output
from mergewise_torch.attachment import support
from mergewise_torch.attachment.attachment import Attachment
from mergewise_torch.attachment.checkpoint import Source
from mergewise_torch.attachment.policy import Policy
from mergewise_torch.attachment.setup import Request
from mergewise_torch.tuning_result import Tuning

NO_WRAPPER = (
    "an optimizer step was made without a pass through DistributedDataParallel or fully_shard(): call the "
    "wrapper, and neither its forward() nor the module in it"
)


class WithoutSearch(Policy):
    def __init__(self, attachment: Attachment, tuning: Tuning, request: Request, source: Source | None) -> None:
        super().__init__(attachment, tuning, request, source)
        model = attachment.model()
        self._earlier_gradients = (
            [
                weakref.ref(parameter.grad)
                for parameter in model.parameters()
                if parameter.is_leaf and parameter.grad is not None
            ]
            if model is not None
            else []
        )

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        """The attachment keeps the setup by itself."""

    def leave_wrapper(self) -> None:
        """Nothing of this policy belongs to one DDP."""

    def stepped_without_wrapper(self, parameters: list[nn.Parameter], should_log: bool) -> None:
        """The call still takes effect in a wrapper that is made later.

        Only gradients that were computed after the call count. torch.distributed.checkpoint makes a step with zeros
        before training, to create the optimizer's state.
        """
        earlier = {id(reference()) for reference in self._earlier_gradients}
        gradients = [
            parameter.grad
            for parameter in parameters
            if parameter.grad is not None and id(parameter.grad) not in earlier
        ]
        if any(gradient.is_sparse or internals.local_part(gradient).any() for gradient in gradients):
            self._tell(support.SINGLE_RANK if support.is_alone() else NO_WRAPPER, should_log)
            self._attachment.calls.refresh()

    def declined(self, reason: str, should_log: bool) -> None:
        self._tell(reason, should_log)
        self.outcome = None
        self.end(self.text)

    def failed(self, reason: str, should_log: bool) -> None:
        self.declined(reason, should_log)

    def _tell(self, reason: str, should_log: bool) -> None:
        text, self.text = self.text, f"{self.name} has no effect: {reason}."
        if should_log and text != self.text:
            # A script is often tried on one rank first, where nothing is wrong.
            (output.info if reason == support.SINGLE_RANK else output.warn)(self.text)

    def unfinished_text(self) -> str:
        wrappers = "DDP or FSDP2" if self.takes_fsdp2 else "DDP"
        return "" if self.text else f"{self.name} had no effect: the process ended before a step under {wrappers}."
