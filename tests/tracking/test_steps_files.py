# SPDX-License-Identifier: Apache-2.0
"""What tracking reads from the JSON of `mergewise_steps`, in today's form and in that of earlier builds."""

import json
from pathlib import Path

import pytest

NAME = "step/net/mg_wfbp/none/batch:2/ranks:2/manual_time"
pytestmark = pytest.mark.usefixtures("empty_directory")


def write(path, name=NAME, label="", plan=None, buckets=2, **context):
    """Without a plan, the file is that of an earlier build."""
    number = int(Path(path).stem)
    row = {"name": name, "run_type": "iteration", "iterations": 5, "time_unit": "ms", "buckets": buckets}
    row |= {"real_time": 100 + number / 10, "cpu_time": 0.01, "label": label}
    context |= {"date": f"2026-03-{number + 1:02}T02:00:00+00:00", "host_name": "node", "mergewise_version": "0.1.0"}
    notes = {"mergewise_failed": {}, "mergewise_cases": {name: {"plan": plan, "fitted": "/ratio:" in name}}}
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
    ],
)
def test_what_explains_a_time_is_named(mergewise, new, said):
    base = {"plan": "a", "mergewise_variables": "none"}
    assert said in compared(mergewise, base, base | new)[1]


@pytest.mark.parametrize("plan", [None, "a"])
def test_a_row_with_a_ratio_does_not_pass_silently(mergewise, plan):
    side = {"name": NAME.replace("/ranks", "/ratio:1/ranks"), "plan": plan}
    assert "hides losses" in compared(mergewise, side, side)[1]


def test_last_nights_file_is_no_new_night(mergewise):
    write("out/0.json", plan="a")
    assert mergewise("history add out/0.json --label first").code == 0
    assert "second has no result" in mergewise("history add out/0.json --label second").out
    assert mergewise("history check").code == 3
