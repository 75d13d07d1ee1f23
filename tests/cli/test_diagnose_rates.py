# SPDX-License-Identifier: Apache-2.0
"""How often diagnose is right on seeded noise with one planted cause or none. docs/validation.md has the rates.

`pytest -s -m nightly` prints them.
"""

import random
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from statistics import mean
from typing import Any

import pytest
from diagnosing import Diagnose, Document, Traces, events
from parallel_traces import Mesh
from simulated_traces import MIB, OTHER, Job

LAYER, WORK = 2000, 24_000  # in microseconds, as all times here
KINDS = ("none", "straggler", "none", "straggler", "idle", "network", "stalls")
MESHES = {
    "sharded": [Mesh(shards=4), Mesh(shards=4, micro_batches=2), Mesh(replicas=2, shards=4)],
    "tensor": [Mesh(replicas=2, tensor=4), Mesh(shards=2, tensor=4), Mesh(shards=4, tensor=2), Mesh(tensor=4)],
    "pipeline": [Mesh(4, 2, layers=2, micro_batches=4), Mesh(2, shards=4, layers=2, micro_batches=2)],
    "hybrid": [
        Mesh(2, 2, tensor=2, layers=2, micro_batches=3),
        Mesh(2, shards=2, tensor=2, layers=2, micro_batches=2),
        Mesh(1, 2, 2, 2),
    ],
}
RECORDINGS = ("cycles", "short", "missing")  # These take any mesh.


@dataclass
class Planted:
    job: Job
    rank: int
    first: str = ""  # The id of the cause.
    ns: float = 0  # What it adds to the mean step.


def work_of(draw: random.Random, deviation: float, shape: str) -> float:
    """Returns a layer's time. All shapes have this relative standard deviation, and one has a long tail."""
    noise = {"uniform": draw.uniform(-(3**0.5), 3**0.5), "normal": draw.gauss(0, 1), "skewed": draw.expovariate(1) - 1}
    return LAYER * max(1 + deviation * noise[shape], 0.05)


def run_pass(job: Job, layout: str, layers: list[float]) -> None:
    if layout == "fsdp":
        job.fsdp_pass(layers.__getitem__)
    elif layout == "tensor" and len(job.ranks) % 2 == 0 and len(job.ranks) > 2:
        job.collective("allreduce", 4096, OTHER, [job.ranks[at : at + 2] for at in job.ranks[::2]])
        job.wait(OTHER)
        job.ddp_pass(layers.__getitem__, groups=[job.ranks[::2], job.ranks[1::2]])
    else:
        job.ddp_pass(layers.__getitem__)


def planted(seed: int, kind: str) -> Planted:
    draw = random.Random(seed)
    ranks, steps = draw.randint(2, 16), draw.randint(10 if kind == "straggler" else 5, 20)
    deviation, shape = draw.uniform(0, 0.3), draw.choice(["uniform", "normal", "skewed"])
    layout, in_loader = draw.choice(["ddp", "ddp", "fsdp", "tensor"]), draw.random() < 0.5
    size = WORK * draw.uniform(0.25, 2)
    job = Job(ranks, per_mib=size / 25 if kind == "network" else 20, per_host=draw.choice([1, 2, 4, 8]))
    run = Planted(job, draw.randrange(ranks), "late_rank", 1e3 * size)
    if kind == "straggler":
        # This is the least lateness that the goal covers. The step is longer than the work, hence an eighth.
        size = max(WORK / 8, 3 * deviation * WORK)
        run.ns = 1e3 * size
    elif kind != "stalls":
        run.first = {"none": "", "idle": "idle_device"}.get(kind, "collectives" if layout == "fsdp" else "buckets")
    stalled = draw.sample(range(steps), draw.randint(1, steps // 3))
    for number in range(steps):
        loads = ranks * [size if kind == "idle" else 50.0]
        layers = [work_of(draw, deviation, shape) for _ in job.ranks]
        if kind == "straggler":
            loads[run.rank] += size * in_loader
            layers[run.rank] += size * LAYER / WORK * (not in_loader)
        if kind == "stalls" and number in stalled:
            loads[run.rank] += size * steps / len(stalled)
        with job.step(number):
            job.load(loads.__getitem__)
            run_pass(job, layout, layers)
    return run


def largest_gain(found: Document) -> float:
    steps = [plan["predicted_step_ns"] for plan in (found, *found["compression"], *found["sharded_settings"])]
    return float(max([found["bf16_gain_bound_ns"] or 0, *(found["step_ns"] - step for step in steps if step)]))


def check_bounds(found: Document) -> None:
    assert all(0 <= cause["share"] <= 1 for cause in found["causes"])
    assert largest_gain(found) <= found["ranks"][found["reference_rank"]]["exposed_ns"] + 1


@pytest.mark.slow
@pytest.mark.parametrize("runs", [56, pytest.param(560, marks=pytest.mark.nightly)])
def test_the_goals_are_met(program: Any, tmp_path: Path, runs: int) -> None:
    seen: dict[str, list[bool]] = defaultdict(list)
    for seed in range(runs):
        kind = KINDS[seed % len(KINDS)]
        run = planted(seed, kind)
        found = Diagnose(program, tmp_path)(run.job.traces())
        check_bounds(found)
        others = set(found["late_ranks"]) - {run.rank}
        if kind == "straggler":
            seen["straggler named"].append(run.rank in found["late_ranks"])
        if kind in ("straggler", "stalls"):
            seen["another named"].append(bool(others))
        else:
            seen["innocent named"].append(bool(found["late_ranks"] or found["late_hosts"]))
        if run.first and run.ns >= found["mean_step_ns"] / 5:
            seen["planted first"].append(found["causes"][0]["cause"] == run.first)
            seen[f"planted first: {kind}"].append(seen["planted first"][-1])
    print({goal: f"{sum(results)} of {len(results)}" for goal, results in sorted(seen.items())})
    assert mean(seen["innocent named"]) <= 0.05
    assert mean(seen["straggler named"]) >= 0.9
    assert mean(seen["another named"]) <= 0.01
    assert mean(seen["planted first"]) >= 0.9


def parallel_run(draw: random.Random, kind: str, late: bool) -> tuple[Traces, int, float]:
    """Returns the traces, the straggler's rank, and the true time of one rank's transfers in a step."""
    mesh = draw.choice(MESHES.get(kind) or [Mesh(replicas=8), *(other for some in MESHES.values() for other in some)])
    steps = draw.randint(1, 2) if kind == "short" else 10
    deviation, shape = draw.choice([0, draw.uniform(0, 0.3)]), draw.choice(["uniform", "normal", "skewed"])
    job, rank, in_loader = Job(mesh.ranks, draw.uniform(2, 20), 4), draw.randrange(mesh.ranks), draw.random() < 0.5
    extra = late * LAYER * max(1 / 4, 3 * deviation)
    # A later stage loads while the pipeline fills, so only the first stage's loader makes it late.
    rank %= len(mesh.stage(0)) if in_loader else mesh.ranks
    traces = []
    for number in range(steps):
        # The ranks of a tensor-parallel group, and the stages of a pipeline, work on the same batch.
        batches = [work_of(draw, deviation, shape) for _ in range(mesh.replicas * mesh.shards)]
        layers = [batches[peer // mesh.tensor % len(batches)] * draw.gauss(1, 0.01) for peer in job.ranks]
        loads = mesh.ranks * [50.0]
        loads[rank] += in_loader * extra * 3 * mesh.layers * mesh.micro_batches
        layers[rank] += (not in_loader) * extra
        if number == 0 or kind == "cycles":
            job.pause(lambda _: draw.uniform(0, WORK))  # The profilers start at different times.
        with job.step(number):
            job.load(loads.__getitem__)
            mesh.run(job, layers.__getitem__)
        if kind == "cycles" or number + 1 == steps:
            traces += job.traces()
            job.events = [[] for _ in job.ranks]
    sizes = [4 * event["args"]["In msg nelems"] for event in events(traces[:: mesh.ranks], "nccl")]
    transfer_ns = 1e3 * sum(30 + job.per_mib * size / MIB for size in sizes) / steps
    return draw.sample(traces, draw.randint(1, mesh.ranks - 1)) if kind == "missing" else traces, rank, transfer_ns


@pytest.mark.parametrize("kind", [*MESHES, *RECORDINGS])
@pytest.mark.parametrize("runs", [2, pytest.param(100, marks=pytest.mark.nightly)])
def test_the_goals_are_met_for_each_kind_of_job(program: Any, tmp_path: Path, runs: int, kind: str) -> None:
    seen: dict[str, list[bool]] = defaultdict(list)
    for seed in range(2 * runs):
        late = seed % 2 == 1
        traces, rank, transfer_ns = parallel_run(random.Random(f"{kind} {seed}"), kind, late)
        found = Diagnose(program, tmp_path)(traces)
        assert all(0 <= cause["share"] <= 1 for cause in found["causes"]), seed
        assert largest_gain(found) <= transfer_ns, seed
        heavy = any(cause["cause"] == "heavy_stage" for cause in found["causes"])
        if late:
            seen["another named"].append(bool(set(found["late_ranks"]) - {rank}))
            seen["named and first"].append(rank in found["late_ranks"] and found["causes"][0]["cause"] == "late_rank")
        else:
            seen["innocent named"].append(bool(found["late_ranks"]) or heavy)
    print(kind, {goal: f"{sum(results)} of {len(results)}" for goal, results in sorted(seen.items())})
    assert mean(seen["innocent named"]) <= 0.05
    assert mean(seen["another named"]) <= 0.01
    assert mean(seen["named and first"]) >= 0.9 or kind in ("short", "missing")
