# SPDX-License-Identifier: Apache-2.0
"""Makes a resumed training run compress the same buckets as an uninterrupted one.

A new DDP has provisional buckets in its first step, or in two steps with static_graph, and then rebuilds them. A
compressor's selection and random draws depend on the buckets. So in these steps the hook collects DDP's buckets, sends
the gradients in the saved buckets, and copies the means back. After a rollback to those first steps, a DDP that has
rebuilt its buckets sends the gradients in the provisional ones in the same way.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch.futures import Future
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced
from mergewise_torch.compressing.parameters import Names, Parameters
from mergewise_torch.kernels.streams import new_future

Message = tuple[Names, torch.Tensor]


class Resumption:
    """The state of resuming, from the first step after a load on.

    `steps` is the saved step count, and `buckets` are the buckets of the last saved step. `first_buckets` are those of
    the training's first steps, if this process has made them. `ddps` may be running the hook, and get a reducer
    with the `later_caps` in MiB after this step, unless these are None.
    """

    def __init__(
        self,
        parameters: Parameters,
        group: dist.ProcessGroup,
        buckets: list[Names],
        steps: int,
        first_buckets: dict[int, list[Names]],
        ddps: list[DistributedDataParallel],
        later_caps: list[float] | None,
    ) -> None:
        self.buckets, self._later_caps = buckets, later_caps
        self._parameters, self._group, self._saved_steps = parameters, group, steps
        # An earlier wrapper of the same model may still be around. It has rebuilt its buckets if it has trained.
        ddp = min(ddps, key=internals.has_rebuilt_buckets, default=None)
        self._wrapper = None if ddp is None else weakref.ref(ddp)
        self._provisional_steps = _provisional_steps(ddp)
        self._to_repeat = dict(first_buckets) if self._provisional_steps == 0 else {}
        self._reduced: set[str] | None = None
        self._predicts = False
        self._waiting: list[tuple[Names, torch.Tensor, Future[torch.Tensor]]] = []

    @property
    def _ddp(self) -> DistributedDataParallel | None:
        return None if self._wrapper is None else self._wrapper()

    def is_over(self, step: int) -> bool:
        """Whether DDP's own buckets are the right ones in this step and all later ones. Steps count from 0."""
        if step in self._to_repeat:
            self.buckets = self._to_repeat[step]
            return False
        # If the state was saved this early, its buckets are provisional too, and the final ones must be predicted.
        self._predicts = self._ddp is not None and step == self._provisional_steps > 0
        return step >= self._saved_steps + max(self._provisional_steps, self._later_caps is not None)

    def must_wait(self, names: Names, index: int, step: int) -> bool:
        if step < self._provisional_steps:
            return False  # An uninterrupted training has the provisional buckets here too.
        return self._predicts or bool(self._waiting) or self.buckets[index : index + 1] != [names]

    def completes_static_graph(self, seen: set[str]) -> bool:
        """Whether no more buckets are to come, which DDP does not say in a static graph's first step."""
        if self._ddp is None or not self._ddp.static_graph:
            return False
        if self._reduced is None:
            self._reduced = set(self._parameters.names_of(reduced.parameters_of(self._ddp)))
        return self._reduced <= seen

    def collect(self, names: Names, buffer: torch.Tensor) -> Future[torch.Tensor]:
        future = new_future(buffer.device)
        self._waiting.append((names, buffer, future))
        return future

    def send(self, send: Callable[[Names, torch.Tensor], Future[torch.Tensor]]) -> None:
        """Completes the futures of all collected buckets. Call it at the last bucket of a step."""
        waiting, self._waiting = self._waiting, []
        if not waiting:
            return
        handed_over = [(names, buffer) for names, buffer, _ in waiting]
        pieces = self._pieces(handed_over)
        if self._predicts:
            self.buckets = self._rebuilt_buckets(pieces)
        means = [
            (names, send(names, _joined([pieces[name] for name in names])))
            for names in self._regrouped(handed_over, pieces)
        ]
        for names, future in means:
            mean = future.wait()  # On CUDA only the current stream waits.
            if mean.is_sparse:
                pieces[names[0]] = mean
            else:
                for name, piece in zip(names, mean.split(self._parameters.sizes(names)), strict=True):
                    pieces[name].copy_(piece)
        for names, buffer, future in waiting:
            future.set_result(pieces[names[0]] if buffer.is_sparse else buffer)

    def outline(self, handed_over: list[Message], step: int) -> list[Message]:
        """Returns the buckets that will be sent for these, each with a part of its buffer, as far as they are known."""
        if step < self._provisional_steps:
            return handed_over
        pieces = self._pieces(handed_over)
        return [] if self._predicts else [(names, pieces[names[0]]) for names in self._regrouped(handed_over, pieces)]

    def _pieces(self, handed_over: list[Message]) -> dict[str, torch.Tensor]:
        return {
            name: piece
            for names, buffer in handed_over
            for name, piece in zip(
                names, [buffer] if buffer.is_sparse else buffer.split(self._parameters.sizes(names)), strict=True
            )
        }

    def _regrouped(self, handed_over: list[Message], pieces: dict[str, torch.Tensor]) -> list[Names]:
        buckets = [names for names in self.buckets if _fit_together(names, pieces)]
        placed = {name for names in buckets for name in names}
        # The model may train other parameters than before, or some in another type.
        rests = [tuple(name for name in names if name not in placed) for names, _ in handed_over]
        return [*buckets, *filter(None, rests)]

    def _rebuilt_buckets(self, pieces: dict[str, torch.Tensor]) -> list[Names]:
        """Predicts DDP's rebuilt buckets from the order in which this step's gradients became ready on rank 0."""
        ddp, used = self._ddp, self._parameters.used
        assert ddp is not None
        order = [name for name in self._parameters.by_name if name in pieces and name not in used]
        order += [name for name in used if name in pieces]
        indices = internals.buckets_after_rebuild(
            ddp,
            [self._parameters.by_name[name] for name in order],
            [pieces[name].is_sparse for name in order],
            self._later_caps or [],
        )
        buckets = [[tuple(order[index] for index in bucket) for bucket in indices]]
        first = dist.get_global_rank(self._group, 0)
        dist.broadcast_object_list(buckets, first, group=self._group, device=pieces[order[0]].device)
        return buckets[0]


def _provisional_steps(ddp: DistributedDataParallel | None) -> int:
    if ddp is None:
        return 1
    if internals.has_rebuilt_buckets(ddp):
        return 0
    if ddp.static_graph:
        return 2
    return 0 if ddp.find_unused_parameters else 1


def _fit_together(names: Names, pieces: dict[str, torch.Tensor]) -> bool:
    if any(name not in pieces or (pieces[name].is_sparse and len(names) > 1) for name in names):
        return False
    return len({(pieces[name].dtype, pieces[name].device) for name in names}) == 1


def _joined(pieces: list[torch.Tensor]) -> torch.Tensor:
    return pieces[0] if len(pieces) == 1 else torch.cat(pieces)
