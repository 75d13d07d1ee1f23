# SPDX-License-Identifier: Apache-2.0
"""compress_gradients() under FSDP2 with replicas, on four real ranks."""

import statistics

import pytest
from scenarios import scenarios_of

# The value is the number of FSDP's units.
WORKS = {
    **dict.fromkeys(
        [
            "hsdp",
            "int4",
            "called before",
            "called late",
            "no shards",
            "replicate",
            "accumulates",
            "accumulates shards",
            "bf16",
            "fp16",
            "sum and factor",
            "zeros for unused",
            "compiled blocks",
            "no root",
            "tensor parallel",
            "own code",
        ],
        4,
    ),
    "pairs": 2,
}
LEFT_ALONE = {
    "no replicas": "a mesh of two dimensions",
    "one replica": "a mesh of two dimensions",
    "topk": "use 'int8' or 'int4'",
    "ranks differ": "different arguments",
    "fp64": "torch.float64",
}

of = scenarios_of("train_replicas.py", ranks=4)


def warned_once(ranks, words, by=0):
    assert [[words in text for text in rank["warned"]] for rank in ranks] == [[True] * (by == n) for n in range(4)]
    return ranks[by]


@pytest.mark.parametrize(("scenario", "units"), WORKS.items())
def test_every_unit_is_compressed_once_a_step_and_the_replicas_have_the_same_bits(scenario, units):
    ranks = of(scenario)
    # Two roundings to 127 levels err by about 2 %, and to 7 levels by about 20 %.
    least, most = (0.02, 0.4) if scenario == "int4" else (0.001, 0.03)
    for rank in ranks:
        assert least < statistics.median(rank["errors"]) and max(rank["errors"]) < most
        assert rank["bits"] == ranks[0]["bits"] != rank["again"] == ranks[0]["again"]
        assert rank["rounds"] == units and rank["bytes"] == 2 * rank["sent"]
        assert rank["done"] and rank["compressed"] and rank["steps"] == [2, 2] and not rank["warned"]
    assert [len(rank["said"]) for rank in ranks] == [1, 0, 0, 0]


def test_equal_runs_give_equal_bits_wherever_the_call_is():
    assert of("hsdp")[0]["bits"] == of("called before")[0]["bits"] == of("called late")[0]["bits"]


def test_the_users_reduce_scatter_and_hook_run_as_they_did():
    for rank in of("own code"):
        assert rank["types"] == ["Tensor"] * 12 and rank["sums"] == [[2000.0, 2.0]] * 12


@pytest.mark.parametrize(("scenario", "words"), [("goes around", "went around"), ("own all-reduce", "of yours")])
def test_a_step_that_fsdp_sends_dense_is_told_and_not_counted_as_lossy(scenario, words):
    if of(scenario)[0].get("unsupported"):
        pytest.skip("this PyTorch has no set_custom_all_reduce(); the nightly tier's has")
    first = warned_once(of(scenario), words)
    assert first["steps"] == [2, 0] and not first["compressed"] and max(first["errors"]) == 0


def test_an_overflow_on_one_rank_reaches_all():
    assert not any(rank["is_finite"] for rank in of("overflows"))


def test_the_steps_before_start_are_exact():
    for rank in of("starts late"):
        assert rank["history"] == [[True, False], [True, False], [False, True]] and rank["steps"] == [3, 1]


def test_a_later_call_takes_effect_unless_fsdp_cannot_take_it():
    first = warned_once(of("calls again"), "use 'int8' or 'int4'")
    is_same, compressed, (int8, again, int4, refused, dense) = zip(*first["sizes"], strict=True)
    assert is_same == (True, True, False, False, False) and compressed == (True, True, True, True, False)
    assert int4 == refused < int8 == again < dense / 2 and first["steps"] == [5, 4]
    assert {rank["bits"] for rank in of("calls again")} == {first["bits"]}


def test_one_ranks_state_resumes_to_the_bit_and_is_optional():
    warned_once(of("resumes"), "cannot resume")
    for rank in of("resumes"):
        assert rank["saved"] == rank["dcp"] == rank["whole"] and rank["whole"][1] == rank["other mesh"][1] == [4, 4]
        assert rank["anew"] == rank["missing"] and rank["anew"][0] != rank["whole"][0] and rank["anew"][1] == [2, 2]


@pytest.mark.parametrize(("scenario", "words"), LEFT_ALONE.items())
def test_if_it_cannot_compress_the_first_step_says_why_and_keeps_its_bits(scenario, words):
    warned_once(of(scenario), words)
    assert all(rank["is_plain"] and not rank["compressed"] and rank["steps"][1] == 0 for rank in of(scenario))


def test_a_call_on_one_rank_changes_nothing():
    assert not warned_once(of("one rank calls"), "make the same call on all", by=2)["compressed"]
    assert all(rank["is_plain"] for rank in of("one rank calls"))


def test_fsdp1_and_tune_point_to_what_works():
    assert "fully_shard()" in warned_once(of("fsdp1"), "FSDP1")["text"]
    assert 'compress_gradients(model, "int8")' in of("tune")[0]["said"][0] and of("tune")[0]["is_plain"]


def test_it_follows_the_model_from_ddp_to_fsdp():
    for rank in of("after ddp"):
        assert rank["steps"] == [3, 3] and rank["bits"] == of("after ddp")[0]["bits"] and not rank["warned"]


def test_nothing_keeps_a_deleted_model_alive():
    assert all(rank["alive"] == [False, False] and rank["steps"] == [1, 1] for rank in of("freed"))


def test_a_group_of_replicas_that_goes_dense_alone_warns():
    warned_once(of("one group fails"), "without compression", by=1)


def test_layers_that_move_into_another_module_get_a_warning():
    assert not warned_once(of("layers move"), "moved into another module")["compressed"]
