# SPDX-License-Identifier: Apache-2.0
"""`export --shapes`: chooses the model, its inputs and its adapters by the options, and records a step."""

from __future__ import annotations

import json
import math
import os
import shlex
from argparse import Namespace
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from mergewise_export import training
from mergewise_export.errors import ExportError, PassError, UsageError, told_as
from mergewise_export.inputs import IMAGES, inputs_of
from mergewise_export.libraries import hub, packages
from mergewise_export.libraries.job import Inputs, Job, Sizes
from mergewise_export.libraries.source import Source, find_source
from mergewise_export.output import InputWatch

_LARGEST_YAML = 8 << 20  # The binary reads a larger file only as JSON.


def library_source(options: Namespace) -> Source | None:
    """Returns the config that --model names, or None for a factory. Rejects options that would have no effect."""
    is_factory = ":" in options.model and not os.path.exists(options.model)
    if not options.shapes:
        _reject(options, ["lora", "sequence_length", "image_size"], "needs --shapes: add that, or leave it out")
        if not is_factory and ("/" in options.model or options.model.endswith(".json")):
            raise UsageError(f"--model '{options.model}': expected package.module:name, or --shapes for a config")
        return None
    _reject(options, ["grad_dtype"], "does not change shapes: give it to `mergewise simulate` or `run` instead")
    if is_factory or _has_own_inputs(options):
        _reject(
            options,
            ["sequence_length", "image_size"],
            "sizes the default inputs of a config: give the size by --inputs or --input-shape",
        )
    if is_factory:
        return None
    _reject(options, ["kwargs"], "is for a factory: change a copy of the config instead")
    return find_source(options.model)


def model_name(options: Namespace, source: Source | None) -> str:
    name = source.name if source else options.model.rpartition(":")[2]
    return str(options.name or name + (f" with LoRA {options.lora}" if options.lora else ""))


def export(options: Namespace, source: Source | None, output: str) -> tuple[str, Callable[[str], str]]:
    """Returns the file's text, and a function that makes the summary from the file's path."""
    watch = InputWatch(output)
    document = record(options, source)
    watch.check(*options.kwargs.values(), *(source.files if source else ()))
    text = _as_yaml(document)
    if output.lower().endswith(".json") or len(text.encode()) > _LARGEST_YAML:
        text = json.dumps(document) + "\n"
    return text, lambda path: _summary(document, path)


def record(
    options: Namespace, source: Source | None, on_built: Callable[[Any], None] = lambda _: None
) -> dict[str, Any]:
    """Returns the model file's document. If none of a config's default inputs work, the first error counts."""
    adapted = options.lora or (source and source.adapter)
    hub.forbid_remote_code()
    packages.require(["torch", *([source.library] if source else []), *(["peft"] if adapted else [])])
    torch = training.import_torch(options.threads)
    from mergewise_export.shapes import record_shapes

    device = options.device and str(training.choose_device(torch, options.device))
    errors = []
    for job, inputs in attempts(options, source):

        def build(job: Job = job) -> Any:
            on_built(model := job.build())
            return model

        torch.manual_seed(1)
        try:
            return record_shapes(
                build,
                inputs.make,
                name=model_name(options, source),
                batch=options.batch,
                device=device,
                loss=training.find("--loss", options.loss) if options.loss else job.loss,
                library=job.library,
                sequence_length=inputs.sequence_length,
                assumptions=[*inputs.assumptions, *job.assumptions],
                layer_drop=job.layer_drop,
                architecture=job.architecture,
            )
        except ExportError as error:
            errors.append(error)
    if source is None or _has_own_inputs(options):
        raise errors[0]
    remedy = f"; its inputs were defaults, and {packages.OWN_INPUTS}" if isinstance(errors[0], PassError) else ""
    raise type(errors[0])(f"{source.name}: {errors[0]}{remedy}") from errors[0]


def attempts(options: Namespace, source: Source | None) -> Iterator[tuple[Job, Inputs]]:
    """Yields the job with each choice of inputs, the best first."""
    job = source.job(Sizes(options.sequence_length, options.image_size)) if source else _factory_job(options)
    if options.lora or (source and source.adapter):
        from mergewise_export.libraries.adapters import with_adapters

        job = with_adapters(job, options.lora, source.adapter if source else None)
    if source is None or _has_own_inputs(options):
        yield job, _own_inputs(options)
        return
    with told_as(UsageError, f"making default inputs for {source.name} ({packages.OWN_INPUTS})"):
        choices = job.default_inputs()
    for inputs in choices:
        yield job, inputs


def _reject(options: Namespace, names: list[str], reason: str) -> None:
    for name in names:
        if getattr(options, name):
            raise UsageError(f"--{name.replace('_', '-')} {reason}")


def _has_own_inputs(options: Namespace) -> bool:
    return bool(options.inputs or options.input_shape)


def _factory_job(options: Namespace) -> Job:
    torch = training.import_torch()
    training.find("--model", options.model)  # Its module is imported with real tensors, before the recording starts.
    return Job(lambda: training.build_model(torch, options.model, options.kwargs, None))


def _own_inputs(options: Namespace) -> Inputs:
    torch = training.import_torch()
    inputs = Inputs(lambda batch: inputs_of(torch, options, batch, "cpu", "fp32"))
    if options.input_dtype == "long" and len(options.input_shape) == 1:
        return replace(inputs, sequence_length=options.input_shape[0])
    if _has_own_inputs(options):
        return inputs
    return replace(inputs, assumptions=[f"A sample is an image of {' x '.join(map(str, IMAGES))}."])


def _as_yaml(document: dict[str, Any]) -> str:
    """Puts each tensor and each layer on one line. The values are JSON, which YAML includes."""
    lines = []
    for key, value in document.items():
        if isinstance(value, list) and value and isinstance(value[0], (dict, str)):
            lines += [f"{key}:", *(f"  - {json.dumps(entry, ensure_ascii=False)}" for entry in value)]
        else:
            lines.append(f"{key}: {json.dumps(value, ensure_ascii=False)}")
    return "\n".join(lines) + "\n"


def _summary(document: dict[str, Any], path: str) -> str:
    trained = sum(math.prod(tensor["shape"]) for tensor in document["tensors"] if not tensor.get("unused"))
    lines = [f"{document['name']}: {trained:,} trained parameters", *document.get("assumptions", ())]
    if path != "-":
        lines.append(f"Wrote {path}. Next: mergewise simulate --model {shlex.quote(path)} --gpu h100 --gpus-per-node 8")
    return "\n".join(lines)
