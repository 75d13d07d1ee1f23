# SPDX-License-Identifier: Apache-2.0
"""Builds a model of Transformers from its config, so that every step runs the same operators."""

from __future__ import annotations

import copy
import re
from typing import Any

import transformers
from huggingface_hub.errors import StrictDataclassError
from transformers.models.auto import modeling_auto

from mergewise_export.errors import UsageError
from mergewise_export.libraries.job import Job, Sizes
from mergewise_export.libraries.loss import detection_loss, loss_of
from mergewise_export.libraries.packages import OWN_CODE
from mergewise_export.libraries.transformers_inputs import classes_for, default_inputs

# These keys can name code or weights on the hub, or set what the commands' own flags decide.
_DROPPED = re.compile(
    r"auto_map|_?(attn|experts)_implementation.*|(torch_)?dtype|gradient_checkpointing|torchscript|"
    r"return_dict|use_pretrained_backbone|trust_remote_code|reference_compile|quantization_config"
)
_RANDOM = re.compile(r".*layer_?drop|mask_feature_prob")
# A config without `architectures` gets the first of these heads that its type has.
_TASKS = (
    "SPEECH_SEQ_2_SEQ",
    "SEQ_TO_SEQ_CAUSAL_LM",
    "IMAGE_TEXT_TO_TEXT",
    "MASKED_LM",
    "CAUSAL_LM",
    "CTC",
    "OBJECT_DETECTION",
)
_TASK_BY_PEFT_NAME = {
    "SEQ_CLS": "SEQUENCE_CLASSIFICATION",
    "TOKEN_CLS": "TOKEN_CLASSIFICATION",
    "QUESTION_ANS": "QUESTION_ANSWERING",
}


def with_head_for(task_type: str | None, saved: dict[str, Any]) -> dict[str, Any]:
    """An adapter's base model names the head that it was pretrained with, and not the one of the adapter's task."""
    table = (
        modeling_auto.MODEL_MAPPING_NAMES
        if task_type == "FEATURE_EXTRACTION"
        else classes_for(_TASK_BY_PEFT_NAME.get(task_type or "", ""))
    )
    name = table.get(saved.get("model_type", ""))
    return {**saved, "architectures": [name]} if isinstance(name, str) and not saved.get("auto_map") else saved


def job_of(saved: dict[str, Any], sizes: Sizes) -> Job:
    model_class, assumptions = _class_of(saved)
    kind = saved.get("model_type")
    config_class = transformers.CONFIG_MAPPING[kind] if kind else model_class.config_class
    try:
        config = config_class.from_dict(_cleaned(saved))
    except StrictDataclassError as error:  # The whole message is quoted, because its first line names no cause.
        raise UsageError(f"Transformers rejects the config ({' '.join(str(error).split())}): correct it") from error
    if changed := sorted(set(_make_deterministic(config))):
        assumptions.append(f"The config's {' and '.join(changed)} is 0, so that all steps are alike.")
    if model_class.config_class is type(config.get_text_config()):
        config = config.get_text_config()
    _complete_tokens(config)

    def build() -> Any:
        model = model_class(copy.deepcopy(config))
        if model_class.__name__ in classes_for("OBJECT_DETECTION").values():
            model.loss_function = detection_loss
        return model

    is_altered = saved.get("auto_map") or saved.get("quantization_config")
    return Job(
        build,
        lambda: default_inputs(model_class, config, sizes),
        loss_of,
        "transformers",
        assumptions,
        layer_drop=any("drop" in key for key in changed),
        architecture=None if is_altered else model_class.__name__,
    )


def _class_of(saved: dict[str, Any]) -> tuple[Any, list[str]]:
    kind, name = saved.get("model_type", ""), (saved.get("architectures") or [""])[0]
    if not kind or kind in transformers.CONFIG_MAPPING:
        found = getattr(transformers, name, None)
        if isinstance(found, type) and issubclass(found, transformers.PreTrainedModel):
            own_code = [f"The model is the {name} of Transformers, and not the code that its config names."]
            return found, own_code if saved.get("auto_map") else []
        for table in [*map(classes_for, _TASKS), modeling_auto.MODEL_MAPPING_NAMES]:
            if kind in table and not saved.get("auto_map"):
                usual = table[kind] if isinstance(table[kind], str) else table[kind][0]
                why = f"Transformers has no {name}" if name else "the config has no `architectures`"
                return getattr(transformers, usual), [f"The class is {usual}, because {why}."]
    what = f"Transformers {transformers.__version__} has no model '{name or kind}'" + (
        f" of type '{kind}'" if name and kind else ""
    )
    if saved.get("auto_map"):
        raise UsageError(f"{what}, and code from the hub is never run: {OWN_CODE}")
    raise UsageError(f"{what}: upgrade Transformers, or {OWN_CODE}")


def _cleaned(value: Any) -> Any:
    if isinstance(value, list):
        return [_cleaned(part) for part in value]
    if not isinstance(value, dict):
        return value
    if set(value) == {"__float__"}:  # This is how Transformers 5 saves infinity.
        return float(value["__float__"])
    return {key: _cleaned(part) for key, part in value.items() if not _DROPPED.fullmatch(key)}


def _make_deterministic(config: Any) -> list[str]:
    """Turns off the settings that make steps differ at random, such as layer drop. Returns their keys."""
    changed = []
    for key, value in list(vars(config).items()):
        if isinstance(value, transformers.PretrainedConfig):
            changed += _make_deterministic(value)
        elif _RANDOM.fullmatch(key) and value:
            setattr(config, key, 0.0)
            changed.append(f"`{key}`")
        elif key == "use_cache":
            config.use_cache = False
    return changed


def _complete_tokens(config: Any) -> None:
    """Training scripts take these ids from the tokenizer. Their values change no shape."""
    if getattr(config, "num_query_tokens", None) and getattr(config, "image_token_index", 0) is None:
        config.image_token_index = 1
    if getattr(config, "audio_config", None) and getattr(config, "audio_token_id", 0) is None:
        config.audio_token_id = 1
    keys = ["decoder_start_token_id"] if getattr(config, "is_encoder_decoder", False) else []
    for part in (config, config.get_text_config()):
        for key in ["pad_token_id", *keys]:
            if getattr(part, key, None) is None:
                setattr(part, key, 0)
