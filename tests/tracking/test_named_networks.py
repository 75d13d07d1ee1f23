# SPDX-License-Identifier: Apache-2.0
"""Tests the names and machines of cases for whose ranks fewer processes stood, and the runs that fell behind."""

import json
import subprocess
from pathlib import Path

import pytest
from samples import result, side

NAME = "ddp on net, batch 8, ring at 1 Gbit/s, latency 10 us (modeled), 8 ranks"
RING = {"schema": "mergewise/cluster/1", "name": "ring", "description": "A ring", "source": "made up"}


def held(step, a_ns=1e5, is_bound=False, **keys):
    case = {"cluster": "ring", "gbps": 1, "latency_us": 10, "ranks": 8, "running_ranks": 1, "profile": "p"}
    case |= {"flags": ["link_emulated", *["machine_bound"] * is_bound], "link": {"a_us": 140, "gbps": 1, "ranks": 8}}
    document = json.loads(result({"ddp": step}, **case | keys))
    return json.dumps(document | {"method": 14, "profiles": {"p": {"all_reduce": {"a_ns": a_ns}}}})


def checks(mergewise, old, new, count=4):
    """Returns the outputs of `compare` and `history check`."""
    side("a", old, 9)
    side("b", new, count)
    for file in sorted(Path().glob("[ab]/*")):
        assert mergewise("history add", file, "--label", file.parent.name + file.name).code == 0
    mergewise("history baseline a8")
    return [mergewise("compare a b --json"), mergewise("history check --json --html page.html")]


def run(directory, rates, latencies):
    Path(directory).mkdir()
    tensors = [{"name": "weight", "shape": [128, 128], "backward_ms": 2}]
    link = {"clusters": ["./ring.yaml"], "bandwidths_gbps": rates, "network_latency_us": latencies}
    config = {"name": "mine", "workloads": [{"file": "model.yaml"}], "strategies": ["single"], "ranks": [1, 8]}
    files = {
        "model": {"schema": "mergewise/model/1", "name": "net", "forward_ms": 2, "tensors": tensors},
        "ring": RING | {"algorithm": "ring", "network": {"alpha_us": 1, "gbps": 1}},
        "config": config | {"link": link, "iterations": {"block": 2, "max": 10}},
    }
    for stem, content in files.items():
        Path(directory, f"{stem}.yaml").write_text(json.dumps(content))
    subprocess.run(["mergewise", "run", "config.yaml", "-o", "out"], cwd=directory, check=True, timeout=120)
    return f"{directory}/out"


def test_a_network_keeps_its_series_in_another_config_and_directory(mergewise):
    first, second = run("first", [0.1], [10, 100]), run("second", [0.2, 0.1], [100, 10])
    for label, out in enumerate((first, second)):
        assert mergewise(f"history add {out} --label n{label}").code == 0
    export = json.loads(mergewise("history export").out)
    before, after = (set(addition["values"]) for addition in export["additions"])
    assert (len(before), len(after)) == (3, 5) and before < after
    done = mergewise(f"compare {first} {second} --json")
    assert not [change for change in json.loads(done.out)["changed"] if "link" in change]
    assert "single on net, batch 1, ring at 0.1 Gbit/s, latency 100 us (modeled), 8 ranks" in done.cases


@pytest.mark.parametrize(
    ("keys", "verdict", "said"),
    [
        ({}, "slower", ""),
        ({"a_ns": 1e5 + 1e-9}, "slower", ""),
        ({"a_ns": 1.01e5}, "not comparable", "network_costs: "),
        ({"running_ranks": 2}, "not comparable", "running_ranks: 1 -> 2"),
    ],
)
def test_the_processes_and_the_costs_belong_to_the_machine(mergewise, keys, verdict, said):
    for done in checks(mergewise, held, lambda noise: held(1.3 * noise, **keys)):
        ((name, case),) = done.cases.items()
        assert name.startswith(NAME) and case["verdict"] == verdict and said in case["advice"]


def test_a_failed_case_keeps_its_name(mergewise):
    failed = {"status": "failed", "reason": "wrong sum", "flags": [], "link": None}
    for done in checks(mergewise, held, lambda noise: held(noise, **failed), 1):
        assert done.code == 1 and done.verdicts == {NAME: "missing"}


@pytest.mark.parametrize("bound_side", ["base", "new"])
def test_a_machine_that_fell_behind_gives_no_loss_and_no_gain(mergewise, bound_side):
    def bound(noise):
        return held(1.3 * noise, is_bound=True)

    compared, checked = checks(mergewise, *((bound, held) if bound_side == "base" else (held, bound)))
    assert compared.verdicts == {NAME: "not comparable"} and "machine_bound" in compared.cases[NAME]["advice"]
    assert checked.verdicts == {NAME: "unclear" if bound_side == "base" else "not comparable"}
    assert compared.code == checked.code == 3


@pytest.mark.parametrize(
    ("was_bound", "factor", "code"), [(False, 1.3, 3), (False, 1.08, 3), (False, 1.02, 0), (True, 1.3, 0)]
)
def test_a_newly_bound_case_that_looks_slower_does_not_pass_among_equal_ones(mergewise, was_bound, factor, code):
    def with_others(noise, step, is_bound):
        document = json.loads(held(step * noise, is_bound=is_bound))
        document["cases"] += [json.loads(held(noise, ranks=ranks))["cases"][0] for ranks in (2, 4)]
        return json.dumps(document)

    old, new = (lambda noise: with_others(noise, 1, was_bound)), (lambda noise: with_others(noise, factor, True))
    for done in checks(mergewise, old, new):
        assert done.code == code and ("Newly slower than the named network" in done.out) == (code == 3)


@pytest.mark.parametrize(("factor", "verdict"), [(1, "same"), (1.3, "slower")])
def test_the_runs_that_kept_up_are_still_judged(mergewise, factor, verdict):
    def new(noise):
        return held(2 * noise, is_bound=True) if noise > 1 else held(factor * noise)

    for done in checks(mergewise, held, new, 10):
        assert done.verdicts == {NAME: verdict}
    assert mergewise("history add b --label all --db pooled.db").code == 0
    (addition,) = json.loads(mergewise("history export --db pooled.db").out)["additions"]
    assert (
        addition["values"]["0"] == pytest.approx(0.995e6 * factor) and "machine_bound" not in addition["details"]["0"]
    )


def test_one_gpu_keeps_the_name_and_the_machine_of_its_one_rank(mergewise):
    keys = {"link": {"a_us": 50, "gbps": 100, "ranks": 8}, "plan": {"groups": [2]}, "collectives_ns": 1e5}
    gpu = {"gpu": {"name": "H100"}}
    for done in checks(
        mergewise,
        lambda noise: result({"ddp": noise}, gpu, ranks=1, **keys),
        lambda noise: result({"ddp": noise}, gpu, ranks=8, running_ranks=1, **keys),
    ):
        assert done.verdicts == {"ddp on net, batch 8, 1 rank": "same"}
    export = json.loads(mergewise("history export").out)
    machine = {"gpu": "H100", "network": "emulated 50 us 100 Gbit/s for 8", "priority": "normal", "ranks": "1"}
    assert [dict(series["machine"]) for series in export["series"]] == [machine]
    assert all(key.endswith(", 1 ranks") for key in export["additions"][-1]["details"]["0"]["collectives"])
