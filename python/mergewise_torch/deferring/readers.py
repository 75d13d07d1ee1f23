# SPDX-License-Identifier: Apache-2.0
"""Finds the weights that a forward pass reads without waiting for their update, as compiled code does.

Such a read still adds a node to autograd's graph. So after each forward pass, no node that reads a weight may be older
than that weight's update. The first pass is a rehearsal, in which probes make all weights late although no update is
due. A weight that fails it is never late again. A read in a later pass has got old values, which is an error.
"""

from __future__ import annotations

from collections.abc import Sequence

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.deferring import late
from mergewise_torch.deferring.bucket import Bucket
from mergewise_torch.deferring.delay import Delay
from mergewise_torch.deferring.modules import ModuleHooks
from mergewise_torch.errors import BucketError


class _Probe(late.Owner):
    """Finds out, before any update is deferred, whether the pass asks for a weight, and on the expected stream."""

    def __init__(self, weight: nn.Parameter, readers: Readers) -> None:
        super().__init__()
        self._weight = weight
        self._read_unseen = readers.read_unseen
        self._expected_stream = self._stream()
        self._read_unseen.add(id(weight))
        self.mark([weight], [], readers.hooks.of([weight]))

    def _stream(self) -> torch.cuda.Stream | None:
        return torch.cuda.current_stream(self._weight.device) if self._weight.is_cuda else None

    @internals.uncompiled
    def settle(self) -> None:
        if self._stream() == self._expected_stream and not private.is_in_backward():
            self._read_unseen.discard(id(self._weight))
        self.unmark()


class Readers:
    """Knows which modules of one DDP read each weight, and which weights are read in a way that we cannot see."""

    def __init__(self, ddp: DistributedDataParallel) -> None:
        self.read_unseen: set[int] = set()  # the ids of the weights that must therefore not be late
        self.hooks = ModuleHooks(ddp)
        self._probes: list[_Probe] = []
        self._delays: list[Delay] = []  # with which the current forward pass has begun
        self._is_rehearsal = False

    def start_probes(self, weights: list[nn.Parameter]) -> None:
        plain = [weight for weight in weights if type(weight) is nn.Parameter and not private.is_traced(weight)]
        self._probes = [_Probe(weight, self) for weight in plain]

    def end_probes(self) -> None:
        for probe in self._probes:
            probe.unmark()
        self._probes = []

    def before_forward(self, ddp: DistributedDataParallel, buckets: list[Bucket]) -> None:
        """Begins to watch a pass, and looks for earlier reads, which the graph of its outputs need not contain."""
        for bucket in buckets:
            with bucket.lock:
                if bucket.is_pending:
                    self._reject(ddp, bucket.delay.newly_referenced())
        self._is_rehearsal = bool(self._probes)
        self._delays = [owner.delay for owner in self._probes or buckets if owner.delay.weights]

    @internals.uncompiled
    def after_forward(self, ddp: DistributedDataParallel, _inputs: object, output: object) -> None:
        # A later use, as in a penalty, does not prove that it is the first, since we do not see the graph of the loss.
        self.end_probes()
        too_early = _read_during(self._delays, output)
        self._delays = []
        if self._is_rehearsal:
            self.read_unseen.update(map(id, too_early))
        else:
            self._reject(ddp, too_early)

    def _reject(self, ddp: DistributedDataParallel, weights: Sequence[torch.Tensor]) -> None:
        """Raises if there are weights that were read too early. A loop that repeats the pass then gets it right."""
        if not weights:
            return
        self.read_unseen.update(map(id, weights))
        late.finish()
        name = next((name for name, weight in ddp.module.named_parameters() if weight is weights[0]), "a weight")
        raise BucketError(
            f"{name} was used before its deferred update, by a compiled extension, TorchScript or an "
            "autograd.Function: call finish() before that code runs, or train without defer_updates"
        )


def _read_during(delays: list[Delay], output: object) -> list[torch.Tensor]:
    """Returns the weights that were read for this output of the model while they were late."""
    forbidden: dict[int, range] = {}
    for delay in delays:
        forbidden |= dict.fromkeys(map(id, delay.weights), delay.nodes())
    if not forbidden:
        return []
    first_node = min(delay.nodes().start for delay in delays)
    reads = private.leaves_read(internals.graph_roots_in(output), first_node)
    return [leaf for leaf, node in reads if node in forbidden.get(id(leaf), ())]
