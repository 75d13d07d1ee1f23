# SPDX-License-Identifier: Apache-2.0
"""Finds out how many candidates find_buckets() can try at once. Each needs a DDP with its own copy of the gradients."""

import contextlib
import gc
import re
import socket

import torch

from mergewise_torch.buckets.job import Job
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.memory import USABLE, free_on_host


def is_out_of_memory(error: Exception) -> bool:
    """Returns whether an allocation failed. PyTorch has an exception type for that only on GPUs."""
    return type(error).__name__ == "OutOfMemoryError" or (
        isinstance(error, RuntimeError) and re.search(r"out of memory|can't allocate memory", str(error)) is not None
    )


def candidates_that_fit(job: Job, ranks: Ranks, wanted: int) -> int:
    """Returns how many of the `wanted` candidates fit into memory. All ranks get the same number.

    The number is estimated and then tested without communication, because no rank can recover from running out of
    memory in a step that communicates.
    """
    neighbours = ranks.gather(socket.gethostname()).count(socket.gethostname())
    copy = job.gradient_bytes
    # The baseline alone needs one DDP's buckets, plus the gradients unless they are views of the buckets.
    own = 1 if job.arguments.get("gradient_as_bucket_view") else 2
    spare = min(
        ranks.run_and_gather(
            lambda: _spare_on_gpu(job, own * copy) if job.gpus else free_on_host() / neighbours - own * copy
        )
    )
    count = int(max(min(wanted, USABLE * spare / max(copy, 1)), 0))
    while count and not _step_fits(job, ranks, 1 + count):
        count -= 1
        gc.collect()
    return count


def _step_fits(job: Job, ranks: Ranks, ddps: int) -> bool:
    """Returns whether a step without communication fits into memory while `ddps` DDPs exist."""
    with contextlib.ExitStack() as stack:
        made = []

        def add() -> bool:
            made.append(stack.enter_context(job.no_sync_ddp()))
            return True

        def step() -> bool:
            if job.finds_unused:
                job.zero_gradients()
            job.no_sync_step(made[-1])
            return True

        fits = all(all(ranks.try_and_gather(action, is_out_of_memory)) for action in [*ddps * [add], step])
        job.clear_gradients()
    return fits


def _spare_on_gpu(job: Job, min_needed: int) -> float:
    """Returns the GPU's free bytes at the peak of a step.

    Only the user may reset PyTorch's peak statistic, so it is used only if the search's steps have raised it.
    """
    gpu = job.gpus[0]
    peak = torch.cuda.max_memory_allocated(gpu)
    if peak <= job.earlier_peak:
        peak = torch.cuda.memory_allocated(gpu) + min_needed
    return float(torch.cuda.mem_get_info(gpu)[0] + torch.cuda.memory_reserved(gpu) - peak)
