# SPDX-License-Identifier: Apache-2.0
"""Holds the mean of one bucket, and replays on it what the loop has done to its gradients before they arrived."""

from __future__ import annotations

import contextlib
import enum
import math
import threading
import weakref
from collections.abc import Callable, Iterable
from typing import NamedTuple

import torch
from torch import nn

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.deferring import late
from mergewise_torch.deferring.causes import Cause, Loss
from mergewise_torch.deferring.gradients import LateGradient
from mergewise_torch.deferring.link import Link, Wait
from mergewise_torch.deferring.overlap import Overlap
from mergewise_torch.errors import BucketError

ALIGNMENT = 16  # A rank's share has a multiple of so many elements.
# It does not quote the cause, since a loop that finds "out of memory" in an error would try again.
INTERRUPTED = (
    "an error has interrupted a deferred update, which leaves this rank with half a step: restart from a "
    "checkpoint, and train without defer_updates if memory is short"
)
OnGradients = Callable[[list[torch.Tensor]], object]


class State(enum.Enum):
    """How far a bucket is with the mean of the last backward pass."""

    SETTLED = enum.auto()  # Its tensors have their values.
    PENDING = enum.auto()  # The mean may still be on its way, so changes are only recorded.
    APPLYING = enum.auto()  # The mean has arrived, and the changes are being replayed.
    BROKEN = enum.auto()  # An error has interrupted that. An optimizer's step can be neither undone nor resumed.


class _Change(NamedTuple):
    """Something that the loop has done with the gradients at these places, such as a scaling or an update."""

    places: list[int]
    apply: OnGradients
    is_elementwise: bool


class Bucket(late.Owner):
    """Averages the gradients of one of DDP's buckets, and owns the tensors that wait for that mean.

    A *place* is an index into `weights`. The mean of a late gradient stays unchanged until the next backward pass.
    """

    def __init__(self, weights: list[nn.Parameter], link: Link, is_deferred: bool, overlap: Overlap) -> None:
        super().__init__()
        self.weights = weights
        self.is_deferred = is_deferred
        self.gain = overlap.gain
        self.state = State.SETTLED
        self.places: dict[int, int] = {}  # of the late gradients, by their ids
        self.changed: set[int] = set()  # the places whose gradients are no longer the mean
        self.lock = threading.RLock()  # Another thread may be the first to use a weight.
        self._link = link
        self._overlap = overlap
        self._gradients: dict[int, weakref.ref[torch.Tensor]] = {}  # zero_grad() must free them as it always does.
        self._changes: list[_Change] = []

        sizes = [weight.numel() for weight in weights]
        blocks = math.ceil(max(sum(sizes), 1) / (link.size * ALIGNMENT))
        self._rows = weights[0].new_zeros(link.size, blocks * ALIGNMENT)  # Each row is one rank's share.
        self._flat = self._rows.view(-1)[: sum(sizes)]
        self._own_parts = _parts_in_row(self._rows, link.rank, sizes)
        self.means = list(map(_shaped_like, weights, self._flat.split(sizes)))

    @property
    def is_pending(self) -> bool:
        return self.state is State.PENDING

    def reduce(self, gradients: torch.Tensor) -> None:
        """Starts the collective after which this rank has at least its share of the mean."""
        torch.mul(gradients, 1 / self._link.size, out=self._flat)
        collective = self._link.reduce_scatter if self.is_deferred else self._link.all_reduce
        self._wait_for_share = collective(self._rows)

    def write_norms(self, norms: torch.Tensor) -> None:
        """Waits for this rank's share of the means, and writes the norm of each one's part in it."""
        self._wait_for_share()
        if self._own_parts:
            dtype = torch.promote_types(self._flat.dtype, torch.float32)
            own = private.foreach_norm(list(self._own_parts.values()), 2, dtype)
            first = min(self._own_parts)
            norms[first : first + len(own)] = torch.stack(own)

    def gather(self, squares: torch.Tensor, wait_for_squares: Wait) -> None:
        """Starts the all-gather, and makes the gradients late. `squares` will have their squared norms."""
        self._squares = squares
        self._wait_for_squares = wait_for_squares
        self._wait_for_mean = self._link.all_gather(self._rows) if self.is_deferred else wait_for_squares
        self.changed = set()
        self._note_context()
        with self.lock:
            self.state = State.PENDING
            for place, weight in enumerate(self.weights):
                if (gradient := weight.grad) is not None:
                    self.places[id(gradient)] = place
                    self._gradients[place] = weakref.ref(gradient)
                    late.owners[id(gradient)] = self
                    gradient.__class__ = LateGradient

    def _note_context(self) -> None:
        """Remembers where the loop runs, so that the changes are replayed there."""
        self._modes = private.dispatch_modes()
        self._stream = torch.cuda.current_stream(self._flat.device) if self._flat.is_cuda else None

    def norms(self) -> torch.Tensor:
        """Returns the norm of each mean, without waiting for the all-gather."""
        self._wait_for_squares()
        return self._squares.sqrt().to(self._flat.dtype)

    def record(self, gradients: Iterable[object], apply: OnGradients, is_elementwise: bool = False) -> None:
        """Lets `apply` be called with these late gradients, once they have arrived."""
        places = [self.places[id(gradient)] for gradient in gradients]
        self._note_context()
        self.changed.update(places)
        self._changes.append(_Change(places, apply, is_elementwise))

    def settle_for_layer(self) -> None:
        if self.is_pending:
            self._overlap.before_layer()
        self.settle()

    def settle_for_inference(self) -> None:
        if self.is_pending:
            self._overlap.before_layer()
            self.gain.lose_in_forward(Loss(Cause.INFERENCE))
        self.settle()

    @internals.uncompiled
    def settle_early(self, loss: Loss) -> None:
        if self.is_pending and self.is_deferred:
            self._overlap.before_use(loss)
        self.settle()

    @internals.uncompiled
    def settle(self) -> None:
        with self.lock:
            if self.state is State.BROKEN:
                raise BucketError(INTERRUPTED)
            if self.is_pending:
                self._wait()
            if self.is_pending:  # A signal's handler may have settled it during the wait.
                self._apply()

    def _wait(self) -> None:
        """Waits for the mean. If that fails or is interrupted, the tensors stay late, so nobody saves half a step."""
        if self.is_deferred:
            self._overlap.before_wait()
        try:
            self._wait_for_mean()
        except RuntimeError as error:
            raise BucketError(
                "defer_updates has not received the last step's gradients, perhaps because another "
                f"rank has ended: return to a checkpoint ({error})"
            ) from error

    def _apply(self) -> None:
        try:
            self.state = State.APPLYING
            self._replay_in_context()
            self._become_settled()
        except Exception as error:
            raise BucketError(INTERRUPTED) from error
        finally:
            if self.state is State.APPLYING:
                self.state = State.BROKEN  # The tensors stay late, so each later use raises too.

    def _replay_in_context(self) -> None:
        on_stream = torch.cuda.stream(self._stream) if self._stream else contextlib.nullcontext()
        with private.outside_the_pass(self._modes), on_stream:
            self._wait_for_mean()  # On a GPU, each stream waits for itself.
            self._replay()
        if self._stream:
            current = torch.cuda.current_stream(self._flat.device)
            if current != self._stream:
                current.wait_stream(self._stream)

    def _replay(self) -> None:
        """Fills the gradients, and applies the changes. The mean itself replaces a gradient that the loop dropped."""
        gradients = {place: self._gradients[place]() for place in self.places.values()}
        alive = {place: gradient for place, gradient in gradients.items() if gradient is not None}
        if alive:
            private.foreach_copy(list(alive.values()), [self.means[place] for place in alive])
        all_places = list(range(len(self.means)))
        for change in self._changes:
            if change.is_elementwise and not alive and sorted(change.places) == all_places:
                change.apply([self._flat])
            else:
                change.apply([alive.get(place, self.means[place]) for place in change.places])

    def _become_settled(self) -> None:
        self._changes = []
        self.unmark()
        self.state = State.SETTLED

    def release(self, gradients: Iterable[int]) -> None:
        """Makes the late gradients among these ids plain tensors."""
        with self.lock:
            for key in gradients:
                place = self.places.pop(key, None)
                if place is None:
                    continue
                if (gradient := self._gradients[place]()) is not None:
                    gradient.__class__ = torch.Tensor
                if late.owners.get(key) is self:  # The id of a freed gradient may be another tensor's by now.
                    del late.owners[key]

    def close(self) -> None:
        """Settles, and leaves no tensor late even if that raises."""
        try:
            self.settle()
        finally:
            self._become_settled()
            self.release(list(self.places))


def _shaped_like(weight: torch.Tensor, flat: torch.Tensor) -> torch.Tensor:
    """Returns a view with the layout that DDP gives this weight's gradient, which keeps only dense strides."""
    is_dense = torch.empty_like(weight, device="meta").stride() == weight.stride()
    return flat.as_strided(weight.shape, weight.stride()) if is_dense else flat.view(weight.shape)


def _parts_in_row(rows: torch.Tensor, row: int, sizes: list[int]) -> dict[int, torch.Tensor]:
    """Returns each tensor's part in one row by its place, if tensors of these sizes fill the rows in turn."""
    width = rows.shape[1]
    parts = {}
    begin = -row * width  # It counts from the start of that row.
    for place, size in enumerate(sizes):
        end = begin + size
        if end > 0 and begin < width:
            parts[place] = rows[row, max(begin, 0) : end]
        begin = end
    return parts
