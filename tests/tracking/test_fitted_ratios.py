# SPDX-License-Identifier: Apache-2.0
"""A job that each run fits to its ratio is judged twice: by its relative steps, and by its link."""

import json
import random
from pathlib import Path

import pytest
from mergewise_track.details import Details
from mergewise_track.fitted_jobs import with_worse_plan
from mergewise_track.history import store
from mergewise_track.verdicts import Row
from msgspec import structs
from samples import result

BYTES, RANKS = 1 << 24, 2


def run(file, ns_per_byte, fit="scaled", repeats=False, step_factor=1):
    """Writes a result whose step is three times its all-reduce, which has 3 % of seeded noise."""
    ns_per_byte *= 1 if repeats else random.Random(str(file)).gauss(1, 0.03)
    waits = {"factor": 4 / ns_per_byte, "latency_ns": 0, "ns_per_byte": 4 - ns_per_byte} if fit == "slowed" else None
    all_reduce_ns = BYTES * (4 if waits else ns_per_byte)
    document = json.loads(result({"ddp": 1}, profile="net"))
    (case,) = document["cases"]
    case["workload"] |= {
        "batch": 8,
        "bytes": BYTES,
        "forward_ns": all_reduce_ns,
        "backward_ns": all_reduce_ns,
        "requested_comm_ratio": 1,
        "time_scale": None if waits else ns_per_byte,
        "slowed_link": waits,
    }
    case |= {
        "ranks": RANKS,
        "plan": {"groups": [1], "group_bytes": [BYTES], "hash": "", "collective": "all_reduce"},
        "samples_ns": [3 * all_reduce_ns * step_factor * random.Random(f"step {file}").gauss(1, 0.005)],
    }
    document |= {
        "profiles": {"net": {"all_reduce": {"b_ns_per_byte": all_reduce_ns / BYTES}}},
        "calibrations": [] if repeats else [{"profile": "net"}],
        "setup": {"repeats": "2026-01-01"} if repeats else {},
    }
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_text(json.dumps(document))
    return file


def nights(mergewise, numbers, *arguments, **options):
    """Returns the exit code of each night's check, and the last night's case."""
    codes = []
    for number in numbers:
        assert mergewise(f"history add --label n{number}", run(f"n{number}.json", *arguments, **options)).code == 0
        codes.append((done := mergewise("history check --format json")).code)
    return codes, *done.cases.values()


@pytest.mark.parametrize("fit", ["scaled", "slowed"])
def test_only_a_slower_link_fails_and_it_fails_until_the_baseline_moves(mergewise, fit):
    nights(mergewise, range(8), 1, fit)
    mergewise("history baseline --latest")
    assert nights(mergewise, range(8, 14), 1, fit)[0] == [0] * 6
    codes, case = nights(mergewise, range(14, 24), 2, fit)
    assert codes == [1] * 10 and case["link"]["ratio"] == pytest.approx(2, rel=0.05)
    assert case["base"] == json.loads(Path("n7.json").read_text())["cases"][0]["samples_ns"][0]
    assert "This accepts 1 change" in mergewise("history baseline --latest").out
    assert mergewise("history check --html page.html").code == 0


def test_the_entries_of_earlier_releases_have_their_link_in_their_costs(mergewise):
    nights(mergewise, range(8), 1)
    history = store.read(Path("mergewise-history.db"))
    for addition in history.additions:
        addition.details = {index: structs.replace(own, link_ns=0) for index, own in addition.details.items()}
    Path("mergewise-history.db").unlink()
    with store.changing(Path("mergewise-history.db")) as db:
        store.merge(db, history)
    mergewise("history baseline --latest")
    assert nights(mergewise, [8], 1)[0] + nights(mergewise, [9], 2)[0] == [0, 1]


def test_repetitions_are_judged_by_their_steps_and_another_fit_needs_a_new_baseline(mergewise):
    nights(mergewise, range(8), 1, repeats=True)
    mergewise("history baseline --latest")
    assert nights(mergewise, [8], 1, repeats=True)[0] == [0]
    assert nights(mergewise, [9], 1, repeats=True, step_factor=2)[0] == [1]
    codes, case = nights(mergewise, range(10, 20), 2, repeats=True)
    assert codes == [3] * 10 and case["new"] / case["base"] == pytest.approx(2, rel=0.05)
    mergewise("history baseline --latest")
    assert mergewise("history check").code == 0


@pytest.mark.parametrize("fit", ["scaled", "slowed"])
@pytest.mark.parametrize(("ns_per_byte", "step_factor", "code"), [(1, 1, 0), (2, 1, 1), (1, 2, 3)])
def test_compare_judges_the_link_if_that_explains_the_step(mergewise, fit, ns_per_byte, step_factor, code):
    for number in range(5):
        run(f"base/{number}.json", 1, fit)
        run(f"new/{number}.json", ns_per_byte, fit, step_factor=step_factor)
    assert mergewise("compare base new --html page.html").code == code


def job(file, steps, link=1, excess=1, fit=None, plain=False, noise=0.003):
    """Writes a result on a link that is slowed about 30 times. `steps` has each strategy's predicted step.

    `link` multiplies the network's time, and `excess` every measured step. With a `fit`, it repeats a run of that link.
    """
    dice = random.Random(str(file))
    calibrated = 1e6 * (fit or link * dice.gauss(1, 0.02))
    waited = 30e6 - calibrated
    document = json.loads(result(steps, profile="net", ranks=RANKS))
    for case in document["cases"]:
        step = 1e8 * steps[case["strategy"]]
        case["workload"] |= {
            "bytes": BYTES,
            "requested_comm_ratio": 1,
            "time_scale": 2,
            "forward_ns": 1e7,
            "slowed_link": {"factor": 30, "latency_ns": 0, "ns_per_byte": waited / BYTES},
        }
        case |= {
            "plan": {"groups": [int(step)], "group_bytes": [BYTES], "hash": "", "collective": "all_reduce"},
            "predicted_ns": step,
            "samples_ns": [step * excess * dice.gauss(1, noise)],
            "collectives_ns": waited + 1e6 * link * dice.gauss(1, 0.03),
            "slowed_by_ns": waited,
        }
    document["cases"] = document["cases"] + json.loads(result({"plain": dice.gauss(1, 0.003)}))["cases"] * plain
    document |= {
        "profiles": {"net": {"all_reduce": {"b_ns_per_byte": 30e6 / BYTES}}},
        "setup": {"repeats": "2026-01-01"} if fit else {},
    }
    Path(file).parent.mkdir(exist_ok=True)
    Path(file).write_text(json.dumps(document))
    return file


def night(mergewise, number, steps, **options):
    """Returns the exit code, and the verdicts by the cases' names up to their model."""
    assert mergewise(f"history add --label n{number}", job(f"n{number}.json", steps, **options)).code == 0
    if number == 7:
        mergewise("history baseline --latest")
    done = mergewise("history check --format json")
    return done.code, {name.partition(" on ")[0]: verdict for name, verdict in done.verdicts.items()}


USUAL = {"ddp": 1, "mine": 0.8}
SAME = dict.fromkeys(USUAL, "same")
CHANGES = [
    (USUAL, {}, 0, SAME),
    (USUAL | {"mine": 0.88}, {}, 1, SAME | {"mine": "slower"}),
    (USUAL, {"excess": 1.1}, 1, SAME | {"ddp": "slower"}),
    (USUAL, {"link": 2}, 1, dict.fromkeys(USUAL, "slower")),
]


@pytest.mark.parametrize(("steps", "options", "code", "verdicts"), CHANGES)
def test_a_slower_rule_ddp_or_link_fails_the_first_night(mergewise, steps, options, code, verdicts):
    assert [night(mergewise, number, USUAL)[0] for number in range(10)] == [3] * 7 + [0] * 3
    for number in (10, 11):
        assert night(mergewise, number, steps, **options) == (code, verdicts)
    assert mergewise("history check --html page.html").code == code
    mergewise("history baseline --latest")
    assert night(mergewise, 12, steps, **options)[0] == 0


@pytest.mark.parametrize(("steps", "options", "code", "verdicts"), CHANGES)
def test_so_it_fails_a_comparison(mergewise, steps, options, code, verdicts):
    for number in range(4):
        job(f"base/{number}.json", USUAL)
        job(f"new/{number}.json", steps, **options)
    done = mergewise("compare base new --format json")
    assert (done.code, {name.split()[0]: verdict for name, verdict in done.verdicts.items()}) == (code, verdicts)
    assert [row["relative"]["name"] for _, row in sorted(done.cases.items())] == [
        "step against its prediction",
        "step against ddp",
    ]


@pytest.mark.parametrize("fit", [None, 1], ids=["own fits", "repetitions"])
def test_on_a_noisy_machine_one_night_shows_a_worse_plan_but_not_yet_a_slow_step(mergewise, fit):
    for number in range(9):
        night(mergewise, number, USUAL, noise=0.02, fit=fit)
    assert "slower" not in night(mergewise, 9, USUAL, excess=1.1, noise=0, fit=fit)[1].values()
    mergewise("history remove n9")
    assert night(mergewise, 10, USUAL | {"mine": 0.88}, noise=0, fit=fit)[1]["mine"] == "slower"


@pytest.mark.parametrize(("predicted", "fails"), [(0.97, True), (0.93, False)])
def test_one_night_with_a_poor_calibration_does_not_hide_a_worse_plan(predicted, fails):
    usual = [Details(plans={"old": 1}, relative={"ddp": 0.84}, predicted={"ddp": own}) for own in (0.89, 0.9, 0.94)]
    newest = Details(plans={"new": 1}, relative={"ddp": 0.93}, predicted={"ddp": predicted})
    assert with_worse_plan(Row("mine", "same", "", False, "ns"), usual, newest, 0.05).fails == fails


def test_a_job_without_ddp_is_judged_against_its_prediction(mergewise):
    for number in range(9):
        night(mergewise, number, {"mine": 0.8})
    assert night(mergewise, 9, {"mine": 0.8}, excess=1.1) == (1, {"mine": "slower"})


@pytest.mark.parametrize("fit", [1, 1.01], ids=["the same fit", "another fit"])
def test_the_waits_of_a_repetition_do_not_hide_half_the_bandwidth(mergewise, fit):
    for number in range(8):
        night(mergewise, number, USUAL, fit=1)
    assert night(mergewise, 8, USUAL, fit=fit) == (0, SAME)
    assert night(mergewise, 9, USUAL, fit=fit, link=2) == (
        1,
        SAME | {f"collectives of {name}": "slower" for name in USUAL},
    )
    (shown,) = json.loads(mergewise("history show --format json", "collectives of mine").out)["cases"]
    assert shown["entries"][-1]["value"] == pytest.approx(2e6, rel=0.1)


@pytest.mark.parametrize("before", [{}, {"ddp": 1}], ids=["job", "strategy"])
def test_a_new_job_or_strategy_is_unclear_until_it_has_enough_nights(mergewise, before):
    for number in range(8):
        night(mergewise, number, before, plain=True)
    checks = [night(mergewise, number, USUAL, plain=True) for number in range(8, 17)]
    assert [(code, verdicts["mine"]) for code, verdicts in checks] == [(0, "unclear")] * 7 + [(0, "same")] * 2
    assert night(mergewise, 17, USUAL | {"mine": 0.88}, plain=True)[1]["mine"] == "slower"
