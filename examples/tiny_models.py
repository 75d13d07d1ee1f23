# SPDX-License-Identifier: Apache-2.0
"""Tiny configurations of real architectures with random data, so that the examples download nothing."""

import argparse
from typing import Any

import torch
import transformers

SAMPLES = 2048


def from_command_line() -> tuple[Any, list[dict[str, Any]], int]:
    """The model, its samples, and the number of steps. Each model returns its loss from `model(**batch).loss`."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--model", choices=["gpt2-lora", "vit", "t5"], default="gpt2-lora")
    parser.add_argument("--steps", type=int, default=120, help="optimizer steps")
    options = parser.parse_args()
    transformers.set_seed(0)
    tokens = torch.randint(1, 256, (SAMPLES, 16))
    if options.model == "gpt2-lora":
        import peft

        config = transformers.GPT2Config(
            vocab_size=256, n_positions=16, n_embd=64, n_layer=2, n_head=2, bos_token_id=0, eos_token_id=0
        )
        lora = peft.LoraConfig(task_type="CAUSAL_LM", target_modules=["c_attn"], fan_in_fan_out=True)
        model = peft.get_peft_model(transformers.GPT2LMHeadModel(config), lora)
        samples = [{"input_ids": row, "labels": row} for row in tokens]
    elif options.model == "vit":
        model = transformers.ViTForImageClassification(
            transformers.ViTConfig(
                image_size=16,
                patch_size=4,
                hidden_size=64,
                intermediate_size=128,
                num_hidden_layers=2,
                num_attention_heads=2,
                num_labels=10,
            )
        )
        samples = [{"pixel_values": torch.randn(3, 16, 16), "labels": row[0] % 10} for row in tokens]
    else:
        model = transformers.T5ForConditionalGeneration(
            transformers.T5Config(
                vocab_size=256, d_model=64, d_kv=32, d_ff=128, num_layers=2, num_heads=2, decoder_start_token_id=0
            )
        )
        samples = [{"input_ids": row, "labels": row.flip(0)} for row in tokens]
    return model, samples, options.steps
