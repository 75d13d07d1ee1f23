# SPDX-License-Identifier: Apache-2.0
"""Notices whether deferring pays in a training's loop."""

from mergewise_torch import output
from mergewise_torch.deferring.causes import Loss

WARNING_STEPS = 3  # So many steps in a row lose the gain before we say so.


class Gain:
    """Judges each step by whether its updates have waited for the next forward pass.

    A step begins here when its backward pass ends. The first early wait or forward pass after that decides it.
    """

    def __init__(self) -> None:
        self.steps = 0  # whose updates have waited
        self.should_log = False
        self.has_updates = False  # whether an optimizer has deferred an update in this step
        self.has_forward = False  # whether the next forward pass has begun
        self._is_undecided = False
        self._has_warned = False
        self._lost_in_a_row = 0

    def begin_step(self) -> None:
        self._is_undecided = True
        self.has_updates = False
        self.has_forward = False

    def lose(self, loss: Loss) -> None:
        if not self._is_undecided:
            return
        self._is_undecided = False
        self._lost_in_a_row += 1
        if self._lost_in_a_row == WARNING_STEPS and self.should_log and not self._has_warned:
            self._has_warned = True
            output.warn(f"defer_updates loses its gain, or a part of it, because {loss}. The updates are right, but "
                        "the steps can be slower than without the call.")

    def begin_forward(self) -> None:
        self.has_forward = True
        if self._is_undecided and self.has_updates:
            self._is_undecided = False
            self._lost_in_a_row = 0
            self.steps += 1
