# SPDX-License-Identifier: Apache-2.0
"""Tests pages with times of zero, which a profile without compute has on one rank."""

import re

import pytest
import sample_results
import sample_simulation


@pytest.mark.parametrize(("strategies", "ranks"), [(["wfbp"], [1]), (["single"], [1]), (["wfbp", "single"], [1, 4])])
def test_a_simulated_iteration_of_no_time_is_a_page_with_dashes(page_of, strategies, ranks):
    document = sample_simulation.make_simulation(
        places=(("slow", 1.0), ("fast", 10.0)), ranks=(1, 4), strategies=("wfbp", "single")
    )
    for case in document["cases"]:
        case["compute_alone_ns"] = 0
        if case["strategy"] in strategies and case["ranks"] in ranks:
            case.update(predicted_ns=0, optimal_ns=0, gap=None)
    page = page_of(document)
    # A job of one rank has no ranking.
    assert ('data-label="over optimum">–<' in page) == (4 in ranks) and not re.search(r"\b(nan|inf|None)\b", page)


@pytest.mark.parametrize("index", [2, -1])
def test_a_median_of_no_time_is_a_page(undrawn, index):
    document = sample_results.compressed()
    document["cases"][index]["summary"].update(median_ns=0, low_ns=0, high_ns=0)
    page = undrawn(document)
    assert 'class="n step">0\u00a0ms<' in page and not re.search(r"\b(nan|inf|None)\b", page)
