# SPDX-License-Identifier: Apache-2.0
"""The sizes of published models, in the form of their config.json."""

import json
from pathlib import Path


def decoder(family: str, layers: int, hidden: int, inner: int, heads: int, key_heads: int, words: int, **more) -> dict:
    return {
        "architectures": [f"{family}ForCausalLM"],
        "model_type": family.lower(),
        "num_hidden_layers": layers,
        "hidden_size": hidden,
        "intermediate_size": inner,
        "num_attention_heads": heads,
        "num_key_value_heads": key_heads,
        "vocab_size": words,
        **more,
    }


CONFIGS = {
    "Llama-3-8B": decoder("Llama", 32, 4096, 14336, 32, 8, 128256, max_position_embeddings=8192),
    "Llama-3.2-1B": decoder("Llama", 16, 2048, 8192, 32, 8, 128256, tie_word_embeddings=True),
    "Mistral-7B": decoder("Mistral", 32, 4096, 14336, 32, 8, 32000),
    "Qwen2.5-7B": decoder("Qwen2", 28, 3584, 18944, 28, 4, 152064),
    "Qwen3-0.6B": decoder("Qwen3", 28, 1024, 3072, 16, 8, 151936, tie_word_embeddings=True),
    "GPT-2": {"architectures": ["GPT2LMHeadModel"], "model_type": "gpt2"},
    "BERT": {"architectures": ["BertForMaskedLM"], "model_type": "bert"},
}


def write_config(directory: Path, config: dict) -> Path:
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "config.json").write_text(json.dumps(config, indent=2))
    return directory
