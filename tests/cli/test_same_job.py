# SPDX-License-Identifier: Apache-2.0
"""A config and its flags describe the same job in `run` and in `simulate`."""

import json
from pathlib import Path
from typing import Any

import pytest

FEW_CASES = ("--strategy", "ddp", "--compressor", "none")
# Real layers are predicted with a GPU's times, so their run is the one on GPUs.
ON_GPUS = {"scaling": ("--device", "cuda"), "one_gpu": ()}
OF_MODELS = ["compressors", "networks", "papers_networks", "quickstart", "scaling"]
OF_PROFILES = ["demo", "mergecomp", "mg_wfbp", "omgs"]  # They have their own costs, and take no named network.
NETWORK_FLAGS = ["--cluster ethernet_10g", "--network-gbps 5,50", "--cluster ethernet_1g --network-latency-us 10"]
JOBS = [(config, flags) for config in OF_MODELS for flags in ["", *NETWORK_FLAGS]]
JOBS += [(config, "") for config in [*OF_PROFILES, "one_gpu"]] + [
    ("one_gpu", "--model resnet50 --cluster ethernet_10g")
]
JOBS += [("scaling", "--ranks 1,8,32"), ("scaling", "--ranks 4,16 --cluster ethernet_10g"), ("quickstart", "--ranks 3")]


def dry_run(program: Any, config: object, *flags: object) -> dict[str, Any]:
    return program.json("run", config, *ON_GPUS.get(str(config), ()), *flags, "--dry-run", "--json")


def network_of(case: dict[str, Any]) -> str:
    is_named = case.get("cluster") not in (None, "emulated link") and case["ranks"] > 1
    return f"{case['cluster']} at {case['gbps']:g} Gbit/s" if is_named else ""


@pytest.mark.parametrize(("config", "flags"), JOBS)
def test_a_simulation_has_the_jobs_of_the_run(program: Any, tmp_path: Path, config: str, flags: str) -> None:
    words = (*flags.split(), *FEW_CASES)
    run = dry_run(program, config, *words)
    cases = program.json("simulate", config, *words, "--json", "-o", tmp_path)["cases"]
    planned = {
        (job["workload"], job["batch"], job["ranks"], job.get("network", "").partition(" and ")[0])
        for job in run["groups"]
    }
    predicted = {(one["workload"]["name"], one["workload"]["batch"], one["ranks"], network_of(one)) for one in cases}
    assert predicted == planned
    compute = run["config"]["compute"]
    assert {case.get("accelerator") for case in cases} == {None if config in OF_PROFILES else compute["accelerator"]}
    if compute["mode"] == "gemm":
        precision = "fp16" if compute["accelerator"] == "v100" else compute["precision"]  # A V100 has no bf16.
        assert all(f"({precision})" in case["workload"]["times_from"] for case in cases)


@pytest.mark.parametrize("flags", ["--link 20,100", "--cluster ethernet_10g"])
def test_a_flag_for_the_network_keeps_the_ranks(program: Any, flags: str) -> None:
    groups = dry_run(program, "one_gpu", "--model", "resnet50", *flags.split())["groups"]
    assert {(job["ranks"], job["running_ranks"]) for job in groups} == {(8, 1)}


def test_the_real_link_is_never_slowed(program: Any) -> None:
    assert not dry_run(program, "standard", "--link", "real")["config"].keys() & {"link", "min_backward", "min_latency"}


def test_a_rate_replaces_the_networks_of_the_config(program: Any) -> None:
    assert dry_run(program, "scaling", "--network-gbps", "0.1")["config"]["link"] == {"bandwidths_gbps": [0.1]}


def test_a_batch_beside_a_ratio_is_kept_by_every_model(program: Any) -> None:
    for flags, batches in {(): [256, 256, 512, 128], ("--batch", 32): [32] * 4}.items():
        workloads = dry_run(program, "papers_real", "--device", "cuda", *flags)["config"]["workloads"]
        assert [workload["batch_on_gpus"] for workload in workloads] == batches


def test_a_config_takes_the_option_that_the_screen_shows(program: Any, make_config: Any) -> None:
    (strategy,) = dry_run(program, make_config(strategies=[{"ddp": {"bucket_cap_mb": 5}}]))["config"]["strategies"]
    assert strategy == {"ddp": {"cap_bytes": 5 * 2**20}}


def test_an_own_strategy_runs_where_the_config_lists_it(program: Any, make_config: Any) -> None:
    lists = {"strategies": ["ddp"], "strategies_by_compressor": {"topk": ["ddp", "mine"]}}
    config = make_config(compressors=["none", "topk"], **lists)
    groups = dry_run(program, config, "--strategy-command", "mine=false")["groups"]
    assert [job["strategies"] for job in groups] == [["ddp"], ["ddp", "mine"]]


@pytest.mark.parametrize("command", ["simulate", "plan"])
def test_layer_times_of_a_cpu_do_not_stand_for_a_gpu(program: Any, tmp_path: Path, command: str) -> None:
    tensors = [{"name": "w", "bytes": 2**20, "backward_ms": 15}]
    model = {"schema": "mergewise/model/1", "name": "mine", "batch": 8, "forward_ms": 5, "tensors": tensors}
    model["measured_on_cpu"] = True
    (tmp_path / "model.yaml").write_text(json.dumps(model))
    job = ("--model", tmp_path / "model.yaml", "--gpu", "a100", "--nodes", 2, "--network-gbps", 25, "--strategy", "ddp")
    done = program.run(command, *job, "-o", tmp_path / "out")
    assert done.returncode == 2 and "CPU" in done.stderr
