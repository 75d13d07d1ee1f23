# SPDX-License-Identifier: Apache-2.0
"""Tests the table of strategies by models, and the names and verdicts around it."""

from mergewise_report import jobs, page, strategy_styles
from mergewise_report.export import csv_export
from mergewise_report.figures import canvas, overview
from test_page import words_of
from test_rankings import case, document_of


def two_jobs(**more):
    return document_of(case("ddp", 100, 1, ranks=2), case("omgs", 80, 1, ranks=2), case("ddp", 120, 1, ranks=4), **more)


def test_an_older_result_has_the_table_but_no_winner(read):
    (table,) = page.run_view(read(two_jobs()), "r1").conclusion
    assert (table.strategies, table.sentences) == (["ddp", "OMGS-SGD"], ())
    assert [[cell.step for cell in cells] for _, cells in table.rows] == [["100.0", "80.0"], ["120.0", "–"]]
    assert not any(cell.leads for _, cells in table.rows for cell in cells)


def test_the_stored_leaders_are_shaded_and_the_sentences_stay_text(read, undrawn):
    jobs = [{"outcome": "winner", "leaders": [1]}, {"outcome": "too_few_samples", "leaders": [2]}]
    document = two_jobs(conclusion=[
        {"compressor": "none", "text": "<b>It wins.", "compression_text": "", "jobs": jobs}])
    (table,) = page.run_view(read(document), "r1").conclusion
    assert [cell.leads for _, cells in table.rows for cell in cells] == [False, True, False, False]
    assert "&lt;b&gt;It wins." in undrawn(document) and words_of(undrawn(document)).count("It wins.") == 1


def test_a_published_name_changes_no_colour_and_no_exported_table(read):
    assert strategy_styles.of(["OMGS-SGD"])["OMGS-SGD"] == strategy_styles.KNOWN.index("omgs")
    assert ",omgs,omgs," in csv_export.cases([read(two_jobs())])


def test_a_large_factor_from_few_samples_is_undecided(read):
    result = read(document_of(case("ddp", 100, 1, count=4), case("wfbp", 830, 1, count=4)))
    chart = overview.overview(jobs.jobs(result))
    text, colour = chart.blocks[0].rows["dense"]["wfbp"]
    assert text == "8.3×" and dict(overview.legend(chart, False))[colour].startswith("undecided")
    assert all(f"var(--{colour})" in svg for _, svg in canvas.Drawing(overview, chart, "chart", canvas.WIDE))
