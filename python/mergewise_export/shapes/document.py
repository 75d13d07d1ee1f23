# SPDX-License-Identifier: Apache-2.0
"""Makes a model file's document from a recording. docs/schema/model.schema.json describes its keys."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from mergewise_export import __version__
from mergewise_export.errors import some
from mergewise_export.shapes.blocks import block_of, blocks_of
from mergewise_export.shapes.layers import Layer
from mergewise_export.shapes.scaling import SMALL_BATCH, grows, product_of, sample_shape
from mergewise_export.shapes.steps import Recording, Step
from mergewise_export.shapes.traits import traits_of
from mergewise_export.unused import with_unused
from mergewise_export.user_model import check_name


def _work(layer: Layer, doubled: Layer | None) -> dict[str, Any]:
    entry: dict[str, Any] = {"name": layer.name, "kind": layer.kind}
    if doubled and grows(layer, doubled):
        samples, output = SMALL_BATCH, sample_shape(layer.output, doubled.output)
        products = [product_of(*pair) for pair in zip(layer.gemms, doubled.gemms, strict=False)]
        moved = min(doubled.moved - layer.moved, layer.moved)
    else:
        samples, output, moved = 1, list(layer.output), layer.moved
        products = [product_of(gemm) for gemm in layer.gemms]
        entry["batched"] = False
    entry.update(output=output, inputs=layer.inputs // samples, activations=max(moved // samples, math.prod(output)))
    if (
        layer.convolution
        and (not doubled or doubled.convolution == layer.convolution)
        and layer.output[0] % samples == 0
    ):
        images = layer.output[0] // samples
        entry["output"] = [*([images] if images > 1 else []), *layer.output[1:]]
        entry.update(convolution=layer.convolution, inputs=images * math.prod(layer.convolution["input"]))
    optional = {
        "axes": layer.axes if layer.axes > 2 else 0,
        "pooled": layer.pooled // samples,
        "weights": layer.weights,
        "products": products,
        "masked": layer.masked // samples if layer.backward else 0,
        "first": not (layer.backward and layer.input_gradient),
        "frozen": not (layer.backward and layer.weight_gradient),
    }
    return {**entry, **{key: value for key, value in optional.items() if value}}


def _saved_by_layer(layers: list[Layer], step: Step | None) -> list[int]:
    """Returns the bytes that `step`, which ran in another precision, saves for the backward pass in each of `layers`.

    A layer that only `step` has counts as part of the layer before it.
    """
    if step is None:
        return [layer.saved_bytes for layer in layers]
    place = {layer.name: index for index, layer in enumerate(layers)}
    saved, index = [0] * len(layers), 0
    for layer in step.layers:
        index = place.get(layer.name, index)
        saved[index] += layer.saved_bytes
    return saved


def _add_saved(entries: list[dict[str, Any]], recording: Recording) -> None:
    layers = recording.step.layers
    steps = (recording.step, recording.half or recording.autocast, recording.autocast)
    columns = zip(*(_saved_by_layer(layers, step) for step in steps), strict=False)
    for entry, sizes, doubled in zip(entries, columns, _saved_by_layer(layers, recording.doubled), strict=False):
        growing = min(max(doubled / sizes[0] - 1, 0), 1) if sizes[0] else entry.get("batched", True)
        for key, share in (("saved_bytes", growing / SMALL_BATCH), ("fixed_saved_bytes", 1 - growing)):
            if share and any(sizes):
                entry[key] = [round(share * size) for size in sizes]


def _add_tensors(entries: list[dict[str, Any]], step: Step) -> None:
    """Lists each gradient under the first layer that uses its parameter, where the backward pass completes it."""
    trained = set(step.ready)
    owners: dict[str, dict[str, Any]] = {}
    for entry, layer in zip(entries, step.layers, strict=False):
        for name in layer.parameters:
            if layer.backward and name in trained:
                entry.setdefault("shared" if name in owners else "tensors", []).append(name)
                owners.setdefault(name, entry)
    # No layer reads an empty parameter, so it goes with the gradient before it.
    owner = entries[-1]
    for name in step.ready:
        owner = owners.get(name, owner)
        if name not in owners:
            owner.setdefault("tensors", []).append(name)
        # The gradient of a bias needs a backward pass, even if the weight and the input need none.
        if owner.get("frozen"):
            owner.pop("first", None)


def _mark_ends_of_blocks(entries: list[dict[str, Any]], layers: list[Layer], blocks: set[str]) -> None:
    """Marks the layers at the end of each block that activation checkpointing does not run again.

    The recomputation stops once the block's last saved tensor exists again. A linear layer saves its inputs before it
    multiplies them, so the last one does not run either.
    """
    complete = {""}
    for entry, layer in zip(reversed(entries), reversed(layers), strict=False):
        block = block_of(layer.module, blocks)
        if block not in complete and (layer.kind == "linear" or not layer.saved_bytes):
            entry["recomputed"] = False
        if layer.saved_bytes or (layer.gemms and layer.backward):
            complete.add(block)


def _layers(recording: Recording, blocks: set[str]) -> list[dict[str, Any]]:
    layers, doubled = recording.step.layers, recording.doubled
    entries = [_work(layer, doubled.layers[index] if doubled else None) for index, layer in enumerate(layers)]
    _add_saved(entries, recording)
    _add_tensors(entries, recording.step)
    _mark_ends_of_blocks(entries, layers, blocks)
    return entries


def _frozen_tensors(recording: Recording, trainable: set[str], blocks: set[str]) -> Iterator[dict[str, Any]]:
    linear = {name for layer in recording.step.layers if layer.kind == "linear" for name in layer.parameters}
    for name, parameter in recording.model.named_parameters():
        if name not in trainable:
            # QLoRA leaves the embeddings and the head as they are.
            quantizable = name in linear and parameter.dim() > 1 and (not blocks or block_of(name, blocks))
            yield {"name": name, "shape": list(parameter.shape), **({"quantizable": True} if quantizable else {})}


def _assumptions(recording: Recording, traits: dict[str, Any]) -> Iterator[str]:
    yield from recording.step.assumptions
    if unused := traits.get("unused_parameters"):
        yield (
            f"Some parameters got no gradient: {some(unused, 2)}. Unless you freeze them, DDP needs "
            "`find_unused_parameters=True`, and all-reduces zeros for them."
        )
    if not recording.autocast:
        yield "The model did not run under autocast, so its activations count as fp32 there."


def _library_of(model: torch.nn.Module) -> str | None:
    inner: Any = model
    if type(model).__module__.startswith("peft.") and hasattr(model, "get_base_model"):
        inner = inner.get_base_model()
    packages = {base.__module__.partition(".")[0] for base in type(inner).__mro__}
    return next((name for name in ("transformers", "diffusers", "timm") if name in packages), None)


def _input_shape(recording: Recording) -> list[int]:
    shapes = recording.step.input_shapes
    if not shapes:
        return []
    largest = shapes.index(max(shapes, key=math.prod))
    if recording.doubled and len(recording.doubled.input_shapes) == len(shapes):
        return sample_shape(shapes[largest], recording.doubled.input_shapes[largest])
    return list(shapes[largest][shapes[largest][:1] == (recording.step.batch,) :])


def document_of(
    recording: Recording,
    name: str,
    sequence_length: int | None,
    assumptions: Sequence[str],
    library: str | None,
    layer_drop: bool = False,
    architecture: str | None = None,
) -> dict[str, Any]:
    model, step, traits = recording.model, recording.step, traits_of(recording, layer_drop)
    tensors = {}
    for place, (key, parameter) in enumerate(model.named_parameters()):
        check_name(key, "parameter")
        shape = [*parameter.shape, *([2] if parameter.is_complex() else [])]
        tensors[key] = {"name": key, "shape": shape, "registered": place}
    unused = traits.get("unused_parameters", [])
    for key in unused:
        tensors[key]["unused"] = True
    trainable = with_unused(step.ready, list(tensors), unused)
    blocks = blocks_of(model, step.called, step.layers)
    library = library.lower() if library else _library_of(model)
    halves = {"bf16": torch.bfloat16, "fp16": torch.float16}
    optional = {
        "fixed_batch": recording.doubled is None,
        "grad_dtype": next((key for key, dtype in halves.items() if recording.dtypes == {dtype}), None),
        "library": library,
        "architecture": architecture,
        "checkpointing": library == "transformers" and bool(getattr(model, "supports_gradient_checkpointing", False)),
        "sequence_length": sequence_length,
        "logits": step.logits // step.batch,
        "fp32_loss": step.logits > 0 and (recording.half or step).fp32_loss,
        "assumptions": [*assumptions, *_assumptions(recording, traits)],
        "blocks": blocks,
        "frozen_tensors": list(_frozen_tensors(recording, set(trainable), set(blocks))),
    }
    return {
        "schema": "mergewise/model/1",
        "times": "shapes",
        "name": name,
        "batch": recording.batch,
        "source": f"mergewise_export {__version__}, torch {torch.__version__}",
        "input_shape": _input_shape(recording),
        **{key: value for key, value in optional.items() if value},
        "traits": traits,
        "tensors": [tensors[key] for key in trainable],
        "layers": _layers(recording, set(blocks)),
    }
