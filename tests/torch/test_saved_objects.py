# SPDX-License-Identifier: Apache-2.0
"""Checks that the pickles and checkpoints that the releases 7c0bb17, 9577c54, 900433b and b025aeb5 wrote still load.

A pickle names the module, the class and the attributes of each object, so a rename can break it.
"""

import json

import pytest
from scenarios import scenarios_of
from torch_ranks import ROOT

CHECKPOINTS = ROOT / "tests/golden/old_checkpoints"


def loaded(release):
    return scenarios_of("saved_objects.py")("load", CHECKPOINTS / release)


@pytest.fixture(params=["7c0bb17", "9577c54", "900433b", "b025aeb5"])
def ranks(request):
    return loaded(request.param)


def test_pickled_models_load_and_train(ranks):
    for found in ranks:
        assert found["ddp_with_hook"] == {"trains": True, "tuning": None}
        assert found["ddp_during_search"] == {
            "trains": True,
            "tuning": {"done": False, "text": "", "buckets": {}, "compressed": False},
        }
        tuned = found["tuned_model"]
        assert tuned["trains"] and tuned["tuning"]["done"] and tuned["tuning"]["compressed"]


def test_pickled_objects_have_the_current_types(ranks):
    for found in ranks:
        assert [name for name, is_current in found["objects"].items() if not is_current] == []


def test_a_saved_compression_state_resumes(ranks):
    for found in ranks:
        assert found["compression"] == {"same_residuals": [True] * 4, "steps": 4}


@pytest.mark.parametrize("search", ["dense", "compressed"])
def test_a_saved_tuning_resumes_without_a_search(ranks, search):
    for found in ranks:
        tuning = found[f"tuning_{search}"]
        assert tuning["done"] and "Resumed from" in tuning["text"] and tuning["buckets"]["bucket_cap_mb_list"]
        assert tuning["compressed"] == (search == "compressed")


@pytest.mark.parametrize("name", ["int8", "int4", "fixed_int8", "fixed_int4", "fixed_topk", "tuned_int8", "hsdp_int8"])
@pytest.mark.parametrize("release", ["9577c54", "900433b", "b025aeb5"])
def test_a_checkpoint_resumes_with_its_counters(release, name):
    saved = json.loads((CHECKPOINTS / release / "counters.json").read_text())
    steps, lossy_steps, bytes_sent = saved[name]
    for rank in loaded(release):
        found = rank[name]
        assert found["counters"][:2] == [steps + 1, lossy_steps + 1] and found["counters"][2] > bytes_sent > 0
        assert found["same_seed"] if name in ("int8", "int4") else found["compressed"] and "Resumed" in found["text"]
        assert rank["compressed_ddp"] == saved["fixed_int8"]
