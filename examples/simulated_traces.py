# SPDX-License-Identifier: Apache-2.0
"""Writes the profiler traces of a simulated GPU job, to try `mergewise diagnose` where the right answer is known.

The job has four ranks on a slow network, and the data loader of rank 2 takes 30 ms. It needs neither PyTorch nor a GPU.
Times are in microseconds.
"""

import argparse
import json
import random
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

MIB = 2**20
NODE = "autograd::engine::evaluate_function: "
GRADIENT = "torch::autograd::AccumulateGrad"
MAIN, BUCKETS, OTHER = 7, 20, 24  # These are the streams.
Duration = float | Callable[[int], float]  # A function takes the rank.
Groups = Sequence[Sequence[int]] | None


def _of(duration: Duration, rank: int) -> float:
    return duration(rank) if callable(duration) else duration


def _shape(size: int) -> dict[str, Any]:
    return {"Input Dims": [[size // 4]], "Input type": ["float"]}


class Job:
    """The `active` ranks run the same program. Their hosts launch work ahead of their devices."""

    def __init__(self, ranks: int, per_mib: float = 20, per_host: int = 8) -> None:
        self.ranks, self.per_mib, self.per_host = range(ranks), per_mib, per_host
        self.active: Sequence[int] = self.ranks
        self.events: list[list[dict[str, Any]]] = [[] for _ in self.ranks]
        self.host = [100.0] * ranks
        self.free: list[dict[int, float]] = [defaultdict(float) for _ in self.ranks]
        self.launches = 0
        self.in_graph = False

    def _add(self, rank: int, category: str, name: str, start: float, end: float, **arguments: Any) -> None:
        self.events[rank].append(
            {
                "ph": "X",
                "cat": category,
                "name": name,
                "pid": 500 + rank,
                "tid": 1,
                "ts": round(1e12 + start, 2),
                "dur": round(end - start, 2),
                "args": arguments,
            }
        )

    def pause(self, duration: Duration) -> None:
        self.host = [at + _of(duration, rank) * (rank in self.active) for rank, at in enumerate(self.host)]

    @contextmanager
    def span(self, name: str, category: str = "user_annotation", **arguments: Any) -> Iterator[None]:
        starts = self.host
        self.pause(1)
        yield
        self.pause(1)
        for rank in self.active:
            self._add(rank, category, name, starts[rank], self.host[rank], **arguments)

    def launch(self, name: str = "cudaLaunchKernel") -> None:
        if not self.in_graph:
            self.launches += 1
            with self.span(name, "cuda_runtime", correlation=self.launches):
                self.pause(3)

    def kernel(self, duration: Duration) -> None:
        self.launch()
        for rank in self.active:
            free = self.free[rank]
            start = max(self.host[rank] + 3, free[MAIN] + 1)
            free[MAIN] = start + _of(duration, rank)
            self._add(rank, "kernel", "gemm", start, free[MAIN], stream=MAIN, correlation=self.launches)

    def collective(self, name: str, size: int, stream: int = BUCKETS, groups: Groups = None) -> None:
        self.launch()
        for group in groups or [self.active]:
            starts = [max(self.host[rank] + 3, self.free[rank][MAIN], self.free[rank][stream] + 1) for rank in group]
            end = max(starts) + 30 + self.per_mib * size / MIB
            known = {
                "Collective name": name,
                "In msg nelems": size // 4,
                "dtype": "Float",
                "Group size": len(group),
                "Process Group Ranks": str(list(group)),
            }
            for rank, start in zip(group, starts, strict=True):
                self.free[rank][stream] = end
                self._add(
                    rank,
                    "kernel",
                    "ncclDevKernel_Generic",
                    start,
                    end,
                    stream=stream,
                    correlation=self.launches,
                    **({} if self.in_graph else known),
                )

    def wait(self, stream: int = BUCKETS) -> None:
        for rank in self.active:
            self.free[rank][MAIN] = max(self.free[rank][MAIN], self.free[rank][stream])

    def load(self, duration: Duration) -> None:
        with self.span("enumerate(DataLoader)#_MultiProcessingDataLoaderIter.__next__"):
            self.pause(duration)

    def ddp_pass(
        self,
        layer: Duration = 2000,
        *,
        sizes: Sequence[int] = (1, 8, 16, 25),
        send: bool = True,
        blocking: bool = False,
        groups: Groups = None,
        module: str = "DistributedDataParallel",
    ) -> None:
        """Runs a forward and a backward pass. Each layer has a bucket of its own, whose size is in MiB."""
        with self.span(f"{module}.forward"):
            self.kernel(lambda rank: len(sizes) * _of(layer, rank))
        for size in sizes:
            with self.span(NODE + "MmBackward0", "cpu_op"):
                self.kernel(lambda rank: 2 * _of(layer, rank))
            with self.span(NODE + GRADIENT, "cpu_op"):
                with self.span(GRADIENT, "cpu_op", **_shape(size * MIB)):
                    pass
                if send:
                    self.collective("allreduce", size * MIB, groups=groups)
                if blocking:
                    self.wait()
        self.wait()

    def fsdp_pass(self, layer: Duration = 2000) -> None:
        """Has the work of ddp_pass() in two shards, and prefetches nothing."""
        for backward in (False, False, True, True):
            with self.span("FSDP::all_gather"):
                self.collective("_allgather_base", 4 * MIB)
            self.wait()
            for _ in range(2 if backward else 1):
                self.kernel(lambda rank: 2 * _of(layer, rank))
            if backward:
                self.collective("_reduce_scatter_base", 24 * MIB, OTHER)
        self.wait(OTHER)

    @contextmanager
    def step(self, number: int, update: bool = True) -> Iterator[None]:
        """Marks a profiler step. It ends with the optimizer if `update`, and then waits for the device."""
        with self.span(f"ProfilerStep#{number}"):
            yield
            if update:
                with self.span("Optimizer.step#AdamW.step"):
                    self.kernel(500)
            with self.span("cudaStreamSynchronize", "cuda_runtime"):
                self.host = [max(at, free[MAIN]) for at, free in zip(self.host, self.free, strict=True)]

    def traces(self) -> list[dict[str, Any]]:
        return [
            {
                "distributedInfo": {"backend": "nccl", "rank": rank, "world_size": len(self.ranks)},
                "host_name": f"node{rank // self.per_host}",
                "traceEvents": self.events[rank],
            }
            for rank in self.ranks
        ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="where rank0.json to rank3.json are written")
    directory = parser.parse_args().directory
    job, draw = Job(4, per_mib=500, per_host=1), random.Random(1)
    for number in range(10):
        with job.step(number):
            job.load([50, 50, 30_000, 50].__getitem__)
            job.ddp_pass([draw.uniform(1900, 2100) for _ in job.ranks].__getitem__, sizes=(1, 25, 25, 8))
    directory.mkdir(parents=True, exist_ok=True)
    for rank, trace in enumerate(job.traces()):
        (directory / f"rank{rank}.json").write_text(json.dumps(trace))


if __name__ == "__main__":
    main()
