# SPDX-License-Identifier: Apache-2.0
"""The recording is of the user's own step, with the kernels that a GPU would run."""

import json

import pytest
from scenarios import scenarios_of
from sharded_jobs import nightly

scenario = scenarios_of("record_steps.py", ranks=1, seconds=300)


def of(name):
    return scenario(name)[0]


def of_config(kind, length, layers=1):
    return of(json.dumps({"model_type": kind, "num_hidden_layers": layers, "length": length}))


def test_work_follows_a_batch_that_has_no_tensors():
    assert "fixed_batch" not in of("texts") and of("texts")["layers"][1]["products"] == [{"m": 1, "n": 8, "k": 4}]


def test_a_returned_number_is_the_loss_unless_it_misses_weights():
    assert "logits" not in of("own loss") and of("auxiliary loss")["logits"] == 9
    assert len(of("own loss")["tensors"]) == len(of("auxiliary loss")["tensors"]) == 4


def test_lightnings_training_step_runs_if_it_takes_the_inputs():
    assert len(of("training step")["tensors"]) == 4 and not of("training step")["traits"]
    other = of("forward's inputs")
    assert "training_step() did not run" in other["assumptions"][0]
    assert other["traits"] == {"unused_parameters": ["decoder.weight", "decoder.bias"]}


@pytest.mark.parametrize(
    ("kind", "layers"),
    [
        ("mamba", 1),
        ("gpt_oss", 2),
        nightly("mamba2", 1),
        nightly("qwen3_5_text", 4),
        nightly("jamba", 1),
        nightly("falcon_h1", 1),
        nightly("kimi_linear", 1),
        nightly("rwkv", 2),
        nightly("recurrent_gemma", 3),
    ],
)
def test_layers_stay_and_saved_bytes_follow_the_tokens(kind, layers):
    short, long = (of_config(kind, length, layers) for length in (512, 8192))
    saved = [sum(layer.get("saved_bytes", [0])[0] for layer in document["layers"]) for document in (short, long)]
    assert len(long["layers"]) == len(short["layers"]) and saved[1] / saved[0] == pytest.approx(16, rel=0.1)
    assert "unused_parameters" not in long["traits"]
