# SPDX-License-Identifier: Apache-2.0
"""Tests the verdicts on noise that changes and on real histories, and every output format on noisy data."""

import json
import math
import signal
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest
import real_histories
from needs import reference_or_skip
from real_histories import alarms
from samples import result


def histories(*periods):
    """Yields 20 histories of 8 cases. Each period is a number of entries and their noise."""
    spreads = np.concatenate([np.full(count, spread) for count, spread in periods])
    return (spreads * np.random.default_rng(seed).standard_normal((8, len(spreads))) for seed in range(20))


@pytest.mark.parametrize(
    ("periods", "baseline", "step"),
    [
        (((300, 0.12), (85, 0.01)), 325, 360),
        (((300, 0.12), (30, 0.01)), 100, 325),
        (((400, 0.01),), 5, 20),
        (((200, 0.01), (60, 0.12)), 5, 20),
    ],
    ids=["quieter", "noisy baseline", "old regression", "old regression and new noise"],
)
def test_a_regression_is_red_whatever_the_noise_was_at_other_times(periods, baseline, step):
    for logs in histories(*periods):
        logs[0, step:] += math.log(1.18)
        assert alarms(logs, baseline).tolist() == [True] + [False] * 7


@pytest.mark.parametrize("nights", [15, 30, 80])
def test_a_machine_that_became_noisy_is_no_regression(nights):
    assert sum(alarms(logs, 250).any() for logs in histories((300, 0.01), (nights, 0.08))) <= 1


@pytest.mark.parametrize(("age", "found"), [(140, True), (35, True), (10, False)])
def test_only_a_recent_spike_of_another_case_excuses_a_first_night(age, found):
    for logs in histories((150, 0.005)):
        logs[3, -age] += math.log(2)
        logs[0, -1] += math.log(1.4)
        assert alarms(logs, 100)[0] == found


def test_a_burst_must_outnumber_the_recent_spikes():
    logs = next(histories((44, 0.01)))
    logs[0, [10, 20, 30, 40, 41, 42, 43]] += 0.2
    assert not alarms(logs[:, :-1], 0)[0] and alarms(logs, 0)[0]


@pytest.mark.slow
def test_the_rates_on_real_histories():
    files = "histories/minetest.csv", "histories/mrmath.csv"
    both = [real_histories.read(reference_or_skip(file) / file) for file in files]
    assert real_histories.planted_steps_found(both[0]) >= 22 and all(real_histories.steps_found(both[1], 5))
    for with_past in (False, True):
        assert np.mean([alarm for logs in both for alarm in real_histories.quiet_alarms(logs, with_past)]) <= 0.003


@pytest.mark.parametrize(
    ("spread", "factor", "code"),
    [(0.04, 1, 0), pytest.param(0.04, 1.5, 1, marks=pytest.mark.slow), pytest.param(0.4, 1, 3, marks=pytest.mark.slow)],
)
@pytest.mark.parametrize("command", ["compare", "ab", "history"])
def test_all_formats_give_one_exit_code(mergewise, monkeypatch, command, spread, factor, code):
    monkeypatch.setattr(signal, "signal", lambda *_: None)  # The handlers of `ab` would outlive the test.
    random = np.random.default_rng(1)
    for side, level in (("a", 1), ("b", factor)):
        Path(side).mkdir()
        for run in range(1, 13):
            Path(f"{side}/{run}").write_text(result({case: level * random.lognormal(0, spread) for case in "vwxyz"}))
            if command == "history":
                mergewise(f"history add {side}/{run} --label {side}{run}")
    if command == "history":
        for action in ("baseline a3", "list", "show v"):
            assert json.loads(mergewise(f"history {action} --json").out)
    valid = {
        "format=table": str.strip,
        "json": lambda text: len(json.loads(text)["cases"]) == 5,
        "html": lambda text: "</html>" in text,
        "markdown": lambda text: "|" in text,
        "junit": lambda text: ElementTree.fromstring(text).findall(".//testcase"),
    }
    for form, is_valid in valid.items():
        base, new = (f"echo >>{side}.{form}; cat {side}/$(wc -l <{side}.{form})" for side in "ab")
        words = {"compare": ["a", "b"], "ab": ["--base", base, "--new", new, "--out", form], "history": ["check"]}
        done = mergewise(command, *words[command], f"--{form}")
        assert done.code == code and is_valid(done.out), form
