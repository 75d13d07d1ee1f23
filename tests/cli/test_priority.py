# SPDX-License-Identifier: Apache-2.0
"""Plans that send their buckets in a fixed order, and the bound of all schedules."""

import json
from itertools import permutations
from pathlib import Path

import pytest
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

FEW = {"block": 1, "max": 2}
JOB = ("--model", "resnet50", "--batch", 32, "--cluster", "ethernet_10g", "--ranks", 16)
MODELS = ("resnet50", "inception_v3", "densenet121", "bert_base")


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def printing(name, **plan):
    return "--strategy-command", f"{name}=echo '{json.dumps(plan)}'"


@pytest.mark.sanitized
@pytest.mark.parametrize("buffers", ["slice", "copy"])
def test_every_order_is_sent_as_given_and_its_layers_wait(program, make_config, buffers):
    orders = list(permutations(range(3)))
    for index, order in enumerate(orders):
        Path(f"{index}.json").write_text(json.dumps({"groups": [1, 2, 3], "order": order}))
    config = make_config(
        strategies=[{"plan": f"{index}.json"} for index in range(5)],
        iterations=FEW,
        buffers=buffers,
        link={"a_us": 2000, "gbps": 10},
    )
    done = program.run("run", config, *printing("mine", groups=[1, 2, 3], order=orders[5]), "-v")
    assert done.returncode == 0 and "Bound: " in done.stdout and "Not for DDP" in done.stdout, done.stderr
    for result in (result_of(Path("out/small")), program.json("run", "out/small", "--json")):
        for order, case in zip(orders, result["cases"], strict=True):
            assert case["verified"] and case["updates_by_bucket"] and not case["within_optimal"]
            assert tuple(send["begin"] for send in case["plan"]["sends"]) == order
            assert (case["plan"]["groups"], case["plan"]["group_bytes"]) == ([1, 2, 3], [4000, 400, 40000])
            assert case["bound_ns"] <= case["predicted_ns"] and case["diagnosis"]["causes_ns"]["next_forward"] > 0
            spans = {(span["activity"], span["group"]): span for span in case["spans"]}
            for bucket in range(3):
                assert spans["backward", bucket]["end_ns"] <= spans["transfer", bucket]["begin_ns"]
                assert spans["transfer", bucket]["end_ns"] <= spans["forward", bucket]["begin_ns"]
    assert "next forward pass" in " ".join(program.run("diagnose", "out/small/result.json").stdout.split())


def test_a_saved_plan_is_read_back_and_no_framework_gets_it(program):
    plan = program.json("plan", *JOB, "--strategy", "priority", "--json", "-o", "plan.json")
    assert plan["bound_ns"] < plan["iteration_ns"] < 0.95 * plan["optimal_iteration_ns"]
    for flags in (
        ("--strategy", "plan", "--option", "file=plan.json"),
        ("--strategy-command", "mine=cat plan.json"),
        ("--strategy", "priority"),
    ):
        again = program.json("plan", *JOB, *flags, "--json")
        assert (again["sends"], again["iteration_ns"]) == (plan["sends"], plan["iteration_ns"])
        for refused in (("--export", "ddp"), ("--export", "horovod"), ("--compressor", "int8")):
            assert program.run("plan", *JOB, *flags, *refused).returncode == 2, refused


@pytest.mark.parametrize(
    ("keys", "why"),
    [
        ({"order": [0, 0]}, "bucket 0 is sent twice"),
        ({"order": [1]}, "bucket 0 is never sent"),
        ({"order": [2, 1]}, "buckets 0 to 1 once"),
        ({"Order": [1, 0]}, "expected 'order'"),
        ({"sends": [{"begin": 0, "end": 161, "collective": "all_reduce", "release": "before_forward"}]}, "of `groups`"),
    ],
)
def test_a_wrong_order_is_refused_with_its_place(program, keys, why):
    Path("plan.json").write_text(json.dumps({"groups": [80, 161], **keys}))
    done = program.run("plan", *JOB, "--strategy", "plan", "--option", "file=plan.json")
    assert done.returncode == 2 and "plan.json:1:" in done.stderr and why in done.stderr, done.stderr


def test_a_command_of_that_name_replaces_the_strategy(program, make_config):
    for command, ends in (
        (("simulate", *JOB), [161]),
        (("run", make_config(strategies=["ddp", "priority"], iterations=FEW)), [3]),
    ):
        cases = program.json(*command, *printing("priority", groups=ends), "--json")["cases"]
        (own,) = (case for case in cases if case["strategy"] == "priority")
        assert own["plan"]["groups"] == ends and "updates_by_bucket" not in own


def test_an_order_is_skipped_only_with_a_compressor_of_two_rounds(program, make_config):
    config = make_config(strategies=["ddp", "priority"], compressors=["fp16", "topk", "int8"], iterations=FEW)
    cases = program.json("run", config, *printing("mine", groups=[1, 3], order=[1, 0]), "--json")["cases"]
    assert [case["status"] for case in cases] == ["ok"] * 7 + ["skipped"] * 2
    assert [send["collective"] for send in cases[5]["plan"]["sends"]] == ["all_gather"] * 2
    assert cases[5]["needs"] == "no_clipping" and cases[5]["bound_ns"] <= cases[5]["predicted_ns"]
    again = program.json("run", "out/small", "--json")["cases"]
    assert [case["plan"] for case in again] == [case["plan"] for case in cases]


def test_a_compressed_plan_is_near_its_bound_and_is_read_back(program):
    job = (
        "plan",
        "--model",
        "resnet50",
        "--batch",
        64,
        "--gpu",
        "v100",
        "--nodes",
        2,
        "--gpus-per-node",
        1,
        "--network-gbps",
        0.1,
        "--compressor",
        "topk,density=0.01",
    )
    plan = program.json(*job, "--strategy", "priority", "--json", "-o", "plan.json")
    assert plan["bound_ns"] < plan["iteration_ns"] < min(1.03 * plan["bound_ns"], 0.9 * plan["optimal_iteration_ns"])
    again = program.json(*job, "--strategy", "plan", "--option", "file=plan.json", "--json")
    assert (again["sends"], again["iteration_ns"]) == (plan["sends"], plan["iteration_ns"])
    assert program.run(*job, "--strategy", "priority", "--export", "ddp").returncode == 2
    for command in ("plan", "simulate"):
        text = " ".join(program.run(command, *job[1:], "--strategy", "priority").stdout.split())
        assert "No runtime of ours follows" in text and "Bound: no schedule with topk" in text, text


def test_the_advice_never_names_it(program):
    result = program.json("simulate", *JOB, "--network-gbps", "10,400", "--json")
    assert [case["within_optimal"] for case in result["cases"] if case["strategy"] == "priority"] == [False, True]
    assert result["advice"]["settings"] and "priority" not in json.dumps(result["advice"])


def test_the_bound_leaves_no_false_headroom(program):
    plan = program.json(
        "plan",
        "--model",
        "resnet50",
        "--batch",
        64,
        "--cluster",
        "ethernet_25g",
        "--ranks",
        16,
        "--strategy",
        "optimal",
        "--json",
    )
    assert 0.97 * plan["iteration_ns"] <= plan["bound_ns"] <= plan["iteration_ns"]


@pytest.mark.parametrize("model", MODELS)
def test_it_is_predicted_near_the_bound(program, model):
    program.run("plan", *JOB[2:], "--model", model, "--strategy-command", "save=cat >full.json")
    full = json.loads(Path("full.json").read_text())
    Path("bare.json").write_text(
        json.dumps(
            {key: full[key] for key in ("schema", "name", "forward_ns", "tensors")}
            | {"ranks": 2, "all_reduce": {"model": "linear", "a_ns": 2e5, "b_ns_per_byte": 8}}
        )
    )
    Path("job.yaml").write_text(
        json.dumps(
            {
                "name": "job",
                "strategies": ["priority"],
                "workloads": [{"profile": "bare.json", "comm_ratio": [0.5, 0.75, 1, 1.25, 1.5, 2, 2.5, 3]}],
            }
        )
    )
    cases = program.json("simulate", "job.yaml", "--json")["cases"]
    gaps = [case["predicted_ns"] / case["bound_ns"] - 1 for case in cases]
    print(model, [(round(100 * gap, 2), len(case["plan"]["groups"])) for gap, case in zip(gaps, cases, strict=True)])
    assert len(gaps) == 8 and 0 <= min(gaps) <= max(gaps) <= 0.025


def test_real_gemms_follow_an_order(program, make_config):
    model = ROOT / "configs/models/tiny.yaml"
    count = len(program.json("plan", "--model", model, *JOB[4:], "--json")["tensors"])
    config = make_config(
        workloads=[{"file": str(model)}], compute={"mode": "gemm"}, strategies=["ddp"], iterations=FEW, accumulation=2
    )
    cases = program.json("run", config, *printing("mine", groups=[1, 2, count], order=[1, 2, 0]), "--json")["cases"]
    assert cases[1]["verified"] and cases[1]["updates_by_bucket"]
