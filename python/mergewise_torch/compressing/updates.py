# SPDX-License-Identifier: Apache-2.0
"""Watches what the training does with the hook's means, and warns where error feedback undoes that.

Error feedback assumes that every mean is applied as it is. What the training discards or clips has left its unsent part
in the residuals, and comes back in later steps. Undoing that would take a second copy of the residuals.

An update shows as a call of an optimizer's step(), or as a parameter that was changed in place. A training that shows
neither gets no warning. An optimizer that would apply dgc's momentum a second time is an error.
"""

from __future__ import annotations

import contextlib
import functools
import weakref
from collections.abc import Iterable

import torch

from mergewise_torch import internals, output
from mergewise_torch.compressing.outliers import Outliers, norm_of
from mergewise_torch.compressing.parameters import Names, Parameters
from mergewise_torch.compressing.settings import Settings
from mergewise_torch.compressing.weights import LoadedWeights
from mergewise_torch.errors import CompressionError
from mergewise_torch.global_hooks import GlobalHook
from mergewise_torch.heap import live_objects

CLIPPED = 0.9  # A gradient with less than this share of the mean's norm was clipped.
STEPS_BETWEEN_NORMS = 8  # The norms cost two passes over the gradients, so only a training that clips pays each step.
AHEAD_TEXT = (
    "the compression state is being saved between a backward pass and its optimizer step, so its residuals "
    "are one step ahead of the weights and a resumed training will differ: save it after optimizer.step()"
)
LOADED_TEXT = (
    "other weights were loaded into the model, but the compressor's error feedback keeps the residuals of "
    "the steps before and adds them to later steps: load the compression state that was saved with the "
    "weights, or call its take_residuals()"
)

_OPTIMIZER_STEPS = GlobalHook(internals.hook_first_after_steps)
_watchers: weakref.WeakSet[Updates] = weakref.WeakSet()


class Updates:
    """Follows each parameter's mean from the end of a backward pass until it is applied or discarded."""

    def __init__(
        self, model: torch.nn.Module, parameters: Parameters, settings: Settings, scaler: torch.amp.GradScaler | None
    ) -> None:
        self._parameters, self._settings, self._scaler = parameters, settings, scaler
        self._has_momentum = settings.id == "dgc" and float(settings.option("momentum")) > 0
        self._warned: set[str] = set()
        self._trained: set[str] = set()  # The parameters that have had an update.
        self._passes = self._optimizer_steps = self._updates_in_place = 0
        self._clips = False
        self._loaded_weights = LoadedWeights(model)
        self.forget()
        parameters.before_gradient.append(weakref.WeakMethod(self._before_gradient))

    def forget(self) -> None:
        """Call it when the residuals are replaced."""
        self._loaded_weights.forget()
        # The versions of each parameter and of its gradient at the end of the pass, while the mean is not applied.
        self._waiting: dict[str, tuple[int, int]] = {}
        self._fresh: set[str] = set()  # Those of them to which this rank's backward pass has added something.
        self._discarded: set[str] = set()
        self._outliers = Outliers()
        self._own_norm: torch.Tensor | None = None
        self._mean_norm: torch.Tensor | None = None
        self._scale: torch.Tensor | None = None
        self._first_elements: list[torch.Tensor] = []
        self._probe: tuple[str, torch.Tensor | None, int] | None = None
        self._has_looked = True
        self._buckets: list[tuple[Names, torch.Tensor, torch.Tensor | None]] = []
        self._measures = False

    def begin_pass(self) -> None:
        if self._loaded_weights.begin_pass():
            self._warn("loaded", LOADED_TEXT)
        self._passes += 1
        self._buckets = []
        self._measures = "outlier" not in self._warned and (
            self._clips or self._outliers.wants_every_step or self._passes % STEPS_BETWEEN_NORMS == 0
        )
        if internals.has_optimizer_hooks():
            _watchers.add(self)
            _OPTIMIZER_STEPS.add(_after_optimizer)

    def add_bucket(self, names: Names, buffer: torch.Tensor) -> None:
        """Call it before a bucket is compressed."""
        with contextlib.suppress(RuntimeError):  # A rank that has joined calls the hook outside a backward pass.
            internals.after_backward(functools.partial(self._end_pass, len(self._buckets) + 1))
            self._fresh.update(name for name in names if name in self._parameters.used)
            # In an accumulation without no_sync(), later passes hold the earlier means too.
            wanted = self._measures and self._own_norm is None
            self._buckets.append((names, buffer, norm_of([buffer]) if wanted else None))

    def warn_if_ahead(self) -> None:
        """Warns if the residuals have the effect of a backward pass, and the weights do not have it yet."""
        self._look()
        waiting = self._fresh & self._waiting.keys()
        if not waiting or self._scale_fell():
            return
        if self._optimizer_steps or self._trusts_versions():
            waiting &= self._trained
        elif internals.has_optimizer_hooks() and not self._discarded:  # It may be the very first step.
            waiting &= {name for optimizer in live_objects(torch.optim.Optimizer) for name in self._names_in(optimizer)}
        else:
            return
        if waiting:
            output.warn(AHEAD_TEXT)

    def after_optimizer(self, optimizer: torch.optim.Optimizer) -> None:
        names = [name for name in self._names_in(optimizer) if name in self._waiting]
        by_name = self._parameters.by_name
        dropped = {name for name in names if by_name[name].grad is None and not self._was_changed(name)}
        self._discard(dropped)
        if applied := [name for name in names if name not in dropped]:
            self._optimizer_steps += 1
            self._clips = any(self._was_touched(name) for name in applied)
            self._apply(applied, sees_gradients=True)
            if self._has_momentum:
                self._reject_second_momentum(optimizer, set(applied))

    def _reject_second_momentum(self, optimizer: torch.optim.Optimizer, compressed: set[str]) -> None:
        for group in optimizer.param_groups:
            if group.get("momentum") and compressed.intersection(self._parameters.known(group["params"])):
                raise CompressionError(
                    f"{type(optimizer).__name__} has a momentum of {group['momentum']:g} and dgc one of "
                    f"{self._settings.option('momentum')}, which together can make the training diverge: set one of "
                    "the two to 0"
                )

    def _end_pass(self, buckets: int) -> None:
        if buckets != len(self._buckets):  # DDP does not always say which bucket is the last, so each one comes here.
            return
        (groups, buffers, norms), self._buckets = zip(*self._buckets, strict=True), []
        by_name = self._parameters.by_name
        self._waiting.update(
            {
                name: (internals.version_of(parameter), internals.version_of(parameter.grad))
                for names in groups
                for name in names
                if (parameter := by_name[name]).grad is not None
            }
        )
        self._has_looked = False
        scale = None if self._scaler is None else internals.scale_of(self._scaler)
        self._scale = None if scale is None else scale.reshape(()).clone()
        if self._scaler is not None:
            self._first_elements = [buffer[:1].clone() for buffer in buffers]
        self._mean_norm = self._unscaled(norm_of(buffers)) if self._measures else None
        if norms[0] is not None:
            self._own_norm = self._unscaled(norm_of(norms))
        if self._outliers.is_paying_out and self._waiting:
            name = next(iter(self._waiting))
            self._probe = name, by_name[name].grad, self._waiting[name][1]

    def _before_gradient(self) -> None:
        if not self._has_looked:
            self._has_looked = True
            self._look()

    def _look(self) -> None:
        """Finds the updates that no optimizer has reported, and the gradients that were cleared without an update."""
        by_name = self._parameters.by_name
        if changed := [name for name in self._waiting if self._was_changed(name)]:
            self._updates_in_place += 1
            self._apply(changed, sees_gradients=False)
        cleared = {name for name in self._waiting if by_name[name].grad is None}
        touched = {name for name in self._fresh & self._waiting.keys() if self._was_touched(name)}
        # This waits for the GPU, so it is left out where the answer would be no news.
        if touched <= self._discarded or not any(gradient.any() for gradient in self._gradients(touched)):
            cleared |= touched
        self._discard(cleared)

    def _discard(self, names: set[str]) -> None:
        if not names:
            return
        if not names <= self._discarded and not self._was_rolled_back():
            self._discarded |= names
        self._settle(names)

    def _apply(self, names: list[str], sees_gradients: bool) -> None:
        if sees_gradients or self._trusts_versions():
            self._trained.update(names)
            if name := next((name for name in names if name in self._discarded), ""):
                self._warn("discarded", _discarded_text(name, self._scaler))
        if self._own_norm is not None and self._mean_norm is not None:
            self._outliers.add(self._own_norm, self._mean_norm)
            if self._outliers.is_paying_out and (self._norm_shrank() if sees_gradients else self._probe_was_touched()):
                self._warn("outlier", _outlier_text(self._settings))
        self._settle(set(names))

    def _settle(self, names: set[str]) -> None:
        self._waiting = {name: versions for name, versions in self._waiting.items() if name not in names}
        self._fresh -= names
        self._own_norm = self._mean_norm = self._probe = None

    def _trusts_versions(self) -> bool:
        # Loading weights changes them in place too, and may be all that shows of a training that writes to `.data`.
        return self._updates_in_place >= max(2, self._passes / 10)

    def _was_changed(self, name: str) -> bool:
        return internals.version_of(self._parameters.by_name[name]) != self._waiting[name][0]

    def _was_touched(self, name: str) -> bool:
        gradient = self._parameters.by_name[name].grad
        return gradient is not None and internals.version_of(gradient) != self._waiting[name][1]

    def _was_rolled_back(self) -> bool:
        # An overflow on any rank makes a whole compressed bucket NaN. The scale only tells after scaler.update().
        return self._scale_fell() or not all(first.isfinite().all() for first in self._first_elements)

    def _scale_fell(self) -> bool:
        return self._scaler is not None and self._scale is not None and self._scaler.get_scale() < float(self._scale)

    def _gradients(self, names: Iterable[str]) -> list[torch.Tensor]:
        return [gradient for name in names if (gradient := self._parameters.by_name[name].grad) is not None]

    def _norm_shrank(self) -> bool:
        gradients = self._gradients(self._waiting)
        if self._mean_norm is None or len(gradients) < len(self._waiting):
            return False
        return 0 < float(norm_of(gradients)) < CLIPPED * float(self._mean_norm)

    def _probe_was_touched(self) -> bool:
        """Whether a gradient was changed in place more often than unscaling and zero_grad() explain."""
        if self._probe is None:
            return False
        name, gradient, version = self._probe
        explained = (self._parameters.by_name[name].grad is gradient) + (self._scaler is not None)
        return gradient is not None and internals.version_of(gradient) - version > explained

    def _unscaled(self, norm: torch.Tensor) -> torch.Tensor:
        return norm if self._scale is None else norm / self._scale.to(norm.device, non_blocking=norm.is_cuda)

    def _names_in(self, optimizer: torch.optim.Optimizer) -> list[str]:
        groups = vars(optimizer).get("param_groups", [])
        return self._parameters.known(parameter for group in groups for parameter in group["params"])

    def _warn(self, kind: str, text: str) -> None:
        if kind not in self._warned:
            self._warned.add(kind)
            output.warn(text)


def _discarded_text(name: str, scaler: torch.amp.GradScaler | None) -> str:
    skipped = ", and pass scaler= if a GradScaler skips steps" if scaler is None else ""
    return (
        f"a gradient of '{name}' was discarded without an optimizer step, but the compressor's error feedback "
        "keeps its unsent part in the residuals and adds it to later steps: run backward passes that you discard, "
        "such as a generator's through the discriminator, under ddp.no_sync(), or use a compressor without error "
        f"feedback, such as qsgd{skipped}"
    )


def _outlier_text(settings: Settings) -> str:
    remedy = (
        "set the option clip of dgc"
        if settings.id == "dgc"
        else "call take_residuals() of the compression state, or drop_residuals() of your call's result, after a "
        "step whose norm is far above the limit"
    )
    return (
        "an outlier batch entered the residuals before gradient clipping could limit it, and the compressor's "
        f"error feedback is adding it to many later steps, which are clipped too: {remedy}, or use a compressor "
        "without error feedback, such as qsgd"
    )


def _after_optimizer(optimizer: torch.optim.Optimizer, *_: object) -> None:
    for watcher in list(_watchers):
        watcher.after_optimizer(optimizer)
    if not _watchers:
        _OPTIMIZER_STEPS.remove(_after_optimizer)
