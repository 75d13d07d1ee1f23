# SPDX-License-Identifier: Apache-2.0
"""The binary's built-in transformers as configs of Transformers, so that peft can adapt them too."""

from __future__ import annotations

from typing import Any


def _sizes(layers: int, hidden: int, heads: int, intermediate: int) -> dict[str, int]:
    return {
        "num_hidden_layers": layers,
        "hidden_size": hidden,
        "num_attention_heads": heads,
        "intermediate_size": intermediate,
    }


_BERT = {"architectures": ["BertForPreTraining"]}
_LLAMA_3 = {"model_type": "llama", "vocab_size": 128256, "num_key_value_heads": 8, "max_position_embeddings": 131072}

BUILT_IN: dict[str, dict[str, Any]] = {
    "bert_base": _BERT,
    "bert_large": {**_BERT, **_sizes(24, 1024, 16, 4096)},
    "gpt2": {"model_type": "gpt2"},
    "llama_3_2_1b": {**_LLAMA_3, **_sizes(16, 2048, 32, 8192), "tie_word_embeddings": True},
    "llama_3_8b": {**_LLAMA_3, **_sizes(32, 4096, 32, 14336)},
    "llama_3_70b": {**_LLAMA_3, **_sizes(80, 8192, 64, 28672)},
    "vit_b16": {"architectures": ["ViTForImageClassification"], "num_labels": 1000},
}
