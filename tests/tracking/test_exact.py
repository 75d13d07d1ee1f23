# SPDX-License-Identifier: Apache-2.0
"""Tests `compare --exact` on files that the `mergewise` binary writes."""

import json
import subprocess
from pathlib import Path

import pytest
from samples import result

PLAN = "plan --profile p.json --strategy ddp --out"


def make(command, out, cap=800, forward_ns=1000, size=400, workload="{profile: p.json}"):
    model = {
        "name": "net",
        "forward_ns": forward_ns,
        "tensors": [{"name": name, "bytes": size, "backward_ns": 100} for name in "abcde"],
    }
    Path("m.json").write_text(json.dumps(model | {"schema": "mergewise/model/1"}))
    Path("p.json").write_text(
        json.dumps(
            model
            | {
                "schema": "mergewise/profile/1",
                "ranks": 2,
                "options": {"first_cap_bytes": cap},
                "all_reduce": {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1},
            }
        )
    )
    Path("c.yaml").write_text(f"{{name: c, workloads: [{workload}], strategies: [ddp]}}")
    subprocess.run(["mergewise", *command.split(), out], check=True)


@pytest.mark.parametrize("command", [PLAN, "simulate c --out"])
@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"cap": 1600}, "the boundary after `b` moved by 2 tensors"),
        ({"cap": 9999}, "messages went from 2 to 1"),
        ({"forward_ns": 1001}, "ns (+1)"),
        ({"size": 404}, "808 bytes instead of 800"),
    ],
)
def test_a_difference_is_said_in_words(mergewise, command, change, said):
    make(command, "a")
    make(command, "b", **change)
    assert mergewise("compare --exact a a --save small").code == 0
    for base in ("a", "small"):
        done = mergewise(f"compare --exact {base} b --html p.html")
        assert done.code == 1 and said in done.out and "ddp on net" in done.out


@pytest.mark.parametrize(
    ("change", "code", "said"),
    [({}, 0, "1 same"), ({"forward_ns": 2000}, 3, "costs differ"), ({"workload": "{file: m.json}"}, 3, "pin them")],
)
def test_runs_are_compared_only_with_the_same_pinned_costs(mergewise, change, code, said):
    make("run c --ranks 2 --out", "a")
    make("run c --ranks 2 --out", "b", **change)
    done = mergewise("compare --exact a b")
    assert done.code == code and said in done.out


def test_a_simulation_is_no_measurement(mergewise):
    make("simulate c --out", "a")
    assert "--exact" in mergewise("compare a a").err


def test_save_renews_its_own_base_but_replaces_no_other_input(mergewise):
    make(PLAN, "a")
    make(PLAN, "b", cap=1600)
    assert [mergewise(f"compare --exact small {new} --save small").code for new in "abb"] == [3, 1, 0]
    assert [mergewise(f"compare --exact {words}").code for words in ("a b --save a", "small b --save b")] == [2, 2]


def modeled(file, method, predicted_ns, profile=None, **keys):
    document = json.loads(result({"fsdp": 1}, profile="net", predicted_ns=predicted_ns, **keys))
    Path(file).write_text(
        json.dumps(document | {"method": method, "simulated": True, "profiles": {"net": profile or {}}})
    )


def verdicts_against_file_and_saved(mergewise):
    mergewise("compare --exact small a --save small")
    return [own for base in ("a", "small") for own in mergewise(f"compare --exact {base} b --json").verdicts.values()]


def with_waits(latency_ns, ns_per_byte):
    link = {"factor": 2, "latency_ns": latency_ns, "ns_per_byte": ns_per_byte}
    return {"strategy": "ddp", "workload": {"name": "net", "requested_comm_ratio": 1, "slowed_link": link}}


@pytest.mark.parametrize(
    ("method", "job", "verdict"),
    [
        (11, {}, "not comparable"),
        (11, {"options": {"reshard_after_forward": "false", "unit": "tensor"}}, "not comparable"),
        (11, {"options": {"prefetch": "all"}}, "differs"),
        (11, {"profile": {"param_dtype": "bf16"}}, "differs"),
        (11, {"profile": {"segments": [{}]}}, "differs"),
        (11, {"profile": {"tensors": [{"name": "w", "unused": True}]}}, "differs"),
        (11, {"cluster": "ethernet_10g"}, "differs"),
        (11, {"strategy": "ddp"}, "differs"),
        (12, with_waits(4e5, 0), "not comparable"),
        (12, with_waits(4e5, 1), "differs"),
    ],
    ids=str,
)
def test_a_method_excuses_only_the_predictions_that_it_changed(mergewise, method, job, verdict):
    modeled("a", method - 1, 1000, **job)
    modeled("b", method, 1200, **job)
    assert verdicts_against_file_and_saved(mergewise) == [verdict] * 2


def test_an_edit_after_a_release_is_not_excused_by_it(mergewise):
    modeled("a", 11, 1000)
    modeled("b", 11, 1200, profile={"param_dtype": "bf16"})
    assert verdicts_against_file_and_saved(mergewise) == ["differs"] * 2


def test_a_plan_file_with_the_simple_schedule_is_not_comparable(mergewise):
    plan = {"schema": "mergewise/plan/1", "strategy": "fsdp", "groups": [1], "sharded": True, "iteration_ns": 1000}
    Path("a").write_text(json.dumps(plan))
    Path("b").write_text(json.dumps(plan | {"sharding": {"shard_ranks": 2}, "iteration_ns": 900}))
    assert verdicts_against_file_and_saved(mergewise) == ["not comparable"] * 2
