# SPDX-License-Identifier: Apache-2.0
"""Implements tune(), whose policy is to resume or to search, and to attach the outcome."""

from __future__ import annotations

import numbers
import os
from dataclasses import replace
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import output
from mergewise_torch.attachment import support
from mergewise_torch.attachment.checkpoint import Saved
from mergewise_torch.attachment.guard import Guard
from mergewise_torch.attachment.policy import Policy
from mergewise_torch.attachment.setup import Compress, Outcome, Request, Setup
from mergewise_torch.compressing import call, settings_of
from mergewise_torch.errors import CompressionError, MergewiseError
from mergewise_torch.policies import arguments
from mergewise_torch.search.result import without_caps
from mergewise_torch.tuning.compressed import lossy_steps_text
from mergewise_torch.tuning.driver import Driver
from mergewise_torch.tuning.search import min_steps
from mergewise_torch.tuning_result import Tuning

# `mergewise plan --export ddp` accepts these strategies. They are listed here because only rank 0 needs the binary, and
# all ranks must raise the same error.
STRATEGIES = (
    "wfbp",
    "single",
    "ddp",
    "mg_wfbp",
    "omgs",
    "mergecomp",
    "tuned",
    "optimal",
    "robust",
    "megatron",
    "deepspeed",
    "xla",
    "saturation",
)
OPTIMIZERS = ("dgc", "signsgd", "signum")
NO_LIST_TO_PIN = (
    "Under torch.compile there is no list to pin, since DDP would also split the graph by it: keep the call of tune."
)
TUNE_DECIDES = "tune replaces the call of compress_gradients, so the training is compressed only if tune decides so."


def start_tuning(
    model: nn.Module,
    steps: int,
    strategy: str | None,
    compress: str | None,
    resume: str | os.PathLike[str] | None,
    **hook_arguments: Any,
) -> Tuning:
    no_kernels = ""
    with arguments.arguments_of(Search.name):
        source, request = arguments.checked_source(model, resume), _checked(steps, strategy)
        try:
            request = replace(request, compress=checked_compress(compress, **hook_arguments))
        except CompressionError as error:
            no_kernels = str(error)
    attachment = arguments.attachment_with(model, hook_arguments["scaler"])
    calls, latest = attachment.calls, attachment.calls.latest
    if (
        latest is None
        or latest.request.searches
        or latest.request.compress is None
        or (latest.done and latest.outcome is None and not attachment.installer.wanted.compress)
    ):
        return calls.call(Search, request, source, no_kernels)
    if compress is None:  # This call must not switch off compress_gradients().
        calls.warn_once(arguments.NO_SEARCH)
        return calls.call(type(latest), latest.request.with_scaler(attachment.compressor.leftovers.scaler), source)
    tuning = calls.call(Search, request, source, no_kernels)
    if not tuning.done:
        calls.warn_once(TUNE_DECIDES)
    return tuning


def _checked(steps: object, strategy: object) -> Request:
    if isinstance(steps, bool) or not isinstance(steps, numbers.Integral):
        raise TypeError(f"steps is {steps!r}, expected a whole number of optimizer steps, such as 100")
    if steps < 1:
        raise ValueError(f"steps is {steps}, expected a positive number of optimizer steps, such as 100")
    name = strategy.strip().lower().replace("-", "_") if isinstance(strategy, str) else None
    if strategy is not None and name not in STRATEGIES:
        raise (ValueError if isinstance(strategy, str) else TypeError)(
            f"strategy is {strategy!r}, expected None or one whose plan DDP can send: {', '.join(STRATEGIES)}"
        )
    return Request(int(steps), name)


def checked_compress(
    compress: str | None,
    scaler: torch.amp.GradScaler | None = None,
    process_group: dist.ProcessGroup | None = None,
    start: int = 0,
    **options: Any,
) -> Compress | None:
    """Returns None if there is no compressor. Missing kernels raise CompressionError."""
    if compress is None:
        if name := next(iter(options), "start" if start else ""):
            raise TypeError(
                f"there is no argument {name!r} without a compressor, expected steps, strategy, resume, "
                "or compress with its options"
            )
        return None
    options.pop("as_optimizer", None)
    start, scaler, settings = call.checked_start(start), call.enabled_scaler(scaler), settings_of(compress, **options)
    if settings.id in OPTIMIZERS:
        raise ValueError(
            f"'{settings.id}' needs other optimizer settings than the dense steps of the search: "
            "register it with mergewise_torch.compression(), or use topk, onebit or ef_signsgd"
        )
    scaler = None if settings.bits else scaler  # int8 and int4 keep nothing that depends on the loss scale.
    return None if settings.id == "none" else Compress(settings, scaler, process_group, start)


class Search(Policy):
    name = "tune"

    _driver: Driver | None = None
    _steps_made = 0  # by the drivers of earlier DDPs
    _has_announced = False

    @property
    def steps(self) -> int:
        return self.request.steps_before + self._steps_made + (self._driver.steps_made if self._driver else 0)

    def take_effect(self, ddp: DistributedDataParallel, saved: Saved | MergewiseError | None, should_log: bool) -> None:
        """Installs the checkpoint's setup, or else the user's own buckets, from which a search begins."""
        if isinstance(saved, MergewiseError):
            if should_log:
                loss = " without residuals" if self.request.compress else ""
                output.warn(f"tune cannot resume, and searches anew{loss}: {saved}.")
            self._attachment.compressor.discard()
            saved = None
        if saved is not None:
            self.request = replace(self.request, steps_before=saved.state["steps"])
            if saved.outcome is not None:
                self._conclude(saved.outcome, f" Resumed from {saved.source}.")
        setup = self.outcome.setup(self.request) if self.outcome else Setup()
        self._attachment.installer.install(ddp, setup, self, saved)

    def confirmed(self, should_log: bool) -> None:
        if self.outcome is not None and should_log:
            output.info(self.text)

    def not_confirmed(self, reason: str, should_log: bool) -> None:
        outcome, self.outcome = self.outcome, None
        if outcome is None or not outcome.compressed:
            return self.failed(reason, should_log)
        self.end(
            f"tune cannot resume, so no step is compressed and the saved residuals are not used: {reason}.",
            warns=should_log,
        )

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        if self.done:
            return
        if self._driver is None:
            if not any(parameter.requires_grad for parameter in ddp.parameters()):
                return  # This pass reduces nothing, as when a GAN's critic serves the generator's step.
            # A search that begins again in a new DDP gets what is left of the steps, but enough for a result.
            request = self.request
            searched = max(self._steps_made - request.steps_to_wait, 0)
            steps = max(request.steps - searched, min(request.steps, min_steps(request, ddp.static_graph)))
            self._driver = Driver(replace(request, steps=steps, steps_before=self.steps), self, self._attachment)
        self._driver.before_forward(ddp)

    def leave_wrapper(self) -> None:
        driver, self._driver = self._driver, None
        if driver is not None:
            self._steps_made += driver.steps_made
            driver.leave()

    def began(self, request: Request, should_log: bool) -> None:
        if should_log and not self._has_announced:
            steps, wait = request.steps, request.steps_to_wait
            when = f"up to {steps} steps, after {wait} dense ones" if wait else f"the next steps, at most {steps}"
            compressor = f", and may try {request.compress.settings.text}" if request.compress else ""
            output.info(f"tune searches for the fastest buckets in {when}{compressor}.")
        self._has_announced = True

    def found(self, ddp: DistributedDataParallel, outcome: Outcome, guard: Guard | None, should_log: bool) -> None:
        self._attachment.installer.adopt(ddp, outcome.setup(self.request), guard)
        self._conclude(outcome)
        self.confirmed(should_log)

    def _conclude(self, outcome: Outcome, source: str = "") -> None:
        self.outcome, text = outcome, outcome.text
        if (self._attachment.is_compiled or outcome.compiled) and outcome.buckets:
            text = f"{without_caps(text)} {NO_LIST_TO_PIN}"
        self.end(text + source)

    def stepped_without_wrapper(self, parameters: list[nn.Parameter], should_log: bool) -> None:
        alone = support.is_alone()
        self.declined(
            support.SINGLE_RANK if alone else "the model is trained without DistributedDataParallel", should_log
        )

    def declined(self, reason: str, should_log: bool) -> None:
        self.end(f"tune leaves this training as it is: {reason}.{self._lossy_steps(True)}")
        if should_log:
            output.info(self.text)

    def failed(self, reason: str, should_log: bool) -> None:
        self.end(
            f"tune gave up, and training continues with its own buckets: {reason}.{self._lossy_steps(True)}",
            warns=should_log,
        )

    def unfinished_text(self) -> str:
        return (
            f"tune left the buckets as they were: the process ended after {self._steps_made} steps of this model "
            f"under DistributedDataParallel, and the search may take {self.request.steps}." + self._lossy_steps(False)
        )

    def _lossy_steps(self, continues: bool) -> str:
        lossy, compress = self._attachment.traffic.counters.lossy_steps, self.request.compress
        return f" {lossy_steps_text(lossy, continues and compress.has_residuals)}" if compress and lossy else ""
