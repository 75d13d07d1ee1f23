# SPDX-License-Identifier: Apache-2.0
"""Tests pages with times of zero, which a profile without compute has on one rank."""

import re

import pytest
import sample_results
import sample_simulation
from mergewise_report import compression
from mergewise_report.figures import canvas, compressing


@pytest.mark.parametrize(("strategies", "ranks"), [(["wfbp"], [1]), (["single"], [1]), (["wfbp", "single"], [1, 4])])
def test_a_simulated_iteration_of_no_time_is_a_page_with_dashes(page_of, strategies, ranks):
    document = sample_simulation.make_simulation(
        places=(("slow", 1.0), ("fast", 10.0)), ranks=(1, 4), strategies=("wfbp", "single"))
    for case in document["cases"]:
        case["compute_alone_ns"] = 0
        if case["strategy"] in strategies and case["ranks"] in ranks:
            case.update(predicted_ns=0, optimal_ns=0, gap=None)
    page = page_of(document)
    assert 'data-label="over optimum">–<' in page and not re.search(r"\b(nan|inf|None)\b", page)


def test_a_median_of_no_time_is_compared_with_no_compressor(read):
    document = sample_results.compressed()
    document["cases"][-1]["summary"].update(median_ns=0, low_ns=0, high_ns=0)
    (field,) = compression.fields(read(document))
    assert compression.merging_gain(field.cases["signsgd"]) is None
    assert "–" in [text.get_text() for text in compressing.draw(field, canvas.WIDE).axes[0].texts]
