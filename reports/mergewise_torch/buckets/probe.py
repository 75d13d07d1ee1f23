# SPDX-License-Identifier: Apache-2.0
"""When each gradient is ready: measured in real steps of a DDP that sends nothing."""

import contextlib
import statistics
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

import torch

from mergewise_torch.buckets.errors import BucketError
from mergewise_torch.buckets.job import Job
from mergewise_torch.buckets.ranks import Ranks
from mergewise_torch.hooks import after_gradient

LEAST_STEPS = 3
MOST_STEPS = 25
NOTHING_REDUCED = ("find_buckets: nothing was reduced in a step on rank {}, since {}; expected step(m) to call the m "
                   "that it is given, and then backward(), the last time outside no_sync()")


@dataclass(frozen=True)
class Readiness:
    """Nanoseconds from the start of a step, on the rank that is last."""

    ready: dict[str, float]  # in the first rank's ready order; without sparse gradients, which DDP sends alone
    end: float


def probe(job: Job, ranks: Ranks, seconds: float) -> Readiness:
    """Takes about so many seconds."""
    sparse = _rehearse(job, ranks)
    names = [name for name in job.parameters if name not in sparse]
    if not names:
        raise BucketError("find_buckets: all gradients are sparse, and DDP puts none of those into a bucket")
    reduced: list[int] = []

    # DDP insists on the name `bucket`, and on annotations that are either its own types or absent.
    def send_nothing(_: object, bucket: torch.distributed.GradBucket) -> torch.futures.Future[torch.Tensor]:
        reduced.append(bucket.index())
        future = torch.futures.Future(devices=job.gpus)
        future.set_result(bucket.buffer())
        return future

    steps: list[list[float]] = []
    with job.ddp(job.arguments) as ddp, _stamps(job) as stamps:
        ddp.register_comm_hook(None, send_nothing)
        _timed_step(job, ddp, stamps, names)
        _check_reduced(ranks, bool(reduced))
        # DDP keeps the order that the first rank saw in its first step. What was not used there comes last.
        order = ranks.first(lambda: [name for name in {**stamps, **job.parameters} if name not in sparse])
        # The next step still rebuilds the buckets, with a static graph the one after it. The median drops them.
        while len(steps) < LEAST_STEPS or (len(steps) < MOST_STEPS and sum(s[-1] for s in steps) < seconds * 1e9):
            steps.append(ranks.largest(_timed_step(job, ddp, stamps, order)))
    medians = [statistics.median(times) for times in zip(*steps, strict=True)]
    return Readiness(dict(zip(order, medians[:-1], strict=True)), medians[-1])


def _rehearse(job: Job, ranks: Ranks) -> set[str]:
    """One step without any communication, so that a step which fails on some ranks leaves the process group whole.

    Returns the parameters whose gradients are sparse.
    """
    called: list[bool] = []

    def rehearse(ddp: Any) -> tuple[list[str], list[str]]:
        ddp.register_forward_pre_hook(lambda *_: called.append(True))
        ddp.require_forward_param_sync = False
        with ddp.no_sync():
            job.step(ddp)
        if not called:
            raise BucketError(NOTHING_REDUCED.format(ranks.rank, "it never called m"))
        if not stamps:
            raise BucketError(NOTHING_REDUCED.format(ranks.rank, "no parameter got a gradient"))
        return ([name for name in job.parameters if name not in stamps],
                [name for name, p in job.parameters.items() if p.grad is not None and p.grad.is_sparse])

    plain = {**job.arguments, "find_unused_parameters": False, "static_graph": False}
    with job.ddp(plain) as ddp, _stamps(job) as stamps:
        found = ranks.each(partial(rehearse, ddp))
    for rank, (unused, _) in enumerate(found):
        if unused and not job.finds_unused and not job.static:
            more = f" and {len(unused) - 1} more" if len(unused) > 1 else ""
            raise BucketError(f"find_buckets: '{unused[0]}'{more} got no gradient on rank {rank}, which DDP refuses: "
                              "call find_buckets(model, step, find_unused_parameters=True), or freeze what is unused")
    return {name for _, sparse in found for name in sparse}


def _check_reduced(ranks: Ranks, here: bool) -> None:
    for rank, reduced in enumerate(ranks.gather(here)):
        if not reduced:
            raise BucketError(NOTHING_REDUCED.format(rank, "no backward pass reached DDP's buckets"))


@contextlib.contextmanager
def _stamps(job: Job) -> Iterator[dict[str, object]]:
    """The clock's stamp of each gradient in the last backward pass that made it, in the order of these stamps."""
    stamps: dict[str, object] = {}

    def note(name: str) -> None:
        stamps.pop(name, None)
        stamps[name] = job.clock.stamp()

    hooks = [after_gradient(parameter, partial(note, name)) for name, parameter in job.parameters.items()]
    try:
        yield stamps
    finally:
        for hook in hooks:
            hook.remove()


def _timed_step(job: Job, ddp: Any, stamps: dict[str, object], names: list[str]) -> list[float]:
    """When these gradients were ready, and then when the step ended. One that is unused is ready from the start."""
    job.clear_gradients()
    stamps.clear()
    job.clock.settle()
    start = job.clock.stamp()
    job.step(ddp)
    end = job.clock.stamp()
    job.clock.settle()
    return [float(job.clock.between(start, stamp)) for stamp in (*(stamps.get(name, start) for name in names), end)]
