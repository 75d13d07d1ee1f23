# SPDX-License-Identifier: Apache-2.0
"""Measures for find_buckets() when each gradient is ready, by running real steps under a DDP that sends nothing."""

import contextlib
from collections.abc import Callable, Iterator

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals
from mergewise_torch.buckets.errors import TrialSkipped
from mergewise_torch.buckets.job import Job
from mergewise_torch.buckets.memory import is_out_of_memory
from mergewise_torch.errors import BucketError
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.readiness import (
    UNSAFE_ORDER,
    Readiness,
    gradient_stamps,
    has_unsafe_order,
    readiness_of,
    ready_order,
    ready_times,
)

MIN_STEPS = 3
MAX_STEPS = 25
NOTHING_REDUCED = (
    "find_buckets: nothing was reduced in a step on rank {}, since {}; expected step(m) to call the m "
    "that it is given, and then backward(), the last time outside no_sync()"
)


def probe(job: Job, ranks: Ranks, sparse: set[str], seconds: float) -> Readiness:
    """Measures the ready times for about `seconds`. `sparse` has the names of the parameters with sparse gradients."""
    names = [name for name in job.parameters if name not in sparse]
    if not names:
        raise BucketError("find_buckets: all gradients are sparse, and DDP puts none of those into a bucket")
    reduced: list[int] = []

    # DDP insists on the name `bucket`, and on annotations that are either its own types or absent.
    def send_nothing(_: object, bucket: torch.distributed.GradBucket) -> torch.futures.Future[torch.Tensor]:
        reduced.append(bucket.index())
        future: torch.futures.Future[torch.Tensor] = torch.futures.Future(devices=[*job.gpus])
        future.set_result(bucket.buffer())
        return future

    steps: list[list[float]] = []
    with job.ddp(job.arguments) as ddp, gradient_stamps(job) as stamps:
        ddp.register_comm_hook(None, send_nothing)
        with _causes_in_output(job, ddp) as causes:
            first_ns = ranks.largest(_timed_step(job, ddp, stamps, names))[-1]
        _check_reduced(ranks, bool(reduced), "".join(causes[-1:]))
        order = ranks.run_on_rank0(lambda: ready_order(job, stamps, sparse))
        # The next step still rebuilds the buckets, with a static graph the one after it. The median drops them.
        while len(steps) < MIN_STEPS or (len(steps) < MAX_STEPS and sum(s[-1] for s in steps) < seconds * 1e9):
            steps.append(ranks.largest(_timed_step(job, ddp, stamps, order)))
            if has_unsafe_order(job, ranks, stamps):
                raise TrialSkipped(UNSAFE_ORDER)
    readiness = readiness_of(order, steps)
    job.compile_ns = max(first_ns - readiness.end, 0.0) if job.compiled else 0.0
    return readiness


def dry_run(job: Job, ranks: Ranks, watched: Callable[[], contextlib.AbstractContextManager[object]]) -> set[str]:
    """Runs one step inside `watched()`, and returns the names of the parameters with sparse gradients.

    DDP sends nothing in this step, so the process group stays usable if the step fails on some ranks.
    """

    def attempt(stack: contextlib.ExitStack) -> tuple[list[str], list[str]]:
        ddp = stack.enter_context(job.no_sync_ddp())
        stamps = stack.enter_context(gradient_stamps(job))
        with watched():
            was_called = job.no_sync_step(ddp)
        if not was_called:
            raise BucketError(NOTHING_REDUCED.format(ranks.rank, "it never called m"))
        if not stamps:
            raise BucketError(NOTHING_REDUCED.format(ranks.rank, "no parameter got a gradient"))
        return (
            [name for name in job.parameters if name not in stamps],
            [name for name, p in job.parameters.items() if p.grad is not None and p.grad.is_sparse],
        )

    with contextlib.ExitStack() as stack:
        # If the user already has a DDP, ours needs extra memory, and running out of it only skips the search.
        outcomes = ranks.try_and_gather(lambda: attempt(stack), lambda e: bool(job.others) and is_out_of_memory(e))
    reports = [outcome for outcome in outcomes if outcome is not None]
    if len(reports) < ranks.size:
        raise TrialSkipped("there is no memory for a second DDP next to yours; call find_buckets before you make yours")
    for rank, (unused, _) in enumerate(reports):
        if unused and not job.finds_unused and not job.static:
            more = f" and {len(unused) - 1} more" if len(unused) > 1 else ""
            raise BucketError(
                f"find_buckets: '{unused[0]}'{more} got no gradient on rank {rank}, which DDP rejects: "
                "call find_buckets(model, step, find_unused_parameters=True), or freeze what is unused"
            )
    return {name for _, sparse in reports for name in sparse}


@contextlib.contextmanager
def _causes_in_output(job: Job, ddp: DistributedDataParallel) -> Iterator[list[str]]:
    """Yields a list that gets, for each forward pass of a static graph, why its output keeps DDP from reducing."""
    causes: list[str] = []
    if not job.static:
        yield causes
        return

    def look(_ddp: torch.nn.Module, _inputs: object, output: object) -> None:
        causes.append(internals.hides_tensors(output))

    with ddp.register_forward_hook(torch.compiler.disable(look) if job.compiled else look):
        yield causes


def _check_reduced(ranks: Ranks, here: bool, cause_here: str) -> None:
    for rank, (reduced, cause) in enumerate(ranks.gather((here, cause_here))):
        if not reduced and cause:
            raise BucketError(f"find_buckets: {cause}")
        if not reduced:
            raise BucketError(NOTHING_REDUCED.format(rank, "no backward pass reached DDP's buckets"))


def _timed_step(job: Job, ddp: DistributedDataParallel, stamps: dict[str, object], names: list[str]) -> list[float]:
    job.clear_gradients()
    stamps.clear()
    job.clock.settle()
    start = job.clock.stamp()
    job.step(ddp)
    end = job.clock.stamp()
    job.clock.settle()
    return ready_times(job, stamps, names, start, end)
