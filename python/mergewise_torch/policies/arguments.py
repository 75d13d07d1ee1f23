# SPDX-License-Identifier: Apache-2.0
"""Validates the arguments that tune() and compress_gradients() share."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import torch

from mergewise_torch import internals
from mergewise_torch.attachment.attachment import Attachment, attachment_of
from mergewise_torch.attachment.checkpoint import Source
from mergewise_torch.compressing.call import enabled_scaler

NO_SEARCH = (
    "compress_gradients compresses this model, so tune does not search: to have the buckets planned for the "
    "compressor, call only tune(model, compress=...)."
)


@contextlib.contextmanager
def arguments_of(function: str) -> Iterator[None]:
    """Puts the function's name in front of the errors of wrong arguments."""
    try:
        yield
    except (TypeError, ValueError) as error:
        raise type(error)(f"{function}: {error}") from None


def checked_source(model: object, resume: object) -> Source | None:
    if not isinstance(model, torch.nn.Module):
        raise TypeError(f"model is a {type(model).__name__}, expected a torch.nn.Module")
    if resume is None:
        return None
    if not isinstance(resume, str | os.PathLike):
        raise TypeError(f"resume is {resume!r}, expected None or the directory that tuning.save() wrote")
    directory = Path(resume).expanduser().absolute()
    return Source(str(directory), directory)


def attachment_with(model: torch.nn.Module, scaler: torch.amp.GradScaler | None) -> Attachment:
    attachment = attachment_of(model)
    if internals.is_scaler(scaler):  # Even a dense training may have residuals to add to its gradients.
        attachment.compressor.leftovers.scaler = enabled_scaler(scaler)
    return attachment
