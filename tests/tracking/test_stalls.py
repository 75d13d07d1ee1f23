# SPDX-License-Identifier: Apache-2.0
"""Steps that stall fail a comparison although the median stays, and a single stalled step does not."""

import json
import random
from pathlib import Path

import pytest
from chance_stalls import CHANCE, STALL, exit_codes, night
from mergewise_track import texts
from planted_losses import STEPS, Site, checked, compared_results, document, history_of_results

SITE = Site("fixed batch")


def runs(count, seed, stalled=(), stall=1, speed=1):
    """Each of the `stalled` steps waits for `stall` usual steps. `speed` shortens the steps, but not the waits."""
    dice = random.Random(seed)
    results = [document(SITE, dice) for _ in range(count)]
    for case in (case for result in results for case in result["cases"]):
        steps = enumerate(case["samples_ns"])
        case["samples_ns"] = [step * (1 / speed + stall * (at in stalled)) for at, step in steps]
    return results


def test_the_row_shows_the_mean_step():
    outcome = compared_results(runs(3, 1), runs(3, 2, stalled=(3, 13), stall=7))
    assert outcome.exit_code == 1
    for row in outcome.rows:
        assert row.judged_by == "mean step against the median" and row.ratio == pytest.approx(1.7, rel=0.02)


@pytest.mark.parametrize("count", [3, 5])
def test_a_single_stalled_step_passes_however_long_it_is(count):
    outcome = compared_results(runs(count, 1), runs(count - 1, 2) + runs(1, 3, stalled=(3,), stall=100))
    assert outcome.headline == "No regression: 2 same."


def test_one_stall_in_every_run_fails():
    assert compared_results(runs(3, 1), runs(3, 2, stalled=(3,), stall=14)).exit_code == 1


def test_a_history_takes_one_stall_a_night_for_a_loss_from_the_third_night():
    nights = runs(10, 1) + runs(3, 2, stalled=(3,), stall=14)
    assert [checked(history_of_results(nights[:count])).exit_code for count in (11, 12, 13)] == [0, 0, 1]


def test_the_same_stalls_beside_faster_steps_are_no_loss():
    outcome = compared_results(runs(5, 1, stalled=(3, 13), stall=2), runs(5, 2, stalled=(3, 13), stall=2, speed=3))
    assert outcome.headline == "No regression: 2 faster."


def with_stalls(result, count):
    """Gives the first case this many stalls."""
    steps = result["cases"][0]["samples_ns"]
    steps[:] = [min(steps) * (STALL if at < count else 1) for at in range(len(steps))]
    return result


@pytest.mark.parametrize(("stalls", "code"), [((1, 1, 1), 0), ((0, 2, 2), 0), ((5, 4, 5), 1)])
def test_among_many_cases_only_more_stalls_than_chance_gives_fail(stalls, code):
    dice, rates = random.Random(1), [0] + [CHANCE] * 39
    base = [night(rates, dice) for _ in range(10)]
    new = [with_stalls(night(rates, dice), count) for count in stalls]
    assert list(exit_codes(history_of_results(base), new))[-1] == code
    assert compared_results(base[:3], new).exit_code == code


def nights_of(cases, count, dice, has_stall):
    """`has_stall` takes the numbers of a night and a case. One stall makes that run's mean step twice as long."""
    results = [night([0] * cases, dice) for _ in range(count)]
    for number, result in enumerate(results):
        for index, case in enumerate(result["cases"]):
            case["samples_ns"][3] *= 1 + STEPS * has_stall(number, index)
    return results


@pytest.mark.parametrize(
    ("has_stall", "code"),
    [
        (lambda number, index: True, 1),
        (lambda number, index: (number + index) % 3 > 0, 1),
        (lambda number, index: index < 4, 1),
        (lambda number, index: number == 1, 0),
        (lambda number, index: number == 1 or index == 0, 0),
        (lambda number, index: number == index, 0),
    ],
    ids=["always", "in two runs of three", "in some cases", "one bad run", "one bad run and a streak", "as before"],
)
def test_the_stalls_of_all_cases_are_counted_together(has_stall, code):
    dice = random.Random(1)
    base = nights_of(12, 10, dice, lambda number, index: number == index)
    new = nights_of(12, 3, dice, has_stall)
    assert list(exit_codes(history_of_results(base), new))[-1] == code
    assert compared_results(base[:8], new).exit_code == code


def test_two_cases_that_stall_every_night_fail_although_their_baseline_had_stalls():
    dice = random.Random(1)
    base = nights_of(2, 8, dice, lambda number, index: (number, index) in ((1, 0), (3, 1), (5, 0)))
    assert checked(history_of_results(base + nights_of(2, 3, dice, lambda *_: True))).exit_code == 1


def test_stalls_of_all_cases_are_drawn_and_can_be_accepted(mergewise):
    nights = nights_of(12, 14, random.Random(1), lambda number, index: number >= 8 and (number + index) % 3 > 0)
    for number, result in enumerate(nights):
        Path("night.json").write_text(json.dumps(result))
        mergewise(f"history add night.json --label n{number}")
    mergewise("history baseline n7")
    assert mergewise("history check --html page.html").code == 1
    assert "all cases together" in Path("page.html").read_text()
    mergewise("history baseline n10")
    assert mergewise("history check").code != 1


def test_the_output_says_which_threshold_holds_for_a_part():
    (line,) = [line for line in texts.context(compared_results(runs(3, 1), runs(3, 2))) if "parts" in line]
    assert line.endswith("20 % (compressor's cost, compute) and 10 % (mean step against the median).")
