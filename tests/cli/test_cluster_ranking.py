# SPDX-License-Identifier: Apache-2.0
"""`simulate CONFIG` with hardware flags ranks the config's strategies on that cluster."""

import json
from statistics import geometric_mean

import pytest
from processes import result_of
from schemas import validator

SLOW = ("--gpu", "a100", "--nodes", 4, "--gpus-per-node", 2, "--network-gbps", 10)
RESNET = ("--model", "resnet50")
ASSUMPTIONS = {"with_slowdown": "predicted_ns", "without_slowdown": "without_slowdown_ns"}


@pytest.fixture
def predict(program, tmp_path):
    """Returns the output, the result and its rankings."""

    def simulated(*flags, config="standard"):
        done = program.run("simulate", config, *flags, "-o", tmp_path)
        assert done.returncode == 0, done.stderr
        result = result_of(tmp_path)
        return " ".join(done.stdout.split()), result, result["verdict"]["clusters"]

    return simulated


def rows_of(ranking):
    return {row["label"]: row for row in ranking["rows"]}


def test_each_model_runs_once_at_its_batch_and_is_scored_under_both_assumptions(predict):
    text, result, (ranking,) = predict(*SLOW, "--strategy", "single")
    validator("result").validate(result)
    ddp, single = result["cases"][::2], result["cases"][1::2]
    assert [case["workload"]["batch"] for case in ddp] == [64] * 4
    for job in (case["workload"] for case in ddp):
        assert not job.get("slowed_link") and not job.get("time_scale") and f"{job['comm_ratio']:.2f}" in text
    for assumption, key in ASSUMPTIONS.items():
        expected = geometric_mean(one[key] / base[key] for one, base in zip(single, ddp, strict=True)) - 1
        assert rows_of(ranking)["single"]["score"][assumption] == pytest.approx(expected)
    slowed_by = [case["predicted_ns"] - case["without_slowdown_ns"] for case in ddp]
    assert min(slowed_by) > -1 and max(slowed_by) > 1e6, "a step that only waits for the link does not change"


def test_ddp_and_its_hook_have_the_steps_that_simulate_gives_without_a_config(program, predict, tmp_path):
    job = (*SLOW, *RESNET, "--batch", 16, "--strategy", "ddp")
    _, result, (ranking,) = predict(*job)
    plain, hooked = program.json("simulate", *job, "--compressor", "none,bf16", "--json", "-o", tmp_path)["cases"]
    assert result["cases"][0]["predicted_ns"] == plain["predicted_ns"]
    hook = ranking["rows"][-1]
    assert (hook["kind"], hook["place"]) == ("lossy", None)
    assert hook["score"]["with_slowdown"] == pytest.approx(hooked["predicted_ns"] / plain["predicted_ns"] - 1)


@pytest.mark.parametrize(
    ("hardware", "strategies", "outcome", "said"),
    [
        (SLOW, "fsdp", "winner", "16-bit weights, which need mixed precision"),
        (SLOW, "fsdp,megatron", "leading_group", "The leading group is"),
        (
            ("--gpu", "a100", "--gpus-per-node", 2, "--batch", 256),
            "optimal,priority",
            "hardly_matters",
            "hardly matters",
        ),
    ],
)
def test_the_conclusion_claims_only_a_clear_lead(predict, hardware, strategies, outcome, said):
    text, _, (ranking,) = predict(*hardware, *RESNET, "--arithmetic", "bf16", "--strategy", strategies)
    first, *others = (row["score"] for row in ranking["rows"] if row["place"])
    lead = min(other[assumption] - first[assumption] for other in others for assumption in ASSUMPTIONS)
    assert (ranking["outcome"], lead >= 0.05) == (outcome, outcome == "winner") and said in text


@pytest.mark.parametrize(("arithmetic", "kind"), [("fp32", "needs_mixed_precision"), ("bf16", "placed")])
def test_half_weights_have_a_place_only_under_mixed_precision(predict, arithmetic, kind):
    _, result, (ranking,) = predict(*SLOW, *RESNET, "--arithmetic", arithmetic, "--strategy", "fsdp,megatron")
    assert [case["gathered_dtype"] for case in result["cases"][1:]] == ["fp32", "bf16"] * 2 + ["bf16"]
    halves = [(row["kind"], bool(row["place"])) for row in ranking["rows"] if row["bytes_per_parameter"] == 6]
    assert halves == [(kind, kind == "placed")] * 2


def test_fixed_ratios_never_slow_the_cluster(predict):
    _, result, rankings = predict(
        "--cluster", "aws_p4d", "--ranks", 16, *RESNET, "--comm-ratio", "1,2", "--strategy", "ddp"
    )
    jobs = [case["workload"] for case in result["cases"]]
    assert [job["comm_ratio"] for job in jobs] == pytest.approx([1, 2], rel=0.01) and len(rankings) == 2
    assert not any(job.get("slowed_link") for job in jobs)


def test_each_compressor_has_its_ranking_and_extensions_are_labeled(predict):
    _, _, (topk, dgc) = predict(*SLOW, *RESNET, "--strategy", "mg_wfbp,mergecomp", config="standard_compressed")
    assert "topk density=0.01" in topk["title"] and "dgc" in dgc["title"]
    assert {"mg_wfbp (extended)", "mergecomp max_groups=64 (extended)", "mergecomp max_groups=2"} < set(rows_of(topk))


def test_a_job_that_exceeds_the_memory_is_named_and_not_scored(predict):
    _, _, (ranking,) = predict(*SLOW, *RESNET, "--batch", "8,8192", "--strategy", "single")
    assert (
        len(ranking["baselines"]) == len(ranking["left_out_jobs"]) == 1
        and "at batch 8192 it needs" in ranking["notes"][0]
    )


def test_the_page_and_a_later_table_show_the_stored_ranking(program, predict, tmp_path):
    _, _, (ranking,) = predict(*SLOW, *RESNET, "--strategy", "single,priority")
    table = program.run("report", tmp_path, "--format", "table").stdout
    assert program.run("report", tmp_path).returncode == 0
    page = (tmp_path / "report.html").read_text()
    for shown in (table, page):
        assert ranking["title"] in shown and "ddp with the bf16 hook" in shown
        assert all(f"{100 * score:.1f}" in shown for score in rows_of(ranking)["single"]["score"].values())


def test_the_bound_is_left_out_where_it_bounds_no_row(program, tmp_path):
    config = tmp_path / "half.yaml"
    half = {"megatron": {"distributed_optimizer": True, "param_dtype": "bf16"}}
    for strategies, is_shown in (([half], False), (["ddp", half], True)):
        config.write_text(
            json.dumps(
                {
                    "name": "half",
                    "workloads": [{"model": "resnet18", "comm_ratio": [1, 2]}],
                    "strategies": strategies,
                    "ranks": [2],
                    "link": {"a_us": 50, "gbps": 4},
                }
            )
        )
        done = program.run("simulate", config, "-o", tmp_path / "out")
        assert done.returncode == 0, done.stderr
        assert ("Bound:" in done.stdout) == ("bound of fp32 all-reduces" in done.stdout) == is_shown
