# SPDX-License-Identifier: Apache-2.0
"""Sets the precision in which a timed step computes. The parameters and their gradients keep their type."""

from __future__ import annotations

import contextlib
from argparse import Namespace
from collections.abc import Callable
from typing import Any

from mergewise_export.errors import UsageError
from mergewise_export.grad_dtype import TORCH_NAMES

ARITHMETICS = ("fp32", "tf32", "bf16", "fp16")
AUTOCAST = ("bf16", "fp16")


def check_arithmetic(options: Namespace) -> None:
    """Rejects --arithmetic where it would have no effect."""
    if options.arithmetic and options.shapes:
        raise UsageError("--shapes records every precision, so --arithmetic has no effect: give it to `simulate`")


def precision_context(torch: Any, arithmetic: str | None, device: Any, grad_dtype: str) -> Callable[[], Any]:
    """Returns a function that makes the context for a forward pass and its loss. It also sets PyTorch's TF32 flags."""
    if arithmetic is None:
        return contextlib.nullcontext
    if arithmetic not in AUTOCAST and grad_dtype != "fp32":
        raise UsageError(f"--arithmetic {arithmetic} needs fp32 parameters, but they are {grad_dtype}: leave it out")
    on_gpu = device.type == "cuda"
    has_ampere = on_gpu and torch.cuda.get_device_capability(device)[0] >= 8
    if not has_ampere and (arithmetic == "tf32" or (arithmetic == "bf16" and on_gpu)):
        raise UsageError(
            f"--arithmetic {arithmetic} needs an A100 or a later GPU, but {device} is none: "
            f"use {'fp16' if on_gpu else 'bf16'} or fp32"
        )
    if arithmetic not in AUTOCAST:
        torch.backends.cuda.matmul.allow_tf32 = torch.backends.cudnn.allow_tf32 = arithmetic == "tf32"
        return contextlib.nullcontext

    def autocast() -> Any:
        return torch.autocast(device.type, dtype=getattr(torch, TORCH_NAMES[arithmetic]))

    # For a type that it lacks on this device, PyTorch only warns and turns autocast off.
    square = torch.ones(2, 2, device=device)
    with autocast():
        is_cast = square.mm(square).dtype != torch.float32
    if not is_cast:
        raise UsageError(
            f"--arithmetic {arithmetic}: torch {torch.__version__} has no such autocast on {device}: "
            "use another precision"
        )
    return autocast
