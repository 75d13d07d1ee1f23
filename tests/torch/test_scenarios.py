# SPDX-License-Identifier: Apache-2.0
"""Each scenario has ranks of its own, so one that ends badly fails only itself."""

import sys

import pytest
import scenarios

of = scenarios.scenarios_of("train_crashing.py")


@pytest.mark.parametrize(
    ("fault", "seconds", "words"),
    [
        ("crashes", 60, ["rank 1 ended with exit code -6", "in crashes"]),
        ("raises", 60, ["rank 1 ended with exit code 1", "ZeroDivisionError"]),
        ("fails at exit", 60, ["rank 1 ended with exit code 7"]),
        ("hangs", 3, ["did not end within 3 s", "in hangs", "in barrier"]),
    ],
)
def test_a_scenario_that_ends_badly_says_where_and_fails_only_itself(fault, seconds, words):
    with pytest.raises(AssertionError) as failure:
        scenarios.scenarios_of("train_crashing.py", seconds=seconds)(fault)
    assert all(word in str(failure.value) for word in words), failure.value
    assert [(rank["rank"], rank["is_fresh"]) for rank in of(f"after it {fault}")] == [(0, True), (1, True)]


def test_a_script_that_cannot_be_loaded_fails_only_its_own_scenarios():
    of("sound")
    with pytest.raises(AssertionError, match="FileNotFoundError"):
        scenarios.scenarios_of("train_missing.py")("any")
    assert [rank["is_fresh"] for rank in of("after it is missing")] == [True, True]


def test_a_scenario_runs_once_and_its_ranks_draw_different_numbers():
    first, second = of("sound")
    assert first["drawn"] != second["drawn"] and of("sound") == [first, second]


def test_the_command_prints_what_each_rank_found(monkeypatch, capsys):
    of("sound")  # This skips the test without PyTorch.
    monkeypatch.setattr(sys, "argv", ["scenarios.py", "tests/torch/helpers/train_crashing.py", "sound", "--ranks", "3"])
    assert scenarios.main() is None and '{"rank": 2, "is_fresh": true' in capsys.readouterr().out
    monkeypatch.setattr(sys, "argv", ["scenarios.py", "train_crashing.py", "raises"])
    assert "rank 1 ended with exit code 1" in scenarios.main()
