# SPDX-License-Identifier: Apache-2.0
"""Makes the inputs that the options --inputs, --input-shape, --input-dtype and --vocab describe."""

from __future__ import annotations

from argparse import Namespace
from typing import Any

from mergewise_export import training
from mergewise_export.errors import UsageError, told_as

IMAGES = (3, 224, 224)


def inputs_of(torch: Any, options: Namespace, batch: int, device: Any, dtype: str) -> Any:
    if options.inputs:
        return training.user_inputs(torch, options.inputs, batch, device)
    shape = options.input_shape or IMAGES
    with told_as(UsageError, f"making {batch} inputs of {list(shape)}"):
        if options.input_dtype == "long":
            return training.random_tokens(torch, batch, shape, options.vocab, device)
        return training.random_images(torch, batch, shape, device, dtype)
