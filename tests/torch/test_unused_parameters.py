# SPDX-License-Identifier: Apache-2.0
"""For a model with unused parameters, the planned buckets are those that the real DDP sends."""

import itertools
import json
from pathlib import Path
from typing import Any

import pytest
from scenarios import scenarios_of
from sharded_jobs import mergewise

NETS = {
    "first": {"called": [2, 3, 4, 5], "frozen": [], "spare": []},
    "middle": {"called": [0, 1, 4, 5], "frozen": [], "spare": []},
    "last": {"called": [0, 1, 2], "frozen": [], "spare": []},
    "inside blocks": {"called": [0, 1, 2, 3, 4, 5], "frozen": [], "spare": [0, 3, 5]},
    "beside frozen ones": {"called": [0, 1, 3, 4], "frozen": [1, 5], "spare": [4]},
    "in another order": {"called": [3, 0, 5, 1], "frozen": [], "spare": [0]},
}
KINDS = {"shapes": ["--shapes"], "times": ["--batch", "2", "--device", "cpu", "--passes", "3"]}
# The exported times are a CPU's, which stand for a GPU only if they are scaled.
JOB = ("--gpu", "v100", "--cluster", "ethernet_10g", "--ranks", 2, "--compute-ms", 10)


def ask(function: str, ranks: int, **arguments: Any) -> Any:
    return scenarios_of("train_unused.py", ranks)(json.dumps({"function": function, **arguments}))[0]


def exported(directory: Path, net: str, kind: str) -> Path:
    file = directory / "net.yaml"
    assert ask("export", 1, net=NETS[net], flags=[*KINDS[kind], "-o", str(file)]) == 0
    return file


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("net", NETS)
def test_the_planned_buckets_are_those_of_ddp(tmp_path: Path, net: str, kind: str) -> None:
    job = ("plan", "--model", exported(tmp_path, net, kind), *JOB, "--export", "ddp")
    for strategy in ("ddp", "optimal", "wfbp"):
        plan = mergewise(*job, "--strategy", strategy)
        arguments = {"find_unused_parameters": plan["find_unused_parameters"]}
        if strategy != "ddp":
            arguments["bucket_cap_mb_list"] = plan["bucket_cap_mb_list"]
        steps = ask("train_with_ddp", 2, net=NETS[net], arguments=arguments)
        buckets = steps[0]["buckets"]
        assert all(step == steps[0] for step in steps)  # DDP never rebuilds them.
        assert [bucket["bytes"] for bucket in buckets] == plan["bucket_bytes"]
        assert [bucket["names"] for bucket in buckets] == list(map(sorted, plan["groups"]))
        # All that the plan leaves out is the map of the used parameters, with one integer for each.
        parameters = sum(map(len, plan["groups"]))
        assert steps[0]["all_reduces"] == sorted([parameters, *(size // 4 for size in plan["bucket_bytes"])])


@pytest.mark.parametrize("net", NETS)
def test_a_bucket_is_ready_with_the_gradient_after_which_ddp_sends_it(tmp_path: Path, net: str) -> None:
    file = exported(tmp_path, net, "times")
    tensors = simulated_profile(file, "wfbp", tmp_path)["tensors"]
    ready = dict(zip((one["name"] for one in tensors), ready_times(tensors), strict=True))
    in_ddp_order = simulated_profile(file, "ddp", tmp_path)["tensors"]
    buckets = ask(
        "train_with_ddp", 2, net=NETS[net], arguments={"find_unused_parameters": True, "bucket_cap_mb_list": [1e-6]}
    )[0]["buckets"]
    assert [bucket["names"] for bucket in buckets] == [[one["name"]] for one in in_ddp_order]
    assert ready_times(in_ddp_order) == pytest.approx([ready[bucket["after"]] for bucket in buckets])


def simulated_profile(file: Path, strategy: str, directory: Path) -> Any:
    result = mergewise(
        "simulate", "--model", file, *JOB, "--strategy", strategy, "--no-report", "-o", directory / "out"
    )
    return result["profiles"][result["cases"][0]["profile"]]


def ready_times(tensors: list[dict[str, Any]]) -> list[float]:
    return list(itertools.accumulate(one["backward_ns"] for one in tensors))


@pytest.mark.parametrize("net", NETS)
def test_fsdp_gathers_them_but_reduces_only_the_gradients(tmp_path: Path, net: str) -> None:
    job = ("simulate", "--model", exported(tmp_path, net, "shapes"), *JOB, "--strategy", "fsdp", "--no-report")
    (advice,) = mergewise(*job, "--arithmetic", "fp32", "-o", tmp_path / "out")["advice"]["settings"]
    assert advice["candidates"][advice["baseline"]]["collectives"] == ask("train_with_fsdp", 2, net=NETS[net])
