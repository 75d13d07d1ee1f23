# SPDX-License-Identifier: Apache-2.0
"""Models for the recorder of shapes. Each entry has a function that builds it, and one that makes its inputs."""

import importlib

import torch
import transformers
from torch import nn
from torch.nn import functional
from torch.utils.checkpoint import checkpoint


def floats(*shape):
    return lambda batch: (torch.randn(batch, *shape),)


def words(*shape):
    return torch.randint(3, 90, shape)


def text(length):
    return lambda batch: dict.fromkeys(("input_ids", "labels"), words(batch, length))


def of_transformers(name, **config):
    def build():
        kind = getattr(transformers, name)
        return kind(kind.config_class(**{"use_cache": False, **config}))

    return build


def decoder(family, layers=4, width=1024, inner=3584, heads=8, key_heads=2, vocabulary=16000, **config):
    return of_transformers(
        f"{family}ForCausalLM",
        num_hidden_layers=layers,
        hidden_size=width,
        intermediate_size=inner,
        num_attention_heads=heads,
        num_key_value_heads=key_heads,
        vocab_size=vocabulary,
        **config,
    )


def of_package(package, name, *arguments, **keywords):
    return lambda: getattr(importlib.import_module(package), name)(*arguments, **keywords)


def with_lora(build, **options):
    def adapted():
        import peft

        return peft.get_peft_model(build(), peft.LoraConfig(**{"r": 16, "target_modules": "all-linear", **options}))

    return adapted


class Of(nn.Module):
    """Has the given function as its forward pass, two linear layers `a` and `b`, and any other members."""

    def __init__(self, function, **members):
        super().__init__()
        self.function, self.a, self.b = function, nn.Linear(8, 8), nn.Linear(8, 8)
        for name, member in members.items():
            setattr(self, name, member)

    def forward(self, *inputs):
        return self.function(self, *inputs)


def partly_frozen():
    """tests/golden/shapes has the recording of this model."""
    model = nn.Sequential(
        *(nn.Conv2d(2, 2, 3, padding=1, bias=False) for _ in range(3)),
        nn.Flatten(),
        nn.Linear(32, 64, bias=False),
        nn.ReLU(),
        nn.Linear(64, 4),
    )
    for index in (0, 2, 4):
        model[index].requires_grad_(False)
    return model


def branches(model, x):
    x = model.a(x)
    if x.abs().sum() > 0:  # The error must name this line.
        x = model.b(x)
    return x


def selects_by_its_input(model, x, mask):
    assert mask.any() and model.length.item() == 6
    padded = torch.zeros(x.shape)
    padded[mask] = model.a(x)[mask].float()
    return model.b(padded[mask]) if torch.isfinite(padded).all() else None


def overwrites_zeros(model, x, read=bool):
    total = torch.zeros(x.shape)
    total[:, :2] += model.a(x)[:, :2]
    return model.b(total) if read(total[0, 0]) else total


def routes(model, x):
    x = x.flatten(0, 1)
    weights, chosen = model.a(x).softmax(-1).topk(2)
    result = torch.zeros_like(x)
    for index, expert in enumerate(model.experts):
        tokens, slot = torch.where(chosen == index)
        result.index_add_(0, tokens, (expert(x[tokens]) * weights[tokens, slot, None]).to(x.dtype))
    return model.b(result)


def attends(model, x):
    heads = model.a(x).unflatten(-1, (2, 4)).transpose(1, 2)
    return model.b(
        functional.scaled_dot_product_attention(heads, heads, heads, dropout_p=0.1, is_causal=True)
        .transpose(1, 2)
        .flatten(2)
    )


def small(function, inputs=None, **members):
    return lambda: Of(function, **{name: make() for name, make in members.items()}), inputs or floats(8)


TINY_LLAMA = decoder("Llama", 8, 256, 1024, 4, 2, 100, tie_word_embeddings=True)
MODELS = {
    "partly frozen": (partly_frozen, floats(2, 4, 4)),
    "plain": small(lambda model, x: model.b(model.a(x).relu())),
    "checkpointed": small(
        lambda model, x: checkpoint(model.b, checkpoint(model.a, x, use_reentrant=True).relu(), use_reentrant=False)
    ),
    "branches": small(branches),
    "large branches": small(branches, large=lambda: nn.Linear(2**16, 2**16)),
    "overwrites": small(overwrites_zeros),
    "lists": small(lambda model, x: overwrites_zeros(model, x, lambda tensor: tensor.tolist())),
    "endless": small(lambda model, x: [x.neg_() for _ in iter(int, 1)]),
    "selects": small(
        selects_by_its_input,
        lambda batch: (torch.randn(batch, 6, 8), torch.arange(6).repeat(batch, 1) < 4),
        length=lambda: nn.Buffer(torch.tensor(6)),
    ),
    "routes": small(routes, floats(16, 8), experts=lambda: nn.ModuleList(nn.Linear(8, 8) for _ in range(8))),
    "attends": small(attends, floats(512, 8)),
    "drops": small(lambda model, x: model.a(x if torch.rand([]) < 0.99 else model.b(x))),
    "unused": small(lambda model, x: (model.b(x), model.a(x))[1]),
    "pairs": small(lambda model, x: model.a(x) @ model.b(x).T),
    "ignores the batch": small(lambda model, x: model.b(model.a(x)), lambda _: torch.randn(5, 8)),
    "wrong inputs": small(lambda model, x: model.a(x), floats(7)),
    "tiny lora": (with_lora(TINY_LLAMA, r=4), text(64)),
    "tiny late lora": (with_lora(TINY_LLAMA, r=4, target_modules=["q_proj"], layers_to_transform=[0, 5]), text(64)),
    "resnet50": (of_package("torchvision.models", "resnet50"), floats(3, 224, 224)),
    "densenet121": (of_package("torchvision.models", "densenet121"), floats(3, 224, 224)),
    "bert_base": (
        of_transformers("BertForPreTraining"),
        lambda batch: {**text(128)(batch), "next_sentence_label": words(batch) % 2},
    ),
    "llama_3_8b": (decoder("Llama", 32, 4096, 14336, 32, 8, 128256), text(8192)),
    "llama_3_2_1b": (decoder("Llama", 16, 2048, 8192, 32, 8, 128256, tie_word_embeddings=True), text(8192)),
    "gemma2": (decoder("Gemma2"), text(1024)),
    "falcon": (of_transformers("FalconForCausalLM", num_hidden_layers=4), text(1024)),
    "whisper": (
        of_transformers("WhisperForConditionalGeneration"),
        lambda batch: {"input_features": torch.randn(batch, 80, 3000), "labels": words(batch, 64)},
    ),
    "vit": (
        of_transformers("ViTForImageClassification", num_hidden_layers=6),
        lambda batch: {"pixel_values": torch.randn(batch, 3, 224, 224), "labels": words(batch) % 2},
    ),
    "convnext": (of_package("timm", "create_model", "convnext_atto"), floats(3, 224, 224)),
    "unet": (
        of_package("diffusers", "UNet2DConditionModel", cross_attention_dim=768, layers_per_block=1),
        lambda batch: (torch.randn(batch, 4, 64, 64), words(batch), torch.randn(batch, 77, 768)),
    ),
    "lora": (with_lora(decoder("Qwen3", 6, 4096, 12288, 32, 8, 32000)), text(1024)),
    "late lora": (
        with_lora(decoder("Llama", 6, 2048, 8192, 16), target_modules=["q_proj", "v_proj"], layers_to_transform=[3, 4]),
        text(512),
    ),
}
