# SPDX-License-Identifier: Apache-2.0
"""Simulates the traces of jobs that combine pipeline, data and tensor parallelism. Times are in microseconds."""

from collections.abc import Sequence
from dataclasses import dataclass

from simulated_traces import BUCKETS, GRADIENT, MAIN, MIB, NODE, Duration, Job

REPLICAS, MESSAGES = 28, 40  # These are streams.


@dataclass
class Mesh:
    """Tensor parallelism has neighboring ranks. The shards, the replicas and the stages follow in this order."""

    stages: int = 1
    replicas: int = 1
    shards: int = 1
    tensor: int = 1
    layers: int = 4
    micro_batches: int = 1
    unit: int = 24 * MIB
    prefetch: bool = True
    gather_once: bool = False
    reduce_once: bool = False
    across: float = 1  # The links between the replicas are this many times slower.

    @property
    def ranks(self) -> int:
        return self.stages * self.replicas * self.shards * self.tensor

    def stage(self, index: int) -> range:
        return range(index * self.ranks // self.stages, (index + 1) * self.ranks // self.stages)

    def run(self, job: Job, layer: Duration = 2000) -> None:
        """Runs a step up to the optimizer. A pipeline runs all forward passes first."""
        passes = [(back, batch) for batch in range(self.micro_batches) for back in (False, True)]
        for back, batch in sorted(passes) if self.stages > 1 else passes:
            order = range(self.stages)[:: -1 if back else 1]
            for stage in order:
                job.active = self.stage(stage)
                self._pass(job, layer, back, batch)
                if stage != order[-1]:
                    self._send(job, stage, stage + order.step)
        job.active = job.ranks
        job.pause(1)
        job.collective("allreduce", 4, MAIN)  # This is the norm of the gradients.

    def _pass(self, job: Job, layer: Duration, back: bool, batch: int) -> None:
        def gather() -> None:
            if self.shards > 1 and not (self.gather_once and (back or batch)):
                with job.span("FSDP::all_gather"):
                    job.collective(
                        "_allgather_base",
                        self.unit // self.shards,
                        BUCKETS,
                        _groups(job.active, self.tensor, self.shards),
                    )
                for free in job.free:
                    free[-1] = free[BUCKETS]  # Compute waits for this event, and not for later reduce-scatters.

        for index in range(self.layers):
            if index == 0 or not self.prefetch:
                gather()
            job.wait(-1)
            if self.prefetch and index + 1 < self.layers:
                gather()
            with job.span(NODE + "MmBackward0" if back else "aten::mm", "cpu_op"):
                for _ in range(1 + back):
                    job.kernel(layer)
                if self.tensor > 1:
                    job.collective("allreduce", 2 * MIB, MAIN, _groups(job.active, 1, self.tensor))
            if back:
                with job.span(NODE + GRADIENT, "cpu_op"), job.span(GRADIENT, "cpu_op"):
                    if batch + 1 == self.micro_batches or (self.shards > 1 and not self.reduce_once):
                        self._reduce(job)
        job.wait()
        job.wait(REPLICAS)

    def _reduce(self, job: Job) -> None:
        if self.shards > 1:
            job.collective("_reduce_scatter_base", self.unit, BUCKETS, _groups(job.active, self.tensor, self.shards))
        if self.replicas > 1:
            for free in job.free:
                free[REPLICAS] = max(free[REPLICAS], free[BUCKETS])
            job.per_mib *= self.across
            job.collective(
                "allreduce",
                self.unit // self.shards,
                REPLICAS,
                _groups(job.active, self.tensor * self.shards, self.replicas),
            )
            job.per_mib /= self.across

    def _send(self, job: Job, source: int, target: int) -> None:
        senders, receivers, stream = self.stage(source), self.stage(target), MESSAGES + 2 * source + (target > source)
        job.active = [*senders, *receivers]
        job.collective("recv", MIB, stream, [sorted(pair) for pair in zip(senders, receivers, strict=True)])
        for rank in senders:
            job.events[rank][-1]["args"]["Collective name"] = "send"
        job.active = receivers
        job.wait(stream)


def _groups(ranks: Sequence[int], stride: int, size: int) -> list[Sequence[int]]:
    return [ranks[at : at + stride * size : stride] for at in range(len(ranks)) if at // stride % size == 0]
