# SPDX-License-Identifier: Apache-2.0
"""tune(compress=), save() and resume= in two real processes. The costs and the steps' times are dictated."""

import re

import pytest
from scenarios import scenarios_of

STEPS = 52
TOPK = [
    "wins",
    "options",
    "fewest steps",
    "views",
    "unused",
    "static",
    "bf16",
    "copied",
    "omgs",
    "mergecomp",
    "omgs untimed",
    "wfbp",
    "own buckets",
]
OTHER_COMPRESSORS = ["fp16", "randk", "onebit", "qsgd", "topk,density=0.01,entries=compact"]
NEVER_LOSSY = {
    "no promise": "No step is compressed: the measured costs predict",
    "none": "The search took",
    "no promise for wfbp": "has to gain 5 %. Training with the plan of wfbp, 4 buckets",
    "no scaler": "pass its GradScaler as scaler=",
    "has a hook": "has the communication hook allreduce_hook",
}
LOSES = ["loses", "loses with views", "loses static", "loses at the end"]
RESUMES = ["resumed", "resumed at the verdict", "resumed static", "resumed dense"]
CANNOT_RESUME = {
    "no directory": "there is no",
    "no file": "mergewise-rank1.pt: call tuning.save() on all ranks",
    "damaged file": "cannot be read",
    "later file": "saved at different steps",
    "other compressor": "this call has strategy=None, compress=onebit",
    "resume on one rank": "pass resume= on all",
}

of = scenarios_of("train_tuned_compressed.py")


def alike(ranks):
    """Checks what holds however tune() ends, and returns the first rank's training."""
    first, second = ranks
    assert first["weights"] == second["weights"] and first["built"] == second["built"]
    assert not second["said"] and not first["drew"]
    assert first["tuning"]["compressed"] == second["tuning"]["compressed"] == (first["hook"] == "compression_hook")
    return first


def paragraph(ranks):
    first = alike(ranks)
    assert first["said"] == [f"mergewise: {first['tuning']['text']}"] and not first["warned"] + ranks[1]["warned"]
    return first["said"][0]


@pytest.mark.parametrize("scenario", TOPK)
def test_the_training_goes_on_compressed_and_is_told_what_that_means(scenario):
    text, first = paragraph(of(scenario)), of(scenario)[0]
    assert "Training with topk,density=0.01 and" in text and "not yet a faster training" in text
    assert first["tuning"]["compressed"] and list(first["tuning"]["buckets"]) == ["bucket_cap_mb_list"]
    assert first["done_after"] <= {"fewest steps": 20, "omgs untimed": 8}.get(scenario, 48)
    assert set(range(first["done_after"], STEPS)) <= set(first["sparse"])
    assert first["unlike"][0] >= (6 if scenario == "omgs untimed" else 12)


def test_the_paragraph_compares_with_the_dense_steps():
    text = paragraph(of("wins"))
    assert "0.50 ms against 1.00 ms for the dense steps before, with DDP's default (50.0 % faster" in text
    assert "too few steps to time it" in paragraph(of("omgs untimed"))


@pytest.mark.parametrize("strategy", ["omgs", "mergecomp"])
def test_the_papers_systems_compress_against_costs_and_trial(strategy):
    assert re.search(rf"the plan of {strategy}, .* \(100.0 % slower", paragraph(of(strategy)))


def test_the_users_buckets_are_tried_with_the_hook_too():
    assert "and 3 buckets" in paragraph(of("own buckets")) and "0.20 ms against 1.00 ms" in paragraph(of("own buckets"))


def test_ddp_builds_the_plan_of_the_strategy():
    assert sorted(of("wfbp")[0]["built"]) == [4 * size for size in (33, 501, 700, 2000)]


@pytest.mark.parametrize("compressor", OTHER_COMPRESSORS)
def test_summed_and_quantized_messages_are_planned_too(compressor):
    assert f"Training with {compressor} and" in paragraph(of(compressor))


def test_the_hooks_warning_is_a_part_of_the_one_paragraph():
    assert "no less than" not in paragraph(of("wins"))
    assert "no less than" in paragraph(of("large messages"))


def test_no_step_before_start_is_lossy():
    assert "Training with topk" in paragraph(of("start")) and of("start")[0]["unlike"][0] >= 110


def test_with_its_scaler_fp16_autocast_is_compressed():
    for ranks in zip(*of("scaler"), strict=True):
        assert "Training with topk" in paragraph(ranks)


@pytest.mark.parametrize(("scenario", "words"), NEVER_LOSSY.items())
def test_without_a_predicted_gain_or_the_means_no_step_is_lossy(scenario, words):
    assert words in paragraph(of(scenario))
    for rank in of(scenario):
        assert rank["unlike"] == [] and rank["hooks"] == 0 and not rank["tuning"]["compressed"]


def gave_back(ranks, text):
    lossy = int(re.search(r"(\d+) steps were lossy, and the residuals go into the next dense step", text)[1])
    for rank in ranks:
        assert rank["weights"] == of("dense")[0]["weights"] and rank["hooks"] == 0
        assert len(rank["sparse"]) == lossy > 0 and rank["unlike"] == [*rank["sparse"], rank["sparse"][-1] + 1]


@pytest.mark.parametrize("scenario", LOSES)
def test_if_the_trial_disagrees_nothing_of_any_gradient_is_lost(scenario):
    assert "The training is dense again" in paragraph(of(scenario))
    gave_back(of(scenario), paragraph(of(scenario)))


def test_residuals_are_given_back_at_the_scale_of_their_step():
    for ranks in zip(*of("loses with a scaler"), strict=True):
        gave_back(ranks, paragraph(ranks))


def test_a_failure_between_lossy_steps_gives_the_residuals_back():
    (warning,) = alike(of("fails in the trial"))["warned"]
    assert "rank 1 raised MemoryError" in warning
    gave_back(of("fails in the trial"), warning)


def test_a_rank_without_the_kernels_ends_no_training():
    first = alike(of("no kernels"))
    assert len(first["warned"]) == 1 and "rank 1" in first["warned"][0] and first["unlike"] == []


@pytest.mark.parametrize("scenario", RESUMES)
def test_a_resumed_job_does_not_search_and_has_the_bits_of_an_uninterrupted_one(scenario):
    whole, rest = (alike([rank[part] for rank in of(scenario)]) for part in ("whole", "rest"))
    assert "Resumed from" in paragraph([rank["rest"] for rank in of(scenario)])
    assert (rest["weights"], rest["built"]) == (whole["weights"], whole["built"])
    is_lossy = rest["weights"] != of(scenario)[0]["dense"]
    assert rest["tuning"]["compressed"] == is_lossy == (scenario != "resumed dense")


@pytest.mark.parametrize(("scenario", "first_step"), [("resumed in the trial", 15), ("resumed with a debt", 20)])
def test_residuals_that_were_saved_without_a_hook_to_stay_go_into_the_first_step(scenario, first_step):
    text = paragraph([rank["rest"] for rank in of(scenario)])
    assert ("Resumed from" in text) == (scenario == "resumed with a debt")
    for rank in of(scenario):
        assert rank["rest"]["weights"] == rank["dense"] and rank["rest"]["unlike"][0] == first_step


@pytest.mark.parametrize(("scenario", "words"), CANNOT_RESUME.items())
def test_missing_state_gives_one_warning_and_all_ranks_begin_dense(scenario, words):
    first, second = (rank["rest"] for rank in of(scenario))
    (warning,) = first["warned"]
    assert "cannot resume" in warning and words in warning and not second["warned"]
    assert first["weights"] == second["weights"] and first["unlike"] == []


def test_wrong_arguments_raise_at_the_call():
    words = [
        "onebit",
        "density",
        "density",
        "'dgc' needs other optimizer",
        "'signsgd' needs",
        "'signum' needs",
        "expected text",
        "no argument 'density'",
        "GradScaler",
        "start is -1",
        "resume is 3",
    ]
    for text, expected in zip(of("wrong arguments")[0], words, strict=True):
        assert text.startswith("tune: ") and expected in text
