# SPDX-License-Identifier: Apache-2.0
import re

import pytest
import sample_results
from mergewise_report import untimed
from mergewise_report.document import ResultError
from mergewise_report.prediction_error import errors_of

SPEED = re.compile(r"\d\s(?:[mµn]?s|Gb/s)\b(?! =)|<svg")  # The guide defines "1 Gb/s = ...".


@pytest.fixture(params=["pretended", "shared_gpu"])
def flagged(request):
    document = sample_results.real_network()
    for case in document["cases"]:
        case["flags"].append(request.param)
    return document


def test_the_page_has_verdicts_and_no_time(flagged, page_of, quickstart_page):
    flagged["cases"][0] |= {"status": "failed", "verified": False, "reason": "<wrong>"}
    page = page_of(flagged)
    assert "no time is shown" in page and "1\u00a0case failed verification" in page
    assert "failed: &lt;wrong&gt;" in page
    assert SPEED.search(quickstart_page) and not SPEED.search(page)


def test_no_error_of_prediction_is_learnt_from_them(flagged, read):
    with pytest.raises(ResultError, match="no measured case"):
        errors_of([read(flagged)])


def test_other_cases_keep_their_times(flagged, read):
    flagged["cases"][0]["flags"] = []
    part = untimed.timed_part(read(flagged))
    assert len(part.cases) == 1 and part.calibrations


def test_a_pretended_run_that_ended_before_its_first_case_shows_no_costs(flagged, page_of):
    assert not SPEED.search(page_of(flagged | {"cases": [], "environment": {"gpu": {"name": "Fake GPU"}}}))
