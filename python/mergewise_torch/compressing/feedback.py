# SPDX-License-Identifier: Apache-2.0
"""Adds error feedback, or the momentum of dgc and signum, to the hook that keeps nothing between steps."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import torch
import torch.distributed as dist
from torch.futures import Future

from mergewise_torch.compressing import callers, facts, state_dict
from mergewise_torch.compressing.codec import Codec
from mergewise_torch.compressing.exchange import CompressedExchange, Exchange
from mergewise_torch.compressing.parameters import Names, Parameters
from mergewise_torch.compressing.residuals import Residuals, on_device_of
from mergewise_torch.compressing.settings import Settings
from mergewise_torch.compressing.state import CompressionState
from mergewise_torch.compressing.updates import Updates
from mergewise_torch.compressing.wrappers import Wrappers
from mergewise_torch.ranks.agreement import Facts


class FeedbackExchange(CompressedExchange):
    def __init__(
        self, codec: Codec, dtype: torch.dtype, rank: int, residuals: Residuals, parameters: Parameters, names: Names
    ) -> None:
        super().__init__(codec, dtype, rank)
        self._residuals, self._used = residuals, parameters.used
        residuals.gather(names, self._memory)
        self._ranges: dict[str, tuple[int, int]] = {}
        end = 0
        for name, size in zip(names, parameters.sizes(names), strict=True):
            end += size
            if size > 0:
                self._ranges[name] = end - size, end
        self._set_aside: dict[str, torch.Tensor] = {}

    def reserve_copies(self, is_wanted: bool) -> None:
        """Allocates or frees the room for a copy of each residual, which run() needs once a parameter is unused."""
        self._set_aside = {name: self._room_for(name) for name in self._ranges if is_wanted}

    def _room_for(self, name: str) -> torch.Tensor:
        if name not in self._set_aside:
            begin, end = self._ranges[name]
            self._set_aside[name] = self._memory.new_empty(self._codec.state_floats * (end - begin))
        return self._set_aside[name]

    def _compress(self, values: torch.Tensor, iteration: int) -> None:
        if self._residuals.unscaled and self._residuals.scale is not None:
            values.div_(on_device_of(self._residuals.scale, values))
        hidden = [self._hide_residual(name, values) for name in self._ranges if name not in self._used]
        super()._compress(values, iteration)
        for unused, kept, memory in hidden:
            torch.where(unused, kept, memory, out=memory)

    def _decompress(self, received: torch.Tensor, values: torch.Tensor, iteration: int) -> None:
        super()._decompress(received, values, iteration)
        if self._residuals.unscaled and self._residuals.scale is not None:
            values.mul_(on_device_of(self._residuals.scale, values))

    def _hide_residual(self, name: str, values: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor, torch.Tensor]:
        """Makes this rank send zeros for a parameter that it did not use. DDP drops the mean if no rank used it."""
        begin, end = self._ranges[name]
        memory = self._memory[self._codec.state_floats * begin : self._codec.state_floats * end]
        kept = self._room_for(name).copy_(memory)
        # The parameter may still have a gradient, from an earlier step or set by hand.
        unused = torch.linalg.vector_norm(values[begin:end], math.inf) == 0
        memory.masked_fill_(unused, 0)
        return unused, kept, memory


class FeedbackState(CompressionState):
    def __init__(
        self,
        model: torch.nn.Module,
        parameters: Parameters,
        settings: Settings,
        wrappers: Wrappers,
        start: int,
        floats: int,
        scaler: torch.amp.GradScaler | None,
    ) -> None:
        super().__init__(parameters, settings, wrappers, start)
        # The limit of dgc's clipping is a constant of the kernel, and meant for unscaled gradients.
        self._residuals = Residuals(parameters, floats, scaler, unscaled=float(settings.option("clip", "0")) > 0)
        self._updates = Updates(model, parameters, settings, scaler)
        self._expects_unused = False
        parameters.watch()

    def take_residuals(self) -> dict[str, torch.Tensor]:
        if self.settings.option("memory") != "residual":
            return {}
        self._exchanges = {}
        self._updates.forget()
        return self._residuals.take()

    def zero_residuals(self) -> None:
        """Forgets the residuals, but keeps their buffers. So one rank can do this without the others' knowledge."""
        if self.settings.option("memory") == "residual":
            self._updates.forget()
            self._residuals.settle()
            for residual in self._residuals.views.values():
                residual.zero_()

    def expect_unused(self, is_expected: bool) -> None:
        """Sets whether allocate() also makes room for parameters that go unused later. Turning it off frees that."""
        self._expects_unused = is_expected
        if not is_expected:
            self._reserve_copies()

    def allocate(self, *buckets: dist.GradBucket) -> None:
        if self._place(buckets[0])[1]:
            self._residuals.settle()  # Residuals that move to a new buffer cannot be rolled back any more.
        super().allocate(*buckets)
        if self._expects_unused:
            self._reserve_copies()

    def _reserve_copies(self) -> None:
        for _, exchange in self._exchanges.values():
            if isinstance(exchange, FeedbackExchange):
                exchange.reserve_copies(self._expects_unused)

    def _saved(self) -> dict[str, Any]:
        self._residuals.settle()
        # A template with residuals could not be filled from a checkpoint that has none yet.
        is_template = callers.wants_a_template()
        if not is_template:
            self._updates.warn_if_ahead()
        residuals = {
            name: view.to("cpu", copy=True, memory_format=torch.contiguous_format)
            for name, view in self._residuals.views.items()
            if not is_template
        }
        return {**super()._saved(), "scale": self._residuals.unit(), "residuals": residuals}

    def _load_residuals(self, state: Mapping[str, Any], drops: bool) -> None:
        if not drops:
            state_dict.check_residuals(
                state, self.settings, self.rank, self.ranks, self._parameters, self._residuals.floats
            )
        self._residuals.replace({} if drops else dict(state["residuals"]), state["scale"])
        self._updates.forget()

    def _end_resumption(self) -> None:
        """Error feedback needs to know the used parameters in every step."""

    def _facts(self) -> Facts:
        return {**super()._facts(), facts.UNSCALED: str(self._residuals.unscaled)}

    def _begin_step(self) -> None:
        super()._begin_step()
        self._residuals.begin_step()
        if self._is_lossy:
            self._updates.begin_pass()

    def _receive(self, names: Names, buffer: torch.Tensor) -> None:
        if self._is_lossy and self._is_compressible(names, buffer.dtype, buffer.layout):
            self._updates.add_bucket(names, buffer)

    def _send(self, names: Names, buffer: torch.Tensor) -> Future[torch.Tensor]:
        future = super()._send(names, buffer)
        if (finite := self._exchanges[names][1].finite) is not None:
            self._residuals.depend_on(finite)
        return future

    def _new_exchange(self, names: Names, dtype: torch.dtype, device: torch.device, first_id: int | None) -> Exchange:
        exchange = (
            Exchange()
            if first_id is None
            else FeedbackExchange(
                self._new_codec(names, device, first_id), dtype, self.rank, self._residuals, self._parameters, names
            )
        )
        if self._residuals.rolls_back:
            exchange.finite = torch.ones((), dtype=torch.bool, device=device)
        return exchange
