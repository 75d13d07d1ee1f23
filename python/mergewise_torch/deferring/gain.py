# SPDX-License-Identifier: Apache-2.0
"""Notices whether deferring pays in a training's loop."""

from collections import Counter, deque

from mergewise_torch import output
from mergewise_torch.deferring.causes import Loss

WARNING_STEPS = 3  # So many steps in a row lose the gain before we say so.
# A loss lasts if it hits so many of the recent steps. A checkpoint or a validation hits only one.
LOST_STEPS = 8
RECENT_STEPS = 10


class Gain:
    """Judges each step by whether its updates have waited for the next forward pass.

    A step begins here when its backward pass ends. The first early wait or forward pass after that decides it.
    """

    def __init__(self) -> None:
        self.steps = 0  # whose updates have waited
        self.should_log = False
        self.has_updates = False  # whether an optimizer has deferred an update in this step
        self.has_forward = False  # whether the next forward pass has begun
        self.is_given_up = False  # by all ranks
        self._recent: deque[Loss | None] = deque(maxlen=RECENT_STEPS)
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
        self._recent.append(loss)
        self._lost_in_a_row += 1
        if self._lost_in_a_row == WARNING_STEPS and self.should_log and not self._has_warned:
            self._has_warned = True
            output.warn(f"defer_updates loses its gain, or a part of it, because {loss}.")

    def begin_forward(self) -> None:
        self.has_forward = True
        if self._is_undecided and self.has_updates:
            self._is_undecided = False
            self._lost_in_a_row = 0
            self._recent.append(None)
            self.steps += 1

    def lose_in_forward(self, loss: Loss) -> None:
        """Notes that this step's updates have waited for the forward pass, but that the pass has hidden little."""
        if not self._is_undecided and self._recent and self._recent[-1] is None:
            self._recent[-1] = loss

    def lasting_loss(self) -> Loss | None:
        """Returns the most frequent loss of the recent steps, if so many have lost that deferring no longer pays."""
        losses = Counter(loss for loss in self._recent if loss is not None)
        return max(losses, key=losses.__getitem__) if losses.total() >= LOST_STEPS else None

    def give_up(self, rank: int, loss: Loss) -> None:
        self.is_given_up = True
        if self.should_log:
            output.warn(
                f"defer_updates returns to DDP's all-reduce on all ranks: rank {rank} keeps losing the gain, "
                f"because {loss}."
            )
