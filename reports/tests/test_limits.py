# SPDX-License-Identifier: Apache-2.0
"""Tests that numbers outside the valid range are rejected with their JSON path."""

import copy
import random

import mutations
import pytest
import sample_results
import sample_simulation
from mergewise_report.document import ResultError, parse
from mergewise_report.results import load
from test_reproduction import SAMPLE


def small_run():
    document = sample_results.compressed()
    case = document["cases"][-1]
    del case["spans"][2:], case["predicted_spans"][2:]
    return {**document, "cases": [case]}


@pytest.mark.parametrize(
    "make",
    [
        small_run,
        lambda: sample_simulation.make_simulation(ranks=(2,), strategies=("ddp",)),
        lambda: copy.deepcopy(SAMPLE),
    ],
    ids=["run", "simulation", "reproduction"],
)
def test_every_number_that_is_read_has_a_limit(make):
    assert [change for change, _ in mutations.accepted(make(), random.Random(1), (-1e308, 10**320))] == []


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("optimal_ns", -6e6),
        ("predicted_ns", 5e-324),
        ("predicted_ns", 1e19),
        ("ranks", -1),
        ("samples_ns", [-1]),
        ("gbps", 1e-300),
    ],
)
def test_what_cannot_have_been_measured_is_refused(read, document, key, value):
    document["cases"][2][key] = value
    with pytest.raises(ResultError, match=rf"cases\[2\]\.{key}.* expected"):
        read(document)


def test_differences_seeds_and_rounding_errors_are_within_reason(read, document):
    document["seed"] = 2**64 - 1
    document["cases"][0].update(gap=-1e-16, tax_ns=-5e6, communication_cost_ns=-1e6, options={"cap_bytes": 2**63 - 1})
    document["cases"][0]["breakdown"].update(observer_ns=-1e6, hidden_ns=-1e-9, labels_ns={"idle": -1e-9})
    assert read(document).seed == 2**64 - 1


@pytest.mark.parametrize("constant", ["NaN", "-Infinity"])
def test_what_is_no_number_is_placed(constant):
    with pytest.raises(ResultError, match=f"result.json:2:6: .* contains {constant},"):
        parse(f'{{"name": "NaN",\n"a": {constant}}}', "result.json")


def test_a_file_above_the_limit_is_refused_before_it_is_read(tmp_path):
    with (tmp_path / "result.json").open("wb") as sparse:
        sparse.truncate(3 << 30)
    with pytest.raises(ResultError, match="1 GiB"):
        load(tmp_path / "result.json")
