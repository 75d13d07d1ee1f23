# SPDX-License-Identifier: Apache-2.0
"""The printed code trains what it would without us: that for DDP any model, and that for FSDP the listed ones."""

import json
import re
import uuid
from pathlib import Path
from typing import Any

import pytest
from hugging_face_configs import write_config
from needs import NEW_TORCH_PYTHON
from scenarios import scenarios_of
from sharded_jobs import mergewise, nightly

JOBS = {
    "pytorch": ["mamba", "pooled bert", "m2m100", "convnext", "layer drop"],
    "trainer": ["llama", "t5", "resnet", "whisper", "time steps"],
    "accelerate": ["tied gpt", "bart", "clip", "diffusers lora", "mixtral"],
    "lightning": ["gemma", "gpt2", "llava", "vit"],
}
TOLERANCE = 0.06  # of a gradient's norm
# Adam gives a gradient near zero a whole step, whose sign the rounding of a reduction can turn.
UPDATE_TOLERANCE = 0.3  # of the norm of a weight's change
SIZES = {
    "hidden_size": 64,
    "intermediate_size": 256,
    "num_hidden_layers": 6,
    "num_attention_heads": 2,
    "num_key_value_heads": 2,
    "head_dim": 32,
    "vocab_size": 99,
    "max_position_embeddings": 16,
}
GPT2 = {
    "model_type": "gpt2",
    "architectures": ["GPT2LMHeadModel"],
    "n_layer": 6,
    "n_embd": 64,
    "n_head": 2,
    "vocab_size": 99,
    "n_positions": 16,
    "resid_pdrop": 0.0,
    "embd_pdrop": 0.0,
    "attn_pdrop": 0.0,
}
CONFIGS = {
    "gpt2": GPT2,
    **{
        name.lower(): {
            "model_type": kind,
            "architectures": [f"{name}ForCausalLM"],
            **SIZES,
            "tie_word_embeddings": tied,
        }
        for name, kind, tied in [
            ("Llama", "llama", False),
            ("Mistral", "mistral", False),
            ("Qwen2", "qwen2", True),
            ("Qwen3", "qwen3", True),
            ("Gemma", "gemma", True),
            ("Gemma2", "gemma2", True),
            ("Gemma3", "gemma3_text", True),
        ]
    },
}


@pytest.fixture
def ask(tmp_path):
    def on_ranks(function, ranks=2, **arguments):
        request = tmp_path / f"{uuid.uuid4()}.json"
        request.write_text(json.dumps({"function": function, **arguments}))
        return scenarios_of("train_printed.py", ranks=ranks, seconds=900)(request)[0]

    return on_ranks


@pytest.mark.parametrize(
    ("framework", "family"),
    [
        (pytest.param if family in ("tied gpt", "time steps") else nightly)(framework, family)
        for framework, families in JOBS.items()
        for family in families
    ],
)
def test_two_steps_have_the_gradients_and_buffers_of_ddp(ask, tmp_path, framework, family):
    (tmp_path / "m.json").write_text(json.dumps(ask("record", 1, family=family)))
    # With a bucket for each tensor and this latency, other buckets are always advised.
    flags = (
        "--gpu a100 --ranks 2 --compressor none --strategy ddp --no-report --arithmetic bf16 "
        "--option bucket_cap_mb=0.0001 --nodes 2 --network-gbps 100 --network-latency-us 9000"
    )
    (advice,) = mergewise(
        "simulate", "--model", tmp_path / "m.json", "--framework", framework, "--out", tmp_path / "o", *flags.split()
    )["advice"]["settings"]
    found = ask("compare_ddp", family=family, framework=framework, code=advice["code"])
    assert len(found["gradients"]) == 2 and max(*found["gradients"], found["buffers"]) < TOLERANCE


# A model with batch norms gets a table of settings. These scripts put its rows where a user would.
TABLE_SCRIPTS = {
    "pytorch": """
{mesh}
{types}
for block in [one for one in model.modules() if type(one).__name__ == "ResNetConvLayer"]:
    {each block}
{then the model}
{batch norms}
optimizer = adam(model)
for batch in loader:
    loss_of(model, batch).backward()
    optimizer.step()""",
    "trainer": """
{batch norms}
keys = dict({FSDP2}, {types})
keys["fsdp_config"]["transformer_layer_cls_to_wrap"] = ["ResNetConvLayer"]
Trainer(model, TrainingArguments(**keys), train_dataset=dataset).train()""",
    "accelerate": """
{batch norms}
FullyShardedDataParallelPlugin = functools.partial(
    FullyShardedDataParallelPlugin, auto_wrap_policy="transformer_based_wrap",
    transformer_cls_names_to_wrap=["ResNetConvLayer"])
accelerator = Accelerator({FSDP2}, {types})
model, optimizer, loader = accelerator.prepare(model, adam(model), loader)
for batch in loader:
    accelerator.backward(loss_of(model, batch))
    optimizer.step()""",
}
TABLE_IMPORTS = """import functools, torch
from accelerate import Accelerator, FullyShardedDataParallelPlugin
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard
from transformers import Trainer, TrainingArguments"""


def settings_table(model: Path, framework: str, arithmetic: str) -> dict[str, str]:
    """Takes memory away until FSDP is advised, and returns the rows of its table."""
    flags = f"--gpu a100 --gpus-per-node 2 --compressor none --no-report --framework {framework}"
    command = ("simulate", "--model", model, "--arithmetic", arithmetic, "-o", model.parent / "o", *flags.split())
    needed = mergewise(*command, "--strategy", "ddp")["cases"][0]["memory"]["needed_bytes"]
    for percent in range(100, 10, -2):
        (advice,) = mergewise(*command, "--gpu-memory", f"{needed * percent // 100:.0f}B")["advice"]["settings"]
        if "fsdp_settings" in advice:
            return dict(advice["fsdp_settings"]["rows"])
    pytest.fail("no memory gives a table for FSDP")


@pytest.mark.parametrize(
    ("framework", "arithmetic", "dtype"),
    [
        ("pytorch", "bf16", "bfloat16"),
        ("pytorch", "fp32", "float32"),
        nightly("pytorch", "fp16", "float16"),
        nightly("trainer", "bf16", "bfloat16"),
        nightly("accelerate", "bf16", "bfloat16"),
    ],
)
def test_the_settings_for_fsdp_train_a_model_with_batch_norms(
    ask: Any, tmp_path: Path, framework: str, arithmetic: str, dtype: str
) -> None:
    (tmp_path / "m.json").write_text(json.dumps(ask("record", 1, family="resnet")))
    rows = settings_table(tmp_path / "m.json", framework, arithmetic)
    assert ("batch norms" in rows) == (arithmetic != "fp32")

    def train(rows: dict[str, str]) -> Any:
        code = TABLE_IMPORTS + TABLE_SCRIPTS[framework].format_map({"batch norms": ""} | rows)
        return ask("compare_batch_norms", framework=framework, code=code, dtype=dtype)

    found = train(rows)
    print(found)
    assert "error" not in found and max(found.values()) < TOLERANCE
    # The table warns of this error.
    if rows.pop("batch norms", None):
        assert re.search("(?i)type", train(rows)["error"])


@pytest.fixture(scope="module")
def configs(tmp_path_factory):
    """The tests share their configs and the exporter's cache, so that each model is recorded once."""
    return tmp_path_factory.mktemp("configs")


@pytest.fixture
def sharded_job(configs, tmp_path, monkeypatch):
    """Takes memory away until the code has `needs`, and returns the arguments of a scenario that runs it."""
    monkeypatch.setenv("MERGEWISE_PYTHON", str(NEW_TORCH_PYTHON))
    monkeypatch.setenv("MERGEWISE_CACHE", str(configs / "cache"))

    def job_with(needs, framework, family, lora=0, arithmetic="bf16"):
        if not (configs / family).exists():
            write_config(configs / family, CONFIGS[family])
        flags = (
            "--nodes 2 --gpus-per-node 2 --network-gbps 0.001 --compressor int8"
            if needs == "int8"
            else ("--gpus-per-node 2 --compressor none")
        )
        flags += " --sequence-length 16 --batch 2 --gpu a100 --accumulation 2 --strategy ddp --no-report"
        command = (
            "simulate",
            "--model",
            configs / family,
            "--framework",
            framework,
            "--out",
            tmp_path / "out",
            "--arithmetic",
            arithmetic,
            *(["--lora", lora] if lora else []),
            *flags.split(),
        )
        needed = mergewise(*command)["cases"][0]["memory"]["needed_bytes"]
        for percent in range(100, 10, -2):
            (advice,) = mergewise(*command, "--gpu-memory", f"{needed * percent // 100:.0f}B")["advice"]["settings"]
            if advice["outcome"] == "shard" and needs in advice["code"]:
                return {
                    "ranks": 4 if needs == "int8" else 2,
                    "config": str(configs / family),
                    "lora": lora,
                    "framework": framework,
                    "code": advice["code"],
                }
        pytest.fail(f"no memory gives code with {needs}")

    return job_with


# LoRA of rank 1 leaves the second rank with empty shards.
@pytest.mark.nightly
@pytest.mark.parametrize(
    ("needs", "framework", "family", "lora"),
    [
        *(("int8", framework, "qwen2", 0) for framework in JOBS),
        *(("checkpointing", framework, "llama", 1) for framework in JOBS),
        ("checkpointing", "pytorch", "gemma", 0),
        ("checkpointing", "pytorch", "gpt2", 1),
        ("checkpointing", "trainer", "gemma2", 0),
        ("checkpointing", "trainer", "gpt2", 0),
        ("checkpointing", "accelerate", "qwen3", 1),
        ("checkpointing", "accelerate", "mistral", 0),
        ("checkpointing", "lightning", "gemma3", 0),
    ],
)
def test_sharded_code_trains_a_bf16_checkpoint_saves_and_generates(ask, sharded_job, needs, framework, family, lora):
    found = ask("compare_sharded", **sharded_job(needs, framework, family, lora))
    print(found)
    assert len(found["gradients"]) == 3 and max(found["gradients"]) < TOLERANCE and found["update"] < UPDATE_TOLERANCE
    assert found["types"] == {"trained": ["torch.float32"], "frozen": ["torch.bfloat16"] if lora else []}
    assert found["tied"] == CONFIGS[family].get("tie_word_embeddings", True)
    assert found["recomputed"] == (needs == "checkpointing")
    assert found["replicas_are_equal"] and found["saved"] and found["generated"] == 2


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("right", "wrong"), [("torch.distributed.broadcast(weight.detach(), src=0)", "pass"), (".float()", "")]
)
def test_the_tolerance_catches_a_planted_fault(ask, sharded_job, right, wrong):
    job = sharded_job("checkpointing", "pytorch", "mistral")
    assert ask("compare_sharded", **job | {"code": job["code"].replace(right, wrong)})["update"] > 2 * UPDATE_TOLERANCE


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("framework", "arithmetic"),
    [("trainer", "bf16"), ("accelerate", "bf16"), ("lightning", "bf16"), ("lightning", "fp16")],
)
def test_sharded_code_clips_accumulates_saves_and_resumes(ask, sharded_job, tmp_path, framework, arithmetic):
    job = sharded_job("checkpointing", framework, "llama", 1, arithmetic)
    whole, resumed = (ask("two_epochs", **job, directory=str(tmp_path), resumes=resumes) for resumes in (False, True))
    assert whole["norms"] == pytest.approx([1, 1], rel=1e-3) and resumed["norms"] == whole["norms"][1:]
    assert resumed["weights"] == whole["weights"]
