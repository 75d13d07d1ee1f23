# SPDX-License-Identifier: Apache-2.0
"""The strategies of other people enter at their best, and each plan says what it needs."""

import json
from pathlib import Path

import pytest
from processes import result_of

JOB = ("--model", "resnet50", "--batch", 64, "--gpu", "v100", "--nodes", 2, "--network-gbps", 4)
TUNED = [
    {"megatron": {"distributed_optimizer": True, "bucket_size": "tuned"}},
    {"dear": {"cap_bytes": "Tuned"}},
    {"horovod": {"cycle_ns": "tuned"}},
]


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def words(text):
    return " ".join(text.split())


def simulated(program, **keys):
    Path("s.yaml").write_text(json.dumps({"name": "s", "clusters": ["ethernet_10g"], "ranks": [2], **keys}))
    return program.json("simulate", "s.yaml", "--json")


def test_a_tuned_case_records_its_value_and_keeps_its_name_over_jobs(program):
    result = simulated(
        program,
        workloads=[{"model": model, "batch": 64} for model in ("resnet50", "densenet121")],
        strategies=["ddp", *TUNED, {"dear": {"cap_bytes": "25MiB"}}],
    )
    dear = [case for case in result["cases"] if case["options"].get("cap_bytes") == "tuned"]
    assert len({case["tuned"]["cap_bytes"] for case in dear}) == 2
    rows = {row["label"]: row for row in result["verdict"]["scores"][0]["rows"]}
    assert {label: row["needs"] for label, row in rows.items()} == {
        "ddp": "ddp",
        "megatron": "other_runtime",
        "horovod": "other_runtime",
        "dear cap_bytes=tuned": "no_clipping",
        "dear cap_bytes=25MiB": "no_clipping",
    }
    assert rows["dear cap_bytes=tuned"]["change"]["value"] < rows["dear cap_bytes=25MiB"]["change"]["value"]


def test_a_run_shows_the_values_and_a_repetition_keeps_them(program, make_config):
    done = program.run("run", make_config(strategies=TUNED, iterations={"block": 1, "max": 2}), "-v")
    tuned = [case["tuned"] for case in result_of(Path("out/small"))["cases"]]
    for values in tuned:
        ((name, value),) = values.items()
        assert f"tuned {name}={value}" in words(done.stdout), done.stdout
    assert [case["tuned"] for case in program.json("run", "out/small", "--json")["cases"]] == tuned


@pytest.mark.parametrize("model", ["gpt2", "bert_base", "resnet50"])
def test_the_export_for_megatron_finds_the_tuned_size(program, model):
    job = (
        "plan",
        "--model",
        model,
        "--batch",
        8,
        "--cluster",
        "ethernet_10g",
        "--ranks",
        8,
        "--option",
        "distributed_optimizer=true",
    )
    plan = program.json(*job, "--strategy", "megatron", "--option", "bucket_size=tuned", "--json")
    assert program.json(*job, "--export", "megatron")["iteration_ns"] == pytest.approx(plan["iteration_ns"])
    assert (
        program.json(*job, "--export", "megatron", "--option", "bucket_size=tuned")["given"].items()
        >= plan["tuned"].items()
    )


def test_horovod_follows_its_rule_for_nccl_on_described_gpus_only(program, make_config):
    def rule(*command):
        found = program.json(*command, "--json")
        return found.get("cases", [found])[0]["options"]["completion"]

    assert rule("plan", *JOB, "--strategy", "horovod") == rule("simulate", *JOB, "--strategy", "horovod") == "async"
    assert rule("plan", *JOB, "--strategy", "horovod", "--option", "completion=sync") == "sync"
    program.run("plan", *JOB, "--strategy-command", "save=cat >profile.json")
    assert rule("plan", "--profile", "profile.json", "--strategy", "horovod") == "sync"
    assert rule("run", make_config(strategies=["horovod"], iterations={"block": 1, "max": 1})) == "sync"


def test_tracking_does_not_compare_the_two_rules_of_horovod(program, make_config):
    assert program.run("run", make_config(strategies=["horovod"], iterations={"block": 1, "max": 6})).returncode == 0
    result = result_of(Path("out/small"))
    result["cases"][0]["options"]["completion"] = "async"
    result["cases"][0]["samples_ns"] = [2 * sample for sample in result["cases"][0]["samples_ns"]]
    Path("other.json").write_text(json.dumps(result | {"run_id": "other"}))
    for flags in ((), ("--exact",)):
        done = program.run("compare", "out/small/result.json", "other.json", *flags)
        assert done.returncode != 1 and "not comparable" in done.stdout, done.stdout + done.stderr
    assert "its rule for CPUs" in words(program.run("compare", "out/small/result.json", "other.json").stdout)


@pytest.mark.slow
def test_robust_plans_where_the_optimum_is_out_of_reach_and_says_so(program):
    program.run("plan", "--model", "densenet121", *JOB[2:], "--strategy-command", "save=cat >full.json")
    full = json.loads(Path("full.json").read_text())
    link = {"model": "linear", "a_ns": 5e5, "b_ns_per_byte": 2}
    sorting = {"model": "measured", "points": [[4 << k, 0.2188 * k * (1 << k)] for k in range(25)]}
    Path("p.json").write_text(
        json.dumps(
            {key: full[key] for key in ("schema", "name", "forward_ns", "tensors")}
            | {
                "ranks": 2,
                "all_reduce": link,
                "all_gather": link,
                "compressors": {"topk": {"compress": sorting, "decompress": link | {"a_ns": 0, "b_ns_per_byte": 0}}},
            }
        )
    )
    Path("s.yaml").write_text(
        json.dumps(
            {
                "name": "s",
                "workloads": [{"profile": "p.json", "comm_ratio": 1}],
                "strategies": ["tuned", "robust"],
                "compressors": ["topk"],
            }
        )
    )
    done = program.run("simulate", "s.yaml", "-o", "out")
    tuned, robust = result_of(Path("out"))["cases"]
    assert "search_limit" in robust["flags"] and robust["predicted_ns"] <= 1.01 * tuned["predicted_ns"]
    assert "The search for the optimum reached its limit (robust)" in words(done.stdout)
