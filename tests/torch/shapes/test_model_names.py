# SPDX-License-Identifier: Apache-2.0
"""`--model` takes names on the hub, the configs of three libraries, and adapters."""

import json
import math
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from hugging_face_configs import write_config
from mock_hub import TOKEN, MockHub
from needs import NEW_TORCH_PYTHON, skip_or_fail

PROGRAM = os.environ.get("MERGEWISE_PROGRAM", Path(__file__).resolve().parents[3] / "build/release/bin/mergewise")
LLAMA = {
    "model_type": "llama",
    "hidden_size": 32,
    "intermediate_size": 64,
    "num_hidden_layers": 2,
    "vocab_size": 100,
    "num_attention_heads": 2,
    "num_key_value_heads": 2,
    "head_dim": 16,
    "max_position_embeddings": 16,
}
GEMMA = {**LLAMA, "model_type": "gemma"}
ADAPTER = {"peft_type": "LORA", "r": 2, "target_modules": ["q_proj"], "inference_mode": True}
BLOCK = 4 * 32 * 32 + 3 * 32 * 64 + 2 * 32
LORA_PER_RANK = 2 * (4 * (32 + 32) + 3 * (32 + 64))


class User:
    """Has a hub, empty caches, and a Python that counts its starts."""

    def __init__(self, directory: Path, hub: MockHub) -> None:
        self.directory, self.hub = directory, hub
        python = directory / "python"
        python.write_text(f'#!/bin/sh\necho >>"$0.starts"\nexec "{NEW_TORCH_PYTHON}" "$@"\n')
        python.chmod(0o755)
        self.environment = {
            **{key: value for key, value in os.environ.items() if not key.startswith(("HF_", "HUGGING"))},
            "HF_ENDPOINT": hub.url,
            "HF_HOME": str(directory / "hf"),
            "no_proxy": "127.0.0.1",
            "OMP_NUM_THREADS": "1",
            "MERGEWISE_CACHE": str(directory / "cache"),
            "MERGEWISE_PYTHON": str(python),
            "MERGEWISE_REPORT": "off",
        }

    def run(self, line: str, code: int = 0, **environment: str) -> subprocess.CompletedProcess:
        done = subprocess.run(
            [PROGRAM, *line.split()],
            cwd=self.directory,
            env={**self.environment, **environment},
            capture_output=True,
            text=True,
            timeout=400,
        )
        assert done.returncode == code, done.stderr
        return done

    def error(self, line: str, **environment: str) -> str:
        [message] = self.run(line, 2, **environment).stderr.splitlines()
        return message

    def trained(self, model: str, **environment: str) -> int:
        return json.loads(self.run(f"describe {model} --json", **environment).stdout)["total_parameters"]

    def starts(self) -> int:
        return len((self.directory / "python.starts").read_text())


@pytest.fixture
def user(tmp_path):
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON}: run ci/setup.sh --tests")
    with MockHub() as hub:
        yield User(tmp_path, hub)
        hub.shutdown()


def test_a_name_on_the_hub_with_lora_is_exported_once(user):
    user.hub.models["me/tiny-1.5"] = {"config.json": GEMMA, "model.safetensors": 0}
    with ThreadPoolExecutor() as ranks:
        assert set(ranks.map(user.trained, ["me/tiny-1.5 --lora 4"] * 3)) == {4 * LORA_PER_RANK}
    flags = "--model me/tiny-1.5 --lora 4 --batch 3 --gpu a100 --ranks 2"
    text = " ".join(user.run(f"simulate {flags}").stdout.split())
    assert "tiny-1.5 with LoRA 4" in text and "A sample has 16 tokens." in text
    user.run(f"plan {flags}")
    assert user.starts() == 2  # One fetched the config, and one recorded the shapes.
    assert set(user.hub.requested) == {"config.json", "adapter_config.json"}


def test_ranks_run_a_name_on_the_hub(user):
    user.hub.models["me/tiny"] = {"config.json": GEMMA}
    (user.directory / "run.yaml").write_text(
        json.dumps(
            {
                "name": "run",
                "workloads": [{"model": "me/tiny", "batch": 2, "lora": 2}],
                "strategies": ["ddp"],
                "ranks": [2],
                "compute": {"mode": "gemm"},
                "iterations": {"block": 2, "max": 10, "target": 0.5},
            }
        )
    )
    result = json.loads(user.run("run run.yaml --json").stdout)
    assert {case["status"] for case in result["cases"]} == {"ok"} and user.starts() == 2
    assert result["config"]["workloads"] == [{"model": "me/tiny", "batch": 2, "lora": 2}]


def test_a_built_in_family_needs_no_pytorch_and_a_path_wins(user):
    user.hub.models["me/tiny"] = {"config.json": LLAMA}
    (user.directory / "torch.py").write_text("raise SystemExit('PyTorch was imported')")
    assert user.trained("me/tiny", PYTHONPATH=str(user.directory)) == 2 * BLOCK + 6432
    write_config(user.directory / "me/tiny", {**LLAMA, "num_hidden_layers": 1})
    assert user.trained("me/tiny") == BLOCK + 6432


def test_each_failure_of_the_hub_has_its_remedy(user):
    user.hub.models.update({"gated/tiny": {"config.json": LLAMA}, "me/gguf": {}})
    assert "is gated: accept its terms" in user.error("describe gated/tiny")
    assert "no such model: correct the name" in user.error("describe me/typo")
    assert "HTTP 429: Try again in 5 minutes" in user.error("describe busy/tiny")
    assert "HTTP 403: Your token lacks a scope" in user.error("describe denied/tiny")
    assert "has no config.json" in user.error("describe me/gguf")
    assert "unset HF_HUB_OFFLINE" in user.error("describe gated/tiny", HF_HUB_OFFLINE="1")
    assert "-m pip install huggingface_hub" in user.error("describe gated/tiny", MERGEWISE_PYTHON=sys.executable)
    parameters = user.trained("gated/tiny", HF_TOKEN=TOKEN)
    user.hub.requested.clear()
    assert user.trained("gated/tiny", HF_HUB_OFFLINE="1", MERGEWISE_CACHE="second") == parameters
    assert not user.hub.requested
    user.hub.hangs_up = True
    assert user.trained("gated/tiny", MERGEWISE_CACHE="python/is no directory") == parameters
    assert "cannot be reached" in user.error("describe me/other")


def test_the_hub_is_asked_again_later(user):
    for layers in (1, 2):
        user.hub.models["me/tiny"] = {"config.json": {**LLAMA, "num_hidden_layers": layers}}
        assert user.trained("me/tiny") == layers * BLOCK + 6432
        os.utime(next(user.directory.glob("cache/models/*.entry")), (0, 0))


def test_the_cache_follows_the_config_and_the_adapter(user):
    for layers in (1, 2):
        write_config(user.directory / "mine", {**GEMMA, "num_hidden_layers": layers})
        assert user.trained("mine") == layers * BLOCK + 3232
    assert user.trained("mine", MERGEWISE_PYTHON="absent") == 2 * BLOCK + 3232
    (user.directory / "mine/adapter_config.json").write_text(json.dumps(ADAPTER), encoding="utf-8-sig")
    assert user.trained("mine") == 2 * 2 * 64
    next(user.directory.glob("cache/models/*.json")).write_text("{")
    assert user.trained("mine") == 2 * 2 * 64


def test_an_adapter_finds_its_base_and_the_head_of_its_task(user):
    adapter = {**ADAPTER, "base_model_name_or_path": "me/base", "task_type": "SEQ_CLS", "init_lora_weights": "pissa"}
    base = {**LLAMA, "quantization_config": {"load_in_4bit": True}}
    user.hub.models.update({"me/base": {"config.json": base}, "me/tuned": {"adapter_config.json": adapter}})
    assert user.trained("me/tuned") == 2 * 2 * 64 + 2 * 32


def test_no_code_of_a_download_is_run(user):
    config = {"model_type": "own", "auto_map": {"AutoConfig": "own.Config", "AutoModel": "own.Model"}}
    write_config(user.directory, config)
    for module in ("own", "transformers"):
        (user.directory / f"{module}.py").write_text("open('ran', 'w')")
    assert "code from the hub is never run" in user.error("describe .")
    write_config(user.directory, {**GEMMA, "attn_implementation": "me/kernel"})
    assert user.trained(".") == 2 * BLOCK + 3232
    assert not (user.directory / "ran").exists() and not user.hub.requested


def test_a_pipeline_stands_for_its_denoiser(user):
    unet = {
        "_class_name": "UNet2DModel",
        "block_out_channels": [32],
        "layers_per_block": 1,
        "sample_size": 8,
        "down_block_types": ["DownBlock2D"],
        "up_block_types": ["UpBlock2D"],
    }
    user.hub.models["me/pipe"] = {"model_index.json": {"_class_name": "DDPMPipeline"}, "unet/config.json": unet}
    text = " ".join(user.run("simulate --model me/pipe --image-size 16 --gpu a100 --ranks 2").stdout.split())
    assert "an image of 3 x 16 x 16" in text and "Only the UNet2DModel counts" in text


def test_a_config_of_timm_has_its_classes_and_takes_no_tokens(user):
    write_config(user.directory / "mine", {"architecture": "resnet18", "num_classes": 10})
    assert user.trained("mine") == 11_689_512 - 990 * 513
    assert "--sequence-length does not apply" in user.error("describe mine --sequence-length 8")


@pytest.mark.parametrize(
    ("file", "config", "cause"),
    [
        ("config.json", {"architecture": "resnet18", "num_classes": "10"}, '`num_classes` is "10", expected'),
        (
            "config.json",
            {"_class_name": "UNet2DModel", "block_out_channels": [32.0, 32, 32, 32]},
            "`block_out_channels` is [32.0, 32, 32, 32], expected",
        ),
        ("adapter_config.json", {**ADAPTER, "r": None}, "`r` is null, expected a value like 8"),
    ],
)
def test_a_mistyped_number_is_named(user, file, config, cause):
    write_config(user.directory / "mine", GEMMA)
    (user.directory / "mine" / file).write_text(json.dumps(config))
    assert cause in user.error("describe mine")


def test_a_model_that_loops_over_its_images_is_recorded_for_the_batch(user):
    text = {**LLAMA, "model_type": "qwen2_vl_text", "rope_parameters": {"mrope_section": [2, 3, 3]}}
    write_config(
        user.directory / "mine",
        {
            "model_type": "qwen2_vl",
            "text_config": text,
            "image_token_id": 99,
            "vision_start_token_id": 98,
            "vision_config": {"depth": 1, "embed_dim": 32, "hidden_size": 32, "num_heads": 2},
        },
    )
    answer = " ".join(user.run("simulate --model mine --image-size 56 --batch 3 --gpu a100 --ranks 2").stdout.split())
    assert "batch 3" in answer and "an image of 3 x 56 x 56 and 16 tokens" in answer and user.starts() == 1
    assert "batch 1" in user.run("simulate --model mine --image-size 56 --gpu a100 --ranks 2").stdout


def test_an_activated_environment_is_asked_and_an_edited_class_is_noticed(user):
    write_config(user.directory / "mine", GEMMA)
    assert user.trained("mine", MERGEWISE_PYTHON="", PATH=f"{Path(NEW_TORCH_PYTHON).parent}:/usr/bin") > 2 * BLOCK
    (entry,) = user.directory.glob("cache/**/*.entry")
    assert "modeling_gemma.py" in entry.read_text()


def test_built_in_models_keep_their_limits_with_lora(user):
    assert "no linear layers for LoRA" in user.error("describe resnet50 --lora 2")
    assert "1024 positions" in user.error("describe gpt2 --lora 2 --sequence-length 2048")


def test_own_code_is_recorded_on_fake_or_real_tensors(user):
    (user.directory / "my.py").write_text(
        "import torch\n"
        "class Net(torch.nn.Linear):\n"
        "    def forward(self, x):\n"
        "        return super().forward(x) * (2 if self.bias.sum() > 0 else 3)\n"
        "def plain(): return torch.nn.Linear(8, 4)\n"
        "def branching(): return Net(8, 4)\n"
        "def inputs(batch): return torch.ones(batch, 8)\n"
    )
    export = "export --shapes --inputs my:inputs --model my:"
    user.run(export + "plain")
    assert "The work depends on values" in user.run(export + "branching").stderr
    user.run(export + "branching --device cpu -o real.json")
    assert user.trained("plain.yaml --batch 5") == user.trained("real.json") == 36
    user.run(export + "plain --batch 1 -o one.yaml")
    for file, batch in ("plain.yaml", 64), ("one.yaml", 1):
        assert json.loads(user.run(f"describe {file} --json").stdout)["batch"] == batch
    assert "LoRA cannot be added" in user.error("simulate --model plain.yaml --lora 2 --gpu a100 --ranks 2")
    assert "--lora needs --shapes" in user.error("export --model my:plain --batch 1 --lora 2")


def test_own_code_may_load_pretrained_weights(user):
    (user.directory / "my.py").write_text(
        "from transformers import LlamaConfig, LlamaForCausalLM\n"
        f"LlamaForCausalLM(LlamaConfig(**{LLAMA})).save_pretrained('saved')\n"
        "def build(): return LlamaForCausalLM.from_pretrained('saved')\n"
    )
    user.run("export --shapes --model my:build --input-dtype long --vocab 100 --input-shape 8 --lora 2 -o mine.yaml")
    assert user.trained("mine.yaml") == 2 * LORA_PER_RANK


@pytest.mark.nightly
@pytest.mark.parametrize(
    "model", ["bert_base", "bert_large", "gpt2", "llama_3_2_1b", "llama_3_8b", "llama_3_70b", "vit_b16"]
)
def test_lora_freezes_exactly_the_built_in_model(user, model):
    user.run(f"export --shapes --model {model} --lora 1 -o lora.json")
    frozen = json.loads((user.directory / "lora.json").read_text())["frozen_tensors"]
    assert sum(math.prod(tensor["shape"]) for tensor in frozen) == user.trained(model)
