# SPDX-License-Identifier: Apache-2.0
"""Holds the paced replay against what PyTorch took on one H200 (docs/measurements/h200).

The replay runs on an emulated GPU with that one's rates, so its times are modeled.
"""

import json
import time

import pytest
from hollow import OTHER_NCCL, clock_variables
from needs import BUILD
from processes import ROOT

PROGRAM = BUILD / "bin/mergewise"
CAPS_MIB = (1, 5, 100)
SMALL_JOB = {"model": "resnet50", "batch": 16}


@pytest.fixture
def replay(version, machine):
    """Returns the output and the result of a job on one GPU, which stands for eight."""

    def on_one_gpu(workload, *flags, gbps=100, out=".", **variables):
        config = {
            "name": "paced",
            "device": "cuda",
            "workloads": [workload],
            "strategies": ["ddp"],
            "link": {"a_us": 100, "gbps": gbps, "ranks": 8},
            "iterations": {"block": 2, "max": 10},
        }
        (machine.directory / "job.yaml").write_text(json.dumps(config))
        variables |= clock_variables(BUILD, machine.directory, 1, "h200") | OTHER_NCCL
        output = machine.call(PROGRAM, "run", "job.yaml", "--out", out, *flags, **variables)
        return " ".join(output.split()), json.loads((machine.directory / out / "result.json").read_text())

    return on_one_gpu


def real_steps():
    """Maps each job on a link to real DDP's steps in ms: with its default buckets, and then with each cap."""
    jobs = {}
    for row in json.loads((ROOT / "docs/measurements/h200/ddp_on_a_link.json").read_text()):
        if row["gbps"]:
            jobs.setdefault((row["job"], row["gbps"]), {})[row["cap"]] = row["step_ms"]
    return {job: [steps[cap] for cap in ("default", *CAPS_MIB)] for job, steps in jobs.items()}


def workload_of(job):
    model, batch, _, length = job.split(":")
    return {"model": model, "batch": int(batch)} | ({"sequence_length": int(length)} if length.isdigit() else {})


def test_buckets_change_the_step_as_in_real_ddp(replay):
    errors, losses, step_errors = [], [], []
    for (job, gbps), real in real_steps().items():
        caps = ",".join(map(str, CAPS_MIB))
        _, result = replay(workload_of(job), "--bucket-cap-mb", caps, "--samples", 2, gbps=gbps)
        steps = [case["summary"]["median_ns"] / 1e6 for case in result["cases"]]
        errors += [abs(own / steps[0] - true / real[0]) for own, true in zip(steps[1:], real[1:], strict=True)]
        advised = steps.index(min(steps)) if min(steps) < 0.98 * steps[0] else 0
        losses.append(real[advised] / min(real) - 1)
        step_errors.append(steps[0] / real[0] - 1)
    print(errors, losses, step_errors)
    assert len(errors) == 18 and sum(error <= 0.05 for error in errors) >= 15 and max(errors) <= 0.08
    assert max(losses) <= 0.02
    assert step_errors == pytest.approx([0] * 6, abs=0.15)


def test_the_host_sets_the_pace_of_a_small_batch_and_the_result_stays_trusted(replay, machine):
    steps = {}
    for host, flags in {"eager": (), "none": ("--host", "none")}.items():
        output, _ = replay(SMALL_JOB, *flags, gbps=400)
        (case,) = machine.result()["cases"]
        assert f"(host: {host})" in output
        assert "host_bound" not in case["flags"] and case["trust"]["level"] == "trusted"
        steps[host] = case["compute_alone_ns"], case["compute"].get("unpaced_ns")
    assert steps["eager"][0] == pytest.approx(161 * (50e3 + 70e3), rel=0.05)
    assert steps["eager"][1] == pytest.approx(steps["none"][0], rel=0.05) and steps["none"][1] is None


def test_a_slower_gpu_fails_although_the_host_hides_it(replay, machine):
    for side, slower in (("base", "1"), ("new", "1.3")):
        for launch in range(3):
            replay(SMALL_JOB, gbps=400, out=f"{side}/{launch}", HOLLOW_SLOWER=slower)
            time.sleep(1)  # Equal virtual times within one second would count as one run.
    tools = {"PYTHONPATH": str(ROOT / "reports")}
    assert "compute without the host" in machine.call(PROGRAM, "compare", "base", "new", status=1, **tools)


def test_results_at_different_paces_are_not_compared(replay, machine):
    replay(SMALL_JOB, "--host", "none", out="base")
    replay(SMALL_JOB, out="new")
    tools = {"PYTHONPATH": str(ROOT / "reports")}
    assert "eager_host" in machine.call(PROGRAM, "compare", "base", "new", status=3, **tools)
