# SPDX-License-Identifier: Apache-2.0
"""Makes default inputs for a model of Diffusers, from the arguments of its forward() and from its config."""

from __future__ import annotations

import inspect
import re
from dataclasses import replace
from typing import Any

import torch

from mergewise_export.errors import UsageError
from mergewise_export.libraries.job import Inputs, Sizes
from mergewise_export.libraries.packages import OWN_INPUTS
from mergewise_export.libraries.sample import Sample, pair, setting

_PIXELS_PER_LATENT = 8
_LATENT_SIDE = 64
_LATENT_FRAMES = 8
_VIDEO_FRAMES = 17  # Causal autoencoders take one frame and a multiple of their stride.
_CLIP_TOKENS = 77
_CLIP_PATCHES = 257
_T5_TOKENS = 512
_TEXT_WIDTHS = (
    "encoder_hid_dim",
    "caption_channels",
    "joint_attention_dim",
    "text_embed_dim",
    "text_dim",
    "cap_feat_dim",
    "context_in_dim",
    "cross_attention_dim",
)


def default_inputs(model: Any, sizes: Sizes) -> Inputs:
    return _Signature(model, sizes).inputs()


class _Signature:
    def __init__(self, model: Any, sizes: Sizes) -> None:
        self.model, self.config, self.sample = model, model.config, Sample(sizes)
        self.name = type(model).__name__
        self.arguments = inspect.signature(model.forward).parameters
        self.main = next(iter(self.arguments))
        self.size = (_LATENT_SIDE, _LATENT_SIDE)
        self.shape: tuple[int, ...] = ()

    def inputs(self) -> Inputs:
        if "timestep" in self.arguments:
            self.add_latent()
            self.add_text()
            self.add_conditions()
            self.add_size_conditions()
        else:
            self.add_signal()
        for name, one in self.arguments.items():
            if name not in self.sample.makers and one.default is one.empty and one.kind is one.POSITIONAL_OR_KEYWORD:
                raise UsageError(f"{self.name} takes `{name}`, for which there is no default: {OWN_INPUTS}")
        # Answers must not give the throughput in tokens of the prompt.
        return replace(self.sample.inputs(), sequence_length=None)

    def taken(self, *names: str) -> list[str]:
        return [name for name in names if name in self.arguments]

    def add_signal(self) -> None:
        """An autoencoder takes audio, an image or a video, as its convolutions show."""
        weights = [weight for name, weight in self.model.named_parameters() if name.endswith(("weight", "weight_v"))]
        dimensions = max(weight.dim() for weight in weights) - 2
        channels = setting(self.config, "in_channels", "audio_channels", "input_channels", default=3)
        if dimensions == 1:
            self.sample.floats(self.main, channels, self.sample.length(1 << 16), what="audio")
        elif dimensions == 3:
            self.sample.floats(self.main, channels, _VIDEO_FRAMES, *self.sample.image(256), what="a video")
        else:
            size = self.sample.image(setting(self.config, "sample_size", default=256))
            self.sample.floats(self.main, channels, *size, what="an image")

    def add_latent(self) -> None:
        config, sample = self.config, self.sample
        channels = setting(config, "in_channels", "latent_channels", default=4)
        own = setting(config, "sample_size", default=_LATENT_SIDE)
        if "1D" in self.name:
            sample.floats(self.main, channels, sample.length(own), what="a signal")
            return
        if setting(config, "sample_height"):
            own = config.sample_height, config.sample_width
        scale = 1 if channels <= 3 else _PIXELS_PER_LATENT
        height, width = self.size = pair(
            [max(side // scale, 1) for side in sample.image([side * scale for side in pair(own)])]
        )
        if self.taken("img_ids", "img_shapes"):
            # The pipeline packs 2 x 2 latents into a token.
            self.shape = (height // 2) * (width // 2), channels
            for name in self.taken("img_ids"):
                sample.shared(name, self.position_ids(self.shape[0]))
            for name in self.taken("img_shapes"):
                sample.makers[name] = lambda batch: [[(1, height // 2, width // 2)]] * batch
        elif len(self.taken("num_frames", "height", "width")) == 3:
            self.shape = _LATENT_FRAMES * (height // 4) * (width // 4), channels
            for name, value in (("num_frames", _LATENT_FRAMES), ("height", height // 4), ("width", width // 4)):
                sample.shared(name, value)
        elif setting(config, "temporal_compression_ratio") or "added_time_ids" in self.arguments:
            self.shape = _LATENT_FRAMES, channels, height, width
        elif re.search("3D|Motion", self.name):
            self.shape = channels, setting(config, "video_length", default=_LATENT_FRAMES), height, width
        else:
            self.shape = channels, height, width
        sample.floats(self.main, *self.shape, what="an image" if scale == 1 else "a latent")

    def position_ids(self, tokens: int) -> torch.Tensor:
        return torch.zeros(tokens, len(setting(self.config, "axes_dims_rope", default="thw")))

    def add_text(self) -> None:
        width = setting(self.config, *_TEXT_WIDTHS)
        if "encoder_hidden_states" not in self.arguments or not width:
            return
        usual = _CLIP_TOKENS if self.main == "sample" else _T5_TOKENS
        tokens = self.sample.length(setting(self.config, "max_text_seq_length", "text_len", default=usual))
        self.sample.floats("encoder_hidden_states", tokens, pair(width)[0], what="a text embedding")
        for name in self.taken("txt_ids"):
            self.sample.shared(name, self.position_ids(tokens))
        for name in self.taken("encoder_attention_mask", "encoder_mask"):
            if self.arguments[name].default is not None:
                self.sample.repeated(name, torch.ones(tokens, dtype=torch.bool))

    def add_conditions(self) -> None:
        config, sample = self.config, self.sample
        sample.repeated("timestep", 1)
        if setting(config, "guidance_embeds"):
            sample.repeated("guidance", 1.0)
        if "class_labels" in self.arguments and setting(config, "num_class_embeds", "num_embeds_ada_norm"):
            sample.repeated("class_labels", 0)
        if "pooled_projections" in self.arguments and setting(config, "pooled_projection_dim"):
            sample.floats("pooled_projections", config.pooled_projection_dim)
        for name in self.taken("original_size", "target_size", "crop_coords"):
            sample.floats(name, 2)
        for name in self.taken("added_time_ids"):
            sample.floats(name, config.projection_class_embeddings_input_dim // config.addition_time_embed_dim)
        for name in self.taken("controlnet_cond"):
            channels = setting(config, "conditioning_channels")
            shape = (channels, *(side * _PIXELS_PER_LATENT for side in self.size)) if channels else self.shape
            sample.floats(name, *shape, what="a control input")
        for name in self.taken("control_hidden_states"):
            sample.floats(name, config.vace_in_channels, *self.shape[1:], what="a control input")
        if "encoder_hidden_states_image" in self.arguments and setting(config, "image_dim"):
            sample.floats("encoder_hidden_states_image", _CLIP_PATCHES, config.image_dim, what="an image embedding")
        if setting(config, "concat_padding_mask"):
            sample.shared("padding_mask", torch.zeros(1, 1, *self.size))

    def add_size_conditions(self) -> None:
        config, sample = self.config, self.sample
        widths = {}
        if setting(config, "addition_embed_type") == "text_time":
            pooled = config.projection_class_embeddings_input_dim - 6 * config.addition_time_embed_dim
            widths = {"time_ids": 6, "text_embeds": pooled}
        elif getattr(self.model, "use_additional_conditions", False):
            widths = {"resolution": 2, "aspect_ratio": 1}
        if widths:
            sample.makers["added_cond_kwargs"] = lambda batch: {
                name: torch.randn(batch, width) for name, width in widths.items()
            }
