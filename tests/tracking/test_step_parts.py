# SPDX-License-Identifier: Apache-2.0
"""A loss in any part of a step fails, however the job was fitted, and a row shows what its verdict is about."""

import json
import random
from dataclasses import replace
from pathlib import Path

import pytest
from mergewise_track import texts
from mergewise_track.history import baselines
from msgspec import structs
from planted_losses import JOBS, PARTS, THRESHOLD, Site, checked, compared, document, history_of

pytestmark = pytest.mark.gated


def both(old, new):
    """Returns the outcome of `compare`, and that of `history check` on the third night."""
    dice = random.Random(1)
    return compared(old, new, dice), checked(history_of([old] * 10 + [new] * 3, dice))


@pytest.mark.parametrize("part", [None, *PARTS])
@pytest.mark.parametrize("repeats", [False, True], ids=["fresh", "repeated"])
@pytest.mark.parametrize("job", JOBS)
def test_a_loss_of_30_percent_in_any_part_fails_and_no_loss_passes(job, repeats, part):
    old = Site(job, repeats)
    for outcome in both(old, replace(old, **{part: 1.3}) if part else old):
        assert outcome.exit_code == (1 if part else 0)
        for row in outcome.rows:
            assert row.ratio == pytest.approx(row.shown.new / row.shown.base, rel=1e-3)
            assert row.verdict not in ("same", "faster") or row.ratio < 1.1


@pytest.mark.parametrize("strategies", [("ddp",), ("mine",), ("mine", "ddp")])
def test_a_worse_plan_fails_without_another_ddp_to_compare_with(strategies):
    old = Site("scaled layers, slowed link", strategies=strategies)
    for outcome in both(old, replace(old, plan=1.3)):
        assert [(row.name.split()[0], row.judged_by) for row in outcome.rows if row.fails] == [
            (strategies[-1], "predicted step against optimal")
        ]


@pytest.mark.parametrize(("job", "factor"), [("fitted batch", 4), ("fitted batch, slowed link", 17)])
def test_a_far_slower_gpu_fails_although_its_batch_is_far_smaller(job, factor):
    for outcome in both(Site(job), Site(job, compute=factor)):
        assert {(row.verdict, row.judged_by) for row in outcome.rows} == {("slower", "compute per sample")}


def test_a_batch_that_follows_a_faster_link_is_unclear_until_the_user_accepts_it():
    old, new = Site("fitted batch"), Site("fitted batch", link=0.5)
    for outcome in both(old, new):
        assert outcome.exit_code == 3 and "Another batch may hide slower compute" in outcome.headline
        assert all(row.verdict == "unclear" and "its batch went from" in row.advice for row in outcome.rows)
    history = history_of([old] * 10 + [new] * 6, random.Random(1))
    with baselines.accepting(history, THRESHOLD) as accepted:
        baselines.move(history, "n15", [])
    assert len(accepted) == 2 and checked(history).exit_code == 0


@pytest.mark.parametrize("link", [0.97, 1, 1.03], ids=["smaller batch", "same batch", "larger batch"])
def test_an_overlap_that_costs_9_percent_more_fails_whatever_batch_the_fit_chose(link):
    old = Site("fitted batch", noise=0.005)
    assert [outcome.exit_code for outcome in both(old, replace(old, link=link))] == [0, 0]
    for outcome in both(old, replace(old, link=link, overlap=1.09)):
        assert (outcome.exit_code, outcome.counts) == (1, {"slower": 2})


def test_entries_without_the_cost_of_overlap_still_show_a_costlier_one():
    old = Site("fitted batch", noise=0.005)
    history = history_of([old] * 10 + [replace(old, link=0.97, overlap=1.09)] * 3, random.Random(1))
    for addition in history.additions:
        addition.details = {index: structs.replace(own, overlap_cost=0) for index, own in addition.details.items()}
    assert [row.judged_by for row in checked(history).rows if row.fails] == ["predicted step against its compute"]


@pytest.mark.parametrize(("plan", "code"), [(1.3, 0), (3.5, 1)])
def test_on_a_faster_network_a_loss_against_ddp_fails_only_if_the_step_got_longer(plan, code):
    """A strategy with many buckets pays the same latencies in a job that is a third as long."""
    old, new = Site("scaled layers"), Site("scaled layers", link=0.33, plan=plan)
    first_night = checked(history_of([old] * 10 + [new], random.Random(1)))
    for outcome in (*both(old, new), first_night):
        mine = next(row for row in outcome.rows if row.name.startswith("mine"))
        assert (outcome.exit_code, mine.verdict) == (code, "slower" if code else "faster")
        assert code or "its step against ddp grew" in mine.advice


def test_a_longer_step_on_a_faster_link_that_is_slowed_is_unclear_until_the_user_accepts_it():
    old, new = Site("scaled layers, slowed link"), Site("scaled layers, slowed link", link=0.4, plan=1.12)
    for outcome in both(old, new):
        assert outcome.exit_code == 3 and "may hide a slower strategy: mine on net" in outcome.headline
    history = history_of([old] * 10 + [new] * 6, random.Random(1))
    with baselines.accepting(history, THRESHOLD) as accepted:
        baselines.move(history, "n15", [])
    assert accepted and checked(history).exit_code == 0


def test_a_batch_that_the_baseline_had_on_some_nights_is_no_loss():
    larger, smaller = (Site("fitted batch, slowed link", compute=factor, noise=0.001) for factor in (7.65, 7.74))
    history = history_of([larger, smaller, *[larger] * 10, *[smaller] * 6], random.Random(1))
    assert {addition.details[0].ratio_batch for addition in history.additions} == {32, 64}
    assert checked(history).exit_code == 0


@pytest.mark.parametrize(
    ("job", "loss", "lacking"),
    [
        ("fitted batch", "compute", {"sample_ns": 0}),
        ("scaled layers, slowed link", "plan", {"against_optimal": 0, "relative": {}, "predicted": {}}),
    ],
)
def test_a_loss_on_the_night_of_an_upgrade_fails(job, loss, lacking):
    old = Site(job, noise=0.005)
    history = history_of([old] * 10 + [replace(old, **{loss: 1.3})] * 9, random.Random(1))
    for addition in history.additions[:10]:
        addition.details = {index: structs.replace(own, **lacking) for index, own in addition.details.items()}
    assert checked(history).exit_code == 1


@pytest.mark.parametrize(("forward", "code"), [(1, 0), (0.5, 1)])
def test_entries_without_the_factor_of_their_layers_still_show_a_slower_forward_pass(forward, code):
    history = history_of([Site("scaled layers, slowed link")] * 11, random.Random(1))
    for addition in history.additions[:10]:
        for index, own in addition.details.items():
            layers = own.layers | {"forward": forward * own.layers["forward"]}
            addition.details[index] = structs.replace(own, unscaled_ns=0, layers=layers)
    assert checked(history).exit_code == code


def test_one_disturbed_recording_of_a_compressor_fails_no_night():
    history = history_of([Site("fixed batch", repeats=True)] * 11, random.Random(1))
    times = history.additions[-1].details[0].compressing
    times[min(times)] *= 3
    outcome = checked(history)
    assert outcome.exit_code == 0 and any("its compression time looks" in row.advice for row in outcome.rows)


def write_sides(old, new, edit=lambda result, side: result):
    dice = random.Random(1)
    for side, site in (("base", old), ("new", new)):
        Path(side).mkdir()
        for number in range(5):
            Path(side, str(number)).write_text(json.dumps(edit(document(site, dice), side)))


def test_the_table_and_the_page_show_the_part_and_json_keeps_the_steps(mergewise):
    write_sides(Site("scaled layers, slowed link"), Site("scaled layers, slowed link", compute=1.3))
    table = " ".join(mergewise("compare base new --html page.html").out.split())
    assert "78.00 ms 101.4 ms +30.0 %" in table and "shows its compute before scaling" in table
    assert "+30.0 % in its compute before scaling" in Path("page.html").read_text()
    for case in mergewise("compare base new --format json").cases.values():
        assert [case["base"], case["new"]] == pytest.approx([887e6] * 2, rel=0.02)


def test_a_row_that_is_the_same_as_ddp_does_not_show_the_loss_of_ddp():
    history = history_of([Site("scaled layers, slowed link", noise=0.001)] * 11, random.Random(1))
    newest = history.additions[-1]
    newest.values = {index: 1.4 * value for index, value in newest.values.items()}
    newest.details[0].relative["its prediction"] *= 1.4
    ddp, mine = map(texts.cells, checked(history).rows)
    assert (ddp[0], mine[0]) == ("slower", "same")
    assert list(map(float, mine[2:5])) == pytest.approx([1, 1, 1], abs=0.01)


def test_a_loss_outside_the_four_parts_fails_although_it_is_predicted(mergewise):
    def with_slower_update(result, side):
        for case in result["cases"] if side == "new" else []:
            case |= {"predicted_ns": case["predicted_ns"] + 3e8, "samples_ns": [case["samples_ns"][0] + 3e8]}
        return result

    write_sides(Site("scaled layers, slowed link"), Site("scaled layers, slowed link"), with_slower_update)
    assert mergewise("compare base new").code == 1


def test_a_part_that_looks_far_slower_but_is_too_noisy_to_tell_is_unclear(mergewise):
    noise = iter([0.7, 0.8, 1, 1.2, 1.4] * 2)

    def with_noisy_compute(result, _):
        result["cases"][0]["workload"]["time_scale"] *= next(noise)
        return result

    write_sides(Site("scaled layers, slowed link"), Site("scaled layers, slowed link", compute=1.3), with_noisy_compute)
    done = mergewise("compare base new --format json")
    assert (done.code, set(done.verdicts.values())) == (3, {"unclear"})


def test_layer_times_that_a_release_models_differently_are_no_regression(mergewise):
    def released(result, side):
        result["cases"][0]["workload"]["times"] = "modelled"
        return result | {"environment": {"mergewise": {"version": side}}}

    write_sides(Site("scaled layers"), Site("scaled layers", compute=1.3), released)
    assert set(mergewise("compare base new --format json").verdicts.values()) == {"not comparable"}


def test_two_compressors_that_are_paired_on_purpose_are_judged_by_their_steps(mergewise):
    def renamed(result, side):
        return json.loads(json.dumps(result).replace("topk", "dgc")) if side == "new" else result

    write_sides(Site("fixed batch"), Site("fixed batch", compressor=2), renamed)
    assert mergewise("compare base new --match compressor=topk:dgc").code == 0
