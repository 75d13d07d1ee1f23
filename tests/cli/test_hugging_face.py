# SPDX-License-Identifier: Apache-2.0
"""A Hugging Face config is a model wherever a built-in one is."""

import json
import math
import sys

import pytest
from hugging_face_configs import CONFIGS, write_config

LLAMA = CONFIGS["Llama-3-8B"]


@pytest.fixture(autouse=True)
def python_without_packages(tmp_path, monkeypatch):
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\nexec "{sys.executable}" -S -E "$@"\n')
    python.chmod(0o755)
    monkeypatch.setenv("MERGEWISE_PYTHON", str(python))
    monkeypatch.setenv("MERGEWISE_CACHE", str(tmp_path / "cache"))


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("Mistral-7B", 7_241_732_096),
        ("Qwen2.5-7B", 7_615_616_512),
        ("Qwen3-0.6B", 596_049_920),
        ("GPT-2", 124_439_808),
        ("BERT", 109_514_298),
    ],
)
def test_a_config_has_the_published_parameters_and_computes_in_16_bits(program, tmp_path, name, parameters):
    for gpu, arithmetic in ("a100", "bf16"), ("v100", "fp16"):
        found = program.json("describe", write_config(tmp_path / name, CONFIGS[name]), "--gpu", gpu, "--json")
        assert (found["name"], found["total_parameters"]) == (name, parameters)
        assert f"({arithmetic})" in found["times_from"]


def test_a_config_as_people_save_it_equals_the_built_in_model(program, tmp_path):
    config = {**LLAMA, "head_dim": None, "rope_scaling": None, "architectures": None, "eos_token_id": [1, 2]}
    file = write_config(tmp_path / "models--meta--Größe 8B/snapshots/0123", {}) / "config.json"
    file.write_text(json.dumps(config, indent="\t"), encoding="utf-8-sig", newline="\r\n")
    own, built_in = (program.json("describe", model, "--gpu", "h100", "--json") for model in (file, "llama_3_8b"))
    assert own == {**built_in, "name": "Größe 8B"}


def test_flags_and_configs_take_the_file_or_its_directory(program, tmp_path, monkeypatch):
    write_config(tmp_path / "mine", CONFIGS["GPT-2"])
    (tmp_path / "s.yaml").write_text(
        json.dumps(
            {
                "name": "s",
                "workloads": [{"model": "mine", "batch": 2}],
                "strategies": ["ddp"],
                "clusters": ["h100_nvlink"],
                "ranks": [8],
            }
        )
    )
    expected = program.json("simulate", tmp_path / "s.yaml", "--json", "-o", tmp_path / "out")["cases"]
    monkeypatch.chdir(tmp_path)
    for model in ("mine", "mine/", "mine/config.json"):
        found = program.json(
            "simulate",
            "--model",
            model,
            "--batch",
            2,
            "--cluster",
            "h100_nvlink",
            "--ranks",
            8,
            "--strategy",
            "ddp",
            "--json",
        )
        assert found["cases"] == expected and found["name"] == "mine-h100_nvlink-8"


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"model_type": "gemma2", "architectures": ["Gemma2ForCausalLM"]}, ["'Gemma2ForCausalLM'", "pip install"]),
        ({"model_type": "t5", "architectures": []}, ["'t5'", "MERGEWISE_PYTHON"]),
        ({"architectures": ["LlamaForSequenceClassification"]}, ["'LlamaForSequenceClassification'", "transformers"]),
        ({"num_local_experts": 8}, ["a mixture of experts", "mergewise export"]),
        ({"model_type": "mamba2", "time_step_limit": [0, math.inf]}, ["'mamba2' is not built in"]),
        ({"model_type": "vit", "id2label": dict.fromkeys(range(22000), "x" * 60)}, ["'vit' is not built in"]),
        ({"model_type": None, "architectures": None, "_class_name": "UNet2DModel"}, ["'UNet2DModel'", "diffusers"]),
        ({"quantization_config": {"bits": 4}}, ["quantization_config"]),
        ({"hidden_act": "prelu"}, ["'prelu'"]),
        ({"model_type": None, "architectures": None}, ["no `model_type`"]),
        ({"num_key_value_heads": 5}, ["a multiple of `num_key_value_heads`"]),
        ({"hidden_size": 4097}, ["a multiple"]),
        *(({"num_hidden_layers": value}, ["`num_hidden_layers`", "1 to 512"]) for value in (0, None, 1e30, 2.5, [1])),
    ],
)
def test_what_cannot_be_built_is_rejected_by_name(program, tmp_path, changes, words):
    done = program.run(
        "simulate",
        "--model",
        write_config(tmp_path, {**LLAMA, **changes}),
        "--cluster",
        "h100_nvlink",
        "--ranks",
        8,
        "-o",
        tmp_path / "out",
    )
    assert done.returncode == 2 and all(word in done.stderr for word in [*words, "config.json:"]), done.stderr


def test_without_peft_an_adapter_is_refused_like_the_flag(program, tmp_path):
    (write_config(tmp_path, CONFIGS["GPT-2"]) / "adapter_config.json").write_text('{"peft_type": "LORA"}')
    flags = ["simulate", "--model", tmp_path, "--gpu", "a100", "--ranks", 2, "-o", tmp_path / "out"]
    done = program.run(*flags)
    assert done.returncode == 2 and "pip install torch transformers peft" in done.stderr
    assert "a copy of config.json" in done.stderr and not (tmp_path / "out").exists()
    done = program.run(*flags, "--lora", 8)
    assert done.returncode == 2 and "pip install torch transformers peft" in done.stderr


@pytest.mark.parametrize(
    ("script", "code", "words"),
    [(None, 2, "which is no program"), ("echo broken >&2", 2, "('broken')"), ("kill -9 $$", 3, "by signal 9")],
)
def test_a_broken_python_gets_one_sentence(program, tmp_path, script, code, words):
    (tmp_path / "python").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "python").chmod(0o755 if script else 0o644)
    done = program.run("describe", "gpt2", "--lora", 8)
    assert done.returncode == code and words in done.stderr and done.stderr.count("\n") == 1, done.stderr


def test_a_directory_needs_a_config(program, tmp_path):
    done = program.run("describe", tmp_path)
    assert done.returncode == 2 and "has no config.json" in done.stderr
