# SPDX-License-Identifier: Apache-2.0
"""Tests that a slower case comes with its cause, and that a run's distrust reaches the first line and the JSON."""

import json
import math
from pathlib import Path

import jsonschema
import numpy as np
import pytest
from mergewise_report.result_types import Plan
from mergewise_track import causes
from mergewise_track.details import Details
from mergewise_track.readers.files import read_side
from mergewise_track.readers.mergewise_details import Compressor, Cost, Profile, costs_of
from samples import ROOT, google, name, result, results, side

pytestmark = pytest.mark.gated

ASPECTS = ["plan", "layer times", "calibrated costs", "software and hosts"]


def recorded(noise=1, forward=10, exposed=5, latency=1, groups=(1, 4), hosts=("n1", "n2"), calibrated=True):
    """A result whose iteration is its forward pass, 10 ms of backward pass, and `exposed` ms of communication."""
    document = json.loads(
        result(
            {"ddp": noise * (forward + 10 + exposed)},
            {"host": {"name": "n1"}},
            hosts=hosts,
            profile="p",
            workload={"name": "net", "batch": 8, "bytes": 1 << 22, "forward_ns": forward * 1e6, "backward_ns": 1e7},
            plan={"groups": groups, "collective": "all_reduce"},
            compute_alone_ns=(forward + 10) * 1e6,
        )
    )
    return json.dumps(
        document
        | {
            "calibrations": [{"profile": "p"}] * calibrated,
            "profiles": {"p": {"all_reduce": {"model": "linear", "a_ns": noise * latency * 1e6, "b_ns_per_byte": 0.5}}},
        }
    )


@pytest.mark.parametrize(("own", "named"), [("reduce", {"all_to_all", "reduce", "all_gather"}), ("rounds", {"rounds"})])
def test_the_costs_of_int8_are_those_of_both_rounds(own, named):
    cost = Cost(a_ns=1)
    compressors = {"int8": Compressor(**{own: cost})}
    profile = Profile(all_reduce=cost, all_gather=cost, all_to_all=cost, compressors=compressors)
    costs = costs_of(profile, Plan((1,), (), "", ("all_to_all",)), "int8", 1)
    assert set(costs) == {f"{name} latency" for name in named}


def judged(mergewise, how, old, new):
    """Runs `compare`, `ab` or `history check` on files that `old` and `new` make. Returns the command's words."""
    side("a", old, 12)
    side("b", new, 12)
    if how == "history":
        for night, file in enumerate([f"a/{run}" for run in range(8)] + ["b/0", "b/1"]):
            mergewise(f"history add {file} --label n{night}")
        mergewise("history baseline n0")
        return ["history check"]
    command = "cat {0}/$(cat {0}.count 2>/dev/null | wc -l); echo >> {0}.count"
    return (
        ["compare a b"]
        if how == "compare"
        else ["ab --resume", "--base", command.format("a"), "--new", command.format("b")]
    )


@pytest.mark.parametrize("how", ["compare", "ab", "history"])
@pytest.mark.parametrize(
    ("keys", "aspect", "said", "compute_ms"),
    [
        ({"forward": 20}, "layer times", "forward 10.00 ms -> 20.00 ms", 10),
        ({"exposed": 15, "groups": (4,)}, "plan", "2 buckets -> 1 bucket", 0),
        ({"exposed": 15, "groups": (2, 4)}, "plan", "2 buckets -> 2 buckets with other boundaries", 0),
        ({"exposed": 15, "latency": 6}, "calibrated costs", "all_reduce latency 1.00", 0),
        ({"exposed": 15, "hosts": ("n1", "n7")}, "software and hosts", "hosts: n1 n2 -> n1 n7", 0),
    ],
)
def test_a_planted_cause_is_named_and_no_other(mergewise, how, keys, aspect, said, compute_ms):
    words = judged(mergewise, how, recorded, lambda noise: recorded(noise, **keys))
    case = mergewise(*words, "--format", "json").cases[name("ddp")]
    cause = case["cause"]
    assert list(cause["changed"]) == [aspect] and cause["unchanged"] == [name for name in ASPECTS if name != aspect]
    assert cause["compute_ns"] == compute_ms * 1e6
    assert cause["compute_ns"] + cause["exposed_ns"] == pytest.approx(case["new"] - case["base"])
    done = mergewise(*words, "--html", "p.html", "--junit", "j.xml", "--markdown", "m.md")
    assert done.code == 1 and f"Changed {aspect}: {said}" in done.out
    assert all(f"Changed {aspect}: " in Path(file).read_text() for file in ("p.html", "j.xml", "m.md"))


def test_a_changed_plan_is_named_although_the_time_is_the_same(mergewise):
    done = mergewise(*judged(mergewise, "compare", recorded, lambda noise: recorded(noise, groups=(4,))))
    assert done.code == 0 and f"Changed: plan of {name('ddp')}: 2 buckets -> 1 bucket" in done.out


def test_pinned_costs_are_not_called_measured(mergewise):
    words = judged(
        mergewise,
        "compare",
        lambda noise: recorded(noise, calibrated=False),
        lambda noise: recorded(noise, exposed=15, calibrated=False),
    )
    assert "pinned costs (which were not measured)" in mergewise(*words, "--format", "json").out


@pytest.mark.parametrize(
    ("how", "old", "new"),
    [
        ("compare", google, lambda noise: google(2 * noise)),
        (
            "history",
            lambda noise: result({"ddp": 25 * noise}, {"host": {"name": "n1"}}),
            lambda noise: recorded(noise, forward=20),
        ),
    ],
)
def test_other_formats_and_older_entries_say_not_recorded(mergewise, how, old, new):
    out = mergewise(*judged(mergewise, how, old, new)).out
    assert "not recorded: plan, layer times, calibrated costs" in out and "Compute" not in out and "hosts:" not in out


def test_details_survive_renaming_removing_and_merging(mergewise):
    Path("other").write_text(google())
    mergewise("history add other --label n0")
    words = judged(mergewise, "history", recorded, lambda noise: recorded(noise, forward=20))
    for command in ("rename net model", "remove --case copy", "export -o e.json", "import e.json --db copy.db"):
        assert mergewise(f"history {command}").code == 0
    assert "Compute +10.00 ms" in mergewise(*words, "--db", "copy.db").out


def test_a_real_result_has_all_details():
    found = read_side(ROOT / "tests/golden/old_results/d3b4bf1/result.json")[1].details
    assert [plan[:8] for plan in found.plans] == ["1 bucket"] and found.compute_ns == pytest.approx(252935509, 1e-5)
    assert found.costs["all_reduce latency"] == 11451000 and not found.pinned and found.margin


def test_cost_models_give_the_times_of_the_manual():
    measured = Cost(points=[(10, 5), (20, 4), (30, 15)])
    assert [measured.time_of(size) for size in (1, 20, 25, 40)] == [5, 5, 10, 25]
    assert Cost(variants={"isolated": measured, "back_to_back": Cost(lines=[Cost(9, 0), Cost(1, 1)])}).time_of(2) == 3


@pytest.mark.parametrize("how", ["compare", "ab", "history"])
def test_the_schema_describes_every_key(mergewise, how):
    words = judged(mergewise, how, recorded, lambda noise: recorded(noise, forward=20))
    document = json.loads(mergewise(*words, "--format", "json").out)
    schema = json.loads((ROOT / "docs/schema/comparison.schema.json").read_text())
    jsonschema.validate(document, schema)
    assert set(document) == set(schema["properties"])
    assert set(document["cases"][0]) == set(schema["properties"]["cases"]["items"]["properties"])


def share_named(factor, runs=5, tries=500):
    """Two costs vary by 10 % between runs, and the first changes by `factor`."""
    logs = np.random.default_rng(1).normal(10, 0.1, (tries, 2, runs, 2))
    logs[:, 1, :, 0] += math.log(factor)
    return np.mean(
        [
            bool(
                causes.cause_of(
                    *([Details(costs={"a": a, "b": b}) for a, b in side] for side in sides), 0, None
                ).changed
            )
            for sides in np.exp(logs).tolist()
        ]
    )


def test_noise_is_rarely_named_as_a_cause():
    assert share_named(1) <= 0.02 and share_named(1.5) >= 0.95


@pytest.mark.parametrize("how", ["compare", "ab", "history"])
@pytest.mark.parametrize(
    ("keys", "flags"),
    [
        ({"flags": ["machine_bound", "oversubscribed"]}, ["machine_bound"]),
        ({"flags": ["one_host"]}, []),
        ({"flags": ["unstable"], "trust": {"level": "trusted", "causes": []}}, []),
        ({"trust": {"level": "distrusted", "causes": ["later\nflag"]}}, ["later\nflag"]),
    ],
)
def test_distrust_changes_the_first_line_and_the_json_but_not_the_exit_code(mergewise, how, keys, flags):
    words = judged(mergewise, how, lambda noise: result({"ddp": noise}), lambda noise: result({"ddp": noise}, **keys))
    done = mergewise(*words)
    assert done.code == 0 and done.out.splitlines()[-1].endswith("on the new side).") == bool(flags)
    assert ("Do not trust these times" in done.out.splitlines()[-1]) == bool(flags)
    assert json.loads(mergewise(*words, "--format", "json").out)["trust"]["causes"] == flags


def test_one_distrusted_run_marks_its_entry_also_as_a_baseline(mergewise):
    results("a", {"ddp": 1})
    Path("a/3").write_text(result({"ddp": 1.003}, flags=["few_samples"]))
    assert "Do not trust these times: 1 case got fewer" in mergewise("history add a --label a").out.splitlines()[0]
    assert json.loads(mergewise("history add a --label a --format json").out)["trust"]["level"] == "distrusted"
    assert "trust" not in mergewise("history add a/0 --label b").out
    assert "on the base side" in mergewise("history check").out.splitlines()[-1]
    assert "distrusted (few_samples)" in mergewise("history show ddp").out
