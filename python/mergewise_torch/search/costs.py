# SPDX-License-Identifier: Apache-2.0
"""Measures the time of a collective for several message sizes, on the job's own process group."""

import statistics
import time
from collections import Counter
from collections.abc import Callable

import torch
import torch.distributed as dist

from mergewise_torch.internals import bytes_of, delay_stream
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.model_info import DdpModelInfo

Points = list[tuple[int, float]]  # bytes and nanoseconds
StartCollective = Callable[[], "dist.Work | torch.futures.Future[torch.Tensor]"]

SMALLEST_BYTES = 16  # The size of the message that aligns the GPUs, which is not timed.
MIN_BYTES = 4 << 10
MAX_BYTES = 256 << 20  # For larger messages, the planner extrapolates from the last two sizes.
MAX_PASSES = 9
IN_FLIGHT = 4  # The back-to-back measurement starts this many collectives at once.


def main_type(info: DdpModelInfo) -> torch.dtype:
    """Returns the dtype that accounts for the most gradient bytes."""
    by_type: Counter[torch.dtype] = Counter()
    for parameter in info.parameters.values():
        by_type[parameter.dtype] += bytes_of(parameter)
    return by_type.most_common(1)[0][0]


def all_reduce_costs(
    info: DdpModelInfo, ranks: Ranks, seconds: float, parts: int = 4, sent_as: torch.dtype | None = None
) -> dict[str, Points]:
    """Measures the all-reduce alone (`isolated`) and with several in flight, as under DDP (`back_to_back`).

    It takes about `seconds`, but makes at least one pass over all sizes. The largest message is 1 / `parts` of the
    gradients. `sent_as` is the dtype to which a hook converts them. The result counts bytes before that conversion.
    """
    own_type = main_type(info)
    dtype = sent_as or own_type
    shrinks = torch.finfo(own_type).bits / torch.finfo(dtype).bits
    # Four messages in flight, each a quarter of the gradients, move as many bytes as one step does.
    sizes = sizes_up_to(int(info.gradient_bytes / shrinks) // parts)
    buffer = zeros(ranks, IN_FLIGHT * sizes[-1])

    def all_reduce(size: int, part: int) -> StartCollective:
        message = buffer[part * size : (part + 1) * size].view(dtype)
        return lambda: dist.all_reduce(message, group=ranks.group, async_op=True)

    variants = collective_costs(info, ranks, seconds, sizes, all_reduce)
    return {name: [(int(size * shrinks), time) for size, time in points] for name, points in variants.items()}


def sizes_up_to(largest: int) -> list[int]:
    """Returns two or more message sizes. They are multiples of 16 bytes, and each is about a quarter of the next."""
    largest = min(max(largest, 4 * MIN_BYTES), MAX_BYTES)
    return sorted({max(largest // 4**power // 16 * 16, MIN_BYTES) for power in range(10)})


def rising(sizes: list[int], times: list[float]) -> Points:
    """Makes the times monotonic. Noise only adds time, so no size gets a longer time than a larger size took."""
    return [(size, min(times[index:])) for index, size in enumerate(sizes)]


def zeros(ranks: Ranks, size: int) -> torch.Tensor:
    """Allocates `size` zero bytes on each rank's device. If one rank is out of memory, all ranks raise."""
    buffers: list[torch.Tensor] = []
    ranks.run_and_gather(lambda: buffers.append(torch.zeros(size, dtype=torch.uint8, device=ranks.device)))
    return buffers[0]


def collective_costs(
    info: DdpModelInfo, ranks: Ranks, seconds: float, sizes: list[int], prepare: Callable[[int, int], StartCollective]
) -> dict[str, Points]:
    """Times a collective, both isolated and back to back.

    `prepare` takes a size and an index below IN_FLIGHT, and returns a function that starts that collective.
    """
    # Gloo takes CUDA tensors through the host, and its wait blocks, so there the host's time is part of the cost.
    enqueues = bool(info.gpus) and ranks.backend != "gloo"

    def time_batch(size: int, count: int) -> float:
        collectives = [prepare(size, part) for part in range(count)]
        ranks.largest([0])
        if enqueues:
            # In real training the host runs ahead of the GPU, and a launch takes longer than a small all-reduce on
            # NVLink. So the launches happen while the stream is delayed, and a first message aligns the GPUs.
            delay_stream()
            prepare(SMALLEST_BYTES, 0)().wait()
        start = info.clock.stamp()
        for work in [begin() for begin in collectives]:
            work.wait()
        end = info.clock.stamp()
        info.clock.settle()
        return max(float(info.clock.between(start, end)), 1.0) / count

    begun = time.monotonic()
    time_batch(sizes[-1], 1)  # The first large message sets up buffers and connections.
    passes: list[list[float]] = []
    while len(passes) < MAX_PASSES:
        *times, spent = ranks.largest(
            [*(time_batch(size, count) for count in (1, IN_FLIGHT) for size in sizes), time.monotonic() - begun]
        )
        passes.append(times)
        if spent * (1 + 1 / len(passes)) > seconds:
            break
    medians = [statistics.median(times) for times in zip(*passes, strict=True)]
    return {"isolated": rising(sizes, medians[: len(sizes)]), "back_to_back": rising(sizes, medians[len(sizes) :])}
