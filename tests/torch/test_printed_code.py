# SPDX-License-Identifier: Apache-2.0
"""The printed code computes what DDP computes under autocast, for models of many families."""

import json
import uuid

import pytest
from scenarios import scenarios_of
from sharded_jobs import mergewise, nightly

JOBS = {"pytorch": ["mamba", "pooled bert", "m2m100", "convnext", "layer drop"],
        "trainer": ["llama", "t5", "resnet", "whisper", "time steps"],
        "accelerate": ["tied gpt", "bart", "clip", "diffusers lora", "mixtral"],
        "lightning": ["gemma", "gpt2", "llava", "vit"]}
TOLERANCE = 0.06  # of a tensor's norm. Residuals in bf16 cause a few percent.


@pytest.fixture
def ask(tmp_path):
    def on_ranks(function, ranks=2, **arguments):
        request = tmp_path / f"{uuid.uuid4()}.json"
        request.write_text(json.dumps({"function": function, **arguments}))
        return scenarios_of("train_printed.py", ranks=ranks, seconds=900)(request)[0]

    return on_ranks


@pytest.fixture
def advice_for(ask, tmp_path):
    def for_ddp_and_fsdp(family, framework, flags="--arithmetic bf16"):
        (tmp_path / "m.json").write_text(json.dumps(ask("record", 1, family=family)))
        job = ("simulate", "--model", tmp_path / "m.json", "--gpu", "a100", "--ranks", 2, "--compressor", "none",
               "--strategy", "ddp", "--framework", framework, "--no-report", "--out", tmp_path / "out", *flags.split())
        # With a bucket for each tensor and this latency, other buckets are always advised.
        ddp = mergewise(*job, "--option", "bucket_cap_mb=0.0001", "--nodes", 2, "--network-gbps", 100,
                        "--network-latency-us", 9000)
        memory = int(0.95 * ddp["cases"][0]["memory"]["needed_bytes"])
        fsdp = mergewise(*job, "--gpu-memory", f"{memory}B")["advice"]["settings"][0]
        assert fsdp["outcome"] == "shard", fsdp["headline"]
        return ddp["advice"]["settings"][0], fsdp

    return for_ddp_and_fsdp


@pytest.mark.parametrize(("framework", "family"), [
    (pytest.param if family in ("tied gpt", "time steps") else nightly)(framework, family)
    for framework, families in JOBS.items() for family in families])
def test_two_steps_have_the_gradients_and_buffers_of_ddp(ask, advice_for, framework, family):
    ddp, fsdp = advice_for(family, framework)
    assert ("reshape(1)" in fsdp["code"]) == (family == "clip")
    assert ("running_var" in fsdp["code"]) == (family in ("resnet", "time steps"))
    for advice in (ddp, fsdp):
        if advice is fsdp and family == "layer drop":
            assert not advice["code"] and "layer drop" in advice["action"]
            continue
        found = ask("compare", family=family, framework=framework, code=advice["code"], shards=advice is fsdp)
        print(family, framework, advice["outcome"], found)
        assert len(found["gradients"]) == 2 and max(*found["gradients"], found["buffers"]) < TOLERANCE


@pytest.mark.nightly
@pytest.mark.parametrize(("right", "wrong", "key"), [
    ("cast_forward_inputs=False", "cast_forward_inputs=True", "gradients"),
    ("torch.distributed.broadcast(tensor.data, src=0)", "pass", "gradients"),
    ("def restore(norm, *_):",
     "def restore(norm, *_):\n    for one in norm.buffers(): one.data = one.bfloat16().to(one.dtype)", "buffers")])
def test_the_tolerance_catches_a_planted_fault(ask, advice_for, right, wrong, key):
    code = advice_for("time steps", "pytorch")[1]["code"].replace(right, wrong)
    found = ask("compare", family="time steps", framework="pytorch", code=code, shards=True)
    assert (min(found[key]) if key == "gradients" else found[key]) > 3 * TOLERANCE


@pytest.mark.nightly
@pytest.mark.parametrize(("framework", "arithmetic"), [
    ("trainer", "bf16"), ("accelerate", "bf16"), ("lightning", "bf16"), ("lightning", "fp16")])
def test_a_framework_clips_accumulates_saves_and_resumes(ask, advice_for, tmp_path, framework, arithmetic):
    code = advice_for("time steps", framework, f"--arithmetic {arithmetic} --accumulation 2")[1]["code"]
    whole, resumed = (ask("two_epochs", directory=str(tmp_path), framework=framework, code=code, resumes=resumes)
                      for resumes in (False, True))
    assert whole["norms"] == pytest.approx([1, 1], rel=1e-3) and resumed["norms"] == whole["norms"][1:]
    assert resumed["weights"] == whole["weights"]
