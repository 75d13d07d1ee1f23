# SPDX-License-Identifier: Apache-2.0
"""Runs the shipped configs from calibration to report on the emulated GPU's virtual clock, whose times are modeled."""

import json
import re
import shutil
import sys

import pytest
from hollow import clock_variables
from needs import BUILD
from processes import ROOT

LINK = {"a_us": 20, "gbps": 400, "ranks": 8}
SMALL = {
    "workloads": [{"model": "resnet18", "batch": 64}],
    "compute": {"mode": "gemm", "precision": "mixed", "host": "none"},
    "link": LINK,
    "iterations": {"block": 5, "max": 10},
}
# This wraps cuBLAS's GEMM, and prints each new size with m = n = k. Only the calibration's background load and the
# probe that sizes it have such GEMMs.
PRINT_CUBES = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
typedef void* P;
typedef int Gemm(P, int, int, int, int, int, P, P, int, int, P, int, int, P, P, int, int, int, int);
int cublasGemmEx(P handle, int a_order, int b_order, int m, int n, int k, P alpha, P a, int a_type, int lda, P b,
                 int b_type, int ldb, P beta, P c, int c_type, int ldc, int compute, int algorithm) {
  static Gemm* mock;
  static int last;
  if (!mock) mock = dlsym(RTLD_NEXT, "cublasGemmEx");
  if (m == n && n == k && m != last) fprintf(stderr, "cube of %d ", last = m);
  return mock(handle, a_order, b_order, m, n, k, alpha, a, a_type, lda, b, b_type, ldb, beta, c, c_type, ldc, compute,
              algorithm);
}
"""


def run_shipped(machine, config, gpu, *arguments):
    """Returns the output and the measured cases of a run that must finish within the config's own budget."""
    output = machine.call(machine.program, "run", config, "--out", ".", *arguments, PTX_CLOCK=gpu)
    result = machine.result()
    cases = [case for case in result["cases"] if case["status"] != "skipped"]
    assert result["complete"] and cases
    assert all(case["status"] == "ok" and "few_samples" not in case["flags"] for case in cases)
    assert all("virtual_clock" in case["flags"] and not case["verified"] for case in cases)
    assert "the times are virtual" in output and "Virtual times" in machine.page()
    return output, cases


def all_reduce_ns(link, size):
    """The time of a ring, in which each rank sends 2 (P - 1) / P of the bytes."""
    return link["a_us"] * 1e3 + 2 * (link["ranks"] - 1) / link["ranks"] * size * 8 / link["gbps"]


def check_link_and_ratios(machine, cases, link):
    calibrations = [found for found in machine.result()["calibrations"] if found["collective"] == "all_reduce"]
    points = [point for found in calibrations for point in found["points"] if point["bytes"] >= 4 << 20]
    assert points
    for point in points:
        assert point["ns"] == pytest.approx(all_reduce_ns(link, point["bytes"]), rel=0.1)
    jobs = [case["workload"] for case in cases if case["workload"].get("requested_comm_ratio")]
    assert jobs
    for job in jobs:
        ratio = all_reduce_ns(link, job["bytes"]) / job["backward_ns"]
        assert ratio == pytest.approx(job["requested_comm_ratio"], rel=0.15), job


@pytest.mark.nightly
def test_one_gpu_tells_its_strategies_apart_on_a_t4(machine):
    _, cases = run_shipped(machine, "one_gpu", "t4")
    check_link_and_ratios(machine, cases, machine.result()["config"]["link"])
    steps = {case["strategy"]: case["summary"] for case in cases if case["workload"].get("requested_comm_ratio")}
    assert steps["single"]["low_ns"] > 1.1 * steps["optimal"]["high_ns"]
    assert steps["wfbp"]["low_ns"] > 1.02 * steps["optimal"]["high_ns"]
    assert not any("host_bound" in case["flags"] for case in cases)


@pytest.mark.nightly
def test_cluster_fits_its_budget_on_an_h100(machine):
    link = LINK | {"gbps": 100}
    config = machine.directory / "cluster.yaml"
    shipped = (ROOT / "configs/cluster.yaml").read_text()
    config.write_text(shipped.replace("ranks: all", f"link: {json.dumps(link)}\nranks: [1]"))
    _, cases = run_shipped(machine, config, "h100")
    check_link_and_ratios(machine, cases, link)
    given = [
        case for case in cases if not case["workload"].get("requested_comm_ratio") and case["compressor"] == "none"
    ]
    assert given and not any("host_bound" in case["flags"] for case in given)


@pytest.mark.nightly
@pytest.mark.parametrize(("name", "budget"), [("standard", "25m"), ("standard_compressed", "28m")])
@pytest.mark.parametrize(
    ("gpu", "link"),
    [
        ("h100", {"a_us": 25, "gbps": 3700, "ranks": 8}),
        ("h100", {"a_us": 50, "gbps": 1500, "ranks": 32}),
        ("t4", {"a_us": 20, "gbps": 32, "ranks": 2}),
    ],
)
def test_the_standard_rankings_measure_all_their_jobs_on_any_gpu(machine, name, budget, gpu, link):
    config = machine.directory / "standard.yaml"
    shipped = re.sub(r"(?m)^link: .*", f"link: {json.dumps(link)}", (ROOT / f"configs/{name}.yaml").read_text())
    config.write_text(shipped.replace("ranks: all", "ranks: [1]\ndevice: cuda\ncollective: nccl"))
    _, cases = run_shipped(machine, config, gpu, "--budget", budget)
    assert len(cases) == len(machine.result()["cases"]) and machine.result()["config"]["compute"]["mode"] == "gemm"
    for case in cases:
        job = case["workload"]
        assert job["comm_ratio"] == pytest.approx(job["requested_comm_ratio"], rel=0.05)
        assert "host_bound" not in case["flags"] or case["strategy"] == "wfbp" or case["compressor"] != "none"


@pytest.mark.nightly
@pytest.mark.parametrize("gpu", ["h100", "t4"])
def test_standard_runs_on_one_gpu(machine, gpu):
    _, cases = run_shipped(machine, "standard", gpu, "--device", "cuda")
    assert len(cases) == len(machine.result()["cases"])
    for case in cases:
        job = case["workload"]
        ratio = all_reduce_ns(case["link"], job["bytes"]) / job["backward_ns"]
        assert job["comm_ratio"] == pytest.approx(ratio, rel=0.05)
        assert ratio == pytest.approx(job["requested_comm_ratio"], rel=0.05)


def one_job(ratios, model="bert_base", **link):
    return SMALL | {
        "workloads": [{"model": model, "comm_ratio": ratios}],
        "strategies": ["ddp", "single"],
        "min_backward": "100ms",
        "link": {"a_us": 500, "gbps": 4, "ranks": 2} | link,
        "PTX_CLOCK": "h100",
    }


def test_a_link_that_follows_the_batch_is_sped_up_and_repeated_so(machine):
    output = machine.run("-v", **one_job([1, 2], follows_batch=True))
    assert "link sped up" in output and "link sped up" in machine.page() and "DistributedDataParallel(" not in output
    first = machine.result()
    for case in first["cases"]:
        job = case["workload"]
        assert 100e6 < job["backward_ns"] < 200e6 and case["link"]["gbps"] > 8
        assert all_reduce_ns(case["link"], job["bytes"]) / job["backward_ns"] == pytest.approx(
            job["requested_comm_ratio"], rel=0.02
        )
        assert case["summary"]["median_ns"] == pytest.approx(case["predicted_ns"], rel=0.02)

    def repeat(status):
        (machine.directory / "first.json").write_text(json.dumps(first))
        return machine.call(machine.program, "run", "first.json", "--out", ".", status=status, PTX_CLOCK="h100")

    repeat(0)
    assert [case["link"]["gbps"] for case in machine.result()["cases"]] == [
        case["link"]["gbps"] for case in first["cases"]
    ]
    first["config"]["link"]["gbps"] = 100
    assert "no time to send" in repeat(2)


@pytest.mark.parametrize(("gbps", "fits"), [(2, False), (40, True)])
def test_a_batch_that_fits_no_training_gets_no_code(machine, gbps, fits):
    keys = {"min_backward": "1ms", "strategies": ["ddp", "robust"]}
    output = machine.run("-v", **one_job(1, "inception_v3", gbps=gbps) | keys)
    result = machine.result()
    assert all(("too_large_to_train" in case["flags"]) != fits for case in result["cases"])
    simulated = machine.call(
        machine.program,
        "simulate",
        "--model",
        "inception_v3",
        "--gpu",
        "h100",
        "--ranks",
        2,
        "--arithmetic",
        "bf16",
        "--batch",
        result["cases"][0]["workload"]["batch"],
    )
    assert ("does not fit" in " ".join(simulated.split())) != fits
    again = machine.call(machine.program, "diagnose", "result.json", "--framework", "lightning")
    for text in output, machine.page(), again:
        assert ("would not fit into the GPU" in " ".join(text.split())) != fits
    assert ("DistributedDataParallel(" in output) == fits


def test_a_job_that_the_memory_keeps_from_its_ratio_is_shown_with_its_own(machine):
    keys = one_job(1, gbps=2.5)
    keys["workloads"] += [{"model": model, "comm_ratio": 1} for model in ("resnet18", "resnet34")]
    output = machine.run(**keys)
    result = machine.result()
    ratio = result["cases"][0]["workload"]["comm_ratio"]
    assert ratio > 1.1 and [score["rankings"] for score in result["verdict"]["scores"]] == [[0, 1, 2], [1, 2]]
    for text in output, machine.page():
        assert re.search(rf"leaves out the jobs that miss .*?bert_base.*?it has {ratio:.2f}", " ".join(text.split()))


def test_a_given_batch_that_fits_no_training_gets_a_warning(machine):
    keys = {"workloads": [{"model": "inception_v3", "batch": 2048}], "strategies": ["ddp", "robust"]}
    assert "this batch does not fit" in " ".join(machine.run(**SMALL | keys, PTX_CLOCK="h100").split())


def test_each_model_is_searched_in_its_turn_and_not_again_after_a_resume(machine):
    keys = one_job([1, 2, 3], "resnet18")
    keys["workloads"].append({"model": "gpt2", "comm_ratio": [1, 2, 3]})

    def searched(*arguments, status):
        return set(re.findall(r"(\w+): timing batch", machine.run(*arguments, status=status, **keys)))

    assert searched("--budget", "25s", status=3) == {"resnet18"}
    assert 0 < sum(case["status"] == "ok" for case in machine.result()["cases"]) < 6
    assert searched("--resume", status=0) == {"gpt2"}
    assert "fitted_jobs" not in machine.result()


@pytest.mark.parametrize(
    ("gpu", "batch", "host_factor", "is_due"),
    [("h100", 1, 1, True), ("h100", 512, 1, False), ("t4", 64, 1, False), ("t4", 64, 200, True)],
)
def test_host_bound_appears_when_it_is_due(machine, gpu, batch, host_factor, is_due):
    # On a slower link, the smallest batch would wait for its collectives instead of its host.
    keys = {"workloads": [{"model": "resnet18", "batch": batch}], "link": LINK | {"a_us": 5, "gbps": 3200}}
    machine.run(**SMALL | keys, PTX_CLOCK=gpu, PTX_HOST_FACTOR=str(host_factor))
    (case,) = machine.result()["cases"]
    assert ("host_bound" in case["flags"]) == is_due


def test_a_gpu_that_waits_is_distrusted_and_gets_no_advice_that_rests_on_its_host(machine):
    keys = {"workloads": [{"model": "resnet18", "batch": 1}], "link": LINK | {"a_us": 5, "gbps": 3200}}
    output = " ".join(machine.run(**SMALL | keys | {"strategies": ["ddp", "wfbp"]}, PTX_CLOCK="h100").split())
    assert "waited for its host" in output and machine.result()["trust"]["causes"] == ["host_bound"]
    assert "graphs: true" not in output and "too fast for merging" not in output


@pytest.mark.parametrize(
    ("gpu", "arithmetic", "edge"), [("h100", "bf16", 3456), ("t4", "fp16", 1280), ("t4", "fp32", 640)]
)
def test_the_load_beside_a_calibration_has_gemms_of_about_150_us(machine, gpu, arithmetic, edge):
    (machine.directory / "cubes.c").write_text(PRINT_CUBES)
    machine.call("cc", "-shared", "-fPIC", "cubes.c", "-o", "cubes.so")
    job = ("--model", "resnet18", "--batch", 64, "--arithmetic", arithmetic, "--device", "cuda")
    briefly = ("--collectives", "all_reduce", "--variants", "beside_compute", "--largest", "64KiB", "--budget", "20s")
    variables = clock_variables(BUILD, machine.directory, 2, gpu)
    variables["LD_PRELOAD"] = f"./cubes.so {variables['LD_PRELOAD']}"
    output = machine.call(BUILD / "bin/mergewise", "calibrate", *job, *briefly, **variables)
    assert int(re.findall(r"cube of (\d+)", output)[-1]) == pytest.approx(edge, abs=128)


def test_compare_does_not_mix_virtual_and_real_times(machine):
    machine.run(**SMALL, PTX_CLOCK="t4")
    real = machine.result()
    del real["environment"]["gpu"]["virtual_clock"]
    real["cases"][0]["flags"].remove("virtual_clock")
    (machine.directory / "real.json").write_text(json.dumps(real))
    shutil.copy(machine.directory / "result.json", machine.directory / "virtual.json")
    output = machine.call(
        sys.executable,
        "-m",
        "mergewise_track",
        "compare",
        "real.json",
        "virtual.json",
        status=3,
        PYTHONPATH=str(ROOT / "reports"),
    )
    assert "not comparable" in output and "virtual" in output


@pytest.mark.parametrize("budget", ["3s", "5s", "8s"])
def test_a_short_budget_reaches_the_baseline_before_any_other_strategy(machine, budget):
    strategies = ["wfbp", "single", "mg_wfbp", "optimal", "robust", "priority", "ddp"]
    machine.run(
        workloads=[{"model": "resnet50", "batch": 128}],
        strategies=strategies,
        budget=budget,
        ranks=[1],
        link={"a_us": 20, "gbps": 10, "ranks": 8},
        iterations={"block": 2, "max": 10},
        status=3,
        PTX_CLOCK="h100",
    )
    assert machine.result()["order"][0] == "resnet50/ddp/none/1"
