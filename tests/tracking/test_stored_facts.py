# SPDX-License-Identifier: Apache-2.0
"""Tracking and the page of several results name every stored fact that differs, and know the labels of `run`."""

import copy
import json
import subprocess
import sys
from pathlib import Path

import pytest
from mergewise_report import cli, results, side_by_side
from mergewise_report.older_builds.facts import facts_of
from mergewise_report.secret_variables import without_secrets
from needs import BUILD

# These name the run or choose its cases, so a difference shows as a case that is new or missing.
IRRELEVANT = {
    "config.compressors",
    "config.grad_dtype",
    "config.name",
    "config.ranks",
    "config.strategies",
    "config.workloads",
}
# A run on CPUs lacks these.
OF_GPUS = {
    "nccl_network": "IB",
    "variables": {"NCCL_ALGO": "Ring"},
    "interfaces": {"NCCL_SOCKET_IFNAME": "ib0"},
    "config.nccl": {"max_ctas": 4},
    **{f"version.{name}": "1" for name in ("nccl", "cublas", "cudnn", "driver")},
}


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    directory = tmp_path_factory.mktemp("run")
    (directory / "net.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "net",
                "ranks": 2,
                "forward_ns": 1e6,
                "tensors": [{"name": "t", "bytes": 400, "backward_ns": 1e5}],
                "all_reduce": {"model": "linear", "a_ns": 1e5, "b_ns_per_byte": 1},
            }
        )
    )
    (directory / "plan.json").write_text('{"groups": [1]}')
    (directory / "rule.py").write_text("print(dict(groups=[1]))")
    (directory / "c.yaml").write_text(
        json.dumps(
            {
                "name": "c",
                "workloads": [{"profile": "net.json"}],
                "ranks": [2],
                "iterations": {"block": 2, "max": 2},
                "link": {"a_us": 50, "gbps": 1},
                "strategies": [
                    "ddp",
                    {"ddp": {"cap_bytes": "1MiB"}},
                    {"ddp": {"cap_bytes": "10MiB"}},
                    {"ddp": {"caps": "0.3"}},
                    {"plan": {"file": "plan.json"}},
                ],
            }
        )
    )
    subprocess.run(
        [
            BUILD / "bin/mergewise",
            "run",
            "c.yaml",
            "--strategy-command",
            f"mine={sys.executable} rule.py",
            "--no-report",
            "-o",
            ".",
        ],
        cwd=directory,
        check=True,
        capture_output=True,
    )
    result = json.loads((directory / "result.json").read_text())
    result["facts"] |= OF_GPUS
    return result


def edits(facts):
    """Yields a copy of the facts for each innermost value, which is replaced there."""
    for name, value in facts.items():
        others = edits(value) if isinstance(value, dict) else [["EDITED"] if isinstance(value, list) else "EDITED"]
        yield from (facts | {name: other} for other in others)


def listed_by(command, mergewise, old, new):
    Path("a.json").write_text(json.dumps(old))
    Path("b.json").write_text(json.dumps(new | {"run_id": "other"}))
    if command == "report":
        return side_by_side._columns([results.load(Path("a.json")), results.load(Path("b.json"))])
    if command == "compare":
        return json.loads(mergewise("compare a.json b.json --format json").out)["changed"]
    Path("mergewise-history.db").unlink(missing_ok=True)
    for label in "ab":
        mergewise(f"history add {label}.json --label {label}")
    return json.loads(mergewise("history check --format json").out)["changed"]


@pytest.mark.parametrize("command", ["compare", pytest.param("history", marks=pytest.mark.slow), "report"])
def test_each_fact_is_named_unless_it_is_irrelevant(mergewise, stored, command):
    unnamed = {
        name
        for name, value in stored["facts"].items()
        for edit in edits({name: value})
        if "EDITED" not in str(listed_by(command, mergewise, stored, stored | {"facts": stored["facts"] | edit}))
    }
    assert unnamed == IRRELEVANT


@pytest.mark.parametrize("command", ["compare", "history"])
def test_a_slower_link_is_named_but_not_a_little_memory_or_what_an_older_result_lacks(mergewise, stored, command):
    old, new = copy.deepcopy(stored), copy.deepcopy(stored)
    old["facts"] |= {"machine.link_gbps": [200], "machine.memory_bytes": [540_000_000_000]}
    new["facts"] |= {"machine.link_gbps": [25, 200], "machine.memory_bytes": [540_000_004_096]}
    del old["facts"]["ranks_per_host"]
    assert listed_by(command, mergewise, old, new) == ["the run's machine.link_gbps: 200 -> 200 and 25"]


@pytest.mark.parametrize("command", ["compare", "history", "report"])
def test_a_secret_in_an_older_result_is_not_listed(mergewise, stored, command):
    old = copy.deepcopy(stored)
    variables = {"FI_API_KEY": "hush", "NCCL_IB_PKEY": "0x7fff"}
    old["environment"]["settings"] |= variables
    old["facts"]["variables"] |= variables
    listed = str(listed_by(command, mergewise, old, stored))
    assert "0x7fff" in listed and "hush" not in listed
    if command == "history":
        assert b"hush" not in Path("mergewise-history.db").read_bytes()
    if command == "report":
        assert cli.main(["html", "a.json", "-o", "a.html"]) == 0
        assert "0x7fff" in Path("a.html").read_text() and "hush" not in Path("a.html").read_text()


def test_a_secret_is_dropped_from_the_variables_of_steps():
    listed = {"some": "FI_API_KEY=a b FI_PROVIDER=efa FI_TOKEN=c", "only": "FI_API_KEY=a", "cap": "max_token=1"}
    assert without_secrets(listed) == {"some": "FI_PROVIDER=efa", "only": "none", "cap": "max_token=1"}


def test_a_changed_model_is_not_blamed_on_the_software(mergewise):
    runs = Path(__file__).parents[1] / "golden/toy_runs"
    (case,) = json.loads(mergewise("compare", runs / "base", runs / "new", "--json").out)["cases"]
    assert list(case["cause"]["changed"]) == ["layer times", "model"]
    assert "software and hosts" in case["cause"]["unchanged"]


def test_stored_facts_get_the_variables_that_their_release_left_out():
    steering = {"NCCL_TOPO_FILE": "a.xml", "NCCL_GRAPH_FILE": "b.xml", "CUDA_MPS_ACTIVE_THREAD_PERCENTAGE": "50"}
    environment = {"settings": steering | {"NCCL_DEBUG_FILE": "log", "CUDA_MPS_PIPE_DIRECTORY": "pipes"}}
    assert facts_of({"facts": {"variables": {}}, "environment": environment}) == {"variables": steering}


@pytest.mark.parametrize(("cap", "option"), [("1", "cap_bytes=1048576"), ("0.3", "caps=0.2999992370605469")])
def test_a_cap_is_known_by_the_name_that_run_prints_and_its_series_keeps_its_name(mergewise, stored, cap, option):
    Path("a.json").write_text(json.dumps(stored))
    for flag in ("", "--exact"):
        verdicts = mergewise(f"compare a.json a.json --match bucket_cap_mb={cap}:10 --format json {flag}").verdicts
        assert f"ddp bucket_cap_mb={cap} -> 10 on net, batch 1, 2 ranks" in verdicts
        assert "missing" not in verdicts.values()
    mergewise("history add a.json --label a")
    label, names = f"ddp bucket_cap_mb={cap}", [f"ddp {option} on net, batch 1, 2 ranks"]
    assert list(mergewise("history show --format json", label).cases) == names
    assert json.loads(mergewise("history baseline a --format json --case", label).out)["cases"] == names
