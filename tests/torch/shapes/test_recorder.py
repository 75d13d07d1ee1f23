# SPDX-License-Identifier: Apache-2.0
"""The recorder finds the work of small models whose shapes are known, or says why it cannot."""

import json

import jsonschema
import pytest
from recorded_jobs import recorded
from torch_ranks import ROOT


def layer(document, name):
    return next(entry for entry in document["layers"] if entry["name"] == name)


@pytest.mark.parametrize("device", [None, "cpu"])
def test_fake_and_real_tensors_give_the_stored_file(device):
    stored = json.loads((ROOT / "tests/golden/shapes/partly_frozen.json").read_text())
    found = {**recorded("partly frozen", batch=2, device=device), "source": stored["source"]}
    # The stored file also stands for those of releases without traits.
    assert found == stored | {"traits": {}}


@pytest.mark.parametrize("name", ["partly frozen", "pairs", "tiny lora"])
def test_a_recording_follows_the_schema(name):
    jsonschema.validate(recorded(name), json.loads((ROOT / "docs/schema/model.schema.json").read_text()))


def test_a_branch_on_values_names_its_place_and_works_on_real_tensors():
    lines = (ROOT / "tests/torch/helpers/recorded_models.py").read_text().splitlines()
    line = next(number for number, text in enumerate(lines, 1) if "must name this line" in text)
    found = recorded("large branches")
    assert found["code"] == 2 and f"recorded_models.py:{line}," in found["error"] and "--device cpu" in found["error"]
    assert len(recorded("branches", device="cpu")["tensors"]) == len(recorded("branches")["tensors"]) == 4


def test_a_loop_without_end_is_refused():
    assert "more than 50000 operators" in recorded("endless")["error"]


@pytest.mark.parametrize("name", ["overwrites", "lists"])
def test_a_real_tensor_has_no_values_once_a_fake_one_is_added_to_it(name):
    assert "The work depends on values" in " ".join(recorded(name)["assumptions"])


def test_wrong_inputs_are_not_blamed_on_fake_tensors():
    found = recorded("wrong inputs")
    assert found["code"] == 3 and "recorded_models.py" in found["error"] and "--device" not in found["error"]


def test_masks_and_buffers_keep_their_values():
    assert layer(recorded("selects"), "b")["products"] == [{"m": 4, "n": 8, "k": 8}]


@pytest.mark.parametrize("device", [None, "cpu"])
def test_experts_get_equal_shares(device):
    found = recorded("routes", device=device)
    assert [layer(found, f"experts.{index}")["products"][0]["m"] for index in range(8)] == [16 * 2 // 8] * 8
    assert found["assumptions"] == ["The experts get equal shares of the tokens."]


@pytest.mark.parametrize("device", [None, "cpu"])
def test_attention_with_dropout_saves_no_probabilities(device):
    (found,) = (entry for entry in recorded("attends", device=device)["layers"] if entry["kind"] == "attention")
    assert found["products"][0] == {"m": 512, "n": 256, "k": 4, "count": 2, "batch_in_count": True}
    # It saves its input, its output, and a float for each head.
    assert found["saved_bytes"] == [512 * (16 * size + 8) for size in (4, 2, 2)]


def test_checkpoints_and_layer_drop_hide_no_layer():
    assert recorded("checkpointed")["layers"] == recorded("plain")["layers"]
    assert "checkpointing" in recorded("checkpointed")["assumptions"][0]
    assert len(recorded("drops")["tensors"]) == 4


def test_a_layer_that_the_loss_ignores_has_no_backward_pass():
    found = recorded("unused")
    assert layer(found, "b")["first"] and layer(found, "b")["frozen"] and "b.weight" in found["assumptions"][0]


@pytest.mark.parametrize(("name", "batch"), [("pairs", 3), ("ignores the batch", 5)])
def test_work_that_does_not_follow_the_batch_fixes_it(name, batch):
    found = recorded(name, batch=3)
    assert found["fixed_batch"] and found["batch"] == layer(found, "a")["products"][0]["m"] == batch
