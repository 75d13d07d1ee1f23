# SPDX-License-Identifier: Apache-2.0
"""Adds peft's adapters to a job's model, which freezes its other weights."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

import peft
import torch
from transformers.pytorch_utils import Conv1D

from mergewise_export.errors import UsageError, told_as
from mergewise_export.libraries.job import Job
from mergewise_export.libraries.mistyped import defaults_of, naming_mistyped_keys

# These keys only choose initial values, which needs the weights or a tokenizer, or they name a module to import.
_IGNORED = (
    "init_lora_weights",
    "loftq_config",
    "eva_config",
    "corda_config",
    "lora_ga_config",
    "prompt_tuning_init",
    "tokenizer_kwargs",
    "megatron_config",
    "megatron_core",
    "auto_mapping",
    "base_model_name_or_path",
)
_HEADS = ("lm_head", "cls", "classifier", "score", "qa_outputs", "head", "heads", "fc")


def with_adapters(job: Job, rank: int | None, saved: dict[str, Any] | None) -> Job:
    """`rank` is that of --lora, and overrides `saved`, which is an adapter_config.json."""
    settings = {key: value for key, value in (saved or {}).items() if key not in _IGNORED}
    kind = settings["peft_type"] = str(settings.get("peft_type", "LORA")).upper()
    settings["inference_mode"] = False  # peft saves every config with True, which would freeze the adapters too.
    if kind not in peft.PEFT_TYPE_TO_CONFIG_MAPPING:
        raise UsageError(
            f"adapter_config.json: peft {peft.__version__} has no `peft_type` '{kind}': correct it, or upgrade peft"
        )

    def build() -> Any:
        model = job.build()
        with told_as(UsageError, f"applying {'--lora' if rank else 'adapter_config.json'} with peft"):
            if rank:
                return peft.get_peft_model(model, _all_linear(model, rank))
            defaults = defaults_of(peft.PEFT_TYPE_TO_CONFIG_MAPPING[kind])
            with naming_mistyped_keys("adapter_config.json", settings, defaults):
                return peft.get_peft_model(model, peft.PeftConfig.from_peft_type(**settings))

    note = f"The adapters ({kind.replace('LORA', 'LoRA')}) are those of adapter_config.json."
    if rank:
        note = f"LoRA of rank {rank} adapts all linear layers but the head"
        note += ", whatever adapter_config.json says." if saved else "."
    # These keys let an adapter train other weights than its two matrices, or reuse the blocks.
    extras = ("use_dora", "modules_to_save", "trainable_token_indices", "target_parameters", "layer_replication")
    is_plain_lora = rank or (kind == "LORA" and not any(map(settings.get, extras)))
    return replace(
        job, build=build, assumptions=[*job.assumptions, note], architecture=job.architecture if is_plain_lora else None
    )


def _all_linear(model: Any, rank: int) -> Any:
    """peft's own "all-linear" leaves out the head only of a language model."""
    getters = [getattr(model, name) for name in ("get_output_embeddings", "get_classifier") if hasattr(model, name)]
    heads = [*(getter() for getter in getters), *(getattr(model, name, None) for name in _HEADS)]
    left_out = {module for head in heads if isinstance(head, torch.nn.Module) for module in head.modules()}
    # MultiheadAttention uses the weights of `out_proj` without calling it, so peft adapts the attention as a whole.
    attentions = [module for module in model.modules() if isinstance(module, torch.nn.MultiheadAttention)]
    left_out |= {module.out_proj for module in attentions}
    kinds = (torch.nn.Linear, Conv1D, torch.nn.MultiheadAttention)
    names = [name for name, module in model.named_modules() if isinstance(module, kinds) and module not in left_out]
    if not names:
        raise UsageError(
            f"--lora: {type(model).__name__} has no linear layer but its head: leave the flag out, or "
            "name other `target_modules` in an adapter_config.json"
        )
    if attentions:
        return peft.LoraConfig(r=rank, target_modules=names)
    excluded = "|".join(re.escape(name) for name, module in model.named_modules() if module in left_out)
    return peft.LoraConfig(r=rank, target_modules="all-linear", exclude_modules=excluded or None)
