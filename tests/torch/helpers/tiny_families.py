# SPDX-License-Identifier: Apache-2.0
"""Tiny models of many families, without dropout. Each entry has a function that builds one, and one for a sample."""

import torch
import transformers
from torch import nn

WORDS, TOKENS = 99, 8
LAYERS = {"hidden_size": 64, "intermediate_size": 256, "num_hidden_layers": 4, "num_attention_heads": 2}
TEXT = {**LAYERS, "vocab_size": WORDS, "max_position_embeddings": 16}
DECODER = {**TEXT, "num_key_value_heads": 2, "head_dim": 32}
VISION = {**LAYERS, "image_size": 16, "patch_size": 8}
BERT = {**TEXT, "hidden_dropout_prob": 0.0, "attention_probs_dropout_prob": 0.0}
BART = {
    "vocab_size": WORDS,
    "d_model": 64,
    "dropout": 0.0,
    "attention_dropout": 0.0,
    "max_position_embeddings": 16,
    **{
        f"{side}_{key}": value
        for side in ("encoder", "decoder")
        for key, value in {"layers": 3, "attention_heads": 2, "ffn_dim": 256, "layerdrop": 0.0}.items()
    },
}


def blocks():
    return nn.Sequential(
        *(nn.TransformerEncoderLayer(64, 2, 256, 0.0, "gelu", batch_first=True, norm_first=True) for _ in range(6))
    )


class TiedGpt(nn.Module):
    def __init__(self):
        super().__init__()
        self.words, self.blocks, self.head = nn.Embedding(WORDS, 64), blocks(), nn.Linear(64, WORDS, bias=False)
        self.words.weight = self.head.weight
        self.blocks[1].linear1.weight = self.blocks[0].linear1.weight

    def forward(self, input_ids, labels):
        return {"loss": nn.functional.cross_entropy(self.head(self.blocks(self.words(input_ids))).mT, labels)}


class TimeSteps(nn.Module):
    """In bf16, its input and its buffer would give other waves."""

    def __init__(self):
        super().__init__()
        self.norm, self.blocks = nn.BatchNorm1d(TOKENS, momentum=0.001), blocks()
        self.register_buffer("frequencies", torch.logspace(0, -1, 64))

    def forward(self, times):
        return {"loss": self.blocks(self.norm((times[..., None] * self.frequencies).sin())).float().square().mean()}


def library(name, **settings):
    def build():
        kind = getattr(transformers, name)
        return kind(kind.config_class.from_dict(dict(settings)))

    return build


def dit_with_lora(in_place=True):
    """Users of Diffusers adapt a model in place, whereas --lora wraps it."""
    import diffusers
    import peft

    model = diffusers.SD3Transformer2DModel(
        sample_size=4,
        in_channels=4,
        out_channels=4,
        num_layers=12,
        attention_head_dim=16,
        num_attention_heads=4,
        joint_attention_dim=16,
        caption_projection_dim=64,
        pooled_projection_dim=16,
        pos_embed_max_size=4,
    )
    adapter = peft.LoraConfig(r=4, target_modules=["to_q", "to_v"], init_lora_weights=False)
    if not in_place:
        return peft.get_peft_model(model, adapter)
    model.requires_grad_(False).add_adapter(adapter)
    return model


def resnet():
    """With ReLU and max pooling, the last bit of an activation would decide where its gradient goes."""
    model = library(
        "ResNetForImageClassification",
        embedding_size=64,
        hidden_sizes=[64],
        depths=[6],
        layer_type="basic",
        hidden_act="gelu",
        num_labels=100,
    )()
    model.resnet.embedder.pooler = nn.AvgPool2d(2)
    for module in model.modules():
        if isinstance(getattr(module, "activation", None), nn.ReLU):
            module.activation = nn.GELU()
    return model


def convnext():
    import timm

    return timm.create_model("convnext_atto", dims=(16, 32, 64, 64), num_classes=10, ls_init_value=1.0)


def text():
    return dict.fromkeys(("input_ids", "labels"), torch.randint(4, WORDS - 1, (TOKENS,)))


def image():
    return {"pixel_values": torch.randn(3, 16, 16), "labels": torch.randint(2, ())}


def chat():
    sample = image() | text()
    sample["input_ids"][1:5] = WORDS - 1
    return sample


FAMILIES = {
    "tied gpt": (TiedGpt, text),
    "time steps": (TimeSteps, lambda: {"times": 1000 * torch.rand(TOKENS)}),
    "llama": (library("LlamaForCausalLM", **DECODER), text),
    "gemma": (library("Gemma3ForCausalLM", **DECODER), text),
    "mixtral": (library("MixtralForCausalLM", **DECODER, num_local_experts=2), text),
    "mamba": (library("MambaForCausalLM", vocab_size=WORDS, hidden_size=64, num_hidden_layers=6), text),
    "gpt2": (library("GPT2LMHeadModel", **TEXT, resid_pdrop=0.0, embd_pdrop=0.0, attn_pdrop=0.0), text),
    "pooled bert": (library("BertModel", **BERT), lambda: {"input_ids": text()["input_ids"]}),
    "t5": (
        library(
            "T5ForConditionalGeneration",
            vocab_size=WORDS,
            d_model=64,
            d_kv=32,
            d_ff=256,
            num_layers=3,
            num_heads=2,
            dropout_rate=0.0,
            decoder_start_token_id=0,
            feed_forward_proj="gated-gelu",
        ),
        text,
    ),
    "bart": (library("BartForConditionalGeneration", **BART), text),
    "m2m100": (library("M2M100ForConditionalGeneration", **BART, activation_function="gelu"), text),
    "layer drop": (library("BartForConditionalGeneration", **BART | {"encoder_layerdrop": 1e-9}), text),
    "whisper": (
        library(
            "WhisperForConditionalGeneration",
            **BART,
            max_source_positions=8,
            max_target_positions=16,
            pad_token_id=0,
            bos_token_id=1,
            eos_token_id=2,
            decoder_start_token_id=1,
        ),
        lambda: {"input_features": torch.randn(80, 16), "labels": text()["labels"]},
    ),
    "clip": (
        library("CLIPModel", text_config=TEXT | {"eos_token_id": 2}, vision_config=VISION, projection_dim=16),
        lambda: {"input_ids": text()["input_ids"], "pixel_values": torch.randn(3, 16, 16)},
    ),
    "llava": (
        library(
            "LlavaForConditionalGeneration", text_config=DECODER, vision_config=VISION, image_token_index=WORDS - 1
        ),
        chat,
    ),
    "vit": (library("ViTForImageClassification", **VISION), image),
    "resnet": (resnet, image),
    "convnext": (convnext, lambda: {"x": torch.randn(3, 32, 32)}),
    "diffusers lora": (
        dit_with_lora,
        lambda: {
            "hidden_states": torch.randn(4, 4, 4),
            "encoder_hidden_states": torch.randn(4, 16),
            "pooled_projections": torch.randn(16),
            "timestep": 1000 * torch.rand(()),
        },
    ),
}


def loss_from(output):
    if not torch.is_tensor(output):
        output = next(iter(output.values()))
    return output if output.dim() == 0 else (output.float() - 1).exp().log1p().mean()
