# SPDX-License-Identifier: Apache-2.0
"""The steps of find_buckets(), in their order."""

import contextlib
import math
import time
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

from mergewise_torch.buckets.answer import Answer, answer_of
from mergewise_torch.buckets.contender import Arguments
from mergewise_torch.buckets.costs import all_reduce_costs
from mergewise_torch.buckets.errors import BucketError
from mergewise_torch.buckets.job import Job
from mergewise_torch.buckets.kept import file_of, keep_answer, key_of, read_answer
from mergewise_torch.buckets.planner import Profile, candidates, find_program, profile_of
from mergewise_torch.buckets.probe import probe
from mergewise_torch.buckets.ranks import Ranks
from mergewise_torch.buckets.state import model_kept, random_state_kept
from mergewise_torch.buckets.trial import trial

# Parts of the budget. The trial, which decides, has the rest.
FOR_READY_TIMES = 0.05
FOR_COSTS = 0.15


def find_buckets(model: Any, step: Callable[[Any], object], budget: float = 60, **ddp_arguments: Any) -> Arguments:
    """The arguments for DistributedDataParallel that make this training fastest: `ddp_arguments`, and the buckets.

        ddp = DistributedDataParallel(model, **find_buckets(model, step))

    All ranks call it, after init_process_group(), and get the same buckets; the first one prints what was found.
    `step(m)` makes one forward and backward pass through the DDP `m` and no optimizer step. It is called for about
    `budget` seconds, at least 20 times, unless an answer was kept. Weights, buffers, gradients and the state of the
    random numbers stay as they were. Raises BucketError on all ranks alike.
    """
    if isinstance(budget, bool) or not isinstance(budget, int | float) or not 0 <= budget < math.inf:
        raise BucketError(f"find_buckets: budget is {budget!r}, expected a number of seconds, such as 60")
    if not dist.is_available() or not dist.is_initialized():
        raise BucketError("find_buckets measures on the job's ranks: call torch.distributed.init_process_group() first")
    end = time.monotonic() + budget
    job = Job(model, step, ddp_arguments)
    mesh = job.arguments.get("device_mesh")
    ranks = Ranks(job.arguments.get("process_group") if mesh is None else mesh.get_group(), job.devices[0])
    if ranks.size == 1:
        print("mergewise: a single rank reduces nothing, so its buckets stay as they are.", flush=True)
        return job.arguments
    # NCCL sends Python objects from the current device, which not every training sets.
    with torch.cuda.device(job.gpus[0]) if job.gpus else contextlib.nullcontext(), ranks.failing_alike():
        key = key_of(job, ranks)
        answer = ranks.first(lambda: read_answer(key, budget))
        if answer is not None:
            where = f"Measured earlier; to measure again, delete {file_of(key)}."
        else:
            with random_state_kept(job.gpus), model_kept(job.module):
                answer, profile = _measure(job, ranks, ranks.largest([budget])[0], end)
            where = keep_answer(key, budget, answer, profile) if ranks.rank == 0 else ""
    if ranks.rank == 0:
        print(f"mergewise: {answer.text} {where}", flush=True)
    return job.arguments_with(answer.caps)


def _measure(job: Job, ranks: Ranks, budget: float, end: float) -> tuple[Answer, Profile]:
    program = ranks.first(find_program)
    readiness = probe(job, ranks, FOR_READY_TIMES * budget)
    costs = all_reduce_costs(job, ranks, FOR_COSTS * budget)
    profile = profile_of(job, readiness, costs, ranks.size)
    contenders = trial(job, ranks, ranks.first(lambda: candidates(program, job, profile)), end)
    job.release_given()
    return ranks.first(lambda: answer_of(contenders, job.own_caps)), profile
