# SPDX-License-Identifier: Apache-2.0
"""Records one architecture with default inputs, and prints the result next to PyTorch's own as JSON.

Usage: popular_architectures.py LIBRARY NAME DIRECTORY
"""

import functools
import json
import sys
from pathlib import Path

import torch
from mergewise_export import cli, training
from mergewise_export.libraries.job import Sizes
from mergewise_export.libraries.source import find_source

DECODER = {
    "vocab_size": 300,
    "hidden_size": 64,
    "intermediate_size": 64,
    "num_hidden_layers": 4,
    "max_position_embeddings": 32,
}
# These are the changes that make a default config small enough for a real pass.
SMALL = {
    "llama4": {
        "text_config": {**DECODER, "intermediate_size_mlp": 64},
        "image_token_index": 299,
        "vision_config": {
            "num_hidden_layers": 2,
            "image_size": 56,
            "intermediate_size": 3072,
            "vision_output_dim": 64,
            "projector_input_dim": 64,
            "projector_output_dim": 64,
        },
    },
    "gemma3_text": DECODER,
    "phi3": {**DECODER, "pad_token_id": 0, "eos_token_id": 2},
    "qwen3_moe": {**DECODER, "moe_intermediate_size": 32, "num_experts": 16},
    "mixtral": DECODER,
    "deepseek_v3": {
        **DECODER,
        "moe_intermediate_size": 32,
        "n_routed_experts": 16,
        "q_lora_rank": 16,
        "kv_lora_rank": 16,
    },
    "qwen2_audio": {
        "text_config": {**DECODER, "model_type": "qwen2"},
        "audio_token_index": 299,
        "audio_config": {"encoder_layers": 1, "max_source_positions": 20},
    },
    "modernbert": {"num_hidden_layers": 3},
    "t5": {"num_layers": 1, "vocab_size": 300},
    "whisper": {"max_source_positions": 20},
    "wav2vec2": {"num_hidden_layers": 2, "conv_dim": [16] * 7},
    "dinov2": {"num_hidden_layers": 2},
    "UNet2DConditionModel": {"block_out_channels": [32] * 4, "layers_per_block": 1},
    "FluxTransformer2DModel": {"num_layers": 1, "num_single_layers": 1, "num_attention_heads": 1},
    "WanTransformer3DModel": {"num_layers": 2, "num_attention_heads": 1, "ffn_dim": 32},
}
SMALL_IMAGES = {
    "UNet2DConditionModel": 128,
    "FluxTransformer2DModel": 64,
    "WanTransformer3DModel": 32,
    "rt_detr": 160,
    "convnext_tiny": 64,
    "efficientnet_b0": 64,
}


def write(library: str, name: str, directory: Path, changes: dict) -> str:
    key = {"transformers": "model_type", "diffusers": "_class_name", "timm": "architecture"}[library]
    (directory / "config.json").write_text(json.dumps({key: name, **changes}))
    return str(directory)


def exported(directory: str, *flags: str) -> dict:
    if code := cli.main(["--shapes", "--model", directory, "-o", f"{directory}/model.json", *flags]):
        sys.exit(code)
    return json.loads(Path(directory, "model.json").read_text())


def own_parameters(library: str, name: str, directory: str) -> dict:
    """Builds the model as the library's users do. Only the choice of the head is the exporter's."""
    package = sys.modules[library]
    with torch.device("meta"):
        if library == "timm":
            model = package.create_model(name)
        elif library == "diffusers":
            model = getattr(package, name)()
        else:
            model = type(find_source(directory).job(Sizes()).build())(package.AutoConfig.from_pretrained(directory))
    return {key: list(parameter.shape) for key, parameter in model.named_parameters()}


def real_order(directory: str, side: int | None, sample: str) -> list[str]:
    job, order = find_source(directory).job(Sizes(image_size=side)), []
    model = job.build().train()
    for name, parameter in model.named_parameters():
        if parameter.requires_grad:
            parameter.register_post_accumulate_grad_hook(functools.partial(lambda key, _: order.append(key), name))
    choices = job.default_inputs()
    inputs = next((one for one in choices if sample in one.assumptions), choices[0])
    (job.loss or training.DefaultLoss(torch))(training.call(model, inputs.make(2))).backward()
    return order


def main(library: str, name: str, directory: str) -> None:
    whole = exported(write(library, name, Path(directory), {}))
    parameters = own_parameters(library, name, directory)
    small, side = whole, SMALL_IMAGES.get(name)
    if name in SMALL:
        small = exported(write(library, name, Path(directory), SMALL[name]), *[f"--image-size={side}"] * bool(side))
    Path(directory, "model.json").write_text(json.dumps(whole))
    recorded = {one["name"]: one["shape"] for one in whole["tensors"] + whole.get("frozen_tensors", [])}
    gradients = [one["name"] for one in small["tensors"] if not one.get("unused")]
    orders = gradients, real_order(directory, side, small["assumptions"][0])
    print(json.dumps({"parameters": [recorded, parameters], "order": orders}))


if __name__ == "__main__":
    main(*sys.argv[1:])
