# SPDX-License-Identifier: Apache-2.0
"""The real DDP, Megatron Core, DeepSpeed and FSDP2 send what our plans of them send, and take as long.

They run under the virtual clock of helpers/virtual_clock.py. With `-rP`, pytest shows the errors that
docs/validation.md sums up.
"""

import json
from pathlib import Path

import pytest
from clocked_jobs import plan_for, profile_of
from needs import skip_or_fail
from scenarios import scenarios_of

RIVALS = Path(__file__).parents[2] / ".venv-torch/rivals"
TOLERANCE = 0.02
KEPT = {"reshard_after_forward": False}
AT_ITS_BEST = {**KEPT, "prefetch": "all", "reduce_scatter_buffers": "all"}
# Each entry has a strategy and its options. "exported" is the size that `plan --export` gives.
SETTINGS = {
    "ddp": ("ddp", {}),
    "ddp exported": ("ddp", {"cap_bytes": "exported"}),
    "megatron": ("megatron", {}),
    "megatron exported": ("megatron", {"bucket_size": "exported"}),
    "distributed optimizer": ("megatron", {"distributed_optimizer": True}),
    "distributed optimizer exported": ("megatron", {"distributed_optimizer": True, "bucket_size": "exported"}),
    "zero": ("deepspeed", {}),
    "zero exported": ("deepspeed", {"reduce_bucket_size": "exported"}),
    "fsdp": ("fsdp", {}),
    "fsdp kept": ("fsdp", KEPT),
    "fsdp tuned": ("fsdp", {**AT_ITS_BEST, "unit_bytes": "tuned"}),
    "distributed optimizer bf16": (
        "megatron",
        {"distributed_optimizer": True, "bucket_size": "tuned", "param_dtype": "bf16"},
    ),
    "fsdp bf16": ("fsdp", {**AT_ITS_BEST, "unit_bytes": "tuned", "param_dtype": "bf16"}),
}
OTHER_SETTINGS = {
    "wide padding": (
        "megatron",
        {"distributed_optimizer": True, "bucket_size": 2_000_000, "pad_for_high_bandwidth": True},
    ),
    "fsdp with blocks": ("fsdp", AT_ITS_BEST),
    "fsdp with two buffers": ("fsdp", {"reduce_scatter_buffers": 2, "unit_bytes": 6_000_000}),
    "fsdp that prefetches and reshards": ("fsdp", {"prefetch": "all"}),
    "distributed optimizer fp16": (
        "megatron",
        {"distributed_optimizer": True, "bucket_size": 2_000_000, "param_dtype": "fp16"},
    ),
    "fsdp fp16": ("fsdp", {**AT_ITS_BEST, "param_dtype": "fp16"}),
}


def exported_size(directory, profile, strategy, options):
    if strategy == "ddp":  # Each bucket of `tuned` but the last has reached its cap.
        return min(plan_for(directory, profile, "--strategy", "tuned")["group_bytes"][:-1])
    others = {name: value for name, value in options.items() if value != "exported"}
    (name,) = options.keys() - others
    return plan_for(directory, profile, "--export", strategy, **others)[name]


def planned_collectives(plan, profile):
    if "collectives" in plan:
        return [[sent["collective"], sent["bytes"]] for sent in plan["collectives"]]
    if "sends" not in plan:
        return [["all_reduce", size] for size in plan["group_bytes"]]
    sizes = [tensor["bytes"] for tensor in profile["tensors"]]
    sends = [
        [send["collective"], sum(sizes[send["begin"] : send["end"]]) + send.get("padding_bytes", 0)]
        for send in plan["sends"]
    ]
    reductions = [send for send in sends if send[0] != "all_gather"]
    gathers = sends[len(reductions) :]
    if plan.get("gather_dtype") in ("bf16", "fp16"):
        gathers = [[kind, size // 2] for kind, size in gathers]
    if plan.get("zero_waits"):
        return reductions * profile.get("accumulation", 1) + gathers
    return gathers + reductions  # Megatron gathers at the start of its next step.


def faults(plan, profile, real):
    # Our replays of the rivals leave out the all-reduces of the norm. FSDP2's has a number for each tensor.
    norm_bytes = {"ddp": 0, "fsdp": 4 * len(profile["tensors"])}.get(plan["strategy"], 8)
    sent = [[kind, size] for kind, size in real["collectives"] if kind != "all_reduce" or size > norm_bytes]
    error = plan["iteration_ns"] / real["step_ns"] - 1
    print(f"{profile['name']} {plan['strategy']}: {len(sent)} collectives, and our step is off by {error:+.2%}")
    found = {}
    if sent != planned_collectives(plan, profile):
        found["collectives"] = {"real": sent, "ours": planned_collectives(plan, profile)}
    if abs(error) > TOLERANCE:
        found["step"] = error
    return found


def plan_and_real_step(directory, profile, strategy, options):
    if not RIVALS.is_dir():
        skip_or_fail(f"there is no {RIVALS} with DeepSpeed and Megatron Core: run ci/setup.sh --tests")
    options = {
        name: exported_size(directory, profile, strategy, options) if value == "exported" else value
        for name, value in options.items()
    }
    plan = plan_for(directory, profile, "--strategy", strategy, **options)
    request = directory / "request.json"
    request.write_text(
        json.dumps({"framework": strategy, "profile": profile, "options": options | plan.get("tuned", {})})
    )
    (real,) = scenarios_of("train_clocked.py", ranks=1)(request)
    return plan, real


def check(directory, profile, setting):
    plan, real = plan_and_real_step(directory, profile, *(SETTINGS | OTHER_SETTINGS)[setting])
    assert faults(plan, profile, real) == {}


@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("ratio", [1, 2])
@pytest.mark.parametrize("model", ["resnet50", "densenet121", "bert_base"])
def test_two_ranks(tmp_path, model, ratio, setting):
    check(tmp_path, profile_of(model, ratio), setting)


@pytest.mark.parametrize(
    "setting",
    [
        "ddp",
        "megatron exported",
        "distributed optimizer exported",
        "zero exported",
        "fsdp",
        "fsdp tuned",
        "distributed optimizer bf16",
        "fsdp bf16",
    ],
)
def test_eight_ranks(tmp_path, setting):
    check(tmp_path, profile_of("resnet50", 2, ranks=8), setting)


@pytest.mark.parametrize("setting", OTHER_SETTINGS)
def test_other_options(tmp_path, setting):
    check(tmp_path, profile_of("resnet50", 1.5, ranks=3), setting)


def test_zero_reduces_in_every_micro_batch(tmp_path):
    check(tmp_path, {**profile_of("densenet121", 1), "accumulation": 3}, "zero exported")


def test_a_wrong_padding_is_noticed(tmp_path):
    profile = profile_of("resnet50", 2)
    plan, real = plan_and_real_step(tmp_path, profile, *SETTINGS["distributed optimizer"])
    plan["sends"][0]["padding_bytes"] += 4
    assert list(faults(plan, profile, real)) == ["collectives"]


def test_a_missing_wait_is_noticed(tmp_path):
    profile = profile_of("resnet50", 2)
    _, real = plan_and_real_step(tmp_path, profile, "fsdp", KEPT)
    never_waits = plan_for(tmp_path, profile, "--strategy", "fsdp", **KEPT, reduce_scatter_buffers="all")
    assert list(faults(never_waits, profile, real)) == ["step"]
