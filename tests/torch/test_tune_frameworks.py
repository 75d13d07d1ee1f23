# SPDX-License-Identifier: Apache-2.0
"""The scripts of examples/ on two real ranks, with and without tune()."""

import pytest
from scenarios import scenarios_of

QUICK = {"trainer": "gpt2-lora", "accelerate": "t5", "lightning": "vit"}
CASES = [
    pytest.param(framework, model, marks=[] if model == quick else [pytest.mark.nightly])
    for framework, quick in QUICK.items()
    for model in QUICK.values()
]


def run(framework, model, strategy):
    ranks = scenarios_of("train_example.py", seconds=900)(f"with_{framework}.py", model, strategy)
    tuning = ranks[0]["tuned"]["tuning"]
    for rank in ranks:
        assert rank["tuned"]["weights"] == ranks[0]["plain"]["weights"] != rank["tuned"]["first_weights"]
        assert rank["tuned"]["tuning"] == tuning and tuning["done"]
    began = "mergewise: tune searches for the fastest buckets in the next steps, at most 24."
    assert [rank["tuned"]["said"] for rank in ranks] == [[began, f"mergewise: {tuning['text']}"], []]
    assert "The search took" in tuning["text"]
    return ranks


@pytest.mark.parametrize(("framework", "model"), CASES)
def test_a_forced_plan_arrives_and_the_weights_keep_their_bits(framework, model):
    for rank in run(framework, model, "wfbp"):
        plain, tuned = rank["plain"], rank["tuned"]
        assert sorted(tuned["built"]) == sorted(tuned["gradients"]) != sorted(plain["built"])
        if (framework, model) == ("trainer", "gpt2-lora"):
            assert "find_unused_parameters is on, but no parameter was unused" in tuned["tuning"]["text"]


@pytest.mark.nightly
@pytest.mark.parametrize(("framework", "model"), QUICK.items())
def test_the_search_keeps_the_weights_bits(framework, model):
    for rank in run(framework, model, ""):
        assert (rank["tuned"]["built"] != rank["plain"]["built"]) == bool(rank["tuned"]["tuning"]["buckets"])


# Accelerate remembers torch_compile for the rest of the process, so those cases come last.
# Those that are called fixed use compress_gradients().
@pytest.mark.parametrize(
    "cases",
    [
        [
            "trainer",
            "sigterm",
            "rollback",
            "accelerate",
            "fixed trainer",
            "fixed accelerate",
            "compiled",
            "fixed compiled",
        ],
        ["lightning", "lr finder", "second fit", "fixed lightning"],
    ],
    ids=["transformers", "lightning"],
)
def test_a_compressed_training_resumes_to_the_bit_from_the_frameworks_checkpoint(cases):
    ranks = scenarios_of("train_with_callback.py", seconds=900)(*cases)
    for case in cases:
        for whole, resumed in (rank[case] for rank in ranks):
            assert whole["compressed"] and resumed["compressed"] and "Resumed from" in resumed["text"], case
            assert whole["weights"] == resumed["weights"] == ranks[0][case][0]["weights"], case
            assert whole["counters"] == resumed["counters"] and whole["counters"][0] == 16, case
            assert bool(whole["buckets"]) == (case != "compiled" and "fixed" not in case)
            assert (whole["counters"][1] == 16) == ("fixed" in case), case
