# SPDX-License-Identifier: Apache-2.0
"""The tracking commands fit the terminal, print shared advice once and end with the verdict."""

import pytest
from mergewise_track import texts
from mergewise_track.causes import Cause
from mergewise_track.verdicts import Comparison, Row
from samples import name, results

STRATEGIES = ("ddp", "wfbp", "single", "a_strategy_with_a_long_name")


@pytest.fixture(autouse=True)
def two_sides(empty_directory):
    results("base", dict.fromkeys(STRATEGIES, 1))
    results("new", dict.fromkeys(STRATEGIES, 2))


@pytest.mark.parametrize("columns", [80, 110, 125])
def test_tables_fit_and_keep_the_names_whole(mergewise, monkeypatch, columns):
    monkeypatch.setenv("COLUMNS", str(columns))
    for words in ("history add base --label first", "history add new --label second", "history baseline first"):
        assert max(map(len, mergewise(words).out.splitlines())) <= columns
    for words in ("compare base new", "history check", "history show net"):
        text = mergewise(words).out
        assert max(map(len, text.splitlines())) <= columns
        assert all(name(strategy) in text for strategy in STRATEGIES)


def test_in_a_pipe_a_row_is_one_line_and_shared_advice_is_a_footnote(mergewise):
    lines = mergewise("compare base new").out.splitlines()
    rows = [line for line in lines if line.startswith("slower ")]
    assert len(rows) == 4 and all(" 2.000 " in row and row.endswith(" [1]") for row in rows)
    assert [line for line in lines if "accept it" in line] == ["[1] find the cause, or accept it as the new base"]
    assert lines[-1] == "Regression: 4 slower."


def test_a_name_that_is_longer_than_a_line_is_wrapped_between_its_words(mergewise, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    strategy = "a_strategy_with_a_very_long_name_" * 2
    for label, factor in (("first", 1), ("second", 2)):
        results(label, {strategy: factor})
        mergewise(f"history add {label} --label {label}")
    for words in ("compare first second", "history check", "history show net"):
        text = mergewise(words).out
        assert max(map(len, text.splitlines())) <= 80 and name(strategy) in " ".join(text.split())


def test_in_a_log_a_long_reason_stands_under_its_row():
    reason = "the machines differ, " * 5 + "so run both sides on one"
    row = Row("ddp on resnet50, batch 32, 2 ranks", "not comparable", reason, base=1e8, new=2e8)
    _, _, _, figures, below, *_ = texts.terminal(Comparison("a", "b", [row], 0.05)).splitlines()
    assert figures.startswith("not comparable") and len(figures) < 120 and below == "    " + reason


def test_terminal_and_page_give_the_change_in_percent_and_the_page_begins_with_the_worst_case(mergewise):
    results("worse", dict.fromkeys(STRATEGIES, 1) | {"wfbp": 1.177})
    page = mergewise("compare base worse --html").out
    assert " +17.7 % " in mergewise("compare base worse").out and ">1.177<" not in page
    assert f"{name('wfbp')}: +17.7 %" in page.partition("<h1>")[2].partition("</h1>")[0]
    assert page.index("Case by case") < page.index('<table class="sides">')


def test_a_negligible_part_of_a_loss_has_no_figure():
    assert Cause(2e3, 105e6).sentences == ["Compute is unchanged, cost of communication +105.0 ms."]
