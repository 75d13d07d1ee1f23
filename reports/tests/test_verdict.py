# SPDX-License-Identifier: Apache-2.0
"""Tests that the stored verdict decides, that a damaged one is refused, and what an older result gets instead."""

import math
import random
from dataclasses import asdict

import mutations
import pytest
from mergewise_report import metrics
from mergewise_report.document import ResultError
from mergewise_report.verdict import Needs
from test_rankings import case, document_of


def with_verdict(read, document):
    """Stores the derived verdict in the binary's format, for the test to change."""

    def listed(value):
        if isinstance(value, dict):
            return {key: listed(item) for key, item in value.items()}
        if isinstance(value, Needs):
            return value.key
        return list(map(listed, value)) if isinstance(value, tuple) else value

    return document | {"verdict": listed(asdict(read(document).verdict))}


def two_jobs(spread=1):
    return document_of(
        *(
            case(name, ms, spread, ranks=ranks)
            for name, ms, ranks in (("ddp", 100, 2), ("tuned", 50, 2), ("ddp", 100, 4), ("tuned", 128, 4))
        )
    )


def test_a_stored_verdict_is_read_whole(read):
    assert read(with_verdict(read, two_jobs())).verdict == read(two_jobs()).verdict


def test_the_stored_order_decides_whatever_the_times_say(read):
    document = with_verdict(read, two_jobs())
    fast, slow = document["verdict"]["rankings"][0]["rows"]
    document["verdict"]["rankings"][0]["rows"] = [
        slow | {"place": 1, "leads": True},
        fast | {"place": 2, "leads": False},
    ]
    assert [(row.case.strategy, row.place) for row in metrics.sections(read(document))[0].timed] == [
        ("ddp", 1),
        ("tuned", 2),
    ]


@pytest.mark.parametrize(
    ("path", "value", "said"),
    [
        (["basis"], "guessed", "verdict.basis is wrong (Expected `str` matching regex '^(measured|predicted|"),
        (["rankings"], [], "verdict.rankings has case 0 0 times"),
        (["rankings"], 5, "verdict.rankings must be a list"),
        (["rankings", 0, "cases"], [0, 1, 2], "verdict.rankings has case 2 2 times"),
        (["rankings", 0, "cases"], [0, 9], "verdict.rankings[0].cases[1] is 9, expected the index"),
        (["rankings", 0, "baseline"], 2, "verdict.rankings[0].baseline is 2, expected the index of a ranked case"),
        (
            ["rankings", 0, "rows", 0, "case"],
            3,
            "rows[0].case is 3, expected the index of a timed case of this ranking",
        ),
        (["rankings", 0, "rows", 0, "case"], 0, "verdict.rankings[0].rows has a case twice"),
        (["rankings", 0, "rows", 0, "case"], None, "rows[0].case is wrong (Expected `int`, got `null`)"),
        (["rankings", 0, "rows", 0, "step_ns"], -1, "rows[0].step_ns is -1, expected 0 or more"),
        (["rankings", 0, "rows", 0, "leads"], "yes", "rows[0].leads is wrong (Expected `bool`, got `str`)"),
        (["rankings", 0, "rows", 0, "change", "verdict"], [], "rows[0].change.verdict is wrong (Expected `str`"),
        (["rankings", 0, "rows", 0, "change", "value"], -2, "rows[0].change.value is wrong (Expected `float` >= -1"),
        (["rankings", 0, "rows", 0, "change", "low"], -1e300, "rows[0].change.low is -1e+300, expected 0 or a"),
        (["rankings", 0, "rows", 0, "needs"], "magic", "rows[0].needs is 'magic', which is none of ddp"),
        (["scores", 0, "rankings"], [0, 2], "verdict.scores[0].rankings[1] is 2"),
        (["scores", 0, "rows", 0, "cases"], [1], "verdict.scores[0].rows[0].cases has 1 cases"),
        (["scores", 0, "rows", 0, "cases"], [3, 1], "verdict.scores[0].rows[0].cases[0] is 3"),
        (["headlines", 0, "leaders"], [4], "verdict.headlines[0].leaders[0] is 4"),
    ],
)
def test_a_damaged_verdict_is_refused_at_its_place(read, path, value, said):
    document = with_verdict(read, two_jobs())
    owner = document["verdict"]
    for key in path[:-1]:
        owner = owner[key]
    owner[path[-1]] = value
    with pytest.raises(ResultError) as caught:
        read(document)
    assert said in str(caught.value)


def test_every_number_of_a_stored_verdict_has_a_limit(read):
    changes = mutations.accepted(with_verdict(read, two_jobs()), random.Random(1), (-1e308, 10**19, 10**320))
    assert [change for change, _ in changes if change.startswith("verdict.")] == []


def test_a_verdict_gives_no_time_to_a_case_that_failed(read):
    document = with_verdict(read, two_jobs())
    document["cases"][1]["status"] = "failed"
    with pytest.raises(ResultError, match="remove the key `verdict` to have them ranked again"):
        read(document)


@pytest.mark.parametrize("spread", [None, 1])
def test_the_score_is_a_geometric_mean_and_only_a_measured_one_has_an_interval(read, spread):
    verdict = read(two_jobs(spread)).verdict
    ((tuned, ddp),) = (score.rows for score in verdict.scores)
    assert (tuned.cases, tuned.change.value, ddp.change) == ((1, 3), pytest.approx(-0.2), None)
    assert verdict.headlines[0].leaders == (1,) and verdict.headlines[0].change == tuned.change
    above = math.hypot(math.log(51 / 99 / 0.5), math.log(129 / 99 / 1.28)) / 2
    assert tuned.change.high == (spread and pytest.approx(0.8 * math.exp(above) - 1))


def test_a_score_leaves_out_the_strategies_without_a_case_and_the_jobs_without_a_strategy(read):
    document = two_jobs()
    document["cases"] += [case("ddp", 100, 1, ranks=8), case("xla", 1, 1, ranks=8, status="skipped")]
    (score,) = read(document).verdict.scores
    assert (score.rankings, score.left_out_rankings, score.left_out_strategies) == ((0, 1), (2,), ("xla",))


def test_without_the_default_there_is_no_score(read):
    document = two_jobs()
    for given in document["cases"][::2]:
        given["options"] = {"cap_bytes": 1000}
    verdict = read(document).verdict
    assert verdict.scores == () and (verdict.headlines[0].by, verdict.headlines[0].outcome) == ("jobs_led", "tie")


def test_the_headline_names_the_fastest_that_ddp_can_follow(read):
    (headline,) = read(document_of(case("ddp", 100), case("tuned", 90), case("dear", 80))).verdict.headlines
    assert (headline.leaders, headline.for_ddp, headline.for_ddp_change.value) == ((2,), 1, pytest.approx(-0.1))
