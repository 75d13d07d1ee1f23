# SPDX-License-Identifier: Apache-2.0
"""Tests how a page compares strategies: its rankings, its chart against DDP's default, and their warnings."""

import copy
import re

import pytest
import sample_results
import sample_simulation
from mergewise_report import (
    headlines,
    metrics,
    page,
    strategy_descriptions,
    strategy_styles,
)
from mergewise_report.figures import bars, canvas, overview, prediction
from mergewise_report.units import NBSP
from test_page import words_of

MEASURED = sample_results.make_result(link=None)
SIMULATED = sample_simulation.make_simulation(ranks=(4,), strategies=("ddp",))
MIB = 2**20


def case(strategy, ms, spread=None, ends=None, count=25, **more):
    """It is simulated without a spread. Each strategy has a plan of its own unless `ends` is given."""
    made = copy.deepcopy((SIMULATED if spread is None else MEASURED)["cases"][0])
    made.update(
        strategy=strategy,
        options={},
        predicted_ns=1e6 * ms,
        within_optimal=strategy != "dear",
        gap=None,
        spans=[],
        predicted_spans=[],
        compute_alone_ns=50e6,
        communication_cost_ns=None,
    )
    made["plan"].update(groups=ends or [sum(strategy.encode()), 9999], group_bytes=[MIB // 2, 3 * MIB], hash=strategy)
    if spread is not None:
        made["samples_ns"] = []
        made["summary"].update(median_ns=1e6 * ms, low_ns=1e6 * (ms - spread), high_ns=1e6 * (ms + spread), count=count)
    return made | more


def document_of(*cases, **more):
    return {**(MEASURED if cases[0]["summary"] else SIMULATED), "cases": list(cases), "calibrations": [], **more}


def plain(text):
    return text.replace(NBSP, " ")


def test_the_page_names_the_topology(undrawn):
    text = words_of(undrawn(document_of(case("ddp", 100), case("ddp", 70, compressor="int8", topology="hierarchical"))))
    assert "hierarchical exchange" in text


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"cap_bytes": 25 * MIB, "first_cap_bytes": "auto", "unit": "tensor"}, True),
        ({"cap_bytes": 25 * MIB, "first_cap_bytes": MIB}, True),
        ({"cap_bytes": 25 * MIB, "first_cap_bytes": 25 * MIB}, False),
        ({"cap_bytes": MIB}, False),
        ({"caps": "1,2"}, False),
        ({"find_unused_parameters": "true"}, False),
    ],
)
def test_only_ddp_with_its_default_options_is_the_default(read, options, expected):
    assert read(document_of(case("ddp", 1, options=options))).cases[0].is_default == expected


def test_skipped_cases_dilute_no_warning(undrawn):
    ran = [case(name, ms, 4, flags=["unstable"]) for name, ms in (("ddp", 100), ("tuned", 95))]
    skipped = case("xla", 99, 4, status="skipped", summary=None, flags=["one_host"])
    text = words_of(undrawn(document_of(*ran, skipped)))
    assert "Warm-up never settled (all cases)" in text


def test_strategies_with_the_same_plan_are_never_ranked_against_each_other(read):
    twins = [case("mg_wfbp", 100, 1, [5]), case("single", 120, 1, [5])]
    result = read(document_of(*twins, case("ddp", 110, 1), case("wfbp", 200, 1)))
    (group,) = page.run_view(result, "r1").groups.values()
    assert [(line.row.name, line.place, line.tags, line.shade) for line in group.ranking.lines] == [
        ("mg_wfbp", "=1", [], ""),
        ("single", "=1", ["same plan as mg_wfbp"], ""),
        ("DDP's default", "=1", [], ""),
        ("wfbp", "4", [], "loss3"),
    ]
    assert headlines.of_page(read(document_of(*twins))).lead == "`mg_wfbp` ties for first place with `single`."


def test_the_same_buckets_sent_in_another_way_are_another_plan(read):
    late = case("horovod", 120, 1, [5])
    late["plan"]["sends"] = [{"collective": "all_reduce", "release": {"not_before_ns": 5}}]
    (section,) = metrics.sections(read(document_of(case("single", 100, 1, [5]), late)))
    assert [row.place for row in section.timed] == [1, 2]


def two_models():
    other = {"workload": {**SIMULATED["cases"][0]["workload"], "name": "other"}}
    return [
        case("ddp", 100),
        case("tuned", 80),
        case("wfbp", 250),
        case("ddp", 50, compressor="topk", flags=["compression_modelled"]),
        case("ddp", 400, **other),
        case("tuned", 399, **other),
        case("wfbp", 440, **other),
    ]


def test_several_models_have_one_chart_against_the_default(read):
    document = document_of(*two_models())
    chart = page.run_view(read(document), "r1").overview.renditions.data
    score, first, compressed, second = chart.blocks
    assert first.rows == {
        "dense": {"DDP's default": ("=", "page"), "tuned": ("−20", "gain2"), "wfbp": ("2.5×", "loss3")}
    }
    assert (plain(compressed.time), compressed.rows) == ("50.0 ms", {"topk*": {"DDP's default": ("=", "page")}})
    assert (chart.strategies[0], score.rows["dense"]["tuned"]) == ("tuned", ("−11", "gain2"))
    assert (second.model, plain(second.time), second.rows["dense"]["tuned"]) == ("other", "400 ms", ("−0.2", "page"))
    drawn = [text.get_text() for ax in overview.draw(chart, canvas.NARROW).axes for text in ax.texts]
    assert {"other", "−20", "topk*"} <= set(drawn) and any(text.startswith("* The compression") for text in drawn)


def test_a_large_factor_from_few_samples_is_undecided(read):
    result = read(
        document_of(
            *(case(name, ms, 1, count=4, ranks=ranks) for ranks in (2, 4) for name, ms in (("ddp", 100), ("wfbp", 830)))
        )
    )
    figure = page.run_view(result, "r1").overview
    text, colour = figure.renditions.data.blocks[-1].rows["dense"]["wfbp"]
    assert text == "8.3×" and dict(figure.legend)[colour].startswith("undecided")


def test_a_chart_of_many_settings_keeps_every_model_and_says_what_it_leaves_out(read, monkeypatch):
    monkeypatch.setattr(overview, "MAX_ROWS", 48)
    cases = [
        case("ddp", 100, ranks=ranks, workload={**SIMULATED["cases"][0]["workload"], "name": name})
        for name in "ab"
        for ranks in range(1, 31)
    ]
    chart = page.run_view(read(document_of(*cases)), "r1").overview.renditions.data
    assert chart.left_out == 12
    assert {(b.model, plain(b.place)) for b in chart.blocks} >= {("a", "1 rank"), ("b", "30 ranks")}


@pytest.mark.parametrize(
    ("flag", "mark"),
    [("compression_modelled", "Compression costs are modeled"), ("costs_scaled", "costs are scaled, not measured")],
)
def test_costs_that_were_not_measured_are_marked_at_the_top(undrawn, flag, mark):
    made = undrawn(document_of(case("ddp", 100), case("ddp", 50, compressor="topk", flags=[flag])))
    assert f"{mark} (1 of 2" in re.search(r"<summary>(.*?)</summary>", made)[1]


def test_warnings_of_all_cases_take_one_line(undrawn):
    flags = ["oversubscribed", "few_samples", "one_host"]
    made = undrawn(document_of(case("ddp", 100, 1, flags=flags), case("wfbp", 200, 1, flags=[*flags, "unstable"])))
    assert plain(re.search(r"<summary>(.*?)</summary>", made)[1]) == (
        "One host, no network · More threads than CPUs · Warm-up never settled (1 of 2 cases) · Few samples"
    )
    assert re.findall(r'class="notes">(.*?)<', made) == ["warm-up never settled"]


@pytest.mark.parametrize(("places", "ranks", "has_maps"), [(2, (4,), False), (1, (4, 8), False), (2, (4, 8), True)])
def test_maps_need_two_dimensions_and_explain_their_symbols(undrawn, places, ranks, has_maps):
    document = sample_simulation.make_simulation(places=[("e", 50.0 + n) for n in range(places)], ranks=ranks)
    tied, _, default, *_ = document["cases"]
    tied["predicted_ns"] = default["predicted_ns"]
    made = undrawn(document)
    assert ('<table class="map' in made) == has_maps
    assert not re.search(r"\b[A-Z]{3} \+\d|\d tie\b|all but|every case\.", words_of(made))
    assert ("= is less than 1 %" in made) == has_maps


def test_every_strategy_has_a_phrase_on_the_page(undrawn):
    assert set(strategy_styles.KNOWN) <= set(strategy_descriptions.DESCRIPTIONS)
    assert all(strategy_descriptions.DESCRIPTIONS.values())
    for cases in ([case("ddp", 100), case("wfbp", 200)], two_models()):
        assert "one collective per tensor, no bucketing" in undrawn(document_of(*cases))


@pytest.mark.parametrize("make", [sample_results.troubled, sample_results.compressed, sample_simulation.small])
def test_pages_use_the_words_of_the_field(undrawn, make):
    text = words_of(undrawn(make()))
    assert re.findall(r"\d [kMG]B|overlapped|[Ii]teration time|keeps the loss", text) == []
    assert re.findall(r"Gb/s|merge group|start-up|per cent|can(?:not)? be told|\b(?:tax|lanes?|beside)\b", text) == []


def arrowheads(figure):
    """The slanted strokes of whiskers, of which an arrowhead has two."""
    ends = [patch.get_path().vertices.reshape(-1, 4) for patch in figure.axes[0].patches if patch.zorder == 6]
    return sum(x0 != x1 and y0 != y1 for lines in ends for x0, y0, x1, y1 in lines) // 2


@pytest.mark.parametrize(("high", "is_cut"), [(1.4, False), (40, True)])
def test_a_whisker_is_whole_or_marked_as_cut(read, high, is_cut):
    document = sample_results.compressed()
    summary = document["cases"][2]["summary"]
    for case in document["cases"]:
        case["summary"].update(summary)
    summary["high_ns"] = high * summary["median_ns"]
    result = read(document)
    rows = metrics.sections(result)[0].timed
    figure = bars.draw(rows, canvas.WIDE)
    assert bars.is_cut(rows) == is_cut == bool(arrowheads(figure))
    assert is_cut or figure.axes[0].get_xlim()[1] * 1e6 >= summary["high_ns"]
    (group,) = page.run_view(result, "r1").groups.values()
    assert any(line.is_cut for line in group.ranking.lines) == is_cut


def test_a_prediction_error_beyond_its_axis_is_marked(read):
    far = case("ddp", 100, 0, prediction_error=3)
    for given, expected in ((case("ddp", 100, 1), 0), (case("ddp", 100, 40), 2), (far, 1)):
        rows = metrics.sections(read(document_of(given)))[0].timed
        assert arrowheads(prediction.draw(rows, canvas.HALF)) == expected and prediction.is_cut(rows) == bool(expected)


@pytest.mark.parametrize("one_node", [True, False])
def test_a_job_inside_one_node_is_not_headed_with_the_rate_of_the_network(undrawn, one_node):
    made = undrawn(document_of(*(case("ddp", 100, ranks=ranks, one_node=one_node) for ranks in (2, 4))))
    assert ("10 Gbit/s" in words_of(made)) != one_node
