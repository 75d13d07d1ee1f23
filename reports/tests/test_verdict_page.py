# SPDX-License-Identifier: Apache-2.0
"""Tests how a page lays out the verdict: its order, its headline, its ranking, and its table of strategies by jobs."""

import re

import pytest
import sample_results
import sample_simulation
from mergewise_report import headlines, metrics, page
from mergewise_report.export import csv_export
from mergewise_report.figures import bars
from sample_advice import advised
from test_page import _Outline, words_of
from test_rankings import case, document_of, plain


def two_jobs(*more):
    return document_of(
        case("ddp", 100, 1, ranks=2),
        case("omgs", 80, 1, ranks=2),
        case("ddp", 120, 1, ranks=4),
        case("omgs", 54, 1, ranks=4),
        *more,
    )


@pytest.mark.parametrize(
    ("cases", "lead", "for_ddp"),
    [
        (
            [case("ddp", 100, 1), case("tuned", 80, 1)],
            "`tuned` is fastest: −20.0 % step time against DDP's default.",
            "DDP can follow the buckets of `tuned`.",
        ),
        (
            [case("ddp", 100, 1), case("tuned", 80, 1), case("dear", 70, 1)],
            "`dear` is fastest: −30.0 % step time",
            "DDP cannot follow `dear`, which also rules out clipping. "
            "The fastest that DDP can follow is `tuned`, at −20.0 %.",
        ),
        (
            [
                case("ddp", 100, 1),
                case("tuned", 90, 1),
                case("megatron", 80, 1) | {"within_optimal": False, "plan": None},
                case("dear", 70, 1),
            ],
            "`dear` is fastest",
            "DDP cannot follow `dear`, which also rules out clipping. "
            "The fastest that can clip is `megatron`, at −20.0 %. "
            "The fastest that DDP can follow is `tuned`, at −10.0 %.",
        ),
        ([case("ddp", 100, 1), case("tuned", 99, 1)], "No strategy is measurably faster than DDP's default.", ""),
        ([case("ddp", 100, 1), case("wfbp", 200, 1)], "DDP's default is fastest.", ""),
        (
            [case("ddp", 100, 1, count=4), case("tuned", 80, 1)],
            "`tuned` is ahead, on too few samples to call it fastest: "
            "−20.0 % step time against DDP's default (undecided).",
            "",
        ),
        ([case("single", 100), case("wfbp", 80)], "`wfbp` is predicted to be fastest.", ""),
        ([case("single", 100, 1)], "`single` takes 100.0 ms.", ""),
        (
            [case("ddp", 100, 1), case("ddp", 60, 1, compressor="int8")],
            "With int8, DDP's default takes 60.00 ms: −40.0 % step time against DDP's default without compression.",
            "",
        ),
        (
            [case("ddp", 100, 1), case("wfbp", 200, 1), case("ddp", 60, 1, compressor="int8")],
            "Without compression, DDP's default is fastest.",
            "",
        ),
    ],
)
def test_the_headline_names_the_winner_its_gain_and_what_ddp_can_use(read, cases, lead, for_ddp):
    said = headlines.of_page(read(document_of(*cases)))
    assert plain(said.lead).startswith(lead) and plain(said.for_ddp) == for_ddp


def test_ddp_cannot_follow_a_strategy_that_defers_buckets_in_any_job(read):
    document = two_jobs()
    document["cases"][3]["updates_by_bucket"] = True
    run = page.run_view(read(document), "r1")
    assert "not for DDP" in run.matrices[0].lines[0].tag
    assert run.first_screen.bars.data.blocks[0].names == ("DDP's default", "OMGS-SGD, not DDP")


def test_a_run_has_its_parts_in_order_and_a_simulation_its_advice_first(undrawn):
    made = undrawn(advised(sample_results.make_result(ranks=(2, 4))))
    parts = (
        "conditions",
        "workload opening",
        "support all-jobs",
        "matrix",
        "workload curves",
        "ranking",
        "timelines",
        "workload answer",
        "workload folds",
    )
    places = [made.index(f'class="{part}') for part in parts]
    assert places == sorted(places) and made.count('class="headline"') == 0
    made = undrawn(advised(sample_simulation.small()))
    assert made.index('class="workload answer') < made.index('class="matrix') < made.index('class="ranking"')


@pytest.mark.parametrize("make", [sample_results.troubled, sample_results.compressed, sample_simulation.small])
def test_folds_are_one_level_deep_and_hide_no_ranking(undrawn, make):
    folds = re.findall(r"(?s)<details(.*?)</details>", undrawn(advised(make())))
    assert folds and not [fold for fold in folds if "<details" in fold or 'class="ranking"' in fold]


def test_every_case_has_a_named_bar_and_all_compressors_share_one_baseline(read):
    document = document_of(
        case("ddp", 100, 1, bound_ns=50e6), case("dear", 70, 1), case("ddp", 60, 1, compressor="int8")
    )
    (group,) = page.run_view(read(document), "r1").groups.values()
    assert [(line.row.full_name, plain(line.change), line.tags) for line in group.ranking.lines] == [
        ("dear", "−30.0 %", ["not for DDP, no clipping"]),
        ("DDP's default", "baseline", []),
        ("DDP's default with int8", "−40.0 %", []),
    ]
    widths = [sum(width for _, width in line.parts) for line in group.ranking.lines]
    assert [width / widths[1] for width in widths] == pytest.approx([0.7, 1, 0.6])
    assert group.ranking.groups[0].bound.position == pytest.approx(widths[1] / 2)


def test_a_disturbed_recording_does_not_shorten_the_compute_of_a_bar(read):
    given = case("ddp", 55, 1)
    given["breakdown"].update(iteration_ns=90e6, exposed_ns=40e6)
    parts = dict(bars.parts(metrics.sections(read(document_of(given)))[0].timed[0]))
    assert (parts["compute"], parts["exposed"]) == (50e6, 5e6)


def test_several_jobs_have_one_table_that_is_sorted_by_the_score(read):
    document = two_jobs(case("ddp", 100, 1, ranks=8), case("xla", 1, 1, ranks=8, status="skipped"))
    (matrix,) = page.run_view(read(document), "r1").matrices
    assert [(line.name, [plain(cell.text) for cell in (*line.scores, *line.cells)]) for line in matrix.lines] == [
        ("omgs", ["−40.0", "−20.0", "−55.0", "–"]),
        ("DDP's default", ["0", "100 ms", "120 ms", "100 ms"]),
    ]
    assert [cell.shade for cell in matrix.lines[0].cells] == ["gain2", "gain3", ""]
    assert [plain(note).partition(", where")[0].partition(", for")[0] for note in matrix.notes] == [
        "The intervals of one launch leave out the variation between launches.",
        "The score leaves out resnet50, 8 ranks",
        "The score leaves out xla",
    ]


def test_a_strategy_has_one_name_and_the_papers_name_stands_once(undrawn, read):
    for document in (two_jobs(), document_of(*two_jobs()["cases"][:2], case("omgs", 9, 1, ranks=2, compressor="topk"))):
        text = words_of(undrawn(document)).partition("Config, complete")[0]
        assert text.count("OMGS-SGD") == 1 and text.count("omgs") > 3
        assert not re.search(r"(?<!MiB )\bddp\b", text), "only the made-up hash of its plan"
    assert ",ddp,ddp," in csv_export.cases([read(two_jobs())])


def test_only_the_causes_of_the_verdict_are_named(undrawn):
    default, tuned = case("ddp", 100, 1), case("tuned", 70, 1)
    default["breakdown"].update(iteration_ns=100e6, busy_ns=60e6, hidden_ns=10e6)
    tuned["breakdown"].update(iteration_ns=70e6, busy_ns=60.3e6, hidden_ns=40.2e6)
    text = words_of(undrawn(document_of(default, tuned)))
    assert "tuned 30.2 ms more overlap What stays" in text or "tuned 30.2 ms more overlap Predictions" in text
    assert "Where the gains come from" not in undrawn(document_of(default, case("wfbp", 200, 1)))


def test_a_timeline_that_was_recorded_from_its_backward_pass_begins_with_the_forward_pass(read):
    spans = [
        {"lane": lane, "activity": activity, "group": 0, "begin_ns": begin, "end_ns": end}
        for lane, activity, begin, end in (
            ("compute", "backward", 0, 20),
            ("compute", "forward", 30, 40),
            ("communication", "transfer", 10, 35),
        )
    ]
    (given,) = read(document_of(case("dear", 1, 1, spans=spans, predicted_spans=spans))).cases
    assert sorted((span.begin_ns, span.end_ns, span.activity) for span in given.spans) == [
        (0, 5, "transfer"),
        (0, 10, "forward"),
        (10, 30, "backward"),
        (20, 40, "transfer"),
    ]
    assert given.predicted_spans == given.spans


def test_the_page_has_the_stored_winner_and_its_name_stays_text(undrawn):
    made = undrawn(document_of(case("ddp", 100, 1), case("<b>x", 80, 1)))
    assert "<b>x is fastest" in _Outline(made).text and "<b>x" not in made
