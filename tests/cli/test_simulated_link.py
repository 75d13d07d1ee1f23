# SPDX-License-Identifier: Apache-2.0
"""Without a cluster, `simulate` predicts the replay on a config's own emulated link."""

import json
import re
from pathlib import Path

import pytest
from processes import ROOT

LINK = {"a_us": 2000, "gbps": 0.1}


@pytest.fixture(autouse=True)
def _in_a_directory_of_its_own(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def predictions(result):
    return {(case["strategy"], case["compressor"], case["ranks"]): case["predicted_ns"] for case in result["cases"]}


def test_the_costs_are_those_of_a_ring_on_the_link(program, make_config):
    config = make_config(tensors=[(1_000_000, 3.0)], strategies=["single"], link=LINK, ranks=[1, 2, 4])
    assert predictions(program.json("simulate", config, "--json")) == pytest.approx(
        {("single", "none", 1): 4e6, ("single", "none", 2): 4e6 + 2e6 + 80e6, ("single", "none", 4): 4e6 + 2e6 + 120e6}
    )
    one_gpu = make_config(tensors=[(1_000_000, 3.0)], strategies=["single"], link=LINK | {"ranks": 4}, ranks=[1])
    assert predictions(program.json("simulate", one_gpu, "--json")) == pytest.approx({("single", "none", 4): 126e6})


def test_a_profile_keeps_its_own_costs_as_in_a_run(program, make_config):
    profile = {"profile": str(ROOT / "configs/profiles/resnet50_10g.json")}
    alone = program.json("simulate", make_config(workloads=[profile], link=LINK), "--json")
    both = [profile, {"file": "small.model.yaml"}]
    mixed = program.json("simulate", make_config(workloads=both, link=LINK), "--json")
    assert [case["predicted_ns"] for case in mixed["cases"][:5]] == [case["predicted_ns"] for case in alone["cases"]]
    assert [case["cluster"] for case in mixed["cases"]] == [None] * 5 + ["emulated link"] * 5


@pytest.mark.parametrize("name", ["standard", "standard_compressed"])
def test_a_standard_config_has_the_jobs_of_its_run_and_is_stored_whole(program, name):
    result = program.json("simulate", name, "--model", "resnet18", "--json")
    groups = program.json("run", name, "--model", "resnet18", "--dry-run", "--json")["groups"]
    assert sorted(
        (case["workload"]["requested_comm_ratio"], case["compressor"], case["strategy"], case["ranks"])
        for case in result["cases"]
        if case["status"] == "ok"
    ) == sorted(
        (group["requested_comm_ratio"], group["compressor"], strategy, group["ranks"])
        for group in groups
        for strategy in group["strategies"]
    )
    for case in result["cases"]:
        assert case["workload"]["comm_ratio"] == pytest.approx(case["workload"]["requested_comm_ratio"])
        # Only the costs of DGC are in the config.
        assert ("compression_modelled" in case["flags"]) == case["compressor"].startswith("topk")
    Path("stored.yaml").write_text(json.dumps(result["config"]))
    again = program.json("simulate", "stored.yaml", "--json")
    assert [case["predicted_ns"] for case in again["cases"]] == [case["predicted_ns"] for case in result["cases"]]


def test_the_split_plan_of_the_manual_is_ranked_with_the_others(program):
    page = (ROOT / "docs/reference/formats.md").read_text()
    (plan,) = re.findall(r"# Splitting a bucket\n.*?```json\n(.*?)```", page, re.DOTALL)
    Path("plan.json").write_text(plan)
    done = program.run("simulate", "standard", "--model", "resnet50", "--strategy-command", "mine=cat plan.json")
    assert done.returncode == 0 and "link" not in done.stderr, done.stderr
    assert re.search(r"(?m)^mine +[-+]\d.* not for DDP$", done.stdout.partition("the score is")[2])


def test_a_model_that_no_gpu_could_train_is_scored_as_its_replay_would_be(program):
    result = program.json("simulate", "standard", "--model", "resnet18", "--batch", 8192, "--json")
    assert result["verdict"]["scores"] and not any("exceeds_memory" in case["flags"] for case in result["cases"])
