# SPDX-License-Identifier: Apache-2.0
"""Runs real layers on several ranks against the real NCCL, on the contended clock of tests/emulation/hollow.

All times here are modeled. They test the benchmark's logic, and predict no GPU.
"""

import json
from statistics import fmean

import pytest
import yaml
from hollow import OTHER_NCCL, clock_variables
from needs import BUILD
from processes import ROOT

ONE_JOB = ("--model", "resnet50", "--comm-ratio", 2)
SIZES = [megabytes * 10**6 for megabytes in (2, 4, 8, 16, 32, 64)]
SWEEPS = {
    "horovod": ("cycle_ns", [size // 2 for size in SIZES]),
    "dear": ("cap_bytes", SIZES),
    "megatron": ("bucket_size", [size // 4 for size in SIZES]),
    "fsdp": ("unit_bytes", SIZES),
}


@pytest.fixture
def run(version, machine):
    """Returns the output and the result of a shipped config, or of the repetition of a result."""
    assert (BUILD / "hollow/libnvidia-ml.so.1").exists(), "run ci/build.sh release emulated"

    def on_gpus(gpus, model, config, *arguments, **variables):
        variables |= clock_variables(BUILD, machine.directory, gpus, model) | OTHER_NCCL
        output = machine.call(
            BUILD / "bin/mergewise",
            "run",
            config,
            "--device",
            "cuda",
            "--out",
            ".",
            *arguments,
            timeout=1500,
            **variables,
        )
        result = machine.result()
        assert result["complete"] and "the times are virtual" in output
        assert {(case["status"], case["running_ranks"]) for case in result["cases"]} == {("ok", gpus)}
        return output, result

    return on_gpus


@pytest.fixture
def repeat(run, machine):
    """Measures a result's plans again. A new calibration would break the ties between plans differently."""

    def on_two_gpus(model, planned, block=1, **variables):
        config = planned["config"] | {"iterations": planned["config"]["iterations"] | {"block": block}}
        (machine.directory / "planned.json").write_text(json.dumps(planned | {"config": config}))
        _, result = run(2, model, "planned.json", **variables)
        assert {size for case in result["cases"] for size in case["rounds"]} == {block}
        return result

    return on_two_gpus


def steps(result):
    """Means, since Megatron's steps take one of two times 2 % apart, between which their median jumps."""
    rows = zip(result["verdict"]["rows"], result["cases"], strict=True)
    return {row["label"]: fmean(case["samples_ns"]) for row, case in rows}


def changes(result):
    times = steps(result)
    return {strategy: time / times["ddp"] - 1 for strategy, time in times.items()}


@pytest.mark.parametrize("slower", ["1", "2"], ids=["equal", "unequal"])
def test_blocks_of_one_step_give_what_consecutive_steps_give(run, repeat, slower):
    _, planned = run(2, "h100", "standard", *ONE_JOB, HOLLOW_SLOWER=slower)
    shipped, series = (repeat("h100", planned, block, HOLLOW_SLOWER=slower) for block in (1, 5))
    assert steps(shipped) == pytest.approx(steps(series), rel=0.01)
    assert changes(shipped)["priority"] < -0.1 < 0.1 < changes(shipped)["single"]


@pytest.mark.parametrize("model", ["h100", "t4"])
def test_a_slowed_link_ranks_as_a_slow_network_would(run, repeat, model):
    _, planned = run(2, model, "standard", *ONE_JOB)
    slowed = changes(repeat(model, planned))
    # On a slow network, NCCL takes two channels.
    network = changes(repeat(model, planned, HOLLOW_AS_NETWORK="1", NCCL_MAX_NCHANNELS="2"))
    # Its waits are often shorter than the layer behind which they queue.
    del slowed["wfbp"], network["wfbp"]
    assert slowed == pytest.approx(network, abs=0.01)


@pytest.mark.parametrize("slower", ["1", "1.5"], ids=["equal", "unequal"])
def test_compute_that_nccl_slows_down_stands_beside_the_hidden_share(run, machine, slower):
    """A slowed link's two SMs hardly matter, so NCCL's own kernels last for the whole transfer here."""
    output, result = run(
        2, "h100", "standard", *ONE_JOB, "--strategy", "ddp,single", "-v", HOLLOW_SLOWER=slower, HOLLOW_AS_NETWORK="1"
    )
    overlapped, alone = (row["compute_slowdown"] for row in result["verdict"]["rows"])
    assert overlapped > 0.02 and alone == pytest.approx(0, abs=0.005)
    assert output.count("] (compute +") == 1 and "(compute\N{NO-BREAK SPACE}+" in machine.page()
    assert "In ddp, the compute took up to " in output


def test_eight_held_sms_slow_the_layers_as_on_an_h200(run, machine):
    config = {"name": "held", "workloads": [{"model": "bert_base", "batch": 128}], "strategies": ["ddp"]}
    config |= {"link": {"a_us": 100, "gbps": 400, "ranks": 8}, "iterations": {"block": 1, "max": 2}}
    (machine.directory / "held.yaml").write_text(json.dumps(config))
    output, result = run(1, "h200", "held.yaml")
    assert "A collective holds 8 SMs" in " ".join(output.split())
    assert 0.15 <= result["profiles"][result["cases"][0]["profile"]]["slowdown"] <= 0.3


def test_calibrate_saves_how_long_collectives_queue_behind_layers(version, machine):
    variables = clock_variables(BUILD, machine.directory, 2, "t4") | OTHER_NCCL
    job = ("--device", "cuda", "--ranks", 2, "--model", "resnet50", "--batch", 64, "--collectives", "all_reduce")
    machine.call(BUILD / "bin/mergewise", "calibrate", *job, "--out", "profile.json", **variables)
    profile = json.loads((machine.directory / "profile.json").read_text())
    assert 0 < profile["queueing_ns"] < max(tensor["backward_ns"] for tensor in profile["tensors"])


def write_standard(machine, strategies, priority="own"):
    config = yaml.safe_load((ROOT / "configs/standard.yaml").read_text())
    assert config["compute_on_gpus"]["priority"] == "own"
    config["compute_on_gpus"]["priority"] = priority
    config["iterations"]["max"] = 2
    (machine.directory / "mine.yaml").write_text(json.dumps(config | {"strategies": strategies}))
    return "mine.yaml"


def test_one_gpu_ranks_as_two_on_the_same_slow_link(run, machine):
    config = write_standard(machine, ["ddp", "single", "priority"])
    alone, pair = (run(gpus, "t4", config, "--model", "resnet50", "--comm-ratio", 1.5)[1] for gpus in (1, 2))
    assert changes(alone) == pytest.approx(changes(pair), abs=0.02)


def test_each_rival_communicates_at_the_priority_of_its_framework(run, machine):
    halves = {"reshard_after_forward": False, "prefetch": "all", "reduce_scatter_buffers": "all"}
    strategies = [
        {"dear": {"cap_bytes": 4_000_000, "prefetch": "all"}},
        {"fsdp": {"unit_bytes": 4_000_000, **halves}},
        {"horovod": {"cycle_ns": 4_000_000, "completion": "async"}},
        {"megatron": {"bucket_size": 1_000_000}},
    ]
    _, own = run(2, "h100", write_standard(machine, strategies), "--model", "resnet50", "--comm-ratio", 1)
    assert [case["strategy"] for case in own["cases"] if case.get("high_priority_stream")] == ["fsdp", "horovod"]
    assert not any(row["same_plan_as"] for ranking in own["verdict"]["rankings"] for row in ranking["rows"])
    assert max(abs(case["prediction_error"]) for case in own["cases"]) < 0.05

    def steps_with(priority):
        config = own["config"] | {"compute": own["config"]["compute"] | {"priority": priority}}
        (machine.directory / "planned.json").write_text(json.dumps(own | {"config": config}))
        _, result = run(2, "h100", "planned.json")
        assert any("high_priority_stream" in case for case in result["cases"]) == (priority == "own")
        return {case["strategy"]: case["summary"]["median_ns"] for case in result["cases"]}

    equal, raised = steps_with("equal"), steps_with("normal")
    assert all(raised[strategy] < 0.985 * equal[strategy] for strategy in equal)
    expected = equal | {strategy: raised[strategy] for strategy in ("fsdp", "horovod")}
    assert steps_with("own") == pytest.approx(expected, rel=0.006)


@pytest.mark.parametrize("model", ["h100", "t4"])
def test_plans_with_many_buckets_are_predicted_within_a_tenth(run, machine, model):
    strategies = ["wfbp", {"ddp": {"cap_bytes": 500_000}}, {"dear": {"cap_bytes": 1, "prefetch": "all"}}]
    _, result = run(2, model, write_standard(machine, strategies), "--model", "resnet50", "--comm-ratio", 1.5)
    assert [case["prediction_error"] for case in result["cases"]] == pytest.approx([0] * 3, abs=0.1)


def sweep_of(entry):
    """Returns the entries with fixed sizes that a tuned entry of `standard` competes with."""
    if isinstance(entry, str):
        return [{"ddp": {"cap_bytes": size}} for size in SIZES] if entry == "tuned" else []
    ((strategy, options),) = entry.items()
    name, values = SWEEPS[strategy]
    return [{strategy: options | {name: value}} for value in values]


@pytest.mark.parametrize(
    ("gpu", "model"),
    [
        ("h100", "resnet50"),
        ("h100", "bert_base"),
        pytest.param("t4", "resnet50", marks=pytest.mark.nightly),
        pytest.param("t4", "bert_base", marks=pytest.mark.nightly),
    ],
)
def test_a_tuned_strategy_is_near_the_best_of_a_measured_sweep(run, machine, gpu, model):
    config = yaml.safe_load((ROOT / "configs/standard.yaml").read_text())
    tuned = [entry for entry in config["strategies"] if sweep_of(entry)]
    config["strategies"] = [one for entry in tuned for one in (entry, *sweep_of(entry))]
    config["iterations"]["max"] = 2
    (machine.directory / "sweeps.yaml").write_text(json.dumps(config))
    _, result = run(2, gpu, "sweeps.yaml", "--model", model, "--comm-ratio", 1)
    times = iter(case["summary"]["median_ns"] for case in result["cases"])
    gaps = {str(entry): next(times) / min(next(times) for _ in SIZES) - 1 for entry in tuned}
    print(gaps)
    assert len(gaps) == 7 and max(gaps.values()) < 0.025


@pytest.mark.nightly
@pytest.mark.parametrize("config", ["standard", "standard_compressed"])
@pytest.mark.parametrize(("gpus", "model"), [(8, "h100"), (2, "t4")])
def test_the_standard_rankings_measure_all_their_jobs(run, machine, config, gpus, model):
    _, result = run(gpus, model, config)
    for case in result["cases"]:
        job = case["workload"]
        assert job["comm_ratio"] == pytest.approx(job["requested_comm_ratio"], rel=0.1), job
    assert result["verdict"]["scores"] and "Virtual times" in machine.page()


def test_short_layers_are_planned_with_their_own_latency(run):
    """BERT's kernels at this batch are shorter than those beside which the collectives were calibrated."""
    _, result = run(
        2, "h100", "papers", "--model", "bert_base", "--compressor", "none", "--strategy", "ddp,wfbp,mg_wfbp"
    )
    ddp, wfbp, mg_wfbp = (case["summary"]["median_ns"] for case in result["cases"])
    assert result["profiles"][result["cases"][0]["profile"]]["queueing_ns"] < 0
    assert mg_wfbp < 1.04 * ddp and result["cases"][1]["predicted_ns"] == pytest.approx(wfbp, rel=0.3)


def test_a_network_that_is_too_fast_leads_to_a_run_on_the_same_gpus(run):
    output, _ = run(2, "h100", "papers", "--model", "resnet50", "--compressor", "none", "--strategy", "ddp,mg_wfbp")
    assert "too fast for merging to matter: `mergewise run papers_real --device cuda`" in " ".join(output.split())


@pytest.mark.nightly
@pytest.mark.parametrize(("gpus", "model"), [(1, "h100"), (8, "h100"), (2, "t4")])
def test_every_job_of_papers_real_reaches_its_ratio(run, gpus, model):
    output, result = run(gpus, model, "papers_real")
    assert "Each job has the corrected step in ms" in output
    batches = [line.split()[1:] for line in output.splitlines() if line.startswith("batch ")]
    assert {len(row) for row in batches} == {4}
    assert {int(batch) for row in batches for batch in row} == {case["workload"]["batch"] for case in result["cases"]}
    assert len(result["cases"]) == 4 * 13
    if model == "h100":
        assert batches[0] == ["256", "256", "512", "128"]
    assert all(case["workload"]["comm_ratio"] == pytest.approx(1, abs=0.1) for case in result["cases"])


def test_one_gpu_and_two_stand_for_the_same_ranks(version, machine):
    efficiencies = []
    for gpus in (1, 2):
        variables = clock_variables(BUILD, machine.directory, gpus, "h100") | OTHER_NCCL
        point = ("--model", "resnet50", "--ranks", "1,16", "--cluster", "ethernet_10g", "--strategy", "ddp,single,wfbp")
        words = ("run", "scaling", "--device", "cuda", *point, "--compressor", "none", "--out", ".")
        output = machine.call(BUILD / "bin/mergewise", *words, **variables)
        assert ("a kernel emulates NCCL" in output) == (gpus == 1)
        result = machine.result()
        assert result["trust"]["level"] == "trusted", result["trust"]
        held = [pair for pair in zip(result["cases"], result["verdict"]["rows"], strict=True) if pair[0]["ranks"] > 1]
        assert {(case["ranks"], case["running_ranks"], case["status"]) for case, _ in held} == {(16, gpus, "ok")}
        efficiencies.append({case["strategy"]: row["efficiency"]["value"] for case, row in held})
    assert efficiencies[0] == pytest.approx(efficiencies[1], rel=0.05)
    assert efficiencies[0]["single"] < efficiencies[0]["ddp"] < 0.9


def test_gpus_whose_own_link_is_slower_than_the_named_network_say_so(run):
    job = ("--model", "vgg16", "--batch", 8, "--ranks", 2, "--cluster", "ethernet_400g", "--compressor", "none")
    _, result = run(2, "t4", "scaling", *job, "--strategy", "single")
    assert result["trust"]["causes"] == ["machine_bound"]


def test_a_variable_that_disturbs_the_overlap_stays_on_the_page(run, machine):
    run(2, "h100", "standard", *ONE_JOB, "--strategy", "ddp", "--samples", 1, CUDA_DEVICE_MAX_CONNECTIONS="1")
    assert "Environment variable:</strong> CUDA_DEVICE_MAX_CONNECTIONS=1" in machine.page()
