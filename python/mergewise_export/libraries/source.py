# SPDX-License-Identifier: Apache-2.0
"""Finds the config that a name stands for: a built-in id, then an existing path, and then a name on the hub."""

from __future__ import annotations

import importlib
import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from mergewise_export.errors import UsageError, describe, told_as
from mergewise_export.libraries import hub
from mergewise_export.libraries.built_in import BUILT_IN
from mergewise_export.libraries.job import Job, Sizes
from mergewise_export.libraries.packages import OWN_CODE

_LIBRARY_BY_KEY = {
    "_class_name": "diffusers",
    "model_type": "transformers",
    "architectures": "transformers",
    "architecture": "timm",
}


@dataclass(frozen=True)
class Source:
    name: str
    config: dict[str, Any]
    library: str
    files: Sequence[Path] = ()  # The result depends on the contents of these, or on their absence.
    adapter: dict[str, Any] | None = None

    def job(self, sizes: Sizes) -> Job:
        with told_as(UsageError, f"{self.name}: reading its config with {self.library}"), hub.offline():
            module = importlib.import_module(f"mergewise_export.libraries.{self.library}_job")
            config = {key: value for key, value in self.config.items() if key != "quantization_config"}
            if self.adapter and self.library == "transformers":
                config = module.with_head_for(self.adapter.get("task_type"), config)
            job: Job = module.job_of(config, sizes)
        job = replace(job, build=hub.offline()(job.build), default_inputs=hub.offline()(job.default_inputs))
        if not self.config.get("quantization_config"):
            return job
        note = "The config's quantization is left out; for QLoRA, combine LoRA with `--frozen-bits 4`."
        return replace(job, assumptions=[*job.assumptions, note])


def find_source(text: str) -> Source:
    built_in = text.lower().replace("-", "_")
    if built_in in BUILT_IN:
        return Source(built_in, BUILT_IN[built_in], "transformers")
    file = _config_file(text)
    config = _read(file)
    if "peft_type" in config or file.name == hub.ADAPTER:
        base = _base_of(file, config)
        return replace(base, name=_name_of(file), files=[file, *base.files], adapter=config)
    source = _without_adapter(file)
    if file.name != hub.CONFIG:
        return source
    adapter = file.with_name(hub.ADAPTER)
    return replace(source, files=[*source.files, adapter], adapter=_read(adapter) if adapter.exists() else None)


def _config_file(text: str) -> Path:
    path = Path(text)
    if path.is_dir():
        return _first_file(path, hub.FILES)
    if path.exists():
        return path
    if hub.is_hub_name(text):
        return hub.fetch(text)
    raise UsageError(
        f"'{text}' has no config, expected its path, OWNER/NAME on the Hugging Face hub, one of "
        f"{', '.join(BUILT_IN)}, or package.module:name for `mergewise export`"
    )


def _first_file(directory: Path, names: Sequence[str]) -> Path:
    for name in names:
        if (directory / name).exists():
            return directory / name
    raise UsageError(f"the directory '{directory}' has no {names[0]}: name the directory of the model that you train")


def _without_adapter(file: Path) -> Source:
    own = _first_file(file.parent, hub.DENOISERS) if file.name == hub.PIPELINE else file
    config = _read(own)
    for key, library in _LIBRARY_BY_KEY.items():
        if config.get(key):
            return Source(_name_of(file), config, library, [own])
    raise UsageError(
        f"{own}: there is no `model_type`, expected a config as Transformers, Diffusers or timm save it: "
        f"name that, or {OWN_CODE}"
    )


def _base_of(file: Path, adapter: dict[str, Any]) -> Source:
    base = str(adapter.get("base_model_name_or_path") or "")
    # peft stores the path as the training script gave it, and that script often ran above the adapter's directory.
    roots = [Path(), *list(file.absolute().parents)[:2]] if base else []
    candidates = [file.with_name(hub.CONFIG), *(root / base / hub.CONFIG for root in roots)]
    found = next((path for path in candidates if path.is_file()), None)
    remedy = f"correct `base_model_name_or_path`, or put the base model's {hub.CONFIG} next to this file"
    # The oldest models of the hub, such as gpt2, need no owner.
    if found is None and not (hub.is_hub_name(base) or hub.is_hub_name(f"owner/{base}")):
        raise UsageError(f"{file}: there is no base model '{base}': {remedy}")
    try:
        source = _without_adapter(found or hub.fetch(base))
    except UsageError as error:
        raise type(error)(f"{file} needs its base model, but {error}") from error
    return replace(source, files=[*candidates, *source.files])


def _read(file: Path) -> dict[str, Any]:
    try:
        config = json.loads(file.read_bytes())
    except (OSError, ValueError) as error:
        raise UsageError(f"{file}: cannot be read ({describe(error)}), expected a config in JSON") from error
    if not isinstance(config, dict):
        raise UsageError(f"{file}: has no keys, expected a config in JSON")
    return config


def _name_of(file: Path) -> str:
    """Names the model as hugging_face_name() in workloads/models does."""
    directory = file.parent.resolve() if file.parent.name in ("", "..") else file.parent.absolute()
    repository = directory.parent.parent.name
    name = repository.rpartition("--")[2] if repository.startswith("models--") else directory.name
    return "".join(filter(str.isprintable, name if file.name in hub.FILES else file.stem))[:100] or "model"
