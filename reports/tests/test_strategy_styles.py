# SPDX-License-Identifier: Apache-2.0
"""Tests that a strategy has the same colour in all reports."""

import random

import sample_simulation
from mergewise_report import strategy_styles
from mergewise_report.figures import canvas
from mergewise_report.job_sweeps import job_sweeps


def legend_of(read, strategies):
    document = sample_simulation.make_simulation(places=(("a", 1.0), ("b", 9.0)), ranks=(2, 4), strategies=strategies)
    return strategy_styles.of({curve.name: curve.strategy for curve in next(job_sweeps(read(document))).steps.curves})


def test_a_colour_does_not_depend_on_the_other_strategies(read):
    assert legend_of(read, ("ddp", "wfbp")).items() <= legend_of(read, ("wfbp", "dear", "single", "ddp")).items()


def test_variants_share_a_hue():
    first, second = strategy_styles.of({"plan (file b)": "plan", "plan (file a)": "plan"}).values()
    assert first != second and canvas.series(first) == canvas.series(second)


def test_no_two_known_strategies_look_alike():
    colours = strategy_styles.of({name: name for name in strategy_styles.KNOWN}).values()
    assert len(set(map(canvas.series, colours))) == len(strategy_styles.KNOWN)


def test_a_users_strategies_differ_from_all_others_of_their_figure():
    draws = random.Random(1)
    for count in range(len(strategy_styles.KNOWN) + 1):
        names = [*draws.sample(strategy_styles.KNOWN, count), "Ours", "ours_v2"]
        marks = list(map(strategy_styles.of({name: name for name in names}).get, names))
        assert len(set(marks)) == len(names)
        if len(names) <= 10:
            others = set(map(strategy_styles.marker, marks[:-2]))
            assert len(set(map(canvas.series, marks))) == len(names)
            assert len(set(map(strategy_styles.marker, marks[-2:])) - others) == 2
