# SPDX-License-Identifier: Apache-2.0
"""Finds the weights that a forward pass reads without waiting for their update, as compiled code does."""

from __future__ import annotations

import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.deferring import late


class _Probe(late.Owner):
    """Finds out, before any update is deferred, whether the passes ask for a weight, and on the expected stream."""

    def __init__(self, weight: nn.Parameter, readers: Readers) -> None:
        super().__init__()
        self._weight = weight
        self._read_unseen = readers.read_unseen
        self._expected_stream = self._stream()
        self._read_unseen.add(id(weight))
        self.mark([weight], [], readers.hooks_of([weight]))

    def _stream(self) -> torch.cuda.Stream | None:
        return torch.cuda.current_stream(self._weight.device) if self._weight.is_cuda else None

    @internals.uncompiled
    def settle(self) -> None:
        if self._stream() == self._expected_stream:
            self._read_unseen.discard(id(self._weight))
        self.unmark()


class Readers:
    """Knows which modules of one DDP read each weight, and which weights are read in a way that we cannot see."""

    def __init__(self, ddp: DistributedDataParallel) -> None:
        self.read_unseen: set[int] = set()  # the ids of the weights that must therefore not be late
        self._probes: list[_Probe] = []
        self._hooks: dict[int, list[late.Hooks]] = {}
        for module in ddp.modules():
            # The hook of a module with children would run long before a weight that it uses last.
            if next(module.children(), None) is None:
                for weight in module.parameters():
                    self._hooks.setdefault(id(weight), []).append(private.forward_hooks_of(module))

    def hooks_of(self, weights: list[nn.Parameter]) -> list[late.Hooks]:
        return [hooks for weight in weights for hooks in self._hooks.get(id(weight), ())]

    def start_probes(self, weights: list[nn.Parameter]) -> None:
        plain = [weight for weight in weights if type(weight) is nn.Parameter and not private.is_traced(weight)]
        self._probes = [_Probe(weight, self) for weight in plain]

    def end_probes(self) -> None:
        for probe in self._probes:
            probe.unmark()
        self._probes = []
