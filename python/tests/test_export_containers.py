# SPDX-License-Identifier: Apache-2.0
"""mergewise_export takes what tokenizers give and what Transformers models return."""

import json

import pytest
from export_run import TESTS, export, in_torch, need, read

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module", autouse=True)
def torch():
    need("torch")


def first_and_nightly(first, *others):
    return [first, *(pytest.param(other, marks=pytest.mark.nightly) for other in others)]


def run(model, inputs, *arguments):
    return export(
        "--model",
        f"export_containers:{model}",
        "--inputs",
        f"export_containers:{inputs}",
        "--batch",
        2,
        "--passes",
        1,
        "-o",
        "-",
        *arguments,
    )


@pytest.mark.parametrize(
    "inputs", first_and_nightly("lists", "tensors", "read_only", "arrays", "array_for_each_sample")
)
def test_any_mapping_gives_the_keywords(inputs):
    done = run("Tokens", inputs)
    assert done.returncode == 0, done.stderr
    assert sorted(read(done.stdout).order) == ["other.weight", "used.weight"]


@pytest.mark.nightly
def test_texts_that_were_not_padded_are_named():
    done = run("Tokens", "not_padded")
    assert done.returncode == 2
    assert "'input_ids'" in done.stderr and "padding=True" in done.stderr


@pytest.mark.parametrize(
    "kind", first_and_nightly("dataclass", "object", "mapping", "mapping_with_loss", "loss_of_each_sample", "nested")
)
def test_the_loss_is_made_of_any_output_but_not_of_its_caches(kind):
    done = run("Returns", "tensors", "--kwargs", json.dumps({"kind": kind}))
    assert done.returncode == 0, done.stderr
    assert read(done.stdout).used == ["used.weight"]


@pytest.mark.nightly
def test_nested_inputs_reach_the_device_and_keep_their_types():
    printed = in_torch(
        f"import sys, torch; sys.path.insert(0, {str(TESTS)!r})\n"
        "from mergewise_export.training import user_inputs\n"
        "(pair,) = user_inputs(torch, 'export_containers:nested', 2, torch.device('meta'))\n"
        "print(pair.first.input_ids.device, pair.second.logits.device)"
    )
    assert printed == "meta meta\n"
