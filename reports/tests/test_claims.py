# SPDX-License-Identifier: Apache-2.0
"""Tests that a page claims exactly what the samples support."""

import pytest
import sample_results
from mergewise_report import compression, headlines, metrics, overlap, words
from mergewise_report.figures import canvas, fit


@pytest.mark.parametrize(
    ("medians", "counts", "is_clear"),
    [
        ((100, 200), (5, 5), True),
        ((100, 101), (5, 5), False),
        ((100, 200), (4, 5), False),
        ((100, 200, 300), (5, 5, 4), False),
        ((100,), (5,), False),
    ],
)
def test_table_and_headline_agree_on_fastest(read, document, medians, counts, is_clear):
    del document["cases"][len(medians) :]
    for case, median, count in zip(document["cases"], medians, counts, strict=True):
        case["summary"].update(median_ns=median, low_ns=median - 2, high_ns=median + 2, count=count)
    (section,) = metrics.sections(read(document))
    assert ("is fastest" in headlines.of_page(read(document)).lead) == is_clear
    assert ([row.entry.leads for row in section.timed] == [True, False]) == is_clear


def test_four_samples_name_no_best_setting(read):
    document = sample_results.nccl_sweep()
    for case in document["cases"]:
        if case["summary"]:
            case["summary"]["count"] = 4
    assert "Too few samples" in overlap.sweeps(read(document))[0].lead


def test_a_point_of_four_repetitions_has_no_interval(read, document):
    def marks(repetitions):
        document["calibrations"][0]["points"][0]["repetitions"] = repetitions
        return len(fit.draw(read(document).calibrations[0], canvas.HALF).axes[0].patches)

    assert marks(4) == marks(5) - 1


@pytest.mark.parametrize("has_samples", [True, False])
def test_nothing_was_measured_is_said_only_without_samples(page_of, document, has_samples):
    case = {**document["cases"][1], "status": "partial", "spans": [], "breakdown": None}
    if not has_samples:
        case.update(samples_ns=[], summary=None)
    page = page_of({**document, "cases": [case], "calibrations": []})
    assert ("Nothing was measured" in page) == ("not measured, predicted" in page) == (not has_samples)


@pytest.mark.parametrize(("planned", "real", "is_more"), [(120, 120, True), (120, None, True), (100, 100, False)])
def test_compression_that_sends_more_than_none_says_so(read, planned, real, is_more):
    document = sample_results.compressed()
    for case in document["cases"]:
        if case["compressor"] == "fp16":
            case["compression"].update(dense_sent_bytes=100, planned_sent_bytes=planned, sent_bytes=real)
    result = read(document)
    row = next(row for section in metrics.sections(result) for row in section.rows if row.case.compressor == "fp16")
    assert ("sends 20\u00a0% more than no compression" in words.notes(row)) == is_more
    assert ("fp16 sends more than no compression." in [banner.title for banner in words.banners(result)]) == is_more
    assert ("more" in compression.cost_rows(metrics.sections(result))[0].saved) == is_more
