# SPDX-License-Identifier: Apache-2.0
"""Determines the dtype of a model's gradients, which is the dtype of its trained parameters."""

from __future__ import annotations

from typing import Any

from mergewise_export.errors import UsageError

# This maps the dtype names of a model file to PyTorch's names.
TORCH_NAMES = {"fp32": "float32", "bf16": "bfloat16", "fp16": "float16"}


def torch_dtype(torch: Any, name: str) -> Any:
    return getattr(torch, TORCH_NAMES[name])


def grad_dtype_of(model: Any) -> str:
    """Returns the dtype's name in a model file. Raises UsageError if the dtypes are mixed or unsupported."""
    ours = {theirs: name for name, theirs in TORCH_NAMES.items()}
    trained = [
        (name, str(parameter.dtype).replace("torch.", ""))
        for name, parameter in model.named_parameters()
        if parameter.requires_grad
    ]
    first_name, first_type = trained[0]
    for name, found in trained:
        if found not in ours:
            raise UsageError(
                f"parameter '{name}' is {found}, expected float32, bfloat16 or float16: "
                "convert the model with --grad-dtype fp32, bf16 or fp16"
            )
        if found != first_type:
            raise UsageError(
                f"parameter '{name}' is {found}, expected {first_type} like '{first_name}', since a model "
                "file has one type of gradients: convert the model with --grad-dtype fp32, bf16 or fp16"
            )
    return ours[first_type]
