# SPDX-License-Identifier: Apache-2.0
"""Runs tune() on real Gloo ranks. After every step, training must be bit-identical to training without tune()."""

import json
import statistics
import subprocess

import pytest
from needs import TORCH_PYTHON
from scenarios import scenarios_of
from torch_ranks import PROGRAM, ROOT

STEPS = 24
WORKS = [
    "plain",
    "given ddp",
    "wrapped already",
    "called twice",
    "own cap",
    "buffers",
    "accumulation",
    "autocast",
    "checkpointing",
    "reentrant checkpointing",
    "unused",
    "unused views",
    "none unused",
    "static",
    "static accumulation",
    "static reentrant",
    "views",
    "views zeroed",
    "group",
    "all-reduce hook",
    "fp16 hook",
    "bf16 hook",
    "sparse",
    "two views",
    "two losses",
    "gradient penalty",
    "evaluation",
    "saved",
    "user's error",
    "fewest steps",
]
DECLINES = {
    "powersgd": "powerSGD_hook",
    "built-in hook": "FP16_COMPRESS",
    "late hook": "hook during the search",
    "join": "ddp.join()",
    "late join": "ddp.join()",
    "backward inside": "inside DDP's forward",
    "forward called": "ddp.forward()",
    "too few steps": "expected 20 or more",
    "old pytorch": "2.11 or later",
}
NO_DDP = {"fsdp": "FSDP", "deepspeed": "DeepSpeed", "no ddp": "without DistributedDataParallel"}
INJECTED = [
    "private name",
    "first step",
    "signing in",
    "comparing the ranks",
    "probe",
    "stamp in the probe",
    "costs",
    "profile",
    "building",
    "stamp in the trial",
    "end of a step",
    "verdict",
]
FAILS = {
    **dict.fromkeys(INJECTED, "rank 1 raised MemoryError: injected"),
    "finding": "rank 1 does not take part",
    "no memory": "rank 1 has no memory",
    "no program": "MERGEWISE_PROGRAM=/nowhere",
    "bad program": "JSONDecodeError",
    "slow program": "did not finish planning",
    "frozen later": "frozen or unfrozen",
    "other settings": "expected the same on all",
}

of = scenarios_of("train_tuned.py")
on_four_ranks = scenarios_of("train_tuned.py", ranks=4)


def unharmed(ranks):
    """Checks what holds however tune() ends, and returns the first rank's tuned training."""
    first = ranks[0]["tuned"]
    for rank in ranks:
        plain, tuned = rank["plain"], rank["tuned"]
        assert tuned["trace"] == plain["trace"] and len(set(plain["trace"])) == len(plain["trace"])
        assert tuned["hooks"] == 0 and not tuned["logged_error"] and tuned["hook"] == plain["hook"]
        assert tuned is first or (tuned["began"], tuned["said"], tuned["warned"]) == ([], [], [])
        if tuned["tuning"] is not None:
            assert tuned["tuning"]["done"] and tuned["tuning"]["buckets"] == first["tuning"]["buckets"]
        if not first["tuning"]["buckets"]:
            assert tuned["built"] == plain["built"]
    return first


@pytest.mark.parametrize("scenario", WORKS)
def test_a_forced_plan_arrives_and_changes_no_bit(scenario):
    first = unharmed(of(scenario))
    assert first["said"] == [f"mergewise: {first['tuning']['text']}"] and not first["warned"]
    assert len(first["began"]) == 1
    assert "the plan of wfbp" in first["said"][0] and "other buckets" not in first["said"][0]
    assert ("too few steps to time" if scenario == "fewest steps" else "It takes") in first["said"][0]
    assert first["done_after"] <= (8 if scenario == "fewest steps" else STEPS)
    for rank in of(scenario):
        assert sorted(rank["tuned"]["built"]) == sorted(first["gradients"]) != sorted(rank["plain"]["built"])


def test_under_torch_compile_a_forced_plan_changes_no_bit():
    for rank in of("compiled"):
        assert rank["tuned"]["trace"] == rank["plain"]["trace"] and len(rank["tuned"]["built"]) == 8


def test_it_says_when_finding_unused_parameters_is_needless():
    for scenario in ("none unused", "unused", "plain"):
        assert ("no parameter was unused" in of(scenario)[0]["tuned"]["said"][0]) == (scenario == "none unused")


def test_a_cap_of_the_user_is_the_one_to_beat():
    assert "with your buckets" in of("own cap")[0]["tuned"]["said"][0]
    assert "with DDP's default" in of("plain")[0]["tuned"]["said"][0]


def test_it_says_when_ddp_cannot_build_the_plan():
    assert "DDP cannot build the plan of wfbp itself" in unharmed(of("types"))["said"][0]


def test_the_search_keeps_only_what_is_faster():
    assert "The search took" in unharmed(of("search"))["said"][0]
    won, lost = unharmed(of("candidate wins")), unharmed(of("candidate loses"))
    assert "20.0 % faster" in won["said"][0] and won["built"] != of("candidate wins")[0]["plain"]["built"]
    assert list(won["tuning"]["buckets"]) == ["bucket_cap_mb_list"]
    assert "leave it" in lost["said"][0] and lost["tuning"]["buckets"] == {}


def test_it_follows_a_model_into_a_new_ddp():
    for rank in of("wrapped anew"):
        assert rank["tuned"]["weights"] == rank["plain"]["weights"] and len(rank["tuned"]["built"]) == 8


def test_two_models_in_one_backward_pass():
    for rank in of("two models"):
        assert rank["tuned"]["weights"] == rank["plain"]["weights"]
        assert rank["tuned"]["done"] == [True, True] and rank["tuned"]["buckets"] == [8, 8]


@pytest.mark.parametrize(("scenario", "words"), DECLINES.items())
def test_it_declines_in_one_line(scenario, words):
    first = unharmed(of(scenario))
    assert len(first["said"]) == 1 and words in first["said"][0] and not first["warned"]
    assert first["tuning"]["buckets"] == {}


@pytest.mark.parametrize(("scenario", "words"), NO_DDP.items())
def test_it_declines_without_ddp(scenario, words):
    first, second = (rank["tuned"] for rank in of(scenario))
    assert len(first["said"]) == 1 and words in first["said"][0] and not second["said"]
    assert all(rank["tuning"]["done"] and rank["hooks"] == 0 for rank in (first, second))


def test_it_declines_on_a_single_rank():
    for rank in of("single rank"):
        assert "a single rank" in unharmed([rank])["said"][0]


def test_it_declines_on_a_really_old_pytorch():
    code = "import mergewise_torch, torch; assert mergewise_torch.tune(torch.nn.Linear(1, 1)).done"
    done = subprocess.run(
        [TORCH_PYTHON, "-B", "-c", code], cwd=ROOT / "reports", capture_output=True, text=True, check=False
    )
    assert done.returncode == 0 and done.stdout.count("\n") == 1 and "2.11 or later" in done.stdout, done.stderr


@pytest.mark.parametrize(("scenario", "words"), [*FAILS.items(), ("one rank only", "rank 1 does not take part")])
def test_after_a_failure_all_go_on_with_their_buckets_and_one_warning(scenario, words):
    first = unharmed(of(scenario))
    assert len(first["warned"]) == 1 and words in first["warned"][0] and not first["said"]
    assert first["tuning"]["buckets"] == {}


def test_a_planner_that_outlives_its_search_keeps_no_model_alive():
    assert of("slow program")[0]["hooks"] == 0


def test_a_warning_that_is_an_error_does_not_end_the_training():
    (line,) = unharmed(of("warnings are errors"))["errors"]
    assert "gave up" in line


def test_wrong_arguments_raise_at_the_call():
    found = of("wrong arguments")[0]
    assert [text.split(" is ")[0] for text in found["raised"]] == [
        "TypeError: tune: model",
        "ValueError: tune: steps",
        "TypeError: tune: steps",
        "TypeError: tune: steps",
        "ValueError: tune: strategy",
        "TypeError: tune: strategy",
    ]
    assert found["hooks"] == 0


def test_the_strategies_are_those_that_the_program_exports_for_ddp(tmp_path):
    profile = tmp_path / "profile.json"
    profile.write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "two",
                "ranks": 2,
                "forward_ns": 1000,
                "tensors": [{"name": name, "bytes": 4000, "backward_ns": 1e5} for name in "ab"],
                "all_reduce": {"model": "measured", "points": [[4096, 1e5], [16384, 2e5]]},
            }
        )
    )
    listed = json.loads(subprocess.check_output([PROGRAM, "list", "strategies", "--format", "json"]))
    command = [PROGRAM, "plan", "--profile", profile, "--export", "ddp", "--strategy"]
    exported = {
        strategy["id"]
        for strategy in listed["strategies"]
        if subprocess.run([*command, strategy["id"]], capture_output=True, check=False).returncode == 0
    }
    # `priority` is exported only where it returns the plan of `robust`, as here, so `tune` does not take it.
    assert exported == {*of("wrong arguments")[0]["strategies"], "priority"}


@pytest.mark.nightly
def test_four_ranks_differ_only_in_the_last_bits():
    ranks = on_four_ranks("plain")
    for rank in ranks:
        assert rank["tuned"]["weights"] == ranks[0]["tuned"]["weights"] and len(rank["tuned"]["built"]) == 8
        assert rank["tuned"]["weights"] == pytest.approx(rank["plain"]["weights"], abs=1e-5)
    assert "rank 1 raised" in unharmed(on_four_ranks("building"))["warned"][0]


@pytest.mark.nightly
def test_each_process_group_has_its_own_search():
    ranks = on_four_ranks("group")
    assert all(len(unharmed(pair)["built"]) == 8 for pair in (ranks[:2], ranks[2:]))


@pytest.mark.nightly
def test_a_known_large_gain_is_found_with_real_timings():
    for rank in of("known gain"):
        assert "% faster" in rank["tuning"]["text"] and len(rank["built"]) < 30
    # The second rank's data loader takes half a second, which must not count as step time.
    assert statistics.median(of("known gain")[0]["step_ns"]) < 5e8
