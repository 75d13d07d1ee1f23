# SPDX-License-Identifier: Apache-2.0
"""Builds a model of timm from the config.json that timm saves."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import timm

from mergewise_export.errors import UsageError
from mergewise_export.libraries.job import Inputs, Job, Sizes
from mergewise_export.libraries.mistyped import naming_mistyped_keys
from mergewise_export.libraries.packages import OWN_CODE
from mergewise_export.libraries.sample import Sample

_DEFAULTS: dict[str, Any] = {"input_size": (3, 224, 224), "num_classes": 1000}


def job_of(config: dict[str, Any], sizes: Sizes) -> Job:
    name = str(config["architecture"])
    if not timm.is_model(name):
        raise UsageError(f"timm {timm.__version__} has no architecture '{name}': upgrade timm, or {OWN_CODE}")
    registered = timm.get_pretrained_cfg(name)
    # The oldest configs have these keys at the top.
    settings = {**(registered.to_dict() if registered else {}), **(config.get("pretrained_cfg") or {}), **config}
    arguments = {
        key: value
        for key, value in (config.get("model_args") or {}).items()
        if not key.startswith(("pretrained", "checkpoint"))
    }
    channels, *own_size = settings.get("input_size") or _DEFAULTS["input_size"]
    sample = Sample(sizes)
    shape = (arguments.get("in_chans", channels), *sample.image(arguments.pop("img_size", own_size)))
    sample.floats("x", *shape, what="an image")
    # A model with a fixed input size takes it from here.
    overlay = {"input_size": shape, "num_classes": settings.get("num_classes", _DEFAULTS["num_classes"])}

    def default_inputs() -> list[Inputs]:
        return [replace(sample.inputs(), make=lambda batch: (sample.batch(batch)["x"],))]

    def build() -> Any:
        with naming_mistyped_keys(f"the config of {name}", overlay, _DEFAULTS):
            return timm.create_model(name, pretrained=False, pretrained_cfg_overlay=overlay, **arguments)

    return Job(build, default_inputs, library="timm")
