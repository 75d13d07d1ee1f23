# SPDX-License-Identifier: Apache-2.0
"""Records one architecture with default inputs, and prints the result next to PyTorch's own as JSON.

Usage: drawn_architectures.py LIBRARY NAME DIRECTORY
"""

import functools
import json
import sys
from pathlib import Path

import torch
from mergewise_export import cli, training
from mergewise_export.libraries.job import Sizes
from mergewise_export.libraries.source import find_source

DECODER = {"vocab_size": 300, "hidden_size": 64, "intermediate_size": 64, "num_hidden_layers": 4,
           "max_position_embeddings": 32}
# These are the changes that make a default config small enough for a real pass.
SMALL = {
    "llama4": {"text_config": {**DECODER, "intermediate_size_mlp": 64}, "image_token_index": 299,
               "vision_config": {"num_hidden_layers": 2, "image_size": 56, "intermediate_size": 3072,
                                 "vision_output_dim": 64, "projector_input_dim": 64, "projector_output_dim": 64}},
    "inkling_text": {**DECODER, "moe_intermediate_size": 32, "n_routed_experts": 8},
    "deepseek_v3": {**DECODER, "moe_intermediate_size": 32, "n_routed_experts": 16, "q_lora_rank": 16,
                    "kv_lora_rank": 16},
    "qwen3_vl_moe_vision": {"depth": 2, "hidden_size": 64, "deepstack_visual_indexes": [0]},
    "nemotron3_diarization": {"audio_config": {"num_hidden_layers": 2}},
    "data2vec-audio": {"num_hidden_layers": 2, "conv_dim": [16] * 7},
    "pocket_tts_audio_tokenizer_encoder": {"num_filters": 4},
    "pocket_tts_audio_tokenizer_decoder": {"num_filters": 4},
    "gptj": {"n_layer": 2, "n_embd": 128, "n_head": 2, "n_positions": 32},
    "WanVACETransformer3DModel": {"num_layers": 2, "vace_layers": [0], "num_attention_heads": 1, "ffn_dim": 32},
    "AutoencoderKLHunyuanImage": {"block_out_channels": [64] * 6, "latent_channels": 4, "sample_size": 64},
}
SMALL_IMAGES = {"WanVACETransformer3DModel": 32, "d_fine": 160, "densenet264d": 64, "inception_v3": 96,
                "focalnet_base_lrf": 64}
# This class has no defaults.
REQUIRED = {"AutoencoderKLHunyuanImage": {
    "in_channels": 3, "out_channels": 3, "latent_channels": 64, "layers_per_block": 2, "sample_size": 384,
    "block_out_channels": [128, 256, 512, 512, 1024, 1024], "spatial_compression_ratio": 32}}


def write(library: str, name: str, directory: Path, changes: dict) -> str:
    key = {"transformers": "model_type", "diffusers": "_class_name", "timm": "architecture"}[library]
    (directory / "config.json").write_text(json.dumps({key: name, **REQUIRED.get(name, {}), **changes}))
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
            model = getattr(package, name)(**REQUIRED.get(name, {}))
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
    orders = [one["name"] for one in small["tensors"]], real_order(directory, side, small["assumptions"][0])
    print(json.dumps({"parameters": [recorded, parameters], "order": orders}))


if __name__ == "__main__":
    main(*sys.argv[1:])
