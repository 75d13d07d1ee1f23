# SPDX-License-Identifier: Apache-2.0
"""A loss that is noisy, new or recurring does not read as a plain pass, and a red history says what failed when."""

import json
import math
import random
import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from mergewise_track import texts
from mergewise_track.history import baselines
from planted_losses import THRESHOLD, Site, checked, compared_results, document, history_of, history_of_results
from real_histories import alarms

REPEATED = Site("scaled layers, slowed link", repeats=True, noise=0.002)


def on_a_busy_machine(site, factors):
    """Returns a run for each factor, by which the machine lengthens the collectives without their waits."""
    dice, results = random.Random(str(site)), []
    for factor in factors:
        results.append(document(site, dice))
        for case in results[-1]["cases"]:
            case["collectives_ns"] = case["slowed_by_ns"] + 1e8 * factor
    return results


@pytest.mark.parametrize("new", [(2, 2.2, 4), (1.1, 1.9, 3.1)], ids=["half the bandwidth", "as noisy as before"])
def test_collectives_that_are_too_noisy_to_judge_make_the_case_unclear(new):
    outcome = compared_results(on_a_busy_machine(REPEATED, (1, 2, 3)), on_a_busy_machine(REPEATED, new))
    assert (outcome.exit_code, outcome.counts) == (3, {"unclear": 2})
    assert all("this row shows its collectives" in row.advice and row.high > 2 for row in outcome.rows)


def test_so_they_do_in_a_history():
    outcome = checked(history_of_results(on_a_busy_machine(REPEATED, (1, 3, 1.5, 1, 2.5, 1.1, 2, 1, 3, 2))))
    assert (outcome.exit_code, outcome.counts) == (3, {"unclear": 2})


def test_collectives_whose_noise_rules_a_large_loss_out_leave_the_case_alone():
    sides = (on_a_busy_machine(REPEATED, factors) for factors in ((0.92, 1, 1.08), (1.1, 1.02, 1.18)))
    outcome = compared_results(*sides)
    assert outcome.counts == {"same": 2} and {row.collectives.verdict for row in outcome.rows} == {"unclear"}


def test_a_green_night_names_its_suspected_loss_and_a_quiet_one_names_none():
    old = Site("fixed batch")
    quiet, suspect = (
        checked(history_of([old] * 10 + [new], random.Random(1))) for new in (old, replace(old, compute=1.35))
    )
    assert (quiet.headline, texts.annotations(quiet)) == ("No regression: 2 same.", "")
    assert suspect.exit_code == 0
    assert re.search(r"Not yet certain: \w+ on net.* looks 3\d % slower in its compute, and 1 more", suspect.headline)
    assert texts.annotations(suspect).startswith("::warning title=Mergewise::No regression")


@pytest.mark.parametrize("period", [2, 3])
@pytest.mark.parametrize(("loss", "noise"), [(1.1, 0.005), (1.35, 0.02), (2, 0.03)])
def test_a_case_that_is_slow_every_few_nights_stays_red_until_it_is_fixed(period, loss, noise):
    logs = np.random.default_rng(1).normal(0, noise, (3, 60))
    logs[0, 10:47:period] += math.log(loss)
    for night in range(10 + 2 * period, 49):
        assert alarms(logs[:, : night + 1], 7).tolist() == [True, False, False], night
    assert not alarms(logs[:, :50], 7).any()


@pytest.mark.parametrize("loss", [{"link": 1.4}, {"compute": 1.4}], ids=["step", "part"])
def test_a_recurring_loss_shows_its_slow_nights_and_a_baseline_accepts_it(loss):
    old = Site("fixed batch", repeats=True)
    history = history_of([old] * 10 + [replace(old, **loss), old] * 6, random.Random(1))
    outcome = checked(history)
    assert outcome.exit_code == 1
    assert all(
        row.began == "n10" and 1.3 < row.ratio < 1.45 and "in some entries" in row.advice for row in outcome.rows
    )
    with baselines.accepting(history, THRESHOLD):
        baselines.move(history, "n21", [])
    assert checked(history).exit_code != 1


@pytest.mark.parametrize(
    ("job", "loss", "figure"),
    [
        ("fitted batch", {"compute": 1.4}, "compute per sample"),
        ("scaled layers, slowed link", {"link": 1.4}, "calibrated all-reduce"),
        ("fixed batch", {"stalls": 1.4}, "mean step against the median"),
    ],
)
def test_a_red_history_draws_and_names_the_figure_that_failed(mergewise, job, loss, figure):
    dice = random.Random(1)
    for night in range(13):
        is_slow = night >= 10
        result = document(Site(job, noise=0.003, **(loss if is_slow else {})), dice)
        result["environment"] = {"mergewise": {"version": "2" if is_slow else "1"}}
        Path("night.json").write_text(json.dumps(result))
        mergewise(f"history add night.json --label n{night} --date 2026-03-{night + 1:02}")
    mergewise("history baseline n7")
    done = mergewise("history check --json --html page.html")
    page, worst = Path("page.html").read_text(), rf"Worst: \w+ on net.*, \+[345]\d\.\d % in its {figure}"
    assert done.code == 1
    for text in (json.loads(done.out)["text"], re.search("<h1>.*</h1>", page)[0].replace("&gt;", ">")):
        assert re.search(rf"{worst}, since n10 \(2026-03-11\)\. Changed then: mergewise: 1 -> 2\.", text)
    values = [float(value.split()[0]) for value in re.search('data-values="([^"]*)"', page)[1].split("|")]
    assert values[-1] / values[0] == pytest.approx(1.45, rel=0.1) and f"{figure}: higher is slower" in page
