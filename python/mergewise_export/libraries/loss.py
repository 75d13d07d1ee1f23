# SPDX-License-Identifier: Apache-2.0
"""The loss of a library's model that may compute none itself, such as a denoiser or an encoder without a head."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import torch

from mergewise_export.containers import parts_of


def loss_of(output: Any) -> Any:
    """Returns the output's own loss, or else one that reaches all its tensors and saves none of them."""
    own = getattr(output, "loss", None)
    # Without logits, the loss may be only one term, such as that of an audio codec's quantizer.
    if isinstance(own, torch.Tensor) and any("logits" in key for key in output):
        return own.mean()
    return sum(tensor.mean() for tensor in _trained_tensors(output, depth=3))


def detection_loss(*args: Any, **kwargs: Any) -> Any:
    """Stands for the matching of boxes, which needs SciPy and values, and has no weights."""
    return sum(tensor.mean() for tensor in _trained_tensors((args, kwargs), depth=3)), {}, None


def _trained_tensors(value: Any, depth: int) -> Iterator[torch.Tensor]:
    if isinstance(value, torch.Tensor):
        if value.requires_grad:
            yield value
    elif depth:
        for part in parts_of(value):
            yield from _trained_tensors(part, depth - 1)
