# SPDX-License-Identifier: Apache-2.0
"""The advised code trains equal replicas in each framework, and sends what was predicted."""

import json

import pytest
from hugging_face_configs import decoder, write_config
from recorded_jobs import recorded_file
from scenarios import scenarios_of
from sharded_jobs import advice_for, mergewise, nightly

FRAMEWORKS = ("pytorch", "trainer", "accelerate", "lightning")
TIED = decoder("Qwen2", 6, 64, 256, 4, 2, 101, tie_word_embeddings=True)


def follow(directory, advice, ranks):
    """Returns the advised candidate, and what rank 0 found when it ran the code."""
    request = directory / "request.json"
    request.write_text(
        json.dumps(
            {
                "directory": str(directory),
                "framework": advice["framework"],
                "code": advice["code"],
                "shards": advice["outcome"] == "shard",
            }
        )
    )
    found = scenarios_of("train_advised.py", ranks=ranks, seconds=900)(request)
    for rank in found:
        assert rank["weights"] == found[0]["weights"] and rank["saved"] and len(rank["steps"]) == 3
        assert 0 < rank["moved"] < 0.01  # The weights of another seed would be 0.1 away.
    return advice["candidates"][advice["advised"]], found[0]


@pytest.mark.parametrize(
    ("framework", "compressor", "gbps"),
    [
        *((framework, "int8", 0.5) for framework in FRAMEWORKS),
        ("trainer", "bf16", 1),
        *(nightly(framework, "none", 2) for framework in FRAMEWORKS),
    ],
)
def test_ddp_is_built_once_and_has_the_predicted_buckets(tmp_path, framework, compressor, gbps):
    model = write_config(tmp_path, decoder("Llama", 4, 192, 700, 4, 2, 101))
    (advice,) = mergewise(
        "simulate",
        "--model",
        model,
        "--sequence-length",
        128,
        "--batch",
        32,
        "--gpu",
        "t4",
        "--arithmetic",
        "fp32",
        "--accumulation",
        2,
        "--nodes",
        2,
        "--network-gbps",
        gbps,
        "--strategy",
        "ddp",
        "--compressor",
        compressor,
        "--framework",
        framework,
        "--no-report",
        "--out",
        tmp_path / "out",
    )["advice"]["settings"]
    assert "bucket_cap_mb" in advice["code"]
    advised, found = follow(tmp_path, advice, 2)
    assert advised["compressor"] == compressor and found["buckets"] == [advised["buckets"]]
    if compressor == "int8":
        assert found["steps"][-1]["int8"]["calls"] == advised["buckets"]


@pytest.mark.parametrize("framework", FRAMEWORKS)
@pytest.mark.parametrize(
    ("share", "flags"),
    [(0.99, ["--compressor", "int8"]), nightly(0.7, ["--compressor", "none"]), nightly(0.3, ["--compressor", "none"])],
    ids=["int8", "dense", "tight"],
)
def test_fsdp_has_the_predicted_collectives(tmp_path, framework, share, flags):
    model = write_config(tmp_path, TIED)
    advice = advice_for(tmp_path, model, share, "--accumulation", 2, "--framework", framework, *flags)
    advised, found = follow(tmp_path, advice, 4)
    sent = found["steps"][1]
    assert ("int8" in sent) == ("int8" in flags)
    if "int8" in sent:
        sent["all_reduce"] = sent.pop("int8")
    assert sent == advised["collectives"] and not found["buckets"]


@pytest.mark.parametrize("framework", [*map(nightly, FRAMEWORKS[:-1]), "lightning"])
def test_ddp_gets_its_checkpoints(tmp_path, framework):
    advice = advice_for(
        tmp_path,
        write_config(tmp_path, TIED),
        0.9,
        "--batch",
        64,
        "--arithmetic",
        "fp32",
        "--compressor",
        "none",
        "--framework",
        framework,
    )
    assert advice["outcome"] == "ddp" and follow(tmp_path, advice, 2)[1]["checkpoints"]


@pytest.mark.nightly
def test_lightning_shards_in_fp16_with_a_loss_scale(tmp_path):
    advice = advice_for(
        tmp_path,
        write_config(tmp_path, TIED),
        0.7,
        "--accumulation",
        2,
        "--arithmetic",
        "fp16",
        "--compressor",
        "none",
        "--framework",
        "lightning",
    )
    advised, found = follow(tmp_path, advice, 4)
    assert "16-mixed" in advice["code"] and found["steps"][1] == advised["collectives"]


@pytest.mark.nightly
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_fsdp_gathers_the_frozen_weights_of_lora(tmp_path, framework):
    write_config(tmp_path, decoder("Llama", 8, 256, 1024, 4, 2, 100, tie_word_embeddings=True))
    (tmp_path / "adapter_config.json").write_text(
        json.dumps({"peft_type": "LORA", "task_type": "CAUSAL_LM", "r": 4, "target_modules": "all-linear"})
    )
    advice = advice_for(
        tmp_path,
        recorded_file(tmp_path, "tiny lora", architecture="LlamaForCausalLM"),
        0.7,
        "--accumulation",
        2,
        "--framework",
        framework,
        "--compressor",
        "none",
    )
    request = tmp_path / "request.json"
    request.write_text(
        json.dumps({"directory": str(tmp_path), "framework": framework, "code": advice["code"], "shards": True})
    )
    found = scenarios_of("train_advised.py", ranks=4, seconds=900)(request)
    expected = advice["candidates"][advice["advised"]]["collectives"]
    # With peft, these frameworks make one more FSDP unit, which each of the two micro-batches gathers.
    if framework in ("trainer", "accelerate"):
        expected["all_gather"]["calls"] += 2
    assert found[0]["steps"][1] == expected
    assert all(rank["weights"] == found[0]["weights"] for rank in found)
