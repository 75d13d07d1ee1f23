# SPDX-License-Identifier: Apache-2.0
import pytest
import sample_results
from mergewise_report import overlap
from mergewise_report.figures import overlap_slowdown


def plain(text):
    return " ".join(text.split())


def test_each_setting_is_compared_with_the_unchanged_one(read):
    result = read(sample_results.nccl_sweep())
    (sweep,) = overlap.sweeps(result)
    assert plain(sweep.lead) == (
        "With NCCL unchanged, a step takes 111.0 ms. Faster: max_ctas=4 (105.0 ms) and max_ctas=8 (105.5 ms). "
        "No measurable difference: register_buffers=true (110.0 ms). Slower: max_ctas=1 (130.0 ms)."
    )
    assert "max_ctas=4: transfer 18.0 ms, compute slowdown +2.0 %" in plain(overlap_slowdown.describe(sweep))
    assert len(overlap.unswept(result).cases) == 1


def test_the_stored_comparisons_decide_and_not_the_medians(read):
    comparisons = [{"cases": [2], "against": [0], "verdict": "inconclusive"}]
    (sweep,) = overlap.sweeps(read(sample_results.nccl_sweep() | {"comparisons": comparisons}))
    assert plain(sweep.lead) == "With NCCL unchanged, a step takes 111.0 ms. Undecided: max_ctas=4 (105.0 ms)."


@pytest.mark.parametrize("change", [{"not_used": "<why>"}, {"status": "failed", "verified": False, "reason": "<why>"}])
def test_a_setting_that_was_not_used_or_failed_is_not_called_faster(page_of, change):
    document = sample_results.nccl_sweep()
    document["cases"][2] |= change
    page = page_of(document)
    assert "Faster: max_ctas=8 (" in page and "&lt;why&gt;" in page and "Bars of what overlap costs" in page


def test_one_gpu_shows_the_slowdown_alone_and_compares_no_steps(page_of):
    link = {"a_us": 20, "gbps": 400, "ranks": 8, "collectives": 1, "overran": 1}
    section = page_of(sample_results.nccl_sweep(link)).partition('id="r1o1"')[2].partition("</section>")[0]
    assert "steps are not compared" in section and "<svg" in section and "+2.0 %" in plain(section)
    assert "1 of 1 collectives were slower" in section
    assert "transfer" not in section and " ms" not in plain(section)


def test_a_sweep_that_measured_nothing_has_no_picture(page_of):
    document = sample_results.nccl_sweep()
    for case in document["cases"]:
        case |= {"status": "partial", "summary": None}
    page = page_of(document)
    assert "Too few settings" in page and "Bars of what overlap costs" not in page
