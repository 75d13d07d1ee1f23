# SPDX-License-Identifier: Apache-2.0
"""compress_gradients() and tune() where two real ranks are late, idle or unlike each other."""

import subprocess

import pytest
from needs import NEW_TORCH_PYTHON
from scenarios import scenarios_of
from torch_ranks import HELPERS, rank_environment

of = scenarios_of("train_out_of_step.py", seconds=120)


def sound(scenario, steps=None, warning=""):
    """Checks that the ranks end alike, and returns the first rank's findings."""
    first, second = of(scenario)
    assert first["replicas_equal"] and first["compressed"] == second["compressed"] == (not warning)
    assert [warning in text for text in first["warned"]] == [True] * bool(warning) and not second["warned"]
    assert steps is None or first["steps"] == second["steps"] == steps
    return first


@pytest.mark.parametrize(
    "scenario",
    [
        "late",
        "late to resume",
        "late under hsdp",
        "forward alone",
        "forward alone between calls",
        "frozen ddp",
        "frozen, bare module",
    ],
)
def test_the_first_step_is_compressed(scenario):
    first = sound(scenario, steps=[3, 3])
    assert ("Resumed from" in first["text"]) == ("resume" in scenario) and not first.get("global_hooks")


@pytest.mark.parametrize(
    ("scenario", "steps"),
    [("never waits", [6, 3]), ("never waits for unused", [4, 4]), ("never waits in a search", None)],
)
def test_the_hook_lets_the_backward_pass_run_ahead_of_the_other_rank(scenario, steps):
    sound(scenario, steps)


@pytest.mark.parametrize("scenario", ["second group", "second group, topk", "same group"])
def test_the_users_collectives_in_the_backward_pass_keep_working(scenario):
    sound(scenario, steps=[4, 3])


def test_a_rank_votes_before_its_first_gradient_if_the_model_returns_a_dataclass():
    sound("second group, dataclass", steps=[1, 1])


@pytest.mark.parametrize("scenario", ["no batch", "no batch, unused", "no batch, divisor"])
def test_all_send_dense_until_each_rank_under_join_has_had_a_batch(scenario):
    first = sound(scenario, steps=[5, 2])
    assert first["lossy"] == first["error"] == 0


@pytest.mark.parametrize("scenario", ["one batch", "one batch, unused", "divisor", "divisor, fp16"])
def test_join_gives_the_gradients_of_plain_ddp(scenario):
    first = sound(scenario)
    assert 0 < first["error"] < 0.04 and first["steps"][0] == first["steps"][1]


def test_the_hook_of_compression_warns_of_the_divisor_of_join():
    assert ["divide_by_initial_world_size" in text for text in of("divisor by hand")[0]["warned"]] == [True]


@pytest.mark.parametrize("scenario", ["hook on one rank", "hook on one rank, unused"])
def test_if_one_rank_cannot_take_the_hook_all_stay_exact(scenario):
    assert sound(scenario, steps=[4, 0], warning="has the communication hook allreduce_hook")["is_exact"]


@pytest.mark.parametrize(
    ("scenario", "steps"), [("no memory for rebuilt buckets", [4, 1]), ("no memory at the start", [6, 0])]
)
def test_a_failed_allocation_makes_all_ranks_dense_at_any_step(scenario, steps):
    sound(scenario, steps, warning="rank 1 could not allocate")


@pytest.mark.parametrize("scenario", ["drops residuals alone", "forward alone in another ddp"])
def test_what_one_rank_does_between_steps_changes_no_collective(scenario):
    sound(scenario, steps=[6, 6])


def test_if_one_rank_cannot_hook_its_ddp_none_compresses():
    assert sound("cannot hook", warning="rank 1 raised MemoryError")["steps"] == [3, 0]


@pytest.mark.parametrize("scenario", ["raises", "ends before its step"])
def test_a_rank_that_cannot_continue_wakes_the_other(scenario):
    first, second = of(scenario)
    assert first["raised"] and "imed out" not in first["raised"] and second["raised"]


@pytest.mark.parametrize("scenario", ["replicate before", "replicate after"])
def test_the_composable_replicate_is_named(scenario):
    sound(scenario, steps=[0, 0], warning="_composable.replicate reduces")


def test_a_saved_copied_or_sent_model_carries_nothing_of_ours():
    assert of("carries nothing")[0]["has_ours"] == [False, False]


def test_hsdp_takes_the_layout_from_what_fsdp_reduces():
    sound("idle expert", steps=[4, 4])


def test_a_head_that_runs_in_chunks_counts_no_steps():
    sound("chunked head", steps=[3, 1])


def test_the_calls_of_a_step_do_not_grow_with_the_parameters():
    for rank in of("calls"):
        one_layer, forty = rank["calls"]
        assert forty <= one_layer + 2 <= 80 and rank["hooks"] == 0


@pytest.mark.parametrize("method", ["spawn", "fork"])
def test_the_call_reaches_the_ranks_that_multiprocessing_starts(tmp_path, method):
    of("calls")  # It skips without PyTorch.
    done = subprocess.run(
        [NEW_TORCH_PYTHON, HELPERS / "train_spawned.py", tmp_path, method],
        text=True,
        capture_output=True,
        env=rank_environment(),
        timeout=240,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert sorted(done.stdout.splitlines()) == ["2 of 2 steps were compressed"] * 2 + [
        "mergewise: compress_gradients sends the gradients with int8."
    ]
