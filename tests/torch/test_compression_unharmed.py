# SPDX-License-Identifier: Apache-2.0
"""Restarts, models on one rank, freezing, the user's mistakes, another process group, and PyTorch's tools."""

import pytest
from scenarios import scenarios_of

of, on_three = (scenarios_of("train_unharmed.py", ranks, seconds=60) for ranks in (2, 3))


def warnings_with(words, rank):
    return [words in text for text in rank["warned"]]


def compresses(scenario, warning="", steps=3):
    for index, rank in enumerate(of(scenario)):
        assert rank["replicas_equal"] and rank["compressed"], rank
        assert "tune" in scenario or rank["steps"] == [steps, steps]
        assert warnings_with(warning, rank) == [True] * bool(warning and index == 0), rank["warned"]


@pytest.mark.parametrize("scenario", ["old vote differs", "old vote, its rank first", "absent before the restart"])
def test_a_restarted_job_is_compressed_whatever_the_store_holds(scenario):
    compresses(scenario)


def test_a_vote_from_before_a_restart_does_not_stand_in_for_a_missing_call():
    first, second = of("old vote agrees")
    assert first["is_exact"] and second["is_exact"] and warnings_with("make the same call on all", second) == [True]


@pytest.mark.parametrize(
    "scenario", ["extra model", "extra ddp", "extra model, hsdp", "other class", "late to shard", "blocked"]
)
def test_the_ranks_find_each_others_calls(scenario):
    compresses(scenario)


@pytest.mark.parametrize("scenario", ["critic", "critic, unused", "critic, bf16", "critic, tune", "sparse"])
def test_a_model_that_is_frozen_at_first_is_compressed(scenario):
    compresses(scenario, steps=1 if scenario == "sparse" else 3)


@pytest.mark.parametrize("change", ["none", "own hook", "resume", "topk,density=0.05", "new ddp"])
def test_a_change_while_a_part_is_frozen_loses_no_gradient(change):
    for index, rank in enumerate(of(f"frozen, {change}")):
        assert rank["replicas_equal"] and rank["lost_nothing"] and rank["stays_frozen"]
        assert rank["compressed"] == rank["was_lossy"] == (change not in ("none", "own hook"))
        assert warnings_with("hook of yours", rank) == [True] * (change == "own hook" and index == 0)


@pytest.mark.parametrize(
    ("scenario", "words"),
    [
        ("nested later", "sent twice"),
        ("nested before", "sent twice"),
        ("thawed too late", "does not average"),
        ("unequal", "ranks 0 and 1 have different weights"),
        ("unequal, frozen", "different weights"),
    ],
)
def test_a_mistake_gives_one_warning(scenario, words):
    compresses(scenario, words)


@pytest.mark.parametrize("scenario", ["shrinks", "shrinks before the vote", "shrinks unseen"])
def test_another_process_group_gets_the_gradients_of_plain_ddp(scenario):
    _, first, second = on_three(scenario)
    assert all(rank["error"] == 0 and not rank["compressed"] for rank in (first, second))
    assert warnings_with("another process group", first) == [True] and not second["warned"]


def test_the_hook_of_compression_follows_its_ddp_into_another_group():
    _, first, second = on_three("shrinks by hand")
    assert 0 < first["error"] == second["error"] < 0.04


@pytest.mark.parametrize("scenario", ["compiled", "compiled by hand", "compiled tune", "compiled hsdp"])
def test_a_compiled_backward_pass_traces_nothing_of_ours(scenario):
    for rank in of(scenario):
        assert rank["frames"] > 0 and rank["ours"] == [] and rank["lossy_steps"] > 0


@pytest.mark.parametrize("scenario", ["debugged", "debugged hsdp"])
def test_it_trains_while_pytorch_compares_the_ranks_collectives(scenario):
    compresses(scenario)
