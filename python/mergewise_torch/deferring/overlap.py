# SPDX-License-Identifier: Apache-2.0
"""Notices a forward pass that cannot overlap with the all-gathers, although no tensor was used before it."""

from __future__ import annotations

from collections.abc import Callable

from mergewise_torch import deferring_internals as private
from mergewise_torch.deferring.causes import Cause, Loss
from mergewise_torch.deferring.gain import Gain


class Overlap:
    """Watches one reducer's all-gathers from their start until the last is awaited, and reports to the `gain`.

    `count_collectives` counts those of the all-gathers' communicator. It is None if nobody else uses that.
    """

    def __init__(self, gain: Gain, count_collectives: Callable[[], int] | None) -> None:
        self.gain = gain
        self._count_collectives = count_collectives or (lambda: 0)
        self._collectives = 0  # when the last all-gather was issued
        self._gathers = 0
        self._awaited = 0
        self._first_node: int | None = None  # of autograd, in the training's next forward pass

    def after_gathers(self, gathers: int) -> None:
        self._collectives = self._count_collectives()
        self._gathers = gathers
        self._awaited = 0
        self._first_node = None

    def before_training_pass(self) -> None:
        self.before_layer()
        self._first_node = private.next_node_number()

    def before_layer(self) -> None:
        if not self.gain.has_forward and self._is_blocked():
            self.gain.lose(Loss(Cause.COLLECTIVE))
        self.gain.begin_forward()

    def before_wait(self) -> None:
        if self._is_blocked():
            self.gain.lose_in_forward(Loss(Cause.COLLECTIVE))
        self._awaited += 1

    def before_use(self, loss: Loss) -> None:
        """Notes that something else than its layer needs a deferred bucket."""
        self.gain.lose(loss)
        is_last = self._awaited + 1 == self._gathers
        if is_last and private.next_node_number() == self._first_node:
            self.gain.lose_in_forward(Loss(Cause.READ_AT_ONCE))

    def _is_blocked(self) -> bool:
        """Returns whether a collective waits behind the all-gathers. Once half of them are over, that costs little."""
        return 2 * self._awaited < self._gathers and self._count_collectives() != self._collectives
