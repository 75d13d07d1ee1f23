# SPDX-License-Identifier: Apache-2.0
"""Writes the profiler traces of a simulated DDP run, whose right diagnosis is known. Times are in microseconds."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

MIB = 2**20
Event = dict[str, Any]
NODE = "autograd::engine::evaluate_function: "
GRADIENT = "torch::autograd::AccumulateGrad"


@dataclass
class Run:
    ranks: int = 4
    steps: int = 4
    first_step: int = 5
    sizes: list[int] = field(default_factory=lambda: 40 * [MIB])  # of the tensors, in ready order
    caps: list[float] = field(default_factory=lambda: [1, 25])
    forward: float = 10_000
    backward: float = 1000  # of each tensor
    update: float = 500
    latency: float = 50
    per_mib: float = 800
    delays: dict[int, list[float]] = field(default_factory=dict)  # of a rank before its steps, repeated
    clocks: dict[int, float] = field(default_factory=dict)  # by how much a rank's clock is ahead
    gloo: bool = False
    shapes: bool = True
    broadcast: bool = False  # of buffers, before the forward pass

    def buckets(self) -> dict[int, int]:
        """The bytes of each, by the index of its last tensor."""
        buckets: dict[int, int] = {}
        filled = 0
        for index, size in enumerate(self.sizes):
            filled += size
            if filled >= MIB * self.caps[min(len(buckets), len(self.caps) - 1)] or index == len(self.sizes) - 1:
                buckets[index], filled = filled, 0
        return buckets

    def ends(self, start: float) -> dict[int, float]:
        """Of the buckets, when the last rank's forward pass begins at `start`."""
        ends, end = {}, start
        for index, size in self.buckets().items():
            end = (
                max(end, start + self.forward + (index + 1) * self.backward) + self.latency + self.per_mib * size / MIB
            )
            ends[index] = end
        return ends

    def step_ns(self) -> float:
        """Without delays."""
        return 1e3 * (max(self.ends(0).values()) + self.update)

    def traces(self) -> list[dict[str, Any]]:
        writers = [Writer(self, rank) for rank in range(self.ranks)]
        begin = 1000.0
        for step in range(self.steps):
            arrivals = [
                begin + (delays := self.delays.get(rank, [0]))[step % len(delays)] for rank in range(self.ranks)
            ]
            ends = self.ends(max(arrivals) + (20 if self.broadcast else 0))
            for writer, arrival in zip(writers, arrivals, strict=True):
                writer.step(self.first_step + step, begin, arrival, max(arrivals), ends)
            begin = max(ends.values()) + self.update
        return [
            {
                "distributedInfo": {"backend": "gloo" if self.gloo else "nccl", "rank": rank, "world_size": self.ranks},
                "traceEvents": writer.events,
            }
            for rank, writer in enumerate(writers)
        ]


class Writer:
    """The events of one rank. With NCCL the host launches each kernel just before it runs."""

    def __init__(self, run: Run, rank: int) -> None:
        self.run, self.rank = run, rank
        self.events: list[Event] = []
        self.sequence = 0

    def add(self, category: str, name: str, start: float, end: float, thread: int = 1, **arguments: Any) -> None:
        self.events.append(
            {
                "ph": "X",
                "cat": category,
                "name": name,
                "pid": 100 + self.rank,
                "tid": thread,
                "ts": round(7e12 + start + self.run.clocks.get(self.rank, 0), 3),
                "dur": round(end - start, 3),
                "args": arguments,
            }
        )

    def shape(self, size: int) -> Event:
        return {"Input Dims": [[size // 4]], "Input type": ["float"]} if self.run.shapes else {}

    def launch(
        self, category: str, name: str, at: float, start: float, end: float, stream: int = 7, **more: Any
    ) -> None:
        correlation = len(self.events)
        self.add("cuda_runtime", "cudaLaunchKernel", at, at, correlation=correlation)
        self.add(category, name, start, end, stream, stream=stream, device=0, correlation=correlation, **more)

    def compute(self, name: str, start: float, end: float, at: float, **arguments: Any) -> None:
        self.add("cpu_op", name, *((start, end) if self.run.gloo else (at, at + 0.5)), **arguments)
        if not self.run.gloo:
            self.launch("kernel", "gemm", at, start, end)

    def collective(self, name: str, size: int, at: float, start: float, end: float, thread: int = 20) -> None:
        plain = name.replace("_", "")
        self.add("cpu_op", f"c10d::{plain}_", at, at, **({"Input Dims": [[[size // 4]]]} if self.run.shapes else {}))
        if self.run.gloo:
            self.add("user_annotation", f"gloo:{name}", start, end, thread, **self.shape(size))
        else:
            self.add("user_annotation", f"nccl:{name}", at, at + 0.1, **self.shape(size))
            self.launch(
                "kernel",
                "ncclDevKernel_Generic(ncclDevComm*)",
                at,
                start,
                end,
                20,
                **{"Collective name": plain, "In msg nelems": size // 4, "dtype": "Float"},
            )

    def backward(self, start: float, ends: dict[int, float]) -> None:
        run, buckets = self.run, self.run.buckets()
        # Gloo has two threads, so that a bucket can start before the one before it has ended.
        free = [start, start] if run.gloo else [start]
        for index, size in enumerate(run.sizes):
            ready = start + run.backward
            self.add("cpu_op", NODE + "MmBackward0", start - 5, start - 4.5)
            self.compute(
                "MmBackward0", start, ready, start - 5, **{"Sequence number": self.sequence - index, "Fwd thread id": 1}
            )
            at = ready if run.gloo else start - 3
            self.add("cpu_op", NODE + GRADIENT, at - 1, at + 0.2)
            self.add("cpu_op", GRADIENT, at - 0.9, at - 0.5, **self.shape(size))
            if index in buckets:
                thread = free.index(min(free))
                self.collective("all_reduce", buckets[index], at, max(ready, free[thread]), ends[index], 20 + thread)
                free[thread] = ends[index]
            start = ready

    def step(self, number: int, begin: float, arrival: float, last_arrival: float, ends: dict[int, float]) -> None:
        run, start, sent = self.run, arrival, max(ends.values())
        ahead = 0 if run.gloo else 6
        self.add("user_annotation", f"ProfilerStep#{number}", begin - ahead, sent + run.update - ahead)
        self.add("user_annotation", "DistributedDataParallel.forward", arrival - ahead, arrival)
        if run.broadcast:
            start = last_arrival + 20
            self.collective("broadcast", 1024, arrival, arrival, start)
        count = len(run.sizes)
        for index in range(count):
            self.sequence += 1
            at = start + index * run.forward / count
            self.compute("aten::mm", at, at + run.forward / count, at - 5, **{"Sequence number": self.sequence})
        self.backward(start + run.forward, ends)
        at = start + run.forward + (count - 1) * run.backward
        for index, size in enumerate([] if run.gloo else run.sizes):
            self.add(
                "cpu_op", "torch.distributed.ddp.reducer::copy_bucket_to_grad", at + index / 50, at + index / 50 + 0.01
            )
            self.launch("gpu_memcpy", "Memcpy DtoD", at + index / 50, sent, sent, bytes=size)
        self.compute("aten::add_", sent, sent + run.update, at + count / 50)


def write(traces: list[dict[str, Any]], directory: Path) -> list[Path]:
    directory.mkdir(parents=True, exist_ok=True)
    files = [directory / f"rank{rank}.json" for rank in range(len(traces))]
    for file, trace in zip(files, traces, strict=True):
        file.write_text(json.dumps(trace))
    return files
