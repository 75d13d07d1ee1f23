# SPDX-License-Identifier: Apache-2.0
"""Makes the image and the sound that a language model reads, with the processors of Transformers."""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import torch
import transformers

from mergewise_export.libraries.sample import pair, setting
from mergewise_export.shapes.fake import Fakes
from mergewise_export.shapes.recorder import Recorder
from mergewise_export.shapes.steps import quiet_and_eager
from mergewise_export.shapes.weights import Weights

AUDIO_SECONDS = 10
_SIDE = 448


@dataclass(frozen=True)
class Medium:
    name: str
    size: str
    mark: int  # the token that its features replace
    tokens: int
    inputs: dict[str, Any]  # for a batch of one


def _accepted(model: Any, inputs: Any) -> dict[str, Any]:
    names = inspect.signature(model.forward).parameters
    tensors = {name: torch.as_tensor(value) for name, value in inputs.items() if name in names}
    return {name: one.float() if one.is_floating_point() else one for name, one in tensors.items()}


def _count_tokens(model: Any, method: str, inputs: dict[str, Any]) -> int:
    encode: Any = getattr(model, method, None) or getattr(model.base_model, method)
    fakes = Fakes()
    Weights(model).install(torch.float32, torch.float32, fakes)
    with quiet_and_eager(), torch.no_grad(), Recorder(model, fakes):
        features = encode(**inputs)
        return sum(part.numel() // part.shape[-1] for part in getattr(features, "pooler_output", features))


def _image_layouts(config: Any, vision: Any, size: tuple[int, int], is_exact: bool) -> Iterator[Any]:
    """A lone config has no settings for its processor, so they are taken from the encoder's."""
    from transformers.models.auto.image_processing_auto import IMAGE_PROCESSOR_MAPPING_NAMES

    names: Any = IMAGE_PROCESSOR_MAPPING_NAMES.get(config.model_type, ())
    name = names.get("torchvision") if isinstance(names, dict) else next(filter(None, reversed(names)), None)
    box = dict(zip(("height", "width"), size, strict=True))
    whole = {"do_image_splitting": False, "crop_to_patches": False, "crop_size": box}
    whole |= {
        key: value
        for key in (
            "patch_size",
            "temporal_patch_size",
            "pooling_kernel_size",
            "spatial_merge_size",
            "image_grid_pinpoints",
        )
        if (value := setting(vision, key) or setting(config, key))
    }
    if "spatial_merge_size" in whole:
        whole["merge_size"] = whole["spatial_merge_size"]
    exact: list[dict[str, Any]] = [{"do_resize": False, "max_image_size": {"longest_edge": max(size)}}, {"size": box}]
    for options in [*exact, {}] if is_exact else [{}, *exact]:
        with contextlib.suppress(Exception):
            processor = getattr(transformers, str(name))(**whole, **options)
            yield processor([[torch.zeros(3, *size, dtype=torch.uint8)]], return_tensors="pt")
    yield {"pixel_values": torch.zeros(1, 3, *size)}


def image_for(model: Any, side: int | None) -> Medium | None:
    """Returns None if the model reads no image, or if its encoder accepts none of the layouts."""
    config = model.config
    mark, vision = setting(config, "image_token_id", "image_token_index"), setting(config, "vision_config")
    if not mark or "pixel_values" not in inspect.signature(model.forward).parameters:
        return None
    size, merged = side or setting(vision, "image_size"), setting(vision, "spatial_merge_size", "pooling_kernel_size")
    if merged and setting(vision, "patch_size"):  # Such an encoder takes any whole number of its tokens.
        unit = merged * pair(vision.patch_size)[0]
        size = max(round((side or _SIDE) / unit), 1) * unit
    height, width = pair(size or _SIDE)
    for layout in _image_layouts(config, vision, (height, width), bool(size)):
        with contextlib.suppress(Exception):
            inputs = _accepted(model, layout)
            if "aspect_ratio_mask" in inputs:  # The text reads such an image by cross-attention.
                tokens = int(inputs["pixel_values"].shape[-1] == width)
            else:
                tokens = setting(config, "num_query_tokens") or _count_tokens(model, "get_image_features", inputs)
            if tokens:
                if inputs["pixel_values"].dim() == 4 and len(inputs["pixel_values"]) == 1:
                    height, width = inputs["pixel_values"].shape[-2:]
                return Medium("an image", f"3 x {height} x {width}", mark, tokens, inputs)
    return None


def sound_for(model: Any) -> Medium | None:
    from transformers.models.auto.feature_extraction_auto import FEATURE_EXTRACTOR_MAPPING_NAMES as EXTRACTORS

    config = model.config
    mark = setting(config, "audio_token_id", "audio_token_index")
    audio = setting(config, "audio_config", "encoder_config")
    if not (mark and audio):
        return None
    with contextlib.suppress(Exception):
        # The encoders of Whisper's family take only one length, which their extractor does not know.
        if frames := 2 * setting(audio, "max_source_positions", default=0):
            masks = dict.fromkeys(("feature_attention_mask", "input_features_mask"), torch.ones(1, frames).long())
            inputs = _accepted(model, {"input_features": torch.zeros(1, audio.num_mel_bins, frames), **masks})
        else:
            extractor = getattr(transformers, EXTRACTORS[config.model_type])()
            rate = extractor.sampling_rate
            waveform = torch.zeros(AUDIO_SECONDS * rate).numpy()
            inputs = _accepted(model, extractor([waveform], sampling_rate=rate, return_tensors="pt"))
        counts = any(hasattr(one, "get_audio_features") for one in (model, model.base_model))
        if tokens := _count_tokens(model, "get_audio_features", inputs) if counts else frames // 4:
            return Medium("a sound", f"{frames / 100 or AUDIO_SECONDS:g} s", mark, tokens, inputs)
    return None
