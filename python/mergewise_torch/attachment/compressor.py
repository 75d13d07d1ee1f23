# SPDX-License-Identifier: Apache-2.0
"""Keeps the state of a model's compression hook: it creates, moves, saves and retires it. It never communicates."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, output, reduced
from mergewise_torch.attachment.leftovers import Leftovers
from mergewise_torch.attachment.setup import Compress, Setup
from mergewise_torch.compressing import CompressionState, callers, settings_of
from mergewise_torch.compressing.call import new_state
from mergewise_torch.compressing.feedback import FeedbackState
from mergewise_torch.compressing.parameters import Parameters
from mergewise_torch.compressing.updates import AHEAD_TEXT
from mergewise_torch.compressing.weights import LoadedWeights
from mergewise_torch.compressing.wrappers import Wrappers
from mergewise_torch.quantized.devices import NoKernelsWarning


@dataclass(eq=False)
class Hook:
    """A compressor for one set of parameters and ranks. Making it does not affect the training."""

    state: CompressionState | None  # It is None once the hook is retired.
    compress: Compress
    parameters: dict[str, nn.Parameter]
    made_for: object
    wrappers: Wrappers
    caveats: list[str]  # its warnings, collected so that only one rank prints them
    on_failure: Callable[[], None]
    failure: str = ""  # Either all ranks have one, or none has.
    has_room: bool = False  # whether a search has made sure that its memory fits

    def fail(self, reason: str) -> None:
        """Frees the hook's memory before the optimizer needs it. Only residuals stay, for the next gradients."""
        self.failure = reason
        if self.state is not None:
            self.state.release()
            if self.state.lossy_steps == 0:
                self.state = None
        self.on_failure()


class Compressor:
    def __init__(self, on_failure: Callable[[], None]) -> None:
        self.hook: Hook | None = None
        self.leftovers = Leftovers()
        self.has_residuals = False  # whether the hook has, or leftovers may remain
        self._on_failure = on_failure
        self._loaded_weights: LoadedWeights | None = None
        self._steps = 0

    @property
    def state(self) -> CompressionState | None:
        return None if self.hook is None else self.hook.state

    @property
    def failure(self) -> str:
        return "" if self.hook is None else self.hook.failure

    def new_hook(self, ddp: DistributedDataParallel, compress: Compress) -> Hook:
        parameters = Parameters(ddp)
        wrappers = Wrappers(ddp, parameters, None)
        wrappers.pin(ddp)
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            state = new_state(
                ddp,
                parameters,
                wrappers,
                compress.settings,
                compress.scaler,
                compress.start if compress.is_fixed else 0,
            )
        caveats = [
            str(warning.message.args[0])
            for warning in warned
            if isinstance(warning.message, Warning) and warning.category in (UserWarning, NoKernelsWarning)
        ]
        return Hook(state, compress, parameters.by_name, _placement_of(ddp), wrappers, caveats, self._on_failure)

    def move_to(self, ddp: DistributedDataParallel, setup: Setup) -> None:
        """Makes the hook of this setup continue where the current one is, if parameters and ranks allow that."""
        old, before, compress = self.hook, self.state, setup.compress
        if compress is None:
            return self.use(None)
        parameters = internals.parameters_by_name(ddp.module)
        if (
            old is None
            or before is None
            or old.failure
            or str(old.compress) != str(compress)
            or (before.rank, before.ranks) != (ddp.process_group.rank(), ddp.process_group.size())
            or any(parameters.get(name) is not parameter for name, parameter in old.parameters.items())
        ):
            return self.use(self.new_hook(ddp, compress))
        if old.compress is compress and old.made_for == _placement_of(ddp):
            return before.keep_buckets()
        new = self.new_hook(ddp, compress)
        assert new.state is not None
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # Its warnings are about checkpoints, and this is none.
            new.state.load_state_dict(before.state_dict())
        new.state.first_buckets, old.state = before.first_buckets, None
        self.use(new)

    def restore(self, ddp: DistributedDataParallel, setup: Setup, saved: dict[str, Any]) -> None:
        """Replaces the hook and all residuals by those of a state_dict(). If it raises, nothing has changed."""
        parameters, state, leftovers = internals.parameters_by_name(ddp.module), saved["hook"], dict(saved["owed"])
        hook = self.new_hook(ddp, setup.compress) if setup.compress else None
        settings = state and settings_of(state["compressor"])
        if settings and hook and hook.state and settings.complete == hook.compress.settings.complete:
            hook.state.load_state_dict(state)
            if self.hook is not None and self.state is not None and str(self.hook.compress) == str(hook.compress):
                hook.state.first_buckets = self.state.first_buckets
        elif settings and settings.option("memory") == "residual":
            for name, residual in state["residuals"].items():
                leftovers[name] = residual / state["scale"] + leftovers.get(name, 0)
        moved = {
            parameters[name]: residual.to(parameters[name].device, copy=True) for name, residual in leftovers.items()
        }
        self.discard()
        self.leftovers.add(moved)
        self.use(hook)

    def use(self, hook: Hook | None) -> None:
        """Retires the current hook, whose residuals are added to the next gradients. It also works after a failure."""
        old, self.hook = self.hook, hook
        if hook is not None:
            self.leftovers.scaler = hook.compress.scaler
        if old is not None and (state := old.state) is not None:
            old.state, scale = None, old.compress.scaler.get_scale() if old.compress.scaler else 1
            self.leftovers.add(
                {old.parameters[name]: residual.div_(scale) for name, residual in state.take_residuals().items()}
            )
        self.has_residuals = bool(self.leftovers) or (hook is not None and hook.compress.has_residuals)

    def discard(self) -> None:
        """Forgets the hook and all residuals, since they belong to steps that the training has taken back."""
        if self.hook is not None:
            self.hook.state = None
        self.hook = None
        self.drop_residuals()

    def drop_residuals(self) -> None:
        """Forgets all residuals, and keeps the hook. Only this rank's own messages depend on that."""
        if isinstance(state := self.state, FeedbackState):
            state.zero_residuals()
        self.leftovers.clear()
        self._loaded_weights = None

    def drop_if_weights_were_loaded(self, ddp: DistributedDataParallel, steps: int, is_new: bool) -> bool:
        """Drops the residuals of steps that the training has taken back without resume=, and tells whether it did.

        Call it before each forward pass while `has_residuals`, with the steps so far and whether the DDP is new.
        """
        self.leftovers.restore_after_overflow()
        if steps != self._steps:
            self.leftovers.end_step()
        self._steps, in_hook = steps, self.hook is not None and self.hook.compress.has_residuals
        drops = (
            self._loaded_weights is not None
            and self._loaded_weights.begin_pass()
            and (in_hook or bool(self.leftovers.residuals))
        )
        if drops:
            self.drop_residuals()
        self.has_residuals = in_hook or bool(self.leftovers)
        if not self.has_residuals:
            self._loaded_weights = None
        elif is_new or self._loaded_weights is None:
            with reduced.as_constructed(ddp):
                self._loaded_weights = LoadedWeights(ddp.module)
            self._loaded_weights.begin_pass()
        return drops

    def state_dict(self, module: nn.Module | None) -> dict[str, Any]:
        self.leftovers.restore_after_overflow()
        if self.leftovers.is_ahead() and not callers.wants_a_template():
            output.warn(AHEAD_TEXT)
        named, residuals = {} if module is None else internals.parameters_by_name(module), self.leftovers.residuals
        return {
            "hook": self.state and self.state.state_dict(),
            "owed": {
                name: residuals[parameter].to("cpu", copy=True)
                for name, parameter in named.items()
                if parameter in residuals
            },
        }


def _placement_of(ddp: DistributedDataParallel) -> object:
    """A hook's state and buffers serve any DDP for which this is equal."""
    return ddp.process_group, [
        (parameter.requires_grad, parameter.dtype, parameter.device) for parameter in ddp.module.parameters()
    ]
