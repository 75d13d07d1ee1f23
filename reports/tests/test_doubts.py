# SPDX-License-Identifier: Apache-2.0
"""Tests that the page presents the result's own verdicts and doubts, and what it derives from the buckets."""

import re
from collections.abc import Callable
from typing import Any

import pytest
from mergewise_report import buckets, headlines, metrics, page
from mergewise_report.document import ResultError
from mergewise_report.figures import bars, canvas
from mergewise_report.results import Result
from sample_advice import advised
from test_page import words_of
from test_rankings import case, document_of, plain

Document = dict[str, Any]
Read = Callable[[Document], Result]
Page = Callable[[Document], str]
TOO_LARGE = {"flags": ["exceeds_memory"], "memory": {"needed_bytes": 150e9, "available_bytes": 80e9}}


@pytest.fixture
def unfolded(undrawn: Page) -> Page:
    """Returns the words of a page without its folded parts."""

    def words_without_folds(document: Document) -> str:
        text, count = undrawn(document), 1
        while count:
            text, count = re.subn(r"(?s)<details(?![^>]* open)(?:(?!<details).)*?</details>", "", text)
        return str(words_of(text))

    return words_without_folds


def judged(verdict: str, spread: float, **more: object) -> Document:
    comparison = {"cases": [1], "against": [0], "verdict": verdict}
    return dict(document_of(case("ddp", 100, spread), case("tuned", 95, spread), comparisons=[comparison], **more))


@pytest.mark.parametrize(
    ("verdict", "spread", "lead"),
    [
        ("faster", 4, "`tuned` is fastest"),
        ("no_difference", 1, "No strategy is measurably faster"),
        ("inconclusive", 1, "The times are too noisy to rank DDP's default against `tuned`"),
        ("too_few_samples", 1, "`tuned` is ahead, on too few samples"),
    ],
)
def test_the_stored_verdict_decides_whatever_the_intervals_say(
    read: Read, verdict: str, spread: float, lead: str
) -> None:
    result = read(judged(verdict, spread))
    assert headlines.of_page(result).lead.startswith(lead)


@pytest.mark.parametrize("broken", [{"against": [2]}, {"cases": [None]}, {"verdict": "better"}])
def test_a_broken_comparison_is_rejected_at_its_place(read: Read, broken: Document) -> None:
    document = judged("faster", 1)
    document["comparisons"][0] |= broken
    with pytest.raises(ResultError, match=r"comparisons\[0\]\.(against|cases|verdict)"):
        read(document)


def test_low_power_is_said_once(undrawn: Page) -> None:
    text = words_of(undrawn(judged("inconclusive", 1, low_power="Too noisy to rank 1 of 1 pair of plans.")))
    assert text.count("measure more iterations") == 1


def test_a_ranking_has_the_stored_direction_although_one_median_of_the_slower_plan_is_lower(read: Read) -> None:
    twins = [case(name, ms, 1, [5]) for name, ms in (("single", 80), ("omgs", 120), ("xla", 121))]
    comparison = {"cases": [3], "against": [0, 1, 2], "verdict": "faster"}
    (section,) = metrics.sections(read(document_of(*twins, case("ddp", 100, 1), comparisons=[comparison])))
    assert [(row.case.strategy, row.place) for row in section.timed] == [
        ("ddp", 1),
        ("single", 2),
        ("omgs", 2),
        ("xla", 2),
    ]


def test_distrust_of_all_cases_comes_first_as_text(unfolded: Page) -> None:
    said = "Do not trust these times: <b>2</b> of 2 cases did not settle."
    document = judged("no_difference", 1, trust={"level": "distrusted", "causes": ["new"], "text": said})
    for record in document["cases"]:
        record["trust"] = {"level": "distrusted", "causes": ["new"]}
    text = unfolded(advised(document))
    assert text.index(said) < text.index("Some of these times are unsure.") < text.index("int8 saves")


@pytest.mark.parametrize(
    ("disturbed", "whose"),
    [
        ((2, 3), "times of topk"),
        ((1, 3), "times of wfbp"),
        ((3,), "time of wfbp with topk"),
        ((1,), "time of wfbp without compression"),
    ],
)
def test_distrust_names_its_cases_and_spares_the_advice(undrawn: Page, disturbed: tuple[int, ...], whose: str) -> None:
    cases = [case(name, 100, 1, compressor=other) for other in ("none", "topk", "int8") for name in ("ddp", "wfbp")][:5]
    for index in disturbed:
        cases[index]["flags"] = ["machine_bound"]
    made = undrawn(advised(document_of(*cases)))
    assert f"Do not trust the {whose}: {len(disturbed)} of 5 cases measured this machine" in words_of(made)
    answer = made.partition('class="workload answer"')[2].partition("</section>")[0]
    assert "int8 saves" in answer and "trust" not in answer and "banner failure" not in made


@pytest.mark.parametrize(
    ("flag", "is_distrusted"),
    [("machine_bound", True), ("unstable", True), ("few_samples", True), ("oversubscribed", False)],
)
def test_an_older_result_is_distrusted_by_its_flags(unfolded: Page, flag: str, is_distrusted: bool) -> None:
    text = unfolded(document_of(case("ddp", 100, 1, flags=[flag]), case("wfbp", 200, 1)))
    assert ("Do not trust the time of DDP's default: 1 of 2 cases" in text) == is_distrusted


def test_an_uncertain_plan_has_both_predictions(unfolded: Page) -> None:
    other = {"costs": "link", "groups": [1, 2, 3], "predicted_ns": 80e6}
    text = unfolded(document_of(case("mg_wfbp", 100, 1, flags=["plan_sensitive"], other_plan=other)))
    assert "2 buckets (predicted 100 ms), but the emulated link's" in text
    assert "nominal costs give 3 buckets (predicted 80.0 ms)" in text


def test_what_does_not_fit_looks_different_and_only_the_flag_says_so(read: Read, undrawn: Page) -> None:
    fitting = {"memory": {"needed_bytes": 20e9, "available_bytes": 80e9}}
    document = document_of(
        *(
            case(name, ms, ranks=ranks, gbps=gbps, **more)
            for ranks in (2, 4)
            for gbps in (1, 2)
            for name, ms, more in (("ddp", 100, TOO_LARGE), ("fsdp", 120, fitting))
        )
    )
    made, view = undrawn(document), page.run_view(read(document), "r1")
    assert "4 of 8 cases cannot fit" in words_of(made)
    assert "DDP's default needs at least 140 GiB" in words_of(made)
    alone = undrawn(document_of(*document["cases"][:2]))
    assert "fsdp is predicted to be fastest of those that fit." in words_of(alone)
    assert set(re.findall(r'(?s)<tr role="row" class="\w+ unfit">.*?"name">(\w+)', made)) == {"DDP"}
    drawn = bars.draw(view.sections[0].section.timed, canvas.WIDE).axes[0]
    assert [text.get_text() for text in drawn.texts].count("too large") == 1
    assert view.overview.renditions.data.blocks[0].rows["dense§"]["DDP's default"][0] == "§"
    (field,) = view.simulation.fields
    curves = view.scaling.grids[0].panels[0].curves
    assert [[point.x for point in curve.points if not point.fits] for curve in curves] == [[], [2, 4]]
    assert "do not fit" in field.maps[0].winners.signs


def test_buckets_come_with_throughput_and_bus_bandwidth(read: Read, undrawn: Page, unfolded: Page) -> None:
    made = case("ddp", 100, 1, [1, 4], ranks=4)
    made["workload"] |= {"batch": 64, "bytes": 50_000_000}
    made["breakdown"]["busy_ns"] = 60e6
    document = document_of(made, profiles={made["profile"]: {"accumulation": 2}})
    assert "2 buckets: 512 KiB, 3.00 MiB 10.0" in words_of(undrawn(document)), "simulated compute trains nothing"
    document["config"] = document["config"] | {"compute": {"mode": "gemm"}}
    assert "2 buckets: 512 KiB, 3.00 MiB 5,120 10.0" in words_of(undrawn(document))
    result = read(document)
    (row,) = buckets.rows(metrics.sections(result)[0], result)
    assert [(share, plain(tip)) for share, tip in row.parts] == [
        ("14.286", "bucket 1: 512 KiB, 1 tensor"),
        ("85.714", "bucket 2: 3.00 MiB, 3 tensors"),
    ]
    made["workload"]["batch"] = 1
    document["config"] = {"workloads": [{"profile": "p.json"}]}
    result = read(document)
    assert buckets.samples_per_s(result.cases[0], result) is None
    assert "versions, hardware" not in unfolded(document)
