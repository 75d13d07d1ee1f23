# SPDX-License-Identifier: Apache-2.0
"""On a GPU, a collective queues behind the running layer, and so only while a layer runs."""

import json
import random
from pathlib import Path
from typing import Any

import pytest

PER_BYTE = {"model": "linear", "a_ns": 0, "b_ns_per_byte": 1}


def write_profile(directory: Path, **keys: Any) -> Path:
    tensors = [{"name": f"{name}.weight", "bytes": 20, "backward_ns": 10, "forward_ns": 15} for name in "abc"]
    profile = {
        "schema": "mergewise/profile/1",
        "name": "net",
        "ranks": 2,
        "forward_ns": 45,
        "tensors": tensors,
        "all_reduce": PER_BYTE,
        "reduce_scatter": PER_BYTE | {"b_ns_per_byte": 0.5},
        "all_gather": PER_BYTE,
        "queueing_ns": 12,
    }
    file = directory / "profile.json"
    file.write_text(json.dumps(profile | keys))
    return file


@pytest.mark.parametrize(
    ("strategy", "step_ns"),
    [
        # The backward pass runs from 45 to 75. Only the first all-reduce queues: 55-87, 87-107, 107-127.
        (["wfbp"], 127),
        (["single"], 135),
        # The backward pass ends at 30. Reduce-scatters: 10-32, 32-42, 42-52. All-gathers: 52-62, 62-72, and 72-94,
        # which starts under the layer of 62-77. The last layer runs from 94 to 109.
        (["dear", "--option", "cap_bytes=1", "--option", "prefetch=all"], 109),
    ],
    ids=["wfbp", "single", "dear"],
)
def test_only_collectives_that_start_under_a_layer_queue(
    program: Any, tmp_path: Path, strategy: list[str], step_ns: int
) -> None:
    plan = program.json("plan", "--profile", write_profile(tmp_path), "--json", "--strategy", *strategy)
    assert plan["iteration_ns"] == pytest.approx(step_ns)


@pytest.mark.parametrize("seed", range(8))
def test_the_optimal_plan_stays_the_fastest(program: Any, tmp_path: Path, seed: int) -> None:
    dice = random.Random(seed)
    tensors = [
        {"name": f"layer{index}.weight", "bytes": 4 * dice.randint(1, 30), "backward_ns": dice.randint(1, 60)}
        for index in range(12)
    ]
    file = write_profile(
        tmp_path, tensors=tensors, all_reduce=PER_BYTE | {"a_ns": dice.randint(0, 9)}, queueing_ns=dice.randint(1, 60)
    )
    steps = {
        strategy: program.json("plan", "--profile", file, "--strategy", strategy, "--json")["iteration_ns"]
        for strategy in ("optimal", "wfbp", "tuned", "robust")
    }
    assert steps["optimal"] == pytest.approx(min(steps.values()))


def test_no_plan_is_reported_as_faster_than_the_optimum(program: Any, tmp_path: Path) -> None:
    """All gradients are ready at once, so nothing queues. Three buckets overlap their unpacking with each other."""
    tensors = [{"name": f"{name}.weight", "bytes": 20, "backward_ns": 0} for name in "abc"]
    file = write_profile(tmp_path, tensors=tensors, unpack=PER_BYTE, queueing_ns=100)
    plan = program.json("plan", "--profile", file, "--strategy", "wfbp", "--json")
    assert (plan["iteration_ns"], plan["gap"]) == pytest.approx((45 + 60 + 20, 0))


IDLE_COSTS = {
    "all_reduce": {"variants": {"back_to_back": PER_BYTE, "beside_compute": PER_BYTE | {"b_ns_per_byte": 2}}},
    "queueing_ns": 0,
    "has_idle_costs": True,
}


@pytest.mark.parametrize(
    ("strategy", "keys", "step_ns"),
    [
        # The only all-reduce starts when the layers have ended, at 75.
        ("single", {}, 135),
        ("single", {"has_idle_costs": False}, 195),
        # The first all-reduce starts at 55, and loses 20 to the layers. The others take 20 each.
        ("wfbp", {}, 135),
    ],
)
def test_a_collective_shares_the_cores_only_while_layers_run(
    program: Any, tmp_path: Path, strategy: str, keys: dict[str, Any], step_ns: int
) -> None:
    file = write_profile(tmp_path, **IDLE_COSTS | keys)
    plan = program.json("plan", "--profile", file, "--json", "--strategy", strategy)
    assert plan["iteration_ns"] == pytest.approx(step_ns) and plan["bound_ns"] <= step_ns


def test_the_merge_rule_uses_a_latency_that_the_job_has_shown_to_be_shorter(program: Any, tmp_path: Path) -> None:
    """The gradients come 10 apart. MG-WFBP merges two of them if the latency is longer."""

    def buckets(queueing_ns: int) -> int:
        cost = {"model": "linear", "a_ns": 15, "b_ns_per_byte": 0.01}
        file = write_profile(tmp_path, all_reduce=cost, queueing_ns=queueing_ns)
        return len(program.json("plan", "--profile", file, "--strategy", "mg_wfbp", "--json")["groups"])

    assert (buckets(0), buckets(-10)) == (1, 3)
