# SPDX-License-Identifier: Apache-2.0
"""A config and its flags describe the same job in `run` and in `simulate`."""

import json
from pathlib import Path
from typing import Any

import pytest
from flag_pairs import FlagPairs


def dry_run(program: Any, config: object, *flags: object) -> dict[str, Any]:
    # Real layers are predicted with a GPU's times, so their run is the one on GPUs.
    on_gpus = ("--device", "cuda") if config == "scaling" else ()
    return program.json("run", config, *on_gpus, *flags, "--dry-run", "--json")


@pytest.mark.parametrize(("seed", "size"), [(1, 60), pytest.param(2, 800, marks=pytest.mark.nightly)])
def test_a_simulation_has_the_job_of_the_run(program: Any, tmp_path: Path, seed: int, size: int) -> None:
    pairs = FlagPairs(program, tmp_path)
    sample = pairs.sample(seed, size)
    assert [fault for config, flags in sample for fault in pairs.faults(config, flags)] == []
    assert pairs.compared > size / 4


@pytest.mark.parametrize(
    ("config", "flags"),
    [
        ("scaling", ("--ranks 4,16", "--gpu a100")),
        ("quickstart", ("--ranks 8 --cluster ethernet_25g",)),
        ("own.yaml", ("--network-gbps 40",)),
        ("demo", ("--ranks 8",)),
    ],
)
def test_no_shared_flag_asks_for_a_training(program: Any, tmp_path: Path, config: str, flags: tuple[str, ...]) -> None:
    pairs = FlagPairs(program, tmp_path)
    assert (pairs.faults(config, flags), pairs.compared) == ([], 1)


def test_a_predicted_run_names_its_link_and_the_flag_for_a_training(program: Any, tmp_path: Path) -> None:
    job = ("simulate", "standard", "--gpu", "a100", "--strategy", "ddp", "-o", tmp_path, "--no-report")
    introduction = " ".join(program.run(*job, "--ranks", 8).stdout.split("\n\n")[0].split())
    assert "emulated link of" in introduction and "--gpus-per-node" in introduction
    assert program.json(*job, "--gpus-per-node", 8, "--json")["verdict"]["clusters"]


def test_a_real_network_is_not_predicted(program: Any, tmp_path: Path) -> None:
    done = program.run("simulate", "cluster", "--gpu", "a100", "--ranks", 8, "-o", tmp_path)
    assert done.returncode == 2 and "real network" in done.stderr and "--nodes" in done.stderr


def test_a_gpu_is_simulated_with_its_compressors(program: Any, make_config: Any) -> None:
    def compressors(config: object) -> str:
        return dry_run(program, config, "--model", "resnet18", "--gpu", "v100")["config"]["compute"].get("compressors")

    assert compressors("papers_real") == "simulated"
    assert compressors(make_config(compute={"compressors": "real"})) != "simulated"


def test_a_tuned_fsdp_takes_few_units_in_a_tie(program: Any, tmp_path: Path) -> None:
    job = ("standard", "--model", "densenet121", "--strategy", "fsdp", "--arithmetic", "bf16", "--gpu", "a100")
    cluster = ("--nodes", 4, "--gpus-per-node", 2, "--network-gbps", 25)
    cases = program.json("simulate", *job, *cluster, "--json", "-o", tmp_path)["cases"]
    assert 1 < max(len(set(case["plan"]["groups"])) for case in cases if case["strategy"] == "fsdp") <= 32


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
