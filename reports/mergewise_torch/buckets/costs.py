# SPDX-License-Identifier: Apache-2.0
"""What an all-reduce costs on the job's own process group, by its size."""

import statistics
import time
from collections import Counter
from typing import Any

import torch
import torch.distributed as dist

from mergewise_torch.buckets.ranks import Ranks
from mergewise_torch.buckets.subject import Subject
from mergewise_torch.internals import hold_stream

Points = list[tuple[int, float]]  # bytes and nanoseconds

SMALLEST = 4 << 10
LARGEST = 256 << 20  # Beyond it only the bandwidth counts, which the planner takes from the last two sizes.
MOST_PASSES = 9


def bytes_of(parameter: Any) -> int:
    return int(parameter.numel() * parameter.element_size())


def all_reduce_costs(subject: Subject, ranks: Ranks, seconds: float, parts: int = 4,
                     sent_as: Any = None) -> dict[str, Points]:
    """The variants of a profile: `isolated`, and `back_to_back`, with several in flight as under DDP.

    Takes about so many seconds, and at least one pass over all sizes. The largest size is one of so many parts of the
    gradients. `sent_as` is the type to which a hook converts them; the points count the bytes before that.
    """
    by_type: Counter[Any] = Counter()
    for parameter in subject.parameters.values():
        by_type[parameter.dtype] += bytes_of(parameter)
    own_type = by_type.most_common(1)[0][0]
    dtype = sent_as or own_type
    shrinks = torch.finfo(own_type).bits / torch.finfo(dtype).bits
    # A train of four buckets of a quarter each moves as much as one step does.
    largest = min(max(int(sum(by_type.values()) / shrinks) // parts, 4 * SMALLEST), LARGEST) // 16 * 16
    sizes = sorted({max(largest // 4**power // 16 * 16, SMALLEST) for power in range(10)})
    buffers: list[Any] = []
    ranks.each(lambda: buffers.append(torch.zeros(4 * largest, dtype=torch.uint8, device=ranks.device)))
    # Gloo takes CUDA tensors through the host, and its wait blocks, so there the host's time is part of the cost.
    enqueues = bool(subject.gpus) and ranks.backend != "gloo"

    def train(size: int, count: int) -> float:
        messages = [buffers[0][part * size:(part + 1) * size].view(dtype) for part in range(count)]
        ranks.largest([0])
        if enqueues:
            # In a training the host runs ahead of the GPU, and its launches outlast a small all-reduce on NVLink.
            # So they are made while the stream is held, and a first message lines up the GPUs.
            hold_stream()
            dist.all_reduce(messages[0][:1], group=ranks.group)
        start = subject.clock.stamp()
        for work in [dist.all_reduce(message, group=ranks.group, async_op=True) for message in messages]:
            work.wait()
        end = subject.clock.stamp()
        subject.clock.settle()
        return max(float(subject.clock.between(start, end)), 1.0) / count

    begin = time.monotonic()
    train(largest, 1)  # The first large message sets up buffers and connections.
    passes: list[list[float]] = []
    while len(passes) < MOST_PASSES:
        *times, spent = ranks.largest([*(train(size, count) for count in (1, 4) for size in sizes),
                                       time.monotonic() - begin])
        passes.append(times)
        if spent * (1 + 1 / len(passes)) > seconds:
            break
    medians = [statistics.median(times) for times in zip(*passes, strict=True)]
    dense = [int(size * shrinks) for size in sizes]
    return {"isolated": _rising(dense, medians[:len(sizes)]), "back_to_back": _rising(dense, medians[len(sizes):])}


def _rising(sizes: list[int], times: list[float]) -> Points:
    """A disturbance only ever adds time, so a size that took longer than a larger one gets the time of that."""
    return [(size, min(times[index:])) for index, size in enumerate(sizes)]
