# SPDX-License-Identifier: Apache-2.0
"""Builds a model of Diffusers from its config."""

from __future__ import annotations

from typing import Any

import diffusers
import torch

from mergewise_export.errors import UsageError, told_as
from mergewise_export.libraries.diffusers_inputs import default_inputs
from mergewise_export.libraries.job import Inputs, Job, Sizes
from mergewise_export.libraries.loss import loss_of
from mergewise_export.libraries.mistyped import defaults_of, naming_mistyped_keys
from mergewise_export.libraries.packages import OWN_CODE
from mergewise_export.shapes.weights import build_without_weights


def job_of(config: dict[str, Any], sizes: Sizes) -> Job:
    name = str(config["_class_name"])
    model_class: Any = getattr(diffusers, name, None)
    if not (isinstance(model_class, type) and torch.nn.Module in model_class.mro()):
        raise UsageError(
            f"Diffusers {diffusers.__version__} has no model '{name}': name the config of a pipeline's "
            f"unet or transformer, upgrade Diffusers, or {OWN_CODE}"
        )

    def build() -> Any:
        with naming_mistyped_keys(f"the config of {name}", config, defaults_of(model_class)):
            return getattr(diffusers, name).from_config(dict(config))

    def inputs() -> list[Inputs]:
        with told_as(UsageError, f"building {name} from its config"):
            model = build_without_weights(build)
        return [default_inputs(model, sizes)]

    note = f"Only the {name} counts, and no other part of its pipeline."
    return Job(build, inputs, loss_of, "diffusers", [note])
