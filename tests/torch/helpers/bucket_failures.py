# SPDX-License-Identifier: Apache-2.0
"""Scenarios of train_buckets.py in which one rank fails, or has too little memory."""

import weakref
from datetime import timedelta
from functools import partial
from unittest import mock

import torch
import torch.distributed as dist
from bucket_models import build, layers
from bucket_search import EACH_ALONE, RANK, SIZE, rejection, search
from mergewise_torch.buckets import find, memory
from mergewise_torch.ranks import group as ranks
from mergewise_torch.search.planner import Buckets
from torch.nn.parallel import DistributedDataParallel as DDP


def stuck(error, call, collective=lambda: None):
    """Rank 1 raises in this call of the step, and the others wait in DDP's collective or in the step's own."""
    model, step = build(layers)
    calls = []

    def failing(m):
        calls.append(1)
        if RANK == 1 and len(calls) == call:
            raise error
        collective()
        step(m)

    with mock.patch.object(ranks, "GRACE", 0.5):
        told = rejection(model, failing, bucket_cap_mb=EACH_ALONE)
    # No rank may get its error only because another one's process ended.
    store = dist.distributed_c10d._get_default_store()
    store.set(f"told{RANK}", "")
    store.wait([f"told{rank}" for rank in range(SIZE)], timedelta(seconds=60))
    return told


def fails_in_other_group():
    group = dist.new_group(timeout=timedelta(seconds=120))
    return stuck(MemoryError("out of memory"), 3, lambda: dist.all_reduce(torch.ones(1), group=group))


def little_memory():
    """Rank 1 has room for only so many DDPs. The process group stays whole, or the next search would fail."""
    model, step = build(layers)
    alive, real_init, real_candidates = weakref.WeakSet(), DDP.__init__, find.candidates

    def need(room):
        if RANK == 1 and sum(ddp.reducer is not None for ddp in alive) > room:
            raise RuntimeError("DefaultCPUAllocator: can't allocate memory: you tried to allocate 66560 bytes")

    def three(*arguments):
        baseline = real_candidates(*arguments)[0]
        return [baseline, *(Buckets({"bucket_cap_mb": cap}, [], 1) for cap in (1, 0.02))]

    def searched(target, to_make=9, to_step=9):
        def init(ddp, *arguments, **named):
            real_init(ddp, *arguments, **named)
            alive.add(ddp)
            try:
                need(to_make)
            except RuntimeError:
                ddp.reducer = ddp.logger = None
                raise

        with (
            mock.patch.object(DDP, "__init__", init),
            mock.patch.multiple(find, candidates=three, READY_TIMES_SHARE=0, COSTS_SHARE=0),
        ):
            return search(target, lambda m: (need(to_step), step(m)), budget=3600, bucket_cap_mb=EACH_ALONE)

    outcome = {
        "one candidate": searched(model, to_step=2),
        "no step": searched(model, to_step=1),
        "no DDP": searched(model, to_make=1),
    }
    with mock.patch.object(memory, "free_on_host", lambda: 1e12 if RANK == 0 else 1e5):
        outcome["host"] = searched(model)
    outcome["next to the user's"] = searched(DDP(model), to_step=0)
    return outcome


LOSE_THE_GROUP = {
    "fails_later": partial(stuck, MemoryError("out of memory"), 12),
    "fails_first_in_collective": partial(
        stuck, MemoryError("out of memory"), 1, lambda: dist.all_reduce(torch.ones(1))
    ),
    "fails_in_other_group": fails_in_other_group,
    "runs_out_of_batches": partial(stuck, StopIteration(), 10),
}
SCENARIOS = {**LOSE_THE_GROUP, "little_memory": little_memory}
