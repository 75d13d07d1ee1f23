# SPDX-License-Identifier: Apache-2.0
"""Finds whether a step can leave trainable parameters without a gradient, which DDP must be told."""

from __future__ import annotations

import re
from typing import Any

import torch

from mergewise_export.shapes.steps import Recording
from mergewise_export.unused import unused_names

_LAYER_DROP = re.compile(r".*layer_?drop(_rate|_prob)?")


def _drops_layers(model: torch.nn.Module) -> bool:
    owners = [owner for module in model.modules() for owner in (module, vars(module).get("config"))]
    return any(
        isinstance(value, float) and value > 0 and _LAYER_DROP.fullmatch(key)
        for owner in owners
        for key, value in getattr(owner, "__dict__", {}).items()
    )


def traits_of(recording: Recording, layer_drop: bool) -> dict[str, Any]:
    """`layer_drop` says that the user's model skips layers at random, although the recorded one does not."""
    model, step = recording.model, recording.step
    traits = {
        "unused_parameters": unused_names(model, step.ready),
        "layer_drop": layer_drop or step.layer_drop or _drops_layers(model),
    }
    return {key: value for key, value in traits.items() if value}
