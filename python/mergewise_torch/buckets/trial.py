# SPDX-License-Identifier: Apache-2.0
"""Runs the trial of find_buckets(): it times real steps of one DDP for each candidate, in interleaved blocks.

A round has one block of steps for the baseline and one for each candidate, in random order.
"""

import contextlib
import math
import random
import statistics
import time

from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import output
from mergewise_torch.buckets.errors import TrialSkipped
from mergewise_torch.buckets.job import Job
from mergewise_torch.buckets.memory import candidates_that_fit
from mergewise_torch.internals import built_buckets
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.candidate import Buckets, Candidate
from mergewise_torch.search.speedup import MIN_ROUNDS, MIN_ROUNDS_TO_STOP, TARGET_CI_WIDTH, paired_speedup

# Each candidate holds a copy of the gradients during the trial.
MAX_CANDIDATES = 2
# The slower candidate is dropped after this many rounds, so that the remaining time narrows one confidence interval.
ROUNDS_TO_CHOOSE = 3
MIN_BLOCK_NS = 2e8
MIN_STEPS = 15  # Five more steps precede the trial, which makes 20 in total.
# After the step that compiles, CUDA graphs are recorded in the next one and first replayed in the third.
STEPS_TO_COMPILE = 3
# If compilation would exceed the budget by more than this, the trial is skipped and a larger budget is suggested.
MAX_OVERRUN_NS = 60e9


def trial(job: Job, ranks: Ranks, plans: list[Buckets], end: float) -> list[Candidate]:
    """Times the plans until about `end`, which is a value of time.monotonic(). The first plan is the baseline.

    Returns the baseline, then the candidate that was timed to the end, if there is one, and then the dropped ones.
    """
    step_ns = max(plans[0].predicted_ns, 1e4)
    block = math.ceil(MIN_BLOCK_NS / step_ns)
    # DDP rebuilds its buckets in its second step, with a static graph in its third.
    warm_up = 3 if job.static else 2
    if job.compiled:
        block *= 4  # Each block has to compile first.
    count = _affordable_candidates(job, ranks, len(plans) - 1, (warm_up + MIN_ROUNDS * block) * step_ns, end)
    measured = [Candidate(buckets) for buckets in plans[: 1 + count]]
    with contextlib.ExitStack() as stack:
        ddps = []
        for candidate in measured:
            ddps.append(stack.enter_context(job.ddp(job.arguments_with(candidate.buckets.caps))))
            _run(job, ddps[-1], warm_up)
        turns = list(zip(measured, ddps, strict=True))
        order = random.Random(0)
        baseline = measured[0]
        while True:
            began = time.monotonic()
            for candidate, ddp in order.sample(turns, len(turns)):
                candidate.step_ns.append(_timed_block(job, ranks, ddp, block))
            rounds = len(baseline.step_ns)
            if rounds == ROUNDS_TO_CHOOSE:
                for candidate, ddp in turns:
                    candidate.built = built_buckets(ddp)
                turns[1:] = sorted(
                    turns[1:], key=lambda turn: (turn[0].built == baseline.built, statistics.median(turn[0].step_ns))
                )
                measured = [candidate for candidate, _ in turns]
                del turns[2:]
            overdue = ranks.largest([2 * time.monotonic() - began - end])[0] > 0
            enough = rounds >= MIN_ROUNDS and len(turns) * (warm_up + rounds * block) >= MIN_STEPS
            if enough and (overdue or _is_settled(measured)):
                return measured


def _affordable_candidates(job: Job, ranks: Ranks, planned: int, candidate_ns: float, end: float) -> int:
    """Returns how many candidates fit into the time and memory. Raises TrialSkipped if not even one does."""
    left_ns = -ranks.largest([time.monotonic() - end])[0] * 1e9
    has_time = left_ns > (1 + MAX_CANDIDATES) * candidate_ns + _compilations(MAX_CANDIDATES) * job.compile_ns
    wanted = min(planned, MAX_CANDIDATES if has_time else 1)
    compiling_ns = _compilations(wanted) * job.compile_ns
    if job.compiled and wanted and compiling_ns > left_ns:
        forecast = (
            f"the trial compiles the model {_compilations(wanted)} times, "
            f"which takes about {math.ceil(compiling_ns / 1e9)} s"
        )
        if compiling_ns > left_ns + MAX_OVERRUN_NS:
            enough = math.ceil((1.5 * compiling_ns + (1 + wanted) * candidate_ns) / 1e9)
            raise TrialSkipped(f"{forecast} and far exceeds the budget; to run it, pass budget={enough}")
        if ranks.rank == 0:
            output.info(f"{forecast} and exceeds the budget.")
    count = candidates_that_fit(job, ranks, wanted)
    if wanted and not count:
        raise TrialSkipped("there is no memory for the one more copy of the gradients that a trial needs")
    if count < wanted:
        job.notes.append("There was memory to try only one other plan.")
    return count


def _compilations(count: int) -> int:
    """Returns the minimum number of compilations: one for the memory test, one per DDP, and one per block."""
    return 1 + (1 + count) * (1 + ROUNDS_TO_CHOOSE) + 2 * (MIN_ROUNDS - ROUNDS_TO_CHOOSE) if count else 1


def _is_settled(measured: list[Candidate]) -> bool:
    baseline, *candidates = measured
    if not candidates:
        return True
    gain = paired_speedup(baseline.step_ns, candidates[0].step_ns, len(candidates))
    return len(baseline.step_ns) >= MIN_ROUNDS_TO_STOP and gain.high - gain.low < TARGET_CI_WIDTH


def _run(job: Job, ddp: DistributedDataParallel, steps: int) -> None:
    for _ in range(steps):
        job.step(ddp)
        job.clear_gradients()


def _timed_block(job: Job, ranks: Ranks, ddp: DistributedDataParallel, steps: int) -> float:
    if job.finds_unused:
        job.zero_gradients()
    if job.compiled and job.live_ddps > 1:
        job.forget_compiled()
        _run(job, ddp, STEPS_TO_COMPILE)
    job.clock.settle()
    ranks.largest([0])
    if job.gpus:
        _run(job, ddp, 1)  # In real training the host runs ahead of the GPU, which hides the time of kernel launches.
    start = job.clock.stamp()
    _run(job, ddp, steps)
    end = job.clock.stamp()
    job.clock.settle()
    return ranks.largest([job.clock.between(start, end) / steps])[0]
