# SPDX-License-Identifier: Apache-2.0
"""A job that each run fits to its ratio is judged by the calibrated all-reduce."""

import json
import random
from pathlib import Path

import pytest
from mergewise_track.history import store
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
    case["workload"] |= {"batch": 8, "bytes": BYTES, "forward_ns": all_reduce_ns, "backward_ns": all_reduce_ns,
                         "requested_comm_ratio": 1, "time_scale": None if waits else 2, "slowed_link": waits}
    case |= {"ranks": RANKS, "plan": {"groups": [1], "group_bytes": [BYTES], "hash": "", "collective": "all_reduce"},
             "samples_ns": [3 * all_reduce_ns * step_factor * random.Random(f"step {file}").gauss(1, 0.005)]}
    document |= {"profiles": {"net": {"all_reduce": {"b_ns_per_byte": all_reduce_ns / BYTES}}},
                 "calibrations": [] if repeats else [{"profile": "net"}],
                 "setup": {"repeats": "2026-01-01"} if repeats else {}}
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
