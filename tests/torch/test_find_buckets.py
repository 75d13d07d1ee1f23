# SPDX-License-Identifier: Apache-2.0
"""Runs find_buckets on real Gloo ranks, and compares it with what DistributedDataParallel itself logs and computes.

The training steps are real, but the tests dictate which side is faster. Only one nightly test uses real timings.
"""

from collections import Counter

import pytest
from bucket_launches import KINDS, MODELS, of
from needs import TORCH_PYTHON, skip_or_fail


def chosen(outcome):
    """Returns the candidate whose caps were chosen, which must not be the baseline."""
    return next(one for one in outcome["contenders"][1:] if one["buckets"]["caps"].items() <= outcome["found"].items())


@pytest.mark.parametrize(
    ("size", "model"),
    [
        *((2, model) for model in MODELS),
        ("older", "gpt"),
        *(pytest.param(4, model, marks=pytest.mark.nightly) for model in MODELS),
    ],
)
class TestAModel:
    def test_ddp_builds_the_planned_buckets(self, size, model):
        for outcome in of(size, model):
            assert outcome["built"] == chosen(outcome)["buckets"]["sizes"]
            assert all(one["built"] == one["buckets"]["sizes"] for one in outcome["contenders"])

    def test_all_ranks_get_the_same_and_the_first_says_it(self, size, model):
        first, *others = of(size, model)
        assert f"{len(first['built'])} buckets" in first["said"] or "one bucket" in first["said"]
        assert "% faster" in first["said"] and first["said"].count("\n") == 1
        assert all(other["found"] == first["found"] and other["said"] == "" for other in others)

    def test_weights_buffers_gradients_and_random_state_are_as_before(self, size, model):
        assert all(outcome["unchanged"] and outcome["steps"] >= 20 for outcome in of(size, model))

    def test_five_steps_are_those_of_a_plain_ddp(self, size, model):
        for outcome in of(size, model):
            assert outcome["by_hand"] == 0 and outcome["moved"] > 0
            # Other buckets change the order in which more than two ranks are added.
            assert outcome["default"] <= (0.01 * outcome["moved"] if size == 4 else 0)


@pytest.mark.parametrize("kind", KINDS)
def test_other_kinds_of_training_get_their_planned_buckets(kind):
    for outcome in of(2, kind):
        assert "bucket_cap_mb" not in outcome["found"] and outcome["steps"] >= 20
        for one in (outcome["contenders"][0], chosen(outcome)):
            more = Counter(one["built"])
            more.subtract(one["buckets"]["sizes"])
            assert sorted(count for count in more.values() if count) == ([1] if "sparse" in kind else [])


def test_the_arguments_come_back():
    assert of(2, "odd")[0]["found"].keys() == {"find_unused_parameters", "bucket_cap_mb_list"}
    assert of(2, "accumulation")[0]["found"]["gradient_as_bucket_view"] is True


def test_a_given_ddp_hands_on_its_arguments_and_still_trains():
    assert all(outcome["found"]["find_unused_parameters"] and outcome["trains"] for outcome in of(2, "given_ddp"))


def test_each_block_of_a_compiled_ddp_has_a_graph_of_its_own():
    outcome = of(2, "compiled")[0]
    assert outcome["graphs"] >= sum(len(one["step_ns"]) for one in outcome["contenders"])


def test_a_block_of_a_compiled_ddp_begins_with_three_steps_that_are_not_timed():
    outcome = of(2, "compiled")[0]
    blocks = sum(len(one["step_ns"]) for one in outcome["contenders"])
    # The probe has 5 steps, the trial of the memory 1, each DDP 2 to warm up, and each block 4 that are timed.
    assert outcome["steps"] == 5 + 1 + 2 * 2 + blocks * (3 + 4)


def test_compiling_beyond_the_budget_is_announced():
    outcome = of(2, "compiled")[0]
    assert "the trial compiles the model 15 times" in outcome["said"].splitlines()[0]
    assert outcome["graphs"] == 2 + 15


def test_compiling_far_beyond_the_budget_is_left_to_the_user():
    first, second = of(2, "slow_to_compile")
    assert first["found"] == second["found"] == {"bucket_cap_mb_list": [1e-6] * 3 + [1]} and first["graphs"] == 2
    assert "far exceeds the budget; to run it, pass budget=" in first["said"]


@pytest.mark.nightly
def test_a_large_gain_is_found_with_real_timings():
    first, second = of(2, "real_gain")
    assert "% faster" in first["said"] and first["found"] == second["found"], first["said"]
    assert len(first["contenders"][0]["built"]) == 1 and len(chosen(first)["built"]) > 1


def test_a_default_that_wins_is_left():
    outcome = of(2, "left_alone")[0]
    assert outcome["found"] == {} and "your default is within 1 % of the best plan: leave it" in outcome["said"]


def test_one_of_two_candidates_leaves_early_and_ddps_own_buckets_count():
    outcome = of(2, "two_candidates")[0]
    assert [len(one["step_ns"]) for one in outcome["contenders"]] == [10, 10, 3]
    assert outcome["found"] == {"bucket_cap_mb_list": [1]} and "this one bucket" in outcome["said"]


def test_an_older_pytorch_gets_a_single_cap():
    if of("older", "takes_list")[0]:
        skip_or_fail(f"{TORCH_PYTHON} has no PyTorch before 2.11")
    assert of("older", "gpt")[0]["found"].keys() == {"bucket_cap_mb"}
    assert "leave it" in of("older", "left_alone")[0]["said"]


def test_exported_lists_come_back_from_ddp_as_planned():
    pairs = of(2, "random_plans")[0]
    assert sum(len(pair["planned"]) for pair in pairs) > 3 * len(pairs)
    for pair in pairs:
        # The order of several buckets that never fill up is that of a hash table.
        order = list if pair["in_order"] else sorted
        assert order(pair["built"]) == order(pair["planned"])


@pytest.mark.parametrize("launch", [2, "older"])
@pytest.mark.parametrize(
    ("case", "words"),
    [
        ("no backward", "nothing was reduced in a step on rank 0, since no parameter got a gradient"),
        ("bare model", "nothing was reduced in a step on rank 0, since it never called m"),
        ("no_sync", "nothing was reduced in a step on rank 0, since no backward pass reached"),
        ("one rank", "failed on rank 1 with ZeroDivisionError"),
        ("unused", "find_unused_parameters=True"),
        ("other model", "rank 1 has other parameters than rank 0"),
        ("all frozen on one", "no parameter of the model requires a gradient"),
        ("argument", "has no argument 'find_unused'"),
        ("budget", "expected a number of seconds"),
        ("no program", "does not find at MERGEWISE_PROGRAM=/nowhere/mergewise"),
    ],
)
def test_an_error_is_the_same_on_all_ranks(launch, case, words):
    first, second = (told[case] for told in of(launch, "rejections"))
    assert words in first and first == second
