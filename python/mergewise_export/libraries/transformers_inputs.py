# SPDX-License-Identifier: Apache-2.0
"""Makes default inputs for a model of Transformers, from the arguments of its forward() and from its config."""

from __future__ import annotations

import copy
import inspect
from typing import Any

import torch
from transformers.models.auto import modeling_auto

from mergewise_export.errors import UsageError
from mergewise_export.libraries.job import Inputs, Sizes
from mergewise_export.libraries.packages import OWN_INPUTS
from mergewise_export.libraries.sample import Sample, pair, setting
from mergewise_export.libraries.transformers_media import AUDIO_SECONDS, Medium, image_for, sound_for
from mergewise_export.shapes.weights import build_without_weights

# These two are the defaults of the built-in Llama and BERT.
_DECODER_TOKENS = 8192
_ENCODER_TOKENS = 128
_TOKENS_WITHOUT_POSITIONS = 2048
_SOURCE_TOKENS = 512
_TARGET_TOKENS = 128
_FRAMES_PER_SECOND = 100
_BOXES = 7  # the mean of an image of COCO
_POSITIONS = ("max_position_embeddings", "n_positions", "max_seq_len", "context_length")


def classes_for(task: str) -> dict[str, Any]:
    """Returns the name of the class, or several, by `model_type`."""
    return getattr(modeling_auto, f"MODEL_FOR_{task}_MAPPING_NAMES", {})


def default_inputs(model_class: Any, config: Any, sizes: Sizes) -> list[Inputs]:
    """A language model gets each medium that it reads. The later choices have fewer."""
    plain = _Signature(model_class, config, sizes)
    if not plain.has_optional_media:
        choices = [_Signature(model_class, config, sizes).inputs(*audio) for audio in plain.audio_layouts() or [()]]
        # The labels of a detector add its denoising queries and its auxiliary heads.
        return [plain.with_boxes(), *choices] if plain.has_task("OBJECT_DETECTION") else choices
    model = plain.meta_model()
    image = image_for(model, sizes.image_size)
    media = list(filter(None, [image, sound_for(model)]))
    if sizes.sequence_length and sizes.sequence_length < sum(one.tokens + 2 for one in media):
        del media[1:]
    choices = [_Signature(model_class, config, sizes).with_media(media[:count]) for count in range(len(media), 0, -1)]
    if image and (sizes.image_size or plain.arguments["pixel_values"].default is not None):
        return choices
    plain.sample.notes.append("It has only text, so the encoders of images or audio get no gradients.")
    return [*choices, plain.inputs()]


class _Signature:
    def __init__(self, model_class: Any, config: Any, sizes: Sizes) -> None:
        self.model_class, self.config, self.sample = model_class, config, Sample(sizes)
        self.arguments = dict(list(inspect.signature(model_class.forward).parameters.items())[1:])
        self.text = config.get_text_config()
        self.vision = setting(config, "vision_config", "encoder", "encoder_config", default=config)
        self.audio = setting(config, "audio_config", "encoder", "encoder_config", default=config)
        self.rate = setting(self.audio, "sampling_rate", "sample_rate", default=16000)
        self.generates = model_class.can_generate() or self.has_task("CAUSAL_LM")
        self.image_token = setting(config, "image_token_id", "image_token_index")
        self.media: list[Medium] = []
        marks = self.image_token or setting(config, "audio_token_id", "audio_token_index")
        self.has_optional_media = bool(marks and "input_ids" in self.arguments and self.text is not config)

    def has_task(self, *tasks: str) -> bool:
        name, tables = self.model_class.__name__, map(classes_for, tasks)
        return any(name in ([one] if isinstance(one, str) else one) for table in tables for one in table.values())

    def inputs(self, audio: tuple[int, ...] = (), audio_length: int = 0) -> Inputs:
        if "input_ids" in self.arguments:
            self.add_text()
        if not self.has_optional_media:
            self.add_images()
            self.add_audio(audio, audio_length)
            self.add_series()
        if "decoder_input_ids" in self.arguments:
            self.add_target()
        self.add_labels()
        for name, value in (("use_cache", False), ("return_loss", True)):
            if name in self.arguments:
                self.sample.shared(name, value)
        missing = [
            name
            for name, one in self.arguments.items()
            if name not in self.sample.makers and one.default is one.empty and one.kind is one.POSITIONAL_OR_KEYWORD
        ]
        if missing or not self.sample.parts:
            raise UsageError(
                f"{self.model_class.__name__} takes `{[*missing, *self.arguments][0]}`, for which there "
                f"is no default: {OWN_INPUTS}"
            )
        return self.sample.inputs()

    def tokens(self, length: int) -> torch.Tensor:
        """Returns ordinary tokens and the end of a sequence, which some heads look for."""
        special = [value for key, value in vars(self.text).items() if "token" in key]
        tokens = torch.full([length], next(token for token in range(3, 4 + len(special)) if token not in special))
        end = setting(self.text, "eos_token_id")
        if isinstance(end, int) and 0 < end < setting(self.text, "vocab_size", default=0):
            tokens[-1] = end
        return tokens

    def add_text(self) -> None:
        positions = max(setting(self.text, *_POSITIONS, default=0), 0)
        usual = _ENCODER_TOKENS
        if "decoder_input_ids" in self.arguments:
            usual = _SOURCE_TOKENS
        elif self.generates or self.has_optional_media:
            usual = _DECODER_TOKENS if positions else _TOKENS_WITHOUT_POSITIONS
        length = self.sample.length(min(usual, positions or usual))
        self.check_length(length, positions)
        tokens = self.tokens(length)
        begin = 1
        for medium in self.media:
            if length <= begin + medium.tokens:
                raise UsageError(f"{medium.name} takes {medium.tokens} of the {length} tokens: raise --sequence-length")
            tokens[begin : begin + medium.tokens] = medium.mark
            begin += medium.tokens + 1
            if medium.mark == self.image_token:
                tokens[0] = setting(self.config, "vision_start_token_id", default=tokens[0])
            if (tiles := medium.inputs.get("aspect_ratio_mask")) is not None:
                self.sample.repeated("cross_attention_mask", tiles.expand(length, -1, -1))
        for name in self.arguments.keys() & {"mm_token_type_ids", "token_type_ids"} if self.image_token else ():
            self.sample.repeated(name, (tokens == self.image_token).long())
        choices = self.has_task("MULTIPLE_CHOICE")
        self.sample.repeated("input_ids", tokens.expand(4, -1) if choices else tokens)
        self.sample.parts.append(f"4 choices of {length} tokens" if choices else f"{length} tokens")

    def check_length(self, length: int, positions: int) -> None:
        """Fake tensors would not notice an index beyond the learned positions."""
        if 0 < positions < length and any(
            isinstance(module, torch.nn.Embedding)
            and 0 <= module.num_embeddings - positions <= 2
            and ("position" in name or name.endswith("wpe"))
            for name, module in self.meta_model().named_modules()
        ):
            raise UsageError(
                f"{self.model_class.__name__} has {positions} positions, so {length} tokens do not fit: "
                "lower --sequence-length"
            )

    def add_target(self) -> None:
        positions = setting(self.text, "max_target_positions", *_POSITIONS, default=0)
        length = min(_TARGET_TOKENS, positions or _TARGET_TOKENS)
        if "input_ids" not in self.arguments:
            length = self.sample.length(length)
            self.check_length(length, positions)
        if self.generates or "labels" not in self.arguments:
            self.sample.repeated("decoder_input_ids", self.tokens(length))
            self.sample.parts.append(f"{length} target tokens")

    def add_labels(self) -> None:
        makers = self.sample.makers
        tokens = makers.get("decoder_input_ids") or makers.get("input_ids")
        if tokens and "labels" in self.arguments and (self.generates or self.has_task("MASKED_LM")):
            makers["labels"] = tokens
        elif tokens and "next_sentence_label" in self.arguments:
            makers["labels"] = tokens
            self.sample.repeated("next_sentence_label", 0)

    def add_images(self) -> None:
        if "grid_thw" in self.arguments:
            self.add_patches(next(iter(self.arguments)))
            return
        name = next((name for name in ("pixel_values", "pixel_values_videos") if name in self.arguments), None)
        if name is None:
            return
        if "spatial_shapes" in self.arguments:
            patch = self.vision.patch_size
            rows, columns = (side // patch for side in self.sample.image(256))
            self.sample.floats(name, rows * columns, 3 * patch**2, what="an image as patches")
            self.sample.repeated("spatial_shapes", [rows, columns])
            self.sample.repeated("pixel_attention_mask", [1] * (rows * columns))
            return
        usual = 640 if setting(self.config, "num_queries") else 512 if self.has_task("SEMANTIC_SEGMENTATION") else 224
        if usual == 224:
            usual = setting(setting(self.vision, "backbone_config"), "image_size", default=usual)
        size = self.sample.image(setting(self.vision, "image_size", "crop_size", "img_size", default=usual))
        channels = setting(self.vision, "num_channels", default=3)
        if frames := setting(self.vision, "num_frames", "frames_per_clip"):
            self.sample.floats(name, frames, channels, *size, what="a video")
        else:
            self.sample.floats(name, channels, *size, what="an image")

    def add_patches(self, name: str) -> None:
        """Adds an image as the flat patches that the lone encoders of Qwen-VL and its relatives take."""
        patch, merge = pair(self.vision.patch_size)[0], setting(self.vision, "spatial_merge_size", default=1)
        side: int = max(round(self.sample.image(448)[0] / (patch * merge)), 1) * merge
        width = 3 * setting(self.vision, "temporal_patch_size", default=1) * patch**2
        self.sample.makers[name] = lambda batch: torch.randn(batch * side**2, width)
        self.sample.repeated("grid_thw", [1, side, side])
        self.sample.parts.append(f"an image of 3 x {side * patch} x {side * patch}")

    def with_media(self, media: list[Medium]) -> Inputs:
        self.media = media
        for medium in media:
            if medium.mark == self.image_token:
                self.sample.image(0)
            for name, value in medium.inputs.items():
                self.sample.joined(name, value)
            self.sample.parts.append(f"{medium.name} of {medium.size}")
        return self.inputs()

    def with_boxes(self) -> Inputs:
        boxes = {"class_labels": torch.zeros(_BOXES, dtype=torch.long), "boxes": torch.full((_BOXES, 4), 0.3)}
        self.sample.makers["labels"] = lambda batch: [boxes] * batch
        self.sample.notes.append(f"It has {_BOXES} boxes, whose matching is left out.")
        return self.inputs()

    def audio_layouts(self) -> list[Any]:
        """Returns the shapes to try, each with its length in time. No config says which axis is the time."""
        bins = setting(
            self.audio,
            "num_mel_bins",
            "feature_projection_input_dim",
            "input_feat_per_channel",
            "feature_size",
            default=80,
        )
        length = AUDIO_SECONDS * _FRAMES_PER_SECOND
        if "input_features" in self.arguments:
            if setting(self.audio, "num_mel_bins") and (positions := setting(self.audio, "max_source_positions")):
                return [((bins, 2 * positions), 2 * positions)]  # Whisper takes only this length.
            shapes = [(length, bins), (bins, length), (1, length, bins), *self.shapes_for_first_layers(length)]
        elif "input_values" not in self.arguments:
            return []
        elif setting(self.audio, "time_stride"):
            return [((self.audio.max_length, bins), self.audio.max_length)]
        else:
            length = AUDIO_SECONDS * self.rate
            shapes = [(setting(self.audio, "audio_channels", default=1), length), (length,)]
            if setting(self.audio, "feat_extract_activation"):
                shapes.reverse()  # The family of wav2vec 2.0 has no axis of channels.
        return [(shape, length) for shape in dict.fromkeys(shapes)]

    def audio_masks(self) -> list[str]:
        """Most models run faster without a mask, so only those that need one get it."""
        names = ("input_features_mask", "feature_attention_mask", "padding_mask", "attention_mask")
        return [
            name
            for name in names
            if name in self.arguments and (self.arguments[name].default is not None or self.has_task("RNNT", "TDT"))
        ]

    def add_audio(self, shape: tuple[int, ...], length: int) -> None:
        if not shape:
            return
        name = "input_features" if "input_features" in self.arguments else "input_values"
        is_waveform = shape[-1] == AUDIO_SECONDS * self.rate
        self.sample.floats(name, *shape, what="" if is_waveform else "audio features")
        if is_waveform:
            self.sample.parts.append(f"{AUDIO_SECONDS} s of audio at {self.rate} Hz")
        for name in self.audio_masks():
            self.sample.repeated(name, torch.ones(length, dtype=torch.long))

    def add_series(self) -> None:
        """Adds a time series, or the sequence of vectors that a part of a larger model takes."""
        name = next(iter(self.arguments))
        if name == "past_values" and setting(self.config, "num_input_channels"):
            self.sample.floats(name, self.config.context_length, self.config.num_input_channels, what="a time series")
        elif (
            name in ("latents", "hidden_states", "inputs_embeds", "spectrogram")
            and not self.sample.parts
            and (shapes := self.shapes_for_first_layers(self.sample.length(_ENCODER_TOKENS)))
        ):
            self.sample.floats(name, *shapes[0], what=f"`{name}`")

    def shapes_for_first_layers(self, length: int) -> list[tuple[int, ...]]:
        """Returns an input for the first layer of each part, since parts need not be defined in their order of use."""
        model = self.meta_model()
        kinds = (torch.nn.Conv1d, torch.nn.ConvTranspose1d, torch.nn.Linear)
        parts = (getattr(model, "encoder", None) or model).children()
        layers = [next((one for one in part.modules() if isinstance(one, kinds)), None) for part in parts]
        return [
            (length, layer.in_features) if isinstance(layer, torch.nn.Linear) else (layer.in_channels, length)
            for layer in layers
            if layer is not None
        ]

    def meta_model(self) -> Any:
        return build_without_weights(lambda: self.model_class(copy.deepcopy(self.config)))
