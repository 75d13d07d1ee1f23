# SPDX-License-Identifier: Apache-2.0
"""What tracking reads from the JSON of `mergewise_steps`, in today's form and in that of earlier builds."""

import json
from pathlib import Path

import pytest

NAME = "step/net/mg_wfbp/none/batch:2/ranks:2/manual_time"
FITTED = NAME.replace("/ranks", "/ratio:1/ranks")
pytestmark = pytest.mark.usefixtures("empty_directory")


def write(
    path, name=NAME, label="", plan=None, buckets=2, is_stored=False, hidden=0.8, time=100, costs=None, **context
):
    """Without a plan, the file is that of an earlier build."""
    number = int(Path(path).stem)
    row = {"name": name, "run_type": "iteration", "iterations": 5, "time_unit": "ms", "buckets": buckets}
    row |= {"real_time": time + number / 10, "cpu_time": 0.01, "label": label, "hidden": hidden}
    context |= {"date": f"2026-03-{number + 1:02}T02:00:00+00:00", "host_name": "node", "mergewise_version": "0.1.0"}
    case = {"plan": plan, "fitted": "/ratio:" in name and not is_stored} | ({"link_costs": costs} if costs else {})
    notes = {"mergewise_failed": {}, "mergewise_cases": {name: case}}
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).write_text(json.dumps({"context": context, "benchmarks": [row]} | (notes if plan else {})))


def compared(mergewise, base, new):
    for number in range(3):
        write(f"base/{number}.json", **base)
        write(f"new/{number + 3}.json", **new)
    done = mergewise("compare base new")
    return done.code, " ".join(done.out.split())


def test_the_files_of_an_earlier_build_compare_with_new_ones(mergewise):
    code, text = compared(mergewise, {}, {"plan": "a", "mergewise_method": "9", "mergewise_variables": "none"})
    assert code == 0 and "1 same" in text and "Changed" not in text


@pytest.mark.parametrize(
    ("new", "said"),
    [
        ({"label": "machine_bound"}, "measured the machine"),
        ({"mergewise_variables": "NCCL_ALGO=Tree"}, "NCCL_ALGO=Tree"),
        ({"plan": "b", "buckets": 3}, "3 buckets"),
        ({"time": 130, "hidden": 0.5}, "hidden share: 80 % -> 50 %"),
    ],
)
def test_what_explains_a_time_is_named(mergewise, new, said):
    base = {"plan": "a", "mergewise_variables": "none"}
    assert said in compared(mergewise, base, base | new)[1]


@pytest.mark.parametrize("plan", [None, "a"])
def test_a_row_that_was_fitted_to_a_ratio_is_not_comparable(mergewise, plan):
    side = {"name": FITTED, "plan": plan}
    code, text = compared(mergewise, side, side)
    assert code == 3 and "1 not comparable" in text and "time a stored result.json" in text


NAMED = {
    "name": NAME.replace("/ranks", "/network:ring,1,10/ranks"),
    "mergewise_link": "modeled, by the network in each name, with 1 rank running",
    "mergewise_link_costs": "a",
    "costs": "a",
    "mergewise_method": "14",
}
REAL_GPU = {"mergewise_device": "cuda, H100, NCCL", "mergewise_compute": "real GEMMs in bf16"}


@pytest.mark.parametrize(
    ("base", "new", "verdict"),
    [
        ({"mergewise_link": "emulated, 50 us, 1 Gbit/s"}, {"mergewise_method": "14"}, "not comparable"),
        ({"mergewise_link": "real, within one host"}, {"mergewise_method": "14"}, "slower"),
        (REAL_GPU, {"mergewise_method": "13"}, "not comparable"),
        (REAL_GPU | {"mergewise_device": "cpu, EPYC, Gloo"}, {"mergewise_method": "13"}, "slower"),
        (NAMED, {"label": "uncertain_share link_gbps:1 latency_us:10"}, "slower"),
        (NAMED, {"mergewise_link_costs": "b"}, "slower"),
        (NAMED, {"costs": "b"}, "not comparable"),
        (NAMED, {"mergewise_link": NAMED["mergewise_link"].replace("1 rank", "2 ranks")}, "not comparable"),
        (NAMED, {"label": "machine_bound"}, "not comparable"),
    ],
)
def test_a_longer_step_is_a_loss_only_with_the_same_work_and_network(mergewise, base, new, verdict):
    base = {"plan": "a", "mergewise_method": "12"} | base
    assert f": 1 {verdict}." in compared(mergewise, base, base | new | {"time": 130})[1]


def test_another_priority_is_not_comparable(mergewise):
    code, text = compared(mergewise, {"mergewise_priority": "normal"}, {"mergewise_priority": "own"})
    assert code == 3 and "1 not comparable" in text and "priority: normal -> own" in text


def test_a_priority_that_was_not_recorded_is_not_taken_for_the_default(mergewise):
    for number in range(8):
        priority = {"mergewise_priority": "own"} if number > 5 else {}
        write(f"{number}.json", plan="a", mergewise_compute="real GEMMs in bf16", **priority)
        assert mergewise(f"history add --label n{number} {number}.json").code == 0
        if number == 3:
            assert mergewise("history baseline --latest").code == 0
    done = mergewise("history check")
    assert done.code == 3 and "not comparable" in done.out, done.out


def test_a_row_with_the_ratio_of_a_stored_result_is_compared(mergewise):
    side = {"name": FITTED, "plan": "a", "is_stored": True}
    assert compared(mergewise, side, side)[0] == 0


def add_nights(mergewise, nights, **keys):
    """Each night has a row with a ratio, and two without."""
    for night in nights:
        for index, name in enumerate((FITTED, NAME, NAME.replace("mg_wfbp", "ddp"))):
            write(f"{index}/{night}.json", name=name, plan="a", **keys)
        files = (f"{index}/{night}.json" for index in range(3))
        assert mergewise(f"history add --label n{night}", *files).code == 0


def test_a_history_does_not_pass_while_it_tracks_a_fitted_row(mergewise):
    add_nights(mergewise, range(9))
    mergewise("history baseline --latest")
    done = mergewise("history check --json --html page.html")
    assert done.code == 3 and done.cases[FITTED]["refitted"]
    assert sorted(done.verdicts.values()) == ["not comparable", "same", "same"]
    # Earlier builds stored such a row with a doubt.
    Path("old.json").write_text(mergewise("history export").out.replace('"fitted_step":true', '"distrust":["fitted"]'))
    assert "fitted_step" not in Path("old.json").read_text()
    mergewise("history import old.json --db old.db")
    assert mergewise("history check --json --db old.db").cases == done.cases
    assert mergewise("history remove --case", FITTED).code == mergewise("history check").code == 0


def test_the_fitted_entries_are_no_baseline_for_a_stored_job(mergewise):
    add_nights(mergewise, range(9))
    add_nights(mergewise, range(9, 17), is_stored=True)
    mergewise("history baseline n8")
    assert "earlier entries are not compared" in mergewise("history check --json").cases[FITTED]["advice"]


def test_a_copy_of_the_base_does_not_pass(mergewise):
    for number in range(3):
        for side in ("base", "new"):
            write(f"{side}/{number}.json", plan="a")
    assert mergewise("compare base new --json").verdicts == {NAME: "not comparable"}


def test_last_nights_file_is_no_new_night(mergewise):
    write("out/0.json", plan="a")
    assert mergewise("history add out/0.json --label first").code == 0
    assert "second has no result" in mergewise("history add out/0.json --label second").out
    assert mergewise("history check").code == 3
