# SPDX-License-Identifier: Apache-2.0
"""Implements compress_gradients(), whose policy is to compress from the first step on."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import output
from mergewise_torch.attachment.checkpoint import Saved
from mergewise_torch.attachment.setup import Compress, Outcome, Request
from mergewise_torch.compressing import call, settings_of
from mergewise_torch.errors import MergewiseError
from mergewise_torch.heap import live_objects
from mergewise_torch.policies import arguments
from mergewise_torch.policies.without_search import WithoutSearch
from mergewise_torch.tuning_result import Tuning

SCALER_NOT_PASSED = (
    "this process has a GradScaler, without which the compressor's error feedback can follow neither "
    "the loss scale nor skipped steps: pass it to compress_gradients() as scaler=, or use 'int8'"
)


def start_compressing(
    model: nn.Module,
    spec: str,
    resume: str | os.PathLike[str] | None,
    process_group: dist.ProcessGroup | None,
    scaler: torch.amp.GradScaler | None,
    start: int,
    as_optimizer: bool,
    options: dict[str, Any],
) -> Tuning:
    with arguments.arguments_of(AlwaysCompress.name):
        source = arguments.checked_source(model, resume)
        start, enabled = call.checked_start(start), call.enabled_scaler(scaler)
        settings = settings_of(spec, **options)
        call.check_votes(settings, as_optimizer, enabled)
        group = call.checked_group(process_group)
    compress = None if settings.id == "none" else Compress(settings, None, group, start, is_fixed=True)
    calls = arguments.attachment_with(model, scaler).calls
    if compress and calls.latest is not None and calls.latest.request.searches and not calls.latest.done:
        calls.warn_once(arguments.NO_SEARCH)
    return calls.call(AlwaysCompress, Request(0, None, compress).with_scaler(enabled), source)


class AlwaysCompress(WithoutSearch):
    name = "compress_gradients"
    takes_fsdp2 = True

    def take_effect(self, ddp: DistributedDataParallel, saved: Saved | MergewiseError | None, should_log: bool) -> None:
        """Installs the hook. Buckets that tune() has found stay."""
        caps = self._attachment.installer.wanted.caps
        if isinstance(saved, MergewiseError):
            self._attachment.compressor.discard()
        outcome = self._begin("", saved, should_log)
        if isinstance(saved, Saved) and saved.outcome is not None:
            self.outcome = replace(outcome, buckets=saved.outcome.buckets)
        else:
            self.outcome = replace(outcome, buckets={"bucket_cap_mb_list": caps} if caps else {})
        self._attachment.installer.install(
            ddp, self.outcome.setup(self.request), self, saved if isinstance(saved, Saved) else None
        )

    def take_effect_in_fsdp(self, saved: Saved | MergewiseError | None, should_log: bool) -> None:
        self._attachment.replicas.use(self.request.compress, saved if isinstance(saved, Saved) else None)
        self.outcome = self._begin(" between the replicas of FSDP", saved, should_log)
        if should_log:
            output.info(self.text)

    def _begin(self, where: str, saved: Saved | MergewiseError | None, should_log: bool) -> Outcome:
        compress, text = self.request.compress, f"{self.name} leaves the gradients uncompressed."
        if compress is not None:
            when = f", after {compress.start} dense step{'s' * (compress.start > 1)}" if compress.start else ""
            text = f"{self.name} sends the gradients{where} with {compress.settings.text}{when}."
        if isinstance(saved, MergewiseError) and should_log:
            output.warn(f"{self.name} cannot resume, and starts without the saved state: {saved}.")
        self.end(text + (f" Resumed from {saved.source}." if isinstance(saved, Saved) else ""))
        return Outcome({}, text, compress is not None)

    def confirmed(self, should_log: bool) -> None:
        if not should_log:
            return
        output.info(self.text)
        if (hook := self._attachment.compressor.hook) is not None:
            # A framework makes its GradScaler out of the user's sight.
            lacks_scaler = (
                hook.compress.has_residuals
                and hook.compress.scaler is None
                and any(scaler.is_enabled() for scaler in live_objects(torch.amp.GradScaler))
            )
            for caveat in hook.caveats + [SCALER_NOT_PASSED] * lacks_scaler:
                output.warn(f"{caveat}.")

    def before_forward(self, ddp: DistributedDataParallel) -> None:
        if self.request.compress is not None and self.request.compress.start > 0:
            self._attachment.calls.refresh()
