# SPDX-License-Identifier: Apache-2.0
"""Checks that find_buckets leaves training unchanged, fails in the same way on all ranks, and reports what it measured.

The scenarios are in bucket_side_effects.py and bucket_failures.py.
"""

import pytest
from bucket_launches import STUCK, of

both_versions = pytest.mark.parametrize("launch", [2, "older"])
EACH_ALONE = {"bucket_cap_mb": 1e-6}


@both_versions
@pytest.mark.parametrize("case", ["rotary", "first batch", "containers", "script"])
def test_a_model_with_state_in_plain_attributes_trains_as_without_the_call(launch, case):
    if case == "script" and of(launch, "attributes")[0][case] is None:
        pytest.skip("this PyTorch has no TorchScript")
    assert all(outcome[case] for outcome in of(launch, "attributes"))


@both_versions
@pytest.mark.parametrize(
    "case",
    [
        "static",
        "static, bare module",
        "static, after one step",
        "bucket views",
        "between forward and backward",
        "step calls the user's DDP",
    ],
)
def test_a_ddp_of_the_user_trains_as_without_the_call(launch, case):
    assert all(outcome[case] for outcome in of(launch, "other_ddps"))


@both_versions
def test_a_step_that_calls_the_users_own_ddp_is_rejected(launch):
    assert all("step called your own" in outcome["told"] for outcome in of(launch, "other_ddps"))


@both_versions
def test_large_frozen_weights_are_neither_copied_nor_overwritten(launch):
    for outcome in of(launch, "frozen"):
        assert outcome["copied"] == ["0.bias", "0.weight"] and outcome["still each rank's own"]


@both_versions
def test_frozen_weights_that_a_step_writes_are_put_back_or_named(launch):
    for outcome in of(launch, "frozen"):
        assert outcome["teachers"] and "step changed '1.table', which is frozen" in outcome["written later"]


@pytest.mark.parametrize(
    ("case", "words"),
    [
        ("part of a mesh", "device_mesh is a part of another mesh"),
        ("whole mesh", "no error"),
        ("python_reducer", "'python_reducer' DDP has no buckets"),
        ("delayed", "'delay_all_reduce_named_params'"),
        ("DTensor", "'0.weight' is a DTensor"),
        ("lazy", "'weight' is not initialized yet"),
    ],
)
def test_a_ddp_that_would_change_the_model_for_good_is_never_made(case, words):
    assert all(words in told[case] and told["hooks"] == 0 for told in of(2, "lasting"))


@both_versions
def test_the_cap_of_a_given_ddp_is_the_one_to_beat(launch):
    outcome = of(launch, "given_arguments")[0]
    assert outcome["cap"]["found"] == {"bucket_cap_mb": 2**-12, "gradient_as_bucket_view": True}
    assert "Your buckets" in outcome["cap"]["said"] and "DDP's default" in outcome["none"]["said"]


def test_a_given_ddp_hands_on_how_it_treats_buffers():
    for shared, own in of(2, "given_buffers"):
        assert shared == {"forward_sync_buffers": False, "bucket_cap_mb_list": [1048 / 2**20, 3]}
        assert own == {"broadcast_buffers": False}


@both_versions
@pytest.mark.parametrize(
    ("case", "words"),
    [
        ("eval", "The model was measured in eval mode"),
        ("partly eval", "4 of the model's 5 modules were"),
        ("bare module", "hook (fp16_compress_hook) was left out"),
        ("bare module", "whose bucket_cap_mb was left out"),
        ("built-in hook", "FP16_COMPRESS) was left out"),
    ],
)
def test_the_paragraph_says_what_differs_from_the_training(launch, case, words):
    assert words in of(launch, "notes")[0][case]


def test_a_step_that_sets_the_training_mode_gets_no_warning():
    outcome = of(2, "notes")[0]
    assert "eval" not in outcome["step trains"] and "left out" not in outcome["step trains"] and outcome["still eval"]


def test_an_optimizer_inside_the_backward_pass_makes_no_step():
    outcome = of(2, "notes")[0]
    assert outcome["optimizer steps"] == 0 and "such as an optimizer's, were left" in outcome["optimizer in backward"]


def test_every_call_measures_and_stores_nothing():
    for outcome in of(2, "called_twice"):
        assert min(outcome["steps"]) >= 20 and outcome["files"] == []


@pytest.mark.parametrize("launch", [2, "older", pytest.param(4, marks=pytest.mark.nightly)])
def test_too_little_memory_on_one_rank_is_no_error(launch):
    outcomes = of(launch, "little_memory")
    assert "memory to try only one other plan" in outcomes[0]["one candidate"]["said"]
    assert all(outcome["one candidate"]["steps"] >= 20 for outcome in outcomes)
    for case in ("no step", "no DDP", "host", "next to the user's"):
        assert all(outcome[case]["found"] == EACH_ALONE for outcome in outcomes)
        assert "no others were tried: there is no memory" in outcomes[0][case]["said"]


@pytest.mark.parametrize(
    ("launch", "case"),
    [
        *((2, case) for case in STUCK),
        ("older", "fails_later"),
        ("older", "fails_first_in_collective"),
        *(pytest.param(4, case, marks=pytest.mark.nightly) for case in STUCK),
    ],
)
def test_a_rank_that_fails_while_the_others_wait_is_named_on_all(launch, case):
    (told,) = set(of(launch, case))
    if case == "runs_out_of_batches":
        assert "ran out of batches on rank 1" in told and "keep one batch" in told
    else:
        assert told == "find_buckets failed on rank 1 with MemoryError: out of memory"
