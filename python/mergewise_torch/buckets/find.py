# SPDX-License-Identifier: Apache-2.0
"""Defines find_buckets(): it validates the call, backs up the model, runs the search and restores the model."""

import contextlib
import math
import time
from collections.abc import Callable

import torch
import torch.distributed as dist

from mergewise_torch import output
from mergewise_torch.buckets.errors import TrialSkipped
from mergewise_torch.buckets.existing_ddp import arguments_of, buffer_arguments, suspend_existing_ddp
from mergewise_torch.buckets.job import Job
from mergewise_torch.buckets.memory import is_out_of_memory
from mergewise_torch.buckets.probe import dry_run, probe
from mergewise_torch.buckets.snapshot import Snapshot, preserve_random_state
from mergewise_torch.buckets.trial import trial
from mergewise_torch.buckets.validation import check_call, check_model
from mergewise_torch.errors import BucketError
from mergewise_torch.internals import comm_hook_name
from mergewise_torch.moved import public_names
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.costs import all_reduce_costs
from mergewise_torch.search.model_info import TAKES_LIST, check_same_on_all_ranks
from mergewise_torch.search.planner import ALWAYS_SMALL_FIRST, candidates, find_binary, profile_of
from mergewise_torch.search.result import MessageOptions, choose_result

# The measurements get these shares of the time budget. The trial of the candidates gets the rest.
READY_TIMES_SHARE = 0.05
COSTS_SHARE = 0.15

__getattr__ = public_names(__name__, "find_buckets")


def search_before_training(
    model: torch.nn.Module, step: Callable[[torch.nn.Module], object], budget: float, ddp_arguments: Arguments
) -> Arguments:
    if isinstance(budget, bool) or not isinstance(budget, int | float) or not 0 <= budget < math.inf:
        raise BucketError(f"find_buckets: budget is {budget!r}, expected a number of seconds, such as 60")
    if not dist.is_available() or not dist.is_initialized():
        raise BucketError("find_buckets measures on the job's ranks: call torch.distributed.init_process_group() first")
    end = time.monotonic() + budget
    check_call(model, step, ddp_arguments)
    job = Job(model, step, ddp_arguments)
    ranks = Ranks(job.group, job.devices[0] if job.devices else "cpu")
    if ranks.size == 1:
        output.info("a single rank reduces nothing, so its buckets stay as they are.")
        return job.arguments
    with job.on_device(), ranks.raise_on_all_ranks():
        ranks.run_and_gather(lambda: check_model(job))
        if job.given is not None:
            job.arguments = buffer_arguments(job.module, job.arguments, ddp_arguments, ranks)
        check_same_on_all_ranks(job, ranks)
        with contextlib.ExitStack() as stack:
            stack.enter_context(preserve_random_state(job.gpus))
            snapshot = Snapshot(job.module)
            fits = ranks.try_and_gather(
                lambda: stack.enter_context(snapshot) is snapshot,
                lambda error: isinstance(error, MemoryError) or is_out_of_memory(error),
            )
            # The ranks agree on an error before they restore the model, since that would wait for a stuck GPU.
            with ranks.raise_on_all_ranks():
                try:
                    if not all(fits):
                        raise TrialSkipped("the host has no memory for a copy of the weights")
                    job.use(stack.enter_context(suspend_existing_ddp(job.module, job.others, snapshot)))
                    caps, text = _search(job, ranks, snapshot, ranks.largest([budget])[0], end)
                except TrialSkipped as reason:
                    caps, text = {}, f"Your buckets stay as they are, and no others were tried: {reason}."
            ranks.run_and_gather(stack.close)
    if ranks.rank == 0:
        output.info(text)
    return job.arguments_with(caps)


def _search(job: Job, ranks: Ranks, snapshot: Snapshot, budget: float, end: float) -> tuple[Arguments, str]:
    """Returns the chosen bucket arguments and the summary that rank 0 prints."""
    # torch.compile would trace the write detection together with the model.
    sparse = dry_run(job, ranks, contextlib.nullcontext if job.compiled else snapshot.tensors.watching_writes)
    job.notes += _differences(job)
    binary = ranks.run_on_rank0(find_binary)
    readiness = probe(job, ranks, sparse, READY_TIMES_SHARE * budget)
    profile = profile_of(job, readiness, all_reduce_costs(job, ranks, COSTS_SHARE * budget), ranks.size)
    measured = trial(job, ranks, ranks.run_on_rank0(lambda: candidates(binary, job.options, profile)), end)
    options = MessageOptions(TAKES_LIST, ALWAYS_SMALL_FIRST)
    result = ranks.run_on_rank0(lambda: choose_result(measured, job.own_caps, options))
    return result.caps, " ".join(filter(None, [result.text, *job.notes]))


def _differences(job: Job) -> list[str]:
    """Returns notes on how the measured steps differ from the training. Call it after a step, which may set modes."""
    notes = []
    modules = list(job.module.modules())
    if count := sum(not module.training for module in modules):
        what = "The model was" if count == len(modules) else f"{count} of the model's {len(modules)} modules were"
        notes.append(f"{what} measured in eval mode; if the training differs, call model.train() first.")
    for ddp in job.others:
        if hook := comm_hook_name(ddp):
            notes.append(
                f"Your DDP's communication hook ({hook}) was left out, so these times are without it, and a "
                "new DDP needs it registered again."
            )
        missing = [name for name in arguments_of(ddp) if name not in job.arguments]
        if missing and ddp is not job.given:
            notes.append(
                f"The model is inside a DDP whose {', '.join(missing)} was left out; to measure with it, pass that DDP."
            )
    if job.acts_in_backward:
        notes.append("The hooks that act on finished gradients, such as an optimizer's, were left out.")
    return notes
