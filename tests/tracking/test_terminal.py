# SPDX-License-Identifier: Apache-2.0
"""The tracking commands fit the terminal, print shared advice once and end with the verdict."""

import pytest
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
