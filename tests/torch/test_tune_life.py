# SPDX-License-Identifier: Apache-2.0
"""tune() after its search: new DDPs, the user's own hooks, ranks that differ, full memory, and torch.compile."""

import pytest
from scenarios import scenarios_of

FOLLOWS = [
    "unfreezes",
    "replaces a parameter",
    "new group and scaler",
    "alternates",
    "find_buckets",
    "qsgd seeds",
    "distributed checkpoint",
    "returns from compiled",
    "swaps weights",
    "drops residuals",
]
LOADS = ["loads weights", "loads weights and wraps"]
AHEAD = ["before the optimizer", "before the optimizer, dense again"]
YIELDS = {
    "own hook": "no longer compressed",
    "own hook with buckets": "DDP's own buckets",
    "late own hook": "no longer compressed",
}
ONE_RANK = ["one rank rolls back", "one rank calls", "one rank calls in the search"]
NO_MEMORY = ["first residuals", "second bucket", "rebuilt bucket"]
COMPILED = ["compiled ddp", "compiled ddp, compressed", "compiled module", "compiled function", "compiled static graph"]

of = scenarios_of("train_tuned_life.py")


def truthful(ranks, compressed, warning=""):
    """Checks what holds in every scenario, and returns the first rank's findings."""
    for rank in ranks:
        assert rank["done"] and rank["replicas_equal"] and rank.get("lost_nothing", True)
        assert rank["compressed"] == rank["was_lossy"] == compressed
        assert rank["reported"][:2] == rank["seen"][:2]
    first, second = ranks
    assert [warning in text for text in first["warned"]] == [True] * bool(warning), first["warned"]
    assert not second["warned"] and not second["said"]
    return first


@pytest.mark.parametrize("scenario", FOLLOWS)
def test_the_hook_follows_the_model_without_another_search(scenario):
    first = truthful(of(scenario), compressed=True)
    assert sum("tune searches" in line for line in first["said"]) == 1
    assert all(rank.get(fact, True) for rank in of(scenario) for fact in ("trains", "is_same", "repeats"))


@pytest.mark.parametrize(("scenario", "words"), YIELDS.items())
def test_it_yields_to_a_hook_of_the_user(scenario, words):
    first = truthful(of(scenario), compressed=False, warning=words)
    assert first["calls"] == 3 and first["hook"].endswith("counting") and first["buckets"] == {}


def test_a_checkpoint_that_a_hook_of_the_user_rules_out_gives_a_warning():
    truthful(of("resumes under own hook"), compressed=False, warning="cannot resume")


def test_residuals_do_not_go_into_a_step_that_is_captured_in_a_cuda_graph():
    assert truthful(of("captured"), compressed=False)["is_plain"]


def test_buckets_follow_under_pytorchs_fp16_hook():
    first = of("fp16 hook")[0]
    assert first["collectives"] == 4 and first["buckets"] and not first["warned"]
    assert first["more_bytes"] == 3 * 2 * 3234


def test_a_hook_from_compression_does_not_follow():
    assert of("plain hook")[0]["lossy"] == [True, False]


def test_the_object_of_an_earlier_call_reports_and_saves_what_runs():
    found = truthful(of("earlier object"), compressed=False)
    assert found["kept_text"] and not found["first"]["compressed"] and found["first"]["buckets"] == found["buckets"]
    assert found["question"] == "strategy='wfbp'" and found["copied"] == 23


def test_nothing_keeps_a_deleted_model_alive():
    assert of("freed")[0]["alive"] == [False] * 4


@pytest.mark.parametrize("scenario", ONE_RANK)
def test_a_call_on_one_rank_changes_nothing_and_spoils_no_later_one(scenario):
    later = truthful(of(scenario), compressed=True, warning="make the same call on all")["later"]
    assert "the plan of wfbp" in later["text"] and not later["was_lossy"] and later["replicas_equal"]


def test_ranks_that_differ_get_a_warning():
    truthful(of("calls differ"), compressed=True, warning="different arguments")
    assert truthful(of("randk seeds"), compressed=False, warning="seed=43")["reported"][1] == 0


@pytest.mark.parametrize("scenario", NO_MEMORY)
def test_if_the_hook_cannot_allocate_on_one_rank_all_give_up_and_train_on(scenario):
    first = truthful(of(scenario), compressed=False, warning="rank 1 could not allocate")
    assert "gave up" in first["text"] and first["buckets"] == {} and first["collectives"] == 1


def test_the_room_for_unused_parameters_is_confirmed_before_it_is_needed():
    assert "gave up" in truthful(of("no memory for unused"), False, warning="rank 1 could not allocate")["text"]


def test_if_one_rank_cannot_follow_none_does():
    assert truthful(of("no memory to follow"), compressed=False, warning="rank 1 raised MemoryError")["buckets"] == {}


def test_on_a_rejected_device_the_dense_search_is_still_made():
    first = truthful(of("rejected gpu"), compressed=False)
    assert "No step is compressed: on rank 1, it is too old. Training with the plan of wfbp" in first["text"]
    assert first["collectives"] == 4


def test_with_apart_the_compressor_is_timed_on_as_many_tensors_as_the_model_has():
    found = of("timed tensors")[0]
    assert found["apart=False"] == [3234] and found["apart=True"] == [809, 809, 808, 808]


@pytest.mark.parametrize("scenario", AHEAD)
def test_a_checkpoint_before_the_optimizer_step_warns(scenario):
    (warning,) = of(scenario)[0]["warned"]
    assert "optimizer" in warning


@pytest.mark.parametrize("scenario", LOADS)
def test_earlier_weights_get_no_residuals_of_the_abandoned_steps(scenario):
    first = truthful(of(scenario), compressed=True, warning="drops the residuals")
    assert first["copies"] and first["hooks"] == 0


def test_a_static_graph_that_returns_a_dataclass_is_named_as_the_cause():
    for rank in of("static dataclass"):
        assert all("static_graph=True" in rank[key] and "dataclass Output" in rank[key] for key in ("text", "error"))


def compiles_no_more(ranks, compressed):
    first = truthful(ranks, compressed)
    for rank in ranks:
        plain, tuned = rank["compilations"]
        assert tuned == plain and rank["buckets"] == {} and rank["collectives"] == (2 if compressed else 4)
    assert "no list to pin" in first["text"] and "bucket_cap_mb_list" not in "".join(first["said"])
    assert "discarded" not in first["text"]


def test_under_torch_compile_a_scaler_that_was_not_passed_prevents_compression():
    for rank in of("compiled without its scaler"):
        assert "pass its GradScaler as scaler=" in rank["text"] and rank["lossy_steps"] == 0


@pytest.mark.parametrize("scenario", COMPILED)
def test_under_torch_compile_it_compiles_nothing_again_and_offers_no_list(scenario):
    compiles_no_more(of(scenario), compressed=scenario in ("compiled ddp, compressed", "compiled module"))


@pytest.mark.nightly
def test_under_inductor_too():
    compiles_no_more(scenarios_of("train_tuned_life.py", seconds=900)("inductor"), compressed=True)


def test_steps_in_which_one_rank_compiled_are_discarded():
    assert "and discarded 2 in which a rank compiled" in truthful(of("recompiles"), compressed=False)["text"]
    assert "compiled again in 9 steps" in of("always recompiles")[0]["warned"][0]


def test_the_python_reducer_is_declined_before_any_hook():
    first = of("python reducer")[0]
    assert first["done"] and first["hooks"] == 0 and "Python reducer" in first["said"][0]
