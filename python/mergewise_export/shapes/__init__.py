# SPDX-License-Identifier: Apache-2.0
"""Records the layer shapes of any PyTorch model from its operators, with no GPU and no weights."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from typing import Any

from mergewise_export import training
from mergewise_export.errors import UsageError

_OLDEST_TORCH = (2, 4)
_OLDEST_PYTHON = (3, 10)


def record_shapes(
    build: Callable[[], Any],
    inputs: Callable[[int], object],
    *,
    name: str,
    batch: int | None,
    loss: Callable[[Any], Any] | None = None,
    device: str | None = None,
    sequence_length: int | None = None,
    assumptions: Sequence[str] = (),
    library: str | None = None,
    layer_drop: bool = False,
    architecture: str | None = None,
) -> dict[str, Any]:
    """Returns the document of a model file with shapes instead of times. Raises ExportError.

    `build` makes the module. Its weights are allocated only if `device` is given, or if its work depends on them.
    `inputs` makes the CPU tensors for a batch size, and `loss` takes the model's output. `batch` becomes the file's
    default batch size, and None leaves that open. It is the only one if the model's work does not follow the batch
    size. `assumptions` are sentences that every answer repeats. `layer_drop` says that `build` has turned the model's
    layer drop off. `architecture` names the class of Transformers that `build` makes, unchanged or with LoRA.

    Some of PyTorch's operators are replaced during the call, so no other thread may use PyTorch meanwhile.
    """
    torch = training.import_torch()
    if torch.__version__ < _OLDEST_TORCH or sys.version_info < _OLDEST_PYTHON:
        raise UsageError(
            f"recording shapes needs PyTorch 2.4 and Python 3.10 or later, but these are {torch.__version__} and "
            f"{sys.version.split()[0]}: upgrade them"
        )
    from mergewise_export.shapes import document, steps

    real_device = training.choose_device(torch, device) if device else None
    recording = steps.record(build, inputs, loss, batch or 1, real_device)
    shapes = document.document_of(recording, name, sequence_length, assumptions, library, layer_drop, architecture)
    return shapes | {"batch_given": True} if batch == 1 else shapes
