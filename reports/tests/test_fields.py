# SPDX-License-Identifier: Apache-2.0
from dataclasses import astuple

import pytest
import sample_simulation

from mergewise_report import fields, maps, simulation_words
from mergewise_report.units import NBSP

MARKS = {name: i for i, name in enumerate(("wfbp", "single", "mg_wfbp", "dear"))}


@pytest.fixture
def field_of(read):
    """The only field of a simulation with these times: {(gbps, ranks): {strategy: ms}}."""

    def make(times, compressor="none", more=()):
        cases = []
        for (gbps, ranks), found in times.items():
            for strategy, ms in found.items():
                cases.append(case_of(strategy, gbps, ranks, ms, compressor))
        (found,) = fields.fields(read(document_of([*cases, *more])))
        return found

    return make


_BASE = sample_simulation.make_simulation(ranks=(2,), strategies=("wfbp",))


def case_of(strategy, gbps, ranks, ms, compressor="none", **more):
    return {
        **_BASE["cases"][0], "strategy": strategy, "gbps": gbps, "ranks": ranks,
        "predicted_ns": 1e6 * ms, "optimal_ns": 90e6, "compressor": compressor,
        "cluster": "ethernet", **more,
    }  # fmt: skip


def document_of(cases):
    return {**_BASE, "cases": cases}


def squares(one):
    return {
        (name, column): square
        for name, row in one.rows
        for column, square in zip(one.columns, row)
        if square
    }


def text_of(text):
    return text.replace(NBSP, " ")


def test_a_cluster_with_several_bandwidths_is_a_field_of_its_own(read):
    cases = [case_of("wfbp", gbps, 4, 100) for gbps in (10, 1)]
    cases += [case_of("wfbp", 100, 4, 100, cluster=name) for name in ("ib", "roce")]
    swept, rest = fields.fields(read(document_of(cases)))
    assert swept.where == "ethernet" and [n.gbps for n in swept.networks] == [1, 10]
    assert rest.where == "" and [n.cluster for n in rest.networks] == ["ib", "roce"]


def test_accelerators_and_workloads_are_never_mixed(read):
    cases = [case_of("wfbp", 1, 4, 100, accelerator=name) for name in ("v100", "a100")]
    assert [f.title for f in fields.fields(read(document_of(cases)))] == [
        "resnet50 on v100", "resnet50 on a100"]  # fmt: skip


def test_a_simulation_by_an_older_program_is_a_field_without_a_network(read):
    cases = [case_of("wfbp", None, ranks, 100) for ranks in (2, 4)]
    for case in cases:
        for key in ("cluster", "accelerator", "gbps"):
            del case[key]
    (one,) = fields.fields(read(document_of(cases)))
    assert one.title == "resnet50" and one.ranks == (2, 4) and one.where == ""


def test_the_optimal_strategy_may_lead(field_of):
    one = field_of({(1, 2): {"optimal": 90, "wfbp": 110, "single": 100}})
    (cell,) = (cell for _, _, cell in one.of("none"))
    assert list(cell.times) == ["optimal", "single", "wfbp"]
    assert cell.leaders == ("optimal",)


@pytest.mark.parametrize(
    ("times", "leaders", "runner_up"),
    [
        ({"a": 100.0, "b": 110.0, "c": 120.0}, ("a",), "b"),
        ({"a": 100.9, "b": 100.0, "c": 120.0}, ("b", "a"), "c"),
        ({"a": 101.1, "b": 100.0}, ("b",), "a"),
        ({"a": 100.0, "b": 100.0}, ("a", "b"), ""),
        ({"a": 100.0}, ("a",), ""),
    ],
)
def test_who_is_within_one_per_cent_of_the_fastest_shares_the_lead(field_of, times, leaders, runner_up):
    (cell,) = field_of({(1, 2): times}).cells.values()
    assert cell.leaders == leaders and cell.runner_up == runner_up


def test_standings_count_leads_and_give_changes_against_the_default(field_of):
    one = field_of({
        (1, 2): {"ddp": 200, "single": 120, "mg_wfbp": 100},
        (1, 4): {"ddp": 125, "single": 100, "mg_wfbp": 100},
        (10, 2): {"ddp": 100, "single": 110, "mg_wfbp": 100},
    })  # fmt: skip
    rows = [tuple(map(text_of, astuple(row))) for row in simulation_words.standings(one, "none")]
    assert rows == [
        ("mg_wfbp", "1", "2", "−50.0 % (1 Gbit/s, 2 ranks)", "−20.0 %", "0.0 % (10 Gbit/s, 2 ranks)"),
        ("single", "0", "1", "−40.0 % (1 Gbit/s, 2 ranks)", "−20.0 %", "+10.0 % (10 Gbit/s, 2 ranks)"),
        ("DDP's default", "0", "1", "–", "–", "–")]  # fmt: skip


def test_the_same_strategy_with_two_options_is_told_apart(read):
    cases = [case_of("ddp", 1, 2, ms, options={"cap_bytes": cap}) for ms, cap in ((9, 2**20), (8, 2**24))]
    (one,) = fields.fields(read(document_of(cases)))
    assert list(one.strategies) == ["ddp cap_bytes=1MiB", "ddp cap_bytes=16MiB"]


def test_a_map_shows_who_leads_and_by_how_much(field_of):
    one = field_of({
        (1, 2): {"ddp": 125, "wfbp": 150, "single": 120, "mg_wfbp": 100},
        (1, 4): {"wfbp": 300, "single": 100, "mg_wfbp": 100},
        (10, 2): {"wfbp": 100, "single": 100, "mg_wfbp": 100.5},
    })  # fmt: skip
    found = squares(maps.winners(one, "none", MARKS))
    alone, shared, same = found["1", "2"], found["1", "4"], found["10", "2"]
    assert (alone.text, alone.remark, alone.kind) == ("mg_wfbp", f"−20.0{NBSP}%", "w2")
    assert (shared.text, shared.remark, shared.kind) == ("single", "and 1 more", "w1 pale")
    assert (same.text, same.kind) == ("all equal", "same")
    title = f"1{NBSP}Gbit/s, 2{NBSP}ranks: mg_wfbp 100{NBSP}ms, next single 120{NBSP}ms"
    assert alone.title.startswith(title)
    assert ("10", "4") not in found


def test_where_many_lead_the_map_counts_them(field_of):
    many = {name: 100 for name in ("wfbp", "single", "mg_wfbp", "ddp", "omgs")}
    one = field_of({(1, 2): {**many, "dear": 150}, (10, 2): many})
    marks = dict.fromkeys([*many, "dear"], 0)
    assert squares(maps.winners(one, "none", marks))["1", "2"].remark == "and 4 more"


def test_the_fastest_network_is_the_top_row(field_of):
    one = field_of({(gbps, 2): {"wfbp": 1, "single": 2} for gbps in (10, 1, 100)})
    assert [name for name, _ in maps.winners(one, "none", MARKS).rows] == ["100", "10", "1"]


def test_a_map_of_a_strategy_has_its_signed_change_against_the_default(field_of):
    one = field_of({
        (1, 2): {"ddp": 200, "wfbp": 100, "single": 50},
        (10, 2): {"ddp": 100, "wfbp": 125},
        (100, 2): {"ddp": 100, "wfbp": 100.5},
        (400, 2): {"ddp": 100, "wfbp": 2000},
        (800, 2): {"wfbp": 100, "single": 50},
    })  # fmt: skip
    made = maps.against_default(one, "none", "wfbp")
    assert {name: (square.text, square.kind) for (name, _), square in squares(made).items()} == {
        "1": ("−50", "gain2"), "10": ("+25", "loss1"), "100": ("=", "same"), "400": ("20×", "loss3")}  # fmt: skip
    assert made.signs == "= is less than 1 %. A number with × is that many times as long."


def test_the_outcome_counts_the_leads(field_of):
    assert simulation_words.outcome(field_of({
        (1, 2): {"wfbp": 150, "mg_wfbp": 100},
        (10, 2): {"wfbp": 100, "mg_wfbp": 125},
        (100, 2): {"wfbp": 100.5, "mg_wfbp": 100},
    })) == "One strategy is at least 1 % faster than all others: wfbp in 1 and mg_wfbp in 1 of 3 jobs."  # fmt: skip


def test_nothing_that_leads_by_one_per_cent_is_said(field_of):
    text = text_of(simulation_words.outcome(field_of({(1, 2): {"wfbp": 100, "single": 100.5}})))
    assert text == "No strategy is 1 % faster than all others in any job."


def test_a_bandwidth_is_given_only_for_the_clusters_that_have_one(read):
    cases = [case_of("wfbp", 10, 2, 5, cluster="formula"), case_of("wfbp", None, 2, 4, cluster="measured")]
    result = read(document_of(cases))
    assert dict(simulation_words.origin(result, fields.fields(result)))["network"] == "10 Gbit/s (formula)"
