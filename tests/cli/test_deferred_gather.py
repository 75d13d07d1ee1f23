# SPDX-License-Identifier: Apache-2.0
"""Plans that gather some buckets after the global norm, in the next forward pass."""

import json
from itertools import chain, combinations
from pathlib import Path
from statistics import geometric_mean

import pytest
from plans_with_norm import plan_with_norm
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

FEW = {"block": 1, "max": 2}
JOB = ("--model", "resnet50", "--batch", 64, "--gpu", "v100", "--nodes", 2, "--network-gbps", 4)


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def printing(plan, name="mine"):
    return "--strategy-command", f"{name}=echo '{json.dumps(plan)}'"


@pytest.mark.sanitized
@pytest.mark.parametrize("buffers", ["slice", "copy"])
def test_every_choice_of_buckets_is_sent_as_given_and_no_layer_precedes_the_norm(program, make_config, buffers):
    choices = list(chain.from_iterable(combinations(range(3), count) for count in (1, 2, 3)))
    plans = [plan_with_norm([1, 2, 3], deferred) for deferred in choices]
    for index, plan in enumerate(plans):
        Path(f"{index}.json").write_text(json.dumps(plan))
    config = make_config(
        strategies=[{"plan": f"{index}.json"} for index in range(6)],
        iterations=FEW,
        buffers=buffers,
        link={"a_us": 2000, "gbps": 10},
    )
    done = program.run("run", config, *printing(plans[6]), "-v")
    assert done.returncode == 0 and "which can clip by the global norm" in " ".join(done.stdout.split()), done.stderr
    for result in (result_of(Path("out/small")), program.json("run", "out/small", "--json")):
        for plan, case in zip(plans, result["cases"], strict=True):
            assert case["verified"] and case["needs"] == "other_runtime" and "updates_by_bucket" not in case
            assert (case["plan"]["groups"], case["plan"]["sends"]) == ([1, 2, 3], plan["sends"])
            for key in ("spans", "predicted_spans"):
                sent = {span["group"]: span for span in case[key] if span["activity"] == "transfer"}
                assert list(sent) == list(range(len(plan["sends"])))
                for span in case[key]:
                    if span["activity"] in ("forward", "unpack"):
                        assert max(sent[3]["end_ns"], sent[span["group"]]["end_ns"]) <= span["begin_ns"]
    assert "next forward pass" in " ".join(program.run("diagnose", "out/small/result.json").stdout.split())


def test_a_saved_plan_is_read_back_and_no_framework_gets_it(program):
    plan = program.json("plan", *JOB, "--strategy", "deferred_gather", "--json", "-o", "plan.json")
    assert plan["needs"] == "other_runtime" and plan["iteration_ns"] < 0.95 * plan["optimal_iteration_ns"]
    for flags in (
        ("--strategy", "plan", "--option", "file=plan.json"),
        ("--strategy-command", "mine=cat plan.json"),
        ("--strategy", "deferred_gather"),
    ):
        again = program.json("plan", *JOB, *flags, "--json")
        assert (again["sends"], again["iteration_ns"]) == (plan["sends"], plan["iteration_ns"])
        for refused in (("--export", "ddp"), ("--export", "horovod"), ("--compressor", "fp16")):
            assert program.run("plan", *JOB, *flags, *refused).returncode == 2, refused
    table = program.run("plan", *JOB, "--strategy", "deferred_gather", "--explain").stdout
    assert "the norm" in table and "rules out clipping" not in " ".join(table.split())


@pytest.mark.parametrize(
    ("edit", "why"),
    [
        (lambda sends: sends[:-1], "there are 4 sends, expected 5"),
        (lambda sends: [*sends[:3], sends[4], sends[3]], "expected the all_gather of tensors [80, 161)"),
        (lambda sends: [sends[2], *sends[:2], *sends[3:]], "expected the reduce_scatter of tensors [0, 80)"),
        (lambda sends: [send | {"collective": "all_reduce"} for send in sends[:3]], "a norm but no reduce_scatter"),
    ],
)
def test_an_edited_plan_is_refused_with_its_place(program, edit, why):
    plan = plan_with_norm([80, 161], [0, 1])
    Path("plan.json").write_text(json.dumps(plan | {"sends": edit(plan["sends"])}))
    done = program.run("plan", *JOB, "--strategy", "plan", "--option", "file=plan.json")
    assert done.returncode == 2 and "plan.json:1:" in done.stderr and why in done.stderr, done.stderr


def test_a_command_of_that_name_replaces_the_strategy(program, make_config):
    for command, ends in (
        (("simulate", *JOB), [161]),
        (("run", make_config(strategies=["ddp", "deferred_gather"], iterations=FEW)), [3]),
    ):
        cases = program.json(*command, *printing({"groups": ends}, "deferred_gather"), "--json")["cases"]
        (own,) = (case for case in cases if case["strategy"] == "deferred_gather")
        assert own["plan"]["groups"] == ends and "needs" not in own


def test_a_command_with_a_norm_is_skipped_only_with_a_compressor(program, make_config):
    config = make_config(strategies=["ddp"], compressors=["none", "fp16"], iterations=FEW)
    cases = program.json("run", config, *printing(plan_with_norm([1, 3], [0])), "--json")["cases"]
    assert [case["status"] for case in cases] == ["ok", "ok", "ok", "skipped"]
    assert "uncompressed" in cases[3]["reason"]


def test_the_advice_names_it_only_where_it_defers(program):
    result = program.json("simulate", *JOB[:-1], "4,400", "--json")
    own = [case for case in result["cases"] if case["strategy"] == "deferred_gather"]
    assert [case["within_optimal"] for case in own] == [False, True]
    assert ["deferred_gather" in json.dumps(setting) for setting in result["advice"]["settings"]] == [True, False]


def test_real_gemms_follow_it(program, make_config):
    model = ROOT / "configs/models/tiny.yaml"
    count = len(program.json("plan", "--model", model, *JOB[4:], "--json")["tensors"])
    Path("plan.json").write_text(json.dumps(plan_with_norm([1, 2, count], [0, 1])))
    config = make_config(
        workloads=[{"file": str(model)}],
        compute={"mode": "gemm"},
        strategies=[{"plan": "plan.json"}],
        iterations=FEW,
        accumulation=2,
    )
    assert program.json("run", config, "--json")["cases"][0]["verified"]


@pytest.mark.slow
def test_it_is_predicted_near_priority(program):
    workloads = []
    for model in ("resnet50", "inception_v3", "densenet121", "bert_base"):
        program.run("plan", *JOB[2:], "--model", model, "--strategy-command", "save=cat >full.json")
        full = json.loads(Path("full.json").read_text())
        costs = {
            name: {"model": "linear", "a_ns": 5e5, "b_ns_per_byte": per_byte}
            for name, per_byte in (("all_reduce", 2), ("reduce_scatter", 1), ("all_gather", 2))
        }
        Path(f"{model}.json").write_text(
            json.dumps({key: full[key] for key in ("schema", "name", "forward_ns", "tensors")} | costs | {"ranks": 2})
        )
        workloads.append({"profile": f"{model}.json", "comm_ratio": [0.5, 0.75, 1, 1.25, 1.5, 2, 2.5, 3]})
    Path("job.yaml").write_text(
        json.dumps({"name": "job", "strategies": ["priority", "deferred_gather"], "workloads": workloads})
    )
    steps = [case["predicted_ns"] for case in program.json("simulate", "job.yaml", "--json")["cases"]]
    ratios = [gathers / ordered for ordered, gathers in zip(steps[::2], steps[1::2], strict=True)]
    print(f"mean {geometric_mean(ratios):.4f}, from {min(ratios):.4f} to {max(ratios):.4f}")
    assert len(ratios) == 32 and geometric_mean(ratios) <= 1.015
