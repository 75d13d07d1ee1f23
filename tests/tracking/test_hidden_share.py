# SPDX-License-Identifier: Apache-2.0
"""Tests that a changed hidden share is named as a cause, is drawn in a history, and fails no check."""

import json
import re
from pathlib import Path

import numpy as np
import pytest
from mergewise_track import causes
from mergewise_track.details import Details
from samples import name, result, side


def overlapped(step, hidden, method=13):
    breakdown = {"labels_ns": {}, "busy_ns": 1e5, "hidden_ns": 1e5 * hidden, "exposed_ns": 1e5 * (1 - hidden)}
    return json.dumps(json.loads(result({"ddp": step}, breakdown=breakdown if hidden else None)) | {"method": method})


def checks(mergewise, old, new):
    side("a", old, 9)
    side("b", new, 4)
    for file in sorted(Path().glob("[ab]/*")):
        assert mergewise("history add", file, "--label", file.parent.name + file.name).code == 0
    mergewise("history baseline a8")
    return [mergewise("compare a b --json"), mergewise("history check --json --html page.html")]


@pytest.mark.parametrize(
    ("method", "before", "after", "listed_in"),
    [
        (13, 0.8, 0.7, ["changed"]),
        (13, 0.8, 0.79, ["unchanged"]),
        (12, 0.8, 0.55, []),
        (12, 0.8, 0.4, ["changed"]),
        (13, 0, 0.7, ["not_recorded"]),
    ],
)
def test_the_share_is_a_cause_of_a_slower_case(mergewise, method, before, after, listed_in):
    for done in checks(
        mergewise,
        lambda noise: overlapped(noise, before * noise, method),
        lambda noise: overlapped(1.3 * noise, after * noise),
    ):
        cause = done.cases[name("ddp")]["cause"]
        assert [key for key in ("changed", "unchanged", "not_recorded") if "hidden share" in cause[key]] == listed_in
        if listed_in == ["changed"]:
            assert cause["changed"]["hidden share"] == [f"80 % -> {100 * after:.0f} % of the communication"]


def test_a_lost_share_alone_fails_nothing_and_is_drawn(mergewise):
    for done in checks(mergewise, lambda noise: overlapped(noise, 0.9, 12), lambda noise: overlapped(noise, 0.1)):
        assert done.code == 0 and done.verdicts == {name("ddp"): "same"}
    chart = Path("page.html").read_text().split('class="plot shares"')[1]
    assert "|".join(["90 %"] * 9 + ["10 %"] * 4) in chart
    assert re.findall(r'<polyline class="line" points="([^"]*)"', chart) == [
        " ".join(f"{entry},100" for entry in range(9)),
        " ".join(f"{entry},900" for entry in range(9, 13)),
    ]


def test_a_history_without_shares_has_no_chart_of_them(mergewise):
    checks(mergewise, lambda noise: overlapped(noise, 0), lambda noise: overlapped(noise, 0))
    assert "hidden share" not in Path("page.html").read_text()


def rate_of_naming(loss, noise, pauses=0.0, runs=5, tries=1000):
    """The share is 70 %, and `pauses` is the probability that a run loses 40 points of it."""
    draw = np.random.default_rng(1)
    shares = draw.normal(0.7, noise, (tries, 2, runs)) - 0.4 * (draw.random((tries, 2, runs)) < pauses)
    shares[:, 1] -= loss
    found = (
        causes.cause_of(*([Details(hidden=share) for share in own] for own in sides), 0, None)
        for sides in shares.clip(0, 1).tolist()
    )
    return np.mean([causes.HIDDEN in cause.changed for cause in found])


@pytest.mark.parametrize(("noise", "pauses", "loss"), [(0.02, 0, 0.1), (0.02, 0.05, 0.1), (0.05, 0, 0.2)])
def test_noise_is_rarely_named_and_a_planted_loss_mostly(noise, pauses, loss):
    assert rate_of_naming(0, noise, pauses) <= 0.02 and rate_of_naming(loss, noise, pauses) >= 0.9
