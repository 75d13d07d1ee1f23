# SPDX-License-Identifier: Apache-2.0
"""Real steps of real DDPs with different buckets, in turns."""

import contextlib
import math
import random
import statistics
import time
from typing import Any

from mergewise_torch.buckets.contender import Buckets, Contender
from mergewise_torch.buckets.gain import LEAST_ROUNDS, gain_of
from mergewise_torch.buckets.job import Job
from mergewise_torch.buckets.ranks import Ranks
from mergewise_torch.internals import built_buckets

# Each holds a copy of the gradients while it is tried. Two are as much as Adam's state, which is made later.
MOST_RIVALS = 2
# The slower of them then leaves, so that the rest of the time narrows the one interval that decides.
ROUNDS_TO_CHOOSE = 3
LEAST_BLOCK_NS = 2e8
LEAST_STEPS = 15  # With the five that are made before the trial, they are 20.
# The trial ends before its time once the deciding interval is this narrow, after so many rounds.
NARROW = 0.005
ROUNDS_FOR_NARROW = 10


def trial(job: Job, ranks: Ranks, candidates: list[Buckets], end: float) -> list[Contender]:
    """Runs until about `end` of time.monotonic(). Returns today's, which is the first of `candidates`, then the rival
    that stayed to the end, if there was any, then those that left."""
    step_ns = max(candidates[0].predicted_ns, 1e4)
    block = math.ceil(LEAST_BLOCK_NS / step_ns)
    # DDP rebuilds its buckets in its second step, with a static graph in its third.
    warm_up = 3 if job.static else 2
    left_ns = -ranks.largest([time.monotonic() - end])[0] * 1e9
    has_time = left_ns > (1 + MOST_RIVALS) * (warm_up + LEAST_ROUNDS * block) * step_ns
    contenders = [Contender(buckets) for buckets in candidates[:1 + (MOST_RIVALS if has_time else 1)]]
    if job.compiled:
        block *= 4  # Each block has to compile first.
    with contextlib.ExitStack() as stack:
        ddps = []
        for contender in contenders:
            ddps.append(stack.enter_context(job.ddp(job.arguments_with(contender.buckets.caps))))
            _run(job, ddps[-1], warm_up)
        turns = list(zip(contenders, ddps, strict=True))
        order = random.Random(0)
        today = contenders[0]
        while True:
            began = time.monotonic()
            for contender, ddp in order.sample(turns, len(turns)):
                contender.step_ns.append(_timed_block(job, ranks, ddp, block))
            rounds = len(today.step_ns)
            if rounds == ROUNDS_TO_CHOOSE:
                for contender, ddp in turns:
                    contender.built = built_buckets(ddp)
                turns[1:] = sorted(turns[1:], key=lambda turn: (turn[0].built == today.built,
                                                                statistics.median(turn[0].step_ns)))
                contenders = [contender for contender, _ in turns]
                del turns[2:]
            overdue = ranks.largest([2 * time.monotonic() - began - end])[0] > 0
            enough = rounds >= LEAST_ROUNDS and len(turns) * (warm_up + rounds * block) >= LEAST_STEPS
            if enough and (overdue or _is_settled(contenders)):
                return contenders


def _is_settled(contenders: list[Contender]) -> bool:
    today, *rivals = contenders
    if not rivals:
        return True
    gain = gain_of(today.step_ns, rivals[0].step_ns, len(rivals))
    return len(today.step_ns) >= ROUNDS_FOR_NARROW and gain.high - gain.low < NARROW


def _run(job: Job, ddp: Any, steps: int) -> None:
    for _ in range(steps):
        job.step(ddp)
        job.clear_gradients()
    job.clock.settle()


def _timed_block(job: Job, ranks: Ranks, ddp: Any, steps: int) -> float:
    if job.finds_unused:
        job.zero_gradients()
    if job.compiled:
        job.forget_compiled()
        _run(job, ddp, 1)
    ranks.largest([0])
    start = time.perf_counter_ns()
    _run(job, ddp, steps)
    return ranks.largest([(time.perf_counter_ns() - start) / steps])[0]
