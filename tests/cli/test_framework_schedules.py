# SPDX-License-Identifier: Apache-2.0
"""The commands predict and replay what ZeRO-2, Megatron's distributed optimizer and FSDP2 really do."""

import json
from pathlib import Path

import pytest
from processes import result_of
from schemas import validator

pytestmark = pytest.mark.gated

JOB = ("--model", "resnet50", "--batch", 64, "--gpu", "v100", "--nodes", 2, "--gpus-per-node", 1, "--network-gbps", 4)
ZERO = ("--strategy", "deepspeed", "--option", "reduce_bucket_size=5450000")
NOTE = "ZeRO's waits and its all-gather are left out"
NEVER_WAITING = {"reshard_after_forward": False, "prefetch": "all", "reduce_scatter_buffers": "all"}
FEW = {"block": 1, "max": 2}


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def said(done):
    assert done.returncode == 0, done.stderr
    return " ".join((done.stdout + done.stderr).split())


def flags(options):
    return [f"--option={name}={str(value).lower()}" for name, value in options.items()]


def test_zero_is_slower_than_its_buckets_under_ddp(program):
    done = program.run("plan", *JOB, *ZERO, "--json")
    zero, ddp = json.loads(done.stdout), program.json("plan", *JOB, "--strategy", "ddp", "--json")
    assert NOTE not in said(done) and zero["needs"] == "other_runtime"
    assert zero["iteration_ns"] > 1.15 * ddp["iteration_ns"]
    tuned = program.json("plan", *JOB, "--strategy", "deepspeed", "--option", "reduce_bucket_size=tuned", "--json")
    assert program.json("plan", *JOB, "--export", "deepspeed")["iteration_ns"] == tuned["iteration_ns"]


@pytest.mark.parametrize("more", [("--compressor", "fp16"), ("--export", "ddp"), ("--export", "horovod")])
def test_only_deepspeeds_buckets_go_into_compression_and_other_frameworks(program, more):
    assert NOTE in said(program.run("plan", *JOB, *ZERO, *more, "-o", "plan.json"))
    plan = json.loads(Path("plan.json").read_text())
    assert plan["needs"] == "ddp" and plan["groups"] == program.json("plan", *JOB, *ZERO, "--json")["groups"]


def test_a_file_or_a_result_with_zeros_plan_still_gives_its_buckets(program):
    groups = program.json("plan", *JOB, *ZERO, "--json", "-o", "zero.json")["groups"]
    done = program.run("plan", *JOB, "--strategy", "plan", "--option", "file=zero.json", "--json")
    assert NOTE in said(done) and json.loads(done.stdout)["groups"] == groups
    said(program.run("simulate", *JOB, *ZERO, "-o", "out"))
    assert NOTE in said(program.run("plan", "out", "--strategy", "deepspeed", "--export", "ddp"))


def test_a_profile_without_an_all_gather_keeps_running_and_says_what_is_left_out(program, make_config):
    Path("p.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "p",
                "ranks": 2,
                "forward_ns": 1e6,
                "tensors": [{"name": name, "bytes": 400, "backward_ns": 1e6} for name in "ab"],
                "all_reduce": {"model": "linear", "a_ns": 1e5, "b_ns_per_byte": 1},
            }
        )
    )
    assert NOTE in said(program.run("plan", "--profile", "p.json", "--export", "deepspeed"))
    config = make_config(workloads=[{"profile": "p.json"}], strategies=["deepspeed"], iterations=FEW)
    assert NOTE in said(program.run("run", config))
    (case,) = result_of(Path("out/small"))["cases"]
    assert case["status"] == "ok" and "zero_waits_left_out" in case["flags"] and "needs" not in case


@pytest.mark.parametrize("keys", [{"accumulation": 3}, {"buffers": "copy", "ranks": [3]}], ids=str)
def test_zero_is_verified_and_repeated(program, make_config, keys):
    config = make_config(strategies=[{"deepspeed": {"reduce_bucket_size": 1000}}], iterations=FEW, **keys)
    first = program.json("run", config, "--json")
    validator("result").validate(first)
    (case,), (again,) = first["cases"], program.json("run", "out/small", "--json")["cases"]
    assert case["status"] == again["status"] == "ok" and case["plan"]["zero_waits"] and case["plan"] == again["plan"]
    sent = [span["group"] for span in case["spans"] if span["activity"] == "transfer" and span["rank"] == 0]
    assert sent == [0, 1, 2] * keys.get("accumulation", 1) + [3]


def test_megatron_updates_its_shard_and_gathers_the_type_of_its_option(program):
    def step(*more):
        return program.json(
            "plan", *JOB, "--strategy", "megatron", "--option", "distributed_optimizer=true", *more, "--json"
        )["iteration_ns"]

    assert step("--optimizer-ms", 21) - step("--optimizer-ms", 1) == pytest.approx(10e6)
    assert step("--option", "param_dtype=bf16") < 0.95 * step("--option", "param_dtype=fp32")


def test_the_plan_of_fsdp_lists_what_is_sent(program):
    arguments = ("plan", *JOB, "--strategy", "fsdp", "--option", "reshard_after_forward=false")
    text, plan = said(program.run(*arguments)), program.json(*arguments, "--json")
    assert text.count("root: 0..1, 158..160") == 2 and " 0 ns" not in text and "17 buckets" in text
    assert len(plan["collectives"]) == 34


@pytest.mark.parametrize(
    ("strategy", "why"),
    [
        ({"fsdp": {"reshard_after_forward": True}}, "needs reshard_after_forward=false"),
        ({"fsdp": {**NEVER_WAITING, "shard_ranks": 1}}, "needs shard_ranks=all"),
        ({"fsdp": {**NEVER_WAITING, "reduce_dtype": "bf16"}}, "needs reduce_dtype=auto"),
        ({"megatron": {"param_dtype": "bf16"}}, "only with distributed_optimizer=true"),
    ],
)
def test_other_settings_stay_predictions(program, make_config, strategy, why):
    done = program.run("run", make_config(strategies=[strategy]))
    assert done.returncode == 2 and why in " ".join(done.stderr.split())


@pytest.mark.parametrize("buffers", ["slice", "copy"])
def test_fsdp_without_stalls_is_verified_and_repeated(program, make_config, buffers):
    config = make_config(
        strategies=[{"fsdp": NEVER_WAITING}, {"fsdp": {**NEVER_WAITING, "unit_bytes": "tuned"}}],
        iterations=FEW,
        ranks=[3],
        buffers=buffers,
    )
    model = json.loads(Path("small.model.yaml").read_text())
    for tensor, name in zip(model["tensors"], ["head", "blocks.0.weight", "embedding"], strict=True):
        tensor["name"] = name
    Path("small.model.yaml").write_text(json.dumps(model))
    first = program.json("run", config, "--json")
    validator("result").validate(first)
    for case, again in zip(first["cases"], program.json("run", "out/small", "--json")["cases"], strict=True):
        assert case["status"] == again["status"] == "ok" and case["plan"] == again["plan"]
        assert case["needs"] == "other_runtime"
    spans = first["cases"][0]["spans"]
    assert [span["group"] for span in spans if span["activity"] == "transfer" and span["rank"] == 0] == [1, 2, 3, 4]


@pytest.mark.parametrize(
    ("dtype", "keys"),
    [("bf16", {"ranks": [3]}), ("fp16", {"buffers": "copy"}), ("bf16", {"link": {"a_us": 50, "gbps": 1}})],
    ids=str,
)
def test_half_weights_are_verified_labeled_and_repeated(program, make_config, dtype, keys):
    sharded = {"distributed_optimizer": True, "bucket_size": 1000}
    config = make_config(
        iterations=FEW,
        **keys,
        strategies=[
            "ddp",
            {"megatron": sharded},
            {"megatron": {**sharded, "param_dtype": dtype}},
            {"fsdp": {**NEVER_WAITING, "param_dtype": dtype}},
        ],
    )
    for result in (program.json("run", config, "--json"), program.json("run", "out/small", "--json")):
        validator("result").validate(result)
        cases, rows = result["cases"], result["verdict"]["rows"]
        assert [(case["verified"], case.get("gathered_dtype")) for case in cases[2:]] == [(True, dtype)] * 2
        assert [row["half_weights"] for row in rows] == [dtype in row["label"] for row in rows] == [0, 0, 1, 1]
        assert cases[2]["plan"]["groups"] == cases[1]["plan"]["groups"]
        assert cases[2]["samples_ns"] != cases[1]["samples_ns"], "equal buckets are not the same plan"


def test_accumulation_skips_only_fsdp(program, make_config):
    config = make_config(strategies=["ddp", {"fsdp": NEVER_WAITING}], iterations=FEW, accumulation=2)
    cases = {case["strategy"]: case for case in program.json("run", config, "--json")["cases"]}
    assert cases["ddp"]["status"] == "ok" and "needs a step of one micro-batch" in cases["fsdp"]["reason"]


def test_the_advice_prints_no_code_for_the_options_that_remove_stalls(program):
    job = (
        "simulate",
        "--model",
        "llama_3_8b",
        "--batch",
        1,
        "--sequence-length",
        512,
        "--gpu",
        "h100",
        "--nodes",
        2,
        "--gpus-per-node",
        8,
        "--network-gbps",
        100,
    )
    stated = said(program.run(*job, *flags(NEVER_WAITING)))
    assert "prefetch all, all reduce-scatter buffers" in stated
    for text in (stated, said(program.run(*job))):
        assert "max_input_buffers" not in text and "forward_prefetch" not in text


def test_what_fsdp_holds_for_its_overlap_counts_as_memory(program):
    def needed(**options):
        result = program.json(
            "simulate",
            "--model",
            "llama_3_8b",
            "--batch",
            1,
            "--sequence-length",
            128,
            "--gpu",
            "h100",
            "--nodes",
            4,
            "--gpus-per-node",
            8,
            "--network-gbps",
            400,
            "--strategy",
            "fsdp",
            *flags(options),
            "--json",
        )
        return result["cases"][0]["memory"]["needed_bytes"]

    usual = needed()
    assert usual < needed(reduce_scatter_buffers=8) < needed(reduce_scatter_buffers="all")
    assert usual < needed(prefetch="all") and usual < needed(unit_bytes=8 << 30)
