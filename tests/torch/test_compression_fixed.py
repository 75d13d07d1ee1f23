# SPDX-License-Identifier: Apache-2.0
"""compress_gradients() under DDP, on two real ranks."""

import pytest
from scenarios import scenarios_of

FINDS = ["wrapped before", "wraps later", "wraps again", "compiled", "accumulates", "static graph", "within a step"]
LIKE_THE_HOOK = ["int8", "int4", "fp16", "qsgd", "signsgd", "apart"]
WITHOUT_SEARCH = ["during tune", "right after tune", "right before tune", "before tune"]
RESUMES = ["resumes topk", "resumes int8", "resumes before a step", "resumes through tune"]
STAYS_DENSE = {
    "own hook": "has the communication hook allreduce_hook",
    "ranks differ": "different arguments",
    "cannot allocate": "rank 1 could not allocate",
}

of = scenarios_of("train_fixed.py")


def sound(ranks, compressed=True, warning=""):
    """Checks what holds in every scenario, and returns the first rank's findings."""
    for rank in ranks:
        assert rank["done"] and rank["replicas_equal"] and rank.get("lost_nothing", True)
        assert rank["compressed"] == compressed
    first, second = ranks
    assert [warning in text for text in first["warned"]] == [True] * bool(warning), first["warned"]
    assert not second["warned"] and not second["said"]
    return first


@pytest.mark.parametrize("scenario", FINDS)
def test_it_compresses_from_the_first_step(scenario):
    first = sound(of(scenario))
    assert first["reported"] == first["seen"] and first["seen"][:2] == [3, 3] and not first.get("compiled_again")
    assert first["said"] == ["mergewise: compress_gradients sends the gradients with topk,density=0.01."]


@pytest.mark.parametrize("scenario", LIKE_THE_HOOK)
def test_it_gives_the_bits_of_the_hook(scenario):
    first = sound(of(scenario))
    assert first["is_alike"] and first["reported"][:2] == [3, 3] and (first["error"] > 0 or scenario == "fp16")


def test_the_steps_before_start_are_dense():
    first = sound(of("starts late"))
    assert first["history"] == [[False, False], [False, False], [True, True]] and first["reported"] == first["seen"]


def test_an_equal_call_returns_the_same_object_and_another_takes_effect():
    first = sound(of("calls again"), compressed=False)
    assert first["is_same"] == [True, True, False] and first["before"] and not first["first_compressed"]
    assert first["reported"] == first["seen"] and first["seen"][:2] == [4, 3] and first["error"] == 0


def test_it_keeps_the_buckets_that_tune_has_found():
    first = sound(of("after tune"))
    assert first["buckets"] and first["collectives"] == 4 and first["seen"][:2] == first["reported"][:2] == [13, 3]


@pytest.mark.parametrize("scenario", WITHOUT_SEARCH)
def test_tune_without_a_compressor_does_not_end_the_compression(scenario):
    first = sound(of(scenario), warning="call only tune(model, compress=...)")
    assert first["reported"][:2] == first["seen"][:2] and first.get("is_same", True)
    assert first["seen"][0] - first["seen"][1] == (3 if scenario == "during tune" else 0)


def test_tune_with_a_compressor_takes_over():
    first = sound(of("tune compresses"), warning="tune replaces")
    assert "the plan of omgs" in first["text"] and first["reported"][:2] == first["seen"][:2]


@pytest.mark.parametrize("scenario", RESUMES)
def test_it_resumes_to_the_bit(scenario):
    sound(of(scenario), warning="does not search" * ("tune" in scenario))
    for rank in of(scenario):
        assert "Resumed from" in rank["text"]
        assert (rank["bits"], rank["reported"]) == (rank["whole"]["bits"], rank["whole"]["reported"])


def test_int8_resumes_on_another_number_of_ranks():
    assert sound(of("resumes other job"))["reported"][:2] == [3, 3]


def test_it_compresses_even_if_it_cannot_resume():
    assert sound(of("cannot resume"), warning="mergewise-rank1.pt")["reported"][:2] == [3, 3]


@pytest.mark.parametrize(("scenario", "words"), STAYS_DENSE.items())
def test_if_it_cannot_compress_the_first_step_says_why(scenario, words):
    first = sound(of(scenario), compressed=False, warning=words)
    assert first["error"] == 0 and first["reported"][:2] == [1, 0]


def test_it_yields_to_a_hook_of_the_user_and_returns_in_the_next_ddp():
    assert sound(of("late own hook"), compressed=False, warning="no longer compressed")["error"] == 0
    for rank in (*of("own hook"), *of("late own hook")):
        assert rank["later"]["compressed"] and rank["later"]["was_lossy"] and rank["later"]["lost_nothing"]


def test_a_call_on_one_rank_changes_nothing_and_spoils_no_later_one():
    first, second = of("one rank calls")
    assert not first["warned"] and ["make the same call on all" in text for text in second["warned"]] == [True]
    assert first["is_dense"] and second["is_dense"] and not second["compressed"]
    assert all(rank["later"]["compressed"] and rank["later"]["replicas_equal"] for rank in (first, second))


def test_a_step_past_the_wrapper_is_told_and_a_later_one_is_compressed():
    first = sound(of("bypassed"), warning="without a pass through")
    assert "has no effect" in first["first_text"] and first["was_lossy"]


def test_a_single_rank_stays_exact_without_a_warning():
    for rank in of("single rank"):
        assert rank["is_dense"] and not rank["compressed"] and not rank["warned"] and "single rank" in rank["said"][0]


def test_gradients_of_another_type_are_told():
    first = of("doubles")[0]
    assert "torch.float64" in first["warned"][0] and first["lossy_steps"] == 0 and not first["compressed"]


def test_parts_in_two_ddps_need_a_call_each():
    assert ["for each part" in text for text in of("whole of two")[0]["warned"]] == [True]
    assert all(rank["lossy_steps"] == [2, 2] and not rank["warned"] for rank in of("each of two"))


def test_int8_needs_no_argument_for_join():
    for rank in of("joins"):
        assert rank["replicas_equal"] and rank["lossy_steps"] == 4 and 0 < rank["error"] < 0.02 and not rank["warned"]


def test_an_overflow_is_skipped_and_only_error_feedback_needs_the_scaler():
    first = sound(of("scaled int8"))
    assert first["scale"] == sound(of("scaled topk"))["scale"] == 2 and 0 < first["error"] < 0.02
    assert "pass it to compress_gradients() as scaler=" in of("scaler not passed")[0]["warned"][0]


def test_wrong_arguments_raise_at_the_call():
    kinds, texts = zip(*(error.split(": ", 1) for error in of("wrong arguments")[0]["raised"]), strict=True)
    assert [kind[0] for kind in kinds] == list("TVTVVTTTV")
    assert all(text.startswith("compress_gradients: ") for text in texts)
