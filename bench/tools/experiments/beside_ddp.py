# SPDX-License-Identifier: Apache-2.0
"""Runs one host of ci/beside_ddp.sh, which compares real DDP with Mergewise's replay of the same buckets.

It times both DDP's default buckets and those of find_buckets.

Usage: beside_ddp.py TRACE SLOWDOWN DIRECTORY, under a launcher. TRACE has a model's published layer times: {forward_us,
layers: [{parameters, backward_us}]}, in forward order. The first rank writes DIRECTORY/row.md.
"""

import argparse
import json
import os
import statistics
import subprocess
import time
from pathlib import Path
from typing import Any
from unittest import mock

import torch
import torch.distributed as dist
from mergewise_torch import find_buckets, tune
from mergewise_torch.buckets import find
from mergewise_torch.internals import built_buckets
from mergewise_torch.search.candidate import Buckets
from mergewise_torch.search.planner import find_binary
from mergewise_torch.search.speedup import paired_speedup
from mergewise_torch.tuning.search import Search
from torch.nn.parallel import DistributedDataParallel

SIDES = ("default", "found")


class Accelerator:
    """Simulates compute by sleeping. It sleeps until absolute times, so that late wake-ups do not add up."""

    def __init__(self) -> None:
        self._busy_until = 0.0

    def begin(self) -> None:
        self._busy_until = time.monotonic()

    def work(self, seconds: float) -> None:
        self._busy_until += seconds
        time.sleep(max(self._busy_until - time.monotonic(), 0))


class TimedLayer(torch.autograd.Function):
    @staticmethod
    def forward(context: Any, signal: Any, weight: Any, accelerator: Accelerator, seconds: float) -> Any:
        context.layer = (weight.shape, accelerator, seconds)
        return signal.clone()

    @staticmethod
    def backward(context: Any, gradient: Any) -> tuple[Any, ...]:
        shape, accelerator, seconds = context.layer
        of_weight = torch.ones(shape)
        accelerator.work(seconds)
        return gradient, of_weight, None, None


class SimulatedModel(torch.nn.Module):
    def __init__(self, trace: dict[str, Any], slowdown: float) -> None:
        super().__init__()
        self.weights = torch.nn.ParameterList(torch.zeros(layer["parameters"]) for layer in trace["layers"])
        self.forward_seconds = slowdown * trace["forward_us"] / 1e6
        self.backward_seconds = [slowdown * layer["backward_us"] / 1e6 for layer in trace["layers"]]
        self.accelerator = Accelerator()

    def forward(self, signal: Any) -> Any:
        self.accelerator.begin()
        for weight, seconds in zip(self.weights, self.backward_seconds, strict=True):
            signal = TimedLayer.apply(signal, weight, self.accelerator, seconds)
        self.accelerator.work(self.forward_seconds)
        return signal


def step(model: Any) -> None:
    model(torch.zeros(1)).sum().backward()


def timed_step(ddp: Any) -> float:
    """Nanoseconds on the slowest rank."""
    ddp.zero_grad(set_to_none=True)
    dist.barrier()
    start = time.perf_counter_ns()
    step(ddp)
    taken = torch.tensor([time.perf_counter_ns() - start], dtype=torch.float64)
    dist.all_reduce(taken, dist.ReduceOp.MAX)
    return float(taken)


def write_config(directory: Path, model: SimulatedModel, buckets: list[list[int]], steps: int) -> None:
    tensors = [
        {"name": f"layer{index}", "shape": [len(weight)], "backward_ms": 1e3 * seconds}
        for index, (weight, seconds) in enumerate(zip(model.weights, model.backward_seconds, strict=True))
    ]
    (directory / "model.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "traced",
                "forward_ms": 1e3 * model.forward_seconds,
                "tensors": tensors[::-1],
            }
        )
    )
    lists = dict.fromkeys(tuple(size / 2**20 for size in sizes) for sizes in buckets)
    (directory / "replay.yaml").write_text(
        json.dumps(
            {
                "name": "replay",
                "workloads": [{"file": "model.yaml"}],
                "ranks": [dist.get_world_size()],
                "strategies": [{"ddp": {"caps": caps}} for caps in lists],
                "buffers": "copy",
                "iterations": {"block": 2, "max": steps, "target": 1e-9},
            }
        )
    )


def replay(directory: Path, launch: int) -> list[dict[str, Any]]:
    """Runs `mergewise run` once on the same hosts. It returns the result's cases on rank 0, and [] on the others."""
    out = directory / f"replay{launch}"
    dist.barrier()
    subprocess.run(
        [
            find_binary(),
            "run",
            str(directory / "replay.yaml"),
            "--interface",
            os.environ["GLOO_SOCKET_IFNAME"],
            "--out",
            str(out),
            "--no-report",
        ],
        stdout=subprocess.DEVNULL,
        check=True,
        env={**os.environ, "MASTER_PORT": str(int(os.environ["MASTER_PORT"]) + 1 + launch)},
    )
    return json.loads((out / "result.json").read_text())["cases"] if dist.get_rank() == 0 else []


def found_and_planned(model: torch.nn.Module, budget: float) -> tuple[dict[str, Any], list[Buckets]]:
    """Returns the arguments that find_buckets() chose, and the plans that it tried, beginning with the default."""
    with mock.patch.object(find, "trial", wraps=find.trial) as trial:  # type: ignore[attr-defined]
        return find_buckets(model, step, budget), trial.call_args.args[2]


def row_of(
    real: list[list[float]], replayed: list[list[dict[str, Any]]], found: dict[str, Any], planned: list[Buckets]
) -> dict[str, Any]:
    gain = paired_speedup(real[0], real[1])
    chosen = next((buckets for buckets in planned if buckets.caps == found), planned[0])
    row: dict[str, Any] = {"ratio": [1 - gain.fraction, 1 - gain.high, 1 - gain.low], "buckets": len(chosen.sizes)}
    for side, index, real_ns, buckets in (("default", 0, gain.before, planned[0]), ("found", -1, gain.after, chosen)):
        cases = [launch[index] for launch in replayed]
        row[side] = {
            "real_ns": real_ns,
            "predicted_ns": buckets.predicted_ns,
            "replayed_ns": statistics.median(time for case in cases for time in case["samples_ns"]),
        }
    return row


def tuned_row(models: list[SimulatedModel], options: argparse.Namespace) -> str:
    """The search's steps are compared with as many default steps. The search overhead is the part in which
    training stood still, to measure the all-reduce, wait for the planner, build reducers or exchange times."""
    ddps = [DistributedDataParallel(model) for model in models]
    for ddp in 2 * ddps:
        timed_step(ddp)
    advance, own_ns = Search.advance, []

    def timed_advance(search: Search, steps: Any) -> Any:
        start = time.perf_counter_ns()
        decision = advance(search, steps)
        own_ns.append(time.perf_counter_ns() - start)
        return decision

    Search.advance = timed_advance  # type: ignore[assignment]
    tuning = tune(ddps[1], options.search_steps)
    search = []
    while not tuning.done:
        search.append(timed_step(ddps[1]))
    real: list[list[float]] = [[], []]
    for pair in range(options.steps):
        for side in (pair % 2, 1 - pair % 2):
            real[side].append(timed_step(ddps[side]))
    gain = paired_speedup(real[0], real[1])
    untuned = len(search) * gain.before
    return (
        f"| {dist.get_world_size()} | x {options.slowdown:g} | {gain.before / 1e6:.0f} | {gain.after / 1e6:.0f} | "
        f"{len(built_buckets(ddps[1]))} | {1 - gain.fraction:.3f} ({1 - gain.high:.3f} to {1 - gain.low:.3f}) | "
        f"{len(search)} | {sum(search) / untuned:.3f} | {100 * sum(own_ns) / untuned:.1f} % |"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trace", type=Path)
    parser.add_argument("slowdown", type=float)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--budget", type=float, default=60, help="seconds for find_buckets")
    parser.add_argument("--turns", type=int, default=2, help="how often real steps and the replay alternate")
    parser.add_argument("--steps", type=int, default=10, help="of each side in a turn")
    parser.add_argument("--tune", action="store_true", help="compare only the default and tune()")
    parser.add_argument("--search-steps", type=int, default=100, help="steps for tune()")
    options = parser.parse_args()
    torch.set_num_threads(1)
    dist.init_process_group("gloo")
    trace = json.loads(options.trace.read_text())
    models = [SimulatedModel(trace, options.slowdown) for _ in SIDES]
    if options.tune:
        row = tuned_row(models, options)
        if dist.get_rank() == 0:
            (options.directory / "row.md").write_text(row + "\n")
        dist.barrier()
        dist.destroy_process_group()
        return
    found, planned = found_and_planned(models[1], options.budget)
    ddps = [DistributedDataParallel(models[0]), DistributedDataParallel(models[1], **found)]
    for ddp in 3 * ddps:
        timed_step(ddp)
    if dist.get_rank() == 0:
        write_config(options.directory, models[0], [built_buckets(ddp) for ddp in ddps], options.steps)
    real: list[list[float]] = [[], []]
    replayed = []
    for turn in range(options.turns):
        for pair in range(options.steps):
            for side in (pair % 2, 1 - pair % 2):
                real[side].append(timed_step(ddps[side]))
        replayed.append(replay(options.directory, turn))
    if dist.get_rank() == 0:
        row = table_row(row_of(real, replayed, found, planned), options.slowdown)
        (options.directory / "row.md").write_text(row + "\n")
    dist.barrier()
    dist.destroy_process_group()


def table_row(row: dict[str, Any], slowdown: float) -> str:
    def both(key: str) -> str:
        return ", ".join(
            f"{row[side][key] / 1e6:.0f} ({100 * (row[side][key] / row[side]['real_ns'] - 1):+.0f} %)" for side in SIDES
        )

    real = " | ".join(f"{row[side]['real_ns'] / 1e6:.0f}" for side in SIDES)
    return (
        f"| {dist.get_world_size()} | x {slowdown:g} | {real} | {row['buckets']} | "
        "{:.2f} ({:.2f} to {:.2f})".format(*row["ratio"])
        + f" | {both('predicted_ns')} | {both('replayed_ns')} |"
    )


if __name__ == "__main__":
    main()
