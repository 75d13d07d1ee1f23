# SPDX-License-Identifier: Apache-2.0
"""Finds what the code that trains a model must take care of."""

from __future__ import annotations

import re
from typing import Any

import torch

from mergewise_export.shapes.steps import Recording

_LAYER_DROP = re.compile(r".*layer_?drop(_rate|_prob)?")


def _drops_layers(model: torch.nn.Module) -> bool:
    owners = [owner for module in model.modules() for owner in (module, vars(module).get("config"))]
    return any(isinstance(value, float) and value > 0 and _LAYER_DROP.fullmatch(key)
               for owner in owners for key, value in getattr(owner, "__dict__", {}).items())


def traits_of(recording: Recording, layer_drop: bool) -> dict[str, Any]:
    """`layer_drop` says that the model has it, although it was built without."""
    model, step, sharded = recording.model, recording.step, recording.sharded
    trained, named = set(step.ready), list(model.named_parameters())
    traits = {
        "scalar_parameters": [name for name, one in named if one.dim() == 0],
        "unused_parameters": [name for name, one in named if one.requires_grad and name not in trained],
        "batch_norms": any(hasattr(module, "running_var") for module in model.modules()),
        "fp32_norms": sharded and sorted(sharded.seen.fp32_norms),
        "layer_drop": layer_drop or step.seen.layer_drop or _drops_layers(model),
        "weights_outside_forward": step.seen.weights_outside_forward,
        "needs_fp32_weights": sharded is None,
    }
    return {key: value for key, value in traits.items() if value}
