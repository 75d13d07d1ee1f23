# SPDX-License-Identifier: Apache-2.0
"""Tests that a slower network fails a comparison, also where compute hides it from the step."""

import json
import math
from pathlib import Path

import false_alarms
import jsonschema
import pytest
from samples import ROOT, name, run_result, side

CHECK = "history check --format json"
STEP, COLLECTIVES = name("ddp"), f"collectives of {name('ddp')}"


def compared(mergewise, **new):
    side("base", lambda noise: run_result("", noise=noise))
    side("new", lambda noise: run_result("", noise=noise, **new))
    return mergewise("compare base new --format json")


@pytest.fixture
def nights(mergewise):
    """Returns a function that adds this many nights, and checks the last."""
    labels = []

    def add(count, **keys):
        for _ in range(count):
            labels.append(f"n{len(labels) + 1}")
            noise = 1 + 0.01 * (0, 1, -1, 0.5, -0.5)[len(labels) % 5]
            Path("night.json").write_text(run_result(labels[-1], noise=noise, **keys))
            assert mergewise("history add night.json --label", labels[-1]).code == 0
            if len(labels) == 8:
                assert mergewise("history baseline --latest").code == 0
        return mergewise(CHECK)

    return add


def test_slower_collectives_fail_and_say_whether_the_step_suffered(mergewise):
    done = compared(mergewise, collectives=2)
    jsonschema.validate(json.loads(done.out), json.loads((ROOT / "docs/schema/comparison.schema.json").read_text()))
    assert (done.code, done.verdicts) == (1, {COLLECTIVES: "slower", STEP: "same"})
    assert done.cases[COLLECTIVES]["ratio"] == pytest.approx(2)
    assert "the step did not suffer (+0.0 %)" in done.cases[COLLECTIVES]["advice"]
    done = compared(mergewise, collectives=2, steps={"ddp": 1.2})
    assert (done.code, done.verdicts) == (1, {STEP: "slower"})
    assert "its collectives take 2.00 times as long, and the step suffered too" in done.cases[STEP]["advice"]


@pytest.mark.parametrize(
    ("new", "verdict"),
    [
        ({"collectives": 3, "groups": (1, 2)}, None),
        ({"collectives": None}, None),
        ({"collectives": 1.15}, "same"),
        ({"collectives": 0.5}, "faster"),
    ],
)
def test_nothing_else_about_them_changes_a_comparison(mergewise, new, verdict):
    done = compared(mergewise, **new)
    assert (done.code, done.verdicts) == (0, {STEP: "same"})
    assert (done.cases[STEP]["collectives"] or {}).get("verdict") == verdict


def test_undecided_collectives_are_shown_and_do_not_pass(mergewise):
    side("base", lambda noise: run_result("", noise=noise, collectives=noise**30), launches=3)
    side("new", lambda noise: run_result("", noise=noise, collectives=3 * noise**30), launches=3)
    done = mergewise("compare base new")
    assert done.code == 3 and "looks 3.0 times as slow" in done.out and "own durations: 1 unclear." in done.out


def test_half_the_bandwidth_fails_from_the_first_night_until_it_is_accepted(mergewise, nights):
    assert nights(9).code == 0
    for _ in range(3):
        done = nights(1, collectives=2)
        assert (done.code, done.verdicts) == (1, {COLLECTIVES: "slower", STEP: "same"})
    assert done.cases[COLLECTIVES]["began"] == "n10"
    assert mergewise("history check --html page.html").code == 1
    assert f'aria-label="{COLLECTIVES} over all entries"' in Path("page.html").read_text()
    assert mergewise("history show", COLLECTIVES).out.count(" us ") == 12
    assert f"{COLLECTIVES}: slower" in mergewise("history baseline --latest --case", COLLECTIVES).out
    assert mergewise(CHECK).code == nights(1, collectives=2).code == 0


def test_spikes_in_a_young_history_do_not_hide_a_lasting_loss(mergewise, nights):
    assert [nights(1, collectives=factor).code for factor in (1, 3.8, 1.2, 1.3, 1, 1.4, 2.2, 1.2)][-1] == 3
    assert [nights(1, collectives=4).code for _ in range(4)] == [3, 3, 1, 1]
    mergewise("history baseline n9")
    assert mergewise(CHECK).code == 3


def test_another_plan_or_a_night_without_them_is_not_missing(nights):
    nights(9)
    for keys in ({"collectives": 3, "groups": (1, 2)}, {"collectives": None}):
        done = nights(1, **keys)
        assert (done.code, done.verdicts) == (0, {STEP: "same"})
    assert nights(1, collectives=3).code == 1


def test_a_baseline_with_another_plan_accepts_what_came_before(mergewise, nights):
    nights(9)
    nights(1, collectives=2, groups=(1, 2))
    mergewise("history baseline --latest")
    assert nights(2, collectives=2).code == 0


def test_in_an_older_history_their_first_entry_may_be_an_outlier(nights):
    nights(9, collectives=None)
    assert {nights(1, collectives=factor).code for factor in (0.5, 1, 1, 1, 1, 1, 1, 1, 1)} == {0}
    assert nights(2, collectives=2).verdicts[COLLECTIVES] == "slower"


@pytest.mark.parametrize(
    ("cases", "slower", "nights", "fails"),
    [
        (20, 1, 1, False),
        (2, 1, 1, False),
        (20, 3, 1, False),
        (20, 4, 1, True),
        (2, 2, 1, True),
        (1, 1, 1, True),
        (20, 1, 2, True),
    ],
)
def test_a_single_night_fails_only_if_several_cases_are_slower(cases, slower, nights, fails):
    logs = false_alarms.collective_logs(0, 0.02, (30, cases))
    logs[-nights:, :slower] += math.log(2)
    assert false_alarms.collectives_alarm(logs) == fails


@pytest.mark.parametrize(
    ("seed", "spread", "night"),
    [(1000, 0.05, 76), (1003, 0.1, 213), (1004, 0.2, 153), (1002, 0.2, 229), (1007, 0.2, 108)],
)
def test_the_worst_nights_of_eight_noisy_years_pass(seed, spread, night):
    assert not false_alarms.collectives_alarm(false_alarms.collective_logs(seed, spread, (365, 20))[:night])


@pytest.mark.slow
def test_noise_raises_no_alarm_and_half_the_bandwidth_does():
    assert not any(false_alarms.collectives_session(seed, 0.1) for seed in range(20))
    assert all(false_alarms.collectives_session(seed, 0.1, 2) for seed in range(10))
    logs = false_alarms.collective_logs(0, 0.05, (60, 20))
    assert not any(false_alarms.collectives_alarm(logs[:night]) for night in range(9, 61))
    assert all(false_alarms.halved_link(seed, 0.02, 8)[0] for seed in range(20))
