# SPDX-License-Identifier: Apache-2.0
"""Measures the time of compression, decompression and the exchange of compressed messages, for several sizes."""

import itertools
import statistics
from collections.abc import Callable
from typing import Any

import torch

from mergewise_torch import compressing
from mergewise_torch.attachment.setup import Compress
from mergewise_torch.compressing import Settings, footprint
from mergewise_torch.compressing.codec import carry_over
from mergewise_torch.quantized import Peers, QuantizedAllReduce, Topology
from mergewise_torch.ranks.group import Ranks, start_all_gather
from mergewise_torch.search.costs import (
    IN_FLIGHT,
    MAX_BYTES,
    SMALLEST_BYTES,
    Points,
    StartCollective,
    collective_costs,
    main_type,
    rising,
    sizes_up_to,
    zeros,
)
from mergewise_torch.search.model_info import DdpModelInfo
from mergewise_torch.search.planner import DTYPES, Profile, as_variants

REPEATS = 3


def hook_peak_bytes(
    info: DdpModelInfo, compress: Compress, ranks: int, sizes: list[int], topology: Topology | None = None
) -> int:
    """Returns the most memory that the hook takes with buckets of about these sizes."""
    buckets: list[list[torch.nn.Parameter]] = [[]]
    filled = 0
    for parameter in reversed(info.parameters.values()):
        if len(buckets) < len(sizes) and filled >= sizes[len(buckets) - 1]:
            buckets, filled = [*buckets, []], 0
        buckets[-1].append(parameter)
        filled += parameter.nbytes
    if compress.settings.bits:
        return footprint.hook_bytes(compress.settings, buckets, ranks, scaled=False, topology=topology).peak
    whole = _whole_codec(info, compress, ranks)
    # The hook keeps a copy of the residual of each parameter that has been unused.
    set_aside = 4 * whole.state_floats * whole.elements if info.finds_unused or info.static else 0
    return footprint.hook_bytes(compress.settings, buckets, ranks, scaled=compress.scaler is not None).peak + set_aside


def _whole_codec(info: DdpModelInfo, compress: Compress, ranks: int) -> compressing.Codec:
    """Returns a codec for all gradients together. It only serves to compute sizes, and allocates nothing."""
    return compressing.Codec(compress.settings, [parameter.shape for parameter in info.parameters.values()], ranks)


def with_compression(profile: Profile, info: DdpModelInfo, ranks: Ranks, compress: Compress, seconds: float) -> Profile:
    """Returns the profile with the compressor's costs added, and with the all-gather's costs if it needs one."""
    dtype = main_type(info)
    if compress.settings.bits:
        return {
            **profile,
            "grad_dtype": DTYPES[dtype],
            "compressors": {compress.settings.id: quantized_costs(info, ranks, compress.settings, seconds)},
        }
    whole = _whole_codec(info, compress, ranks.size)
    sizes = sizes_up_to(whole.elements * dtype.itemsize // 8)
    times = ranks.largest([time for size in sizes for time in _codec_times(info, ranks, compress, size, dtype)])
    costs = {
        step: {"model": "measured", "points": rising(sizes, times[first::2])}
        for first, step in enumerate(("compress", "decompress"))
    }
    extended = {**profile, "grad_dtype": DTYPES[dtype], "compressors": {compress.settings.id: costs}}
    if whole.summed_as is None:
        extended["all_gather"] = as_variants(_all_gather_costs(info, ranks, seconds, whole.message_bytes()))
    return extended


def _all_gather_costs(info: DdpModelInfo, ranks: Ranks, seconds: float, all_messages: int) -> dict[str, Points]:
    """Measures the all-gather as a function of the bytes of one rank's message."""
    # The receive buffers of the collectives in flight take at most half as much memory as the gradients.
    sizes = sizes_up_to(min(all_messages // 2, min(info.gradient_bytes // (2 * IN_FLIGHT), MAX_BYTES) // ranks.size))
    sent, received = zeros(ranks, sizes[-1]), zeros(ranks, IN_FLIGHT * ranks.size * sizes[-1])

    def all_gather(size: int, part: int) -> StartCollective:
        message = sent[:size]
        messages = received[part * ranks.size * size : (part + 1) * ranks.size * size].view(ranks.size, size)
        return lambda: start_all_gather(messages, message, ranks.group)

    return collective_costs(info, ranks, seconds, sizes, all_gather)


def _shapes_in(info: DdpModelInfo, compress: Compress, elements: int) -> list[tuple[int, int]]:
    """Returns the tensors of a typical bucket of this size. With `apart`, each costs its own kernel launches."""
    total = sum(parameter.numel() for parameter in info.parameters.values())
    count = round(len(info.parameters) * min(elements / max(total, 1), 1)) if compress.settings.apart else 1
    count = max(min(count, elements), 1)
    return [(elements // count + (index < elements % count), 1) for index in range(count)]


def _codec_times(info: DdpModelInfo, ranks: Ranks, compress: Compress, size: int, dtype: torch.dtype) -> list[float]:
    """Returns the nanoseconds to compress a bucket of `size` bytes, and to decompress the messages of all ranks."""
    device = info.devices[0]
    codec = compressing.Codec(
        compress.settings, _shapes_in(info, compress, size // dtype.itemsize), ranks.size, device=device
    )
    # A private generator leaves the training run's random state unchanged.
    bucket = torch.randn(codec.elements, generator=torch.Generator(device).manual_seed(0), dtype=dtype, device=device)
    values, memory, message = bucket.to(torch.float32, copy=True), codec.new_memory(), codec.new_message()
    mean = torch.empty_like(values)
    received = message.new_empty((ranks.size if codec.summed_as is None else 1, len(message)))
    # With a scaler, the hook also rescales the residuals and copies them for a rollback, in one pass.
    backup = torch.zeros_like(memory) if compress.scaler is not None and codec.state_floats else None
    finite, ratio = torch.ones((), dtype=torch.bool, device=device), torch.ones((), dtype=torch.float32, device=device)
    iterations = itertools.count()

    def encode() -> None:
        if backup is not None:
            carry_over(memory, backup, finite, ratio)
        codec.compress(
            values if dtype == torch.float32 else values.copy_(bucket),
            memory,
            message,
            rank=ranks.rank,
            iteration=next(iterations),
        )

    def decode() -> None:
        codec.decompress(received, mean, iteration=next(iterations))
        if dtype != torch.float32:
            bucket.copy_(mean)

    encode_ns = _time_of(info, encode)
    received.copy_(message)
    return [encode_ns, _time_of(info, decode)]


def quantized_costs(info: DdpModelInfo, ranks: Ranks, settings: Settings, seconds: float) -> dict[str, dict[str, Any]]:
    """Returns the entry of int8 or int4 in a profile. Each cost is a function of a bucket's uncompressed bytes."""
    dtype, device = main_type(info), info.devices[0]
    peers = Peers(ranks.group, device, settings.option("topology"))
    # The buffers of all sizes and of all buckets in flight take at most as much memory as the hook will.
    sizes = sizes_up_to(sum(parameter.numel() for parameter in info.parameters.values()) * dtype.itemsize // 8)
    rehearsals: dict[int, list[tuple[Callable[[], Any], ...]]] = {}

    def allocate() -> None:
        # A private generator leaves the training run's random state unchanged.
        bucket = torch.randn(
            sizes[-1] // dtype.itemsize, generator=torch.Generator(device).manual_seed(0), dtype=dtype, device=device
        )
        for size in (SMALLEST_BYTES, *sizes):
            part = bucket[: size // dtype.itemsize]
            rehearsals[size] = [
                QuantizedAllReduce(peers, settings.bits, [len(part)], dtype=dtype).in_parts(part)
                for _ in range(IN_FLIGHT)
            ]
            for compress, _, _ in rehearsals[size]:
                compress()

    ranks.run_and_gather(allocate)
    rounds = collective_costs(info, ranks, seconds, sizes, lambda size, part: rehearsals[size][part][1])
    costs = {"rounds": as_variants(rounds)}
    for name, index in (("compress", 0), ("decompress", 2)):
        times = ranks.largest([_time_of(info, rehearsals[size][0][index]) for size in sizes])
        costs[name] = {"model": "measured", "points": rising(sizes, times)}
    return costs


def _time_of(info: DdpModelInfo, kernel: Callable[[], object]) -> float:
    stamps = []
    for _ in range(1 + REPEATS):
        start = info.clock.stamp()
        kernel()
        stamps.append((start, info.clock.stamp()))
    info.clock.settle()
    return float(statistics.median(info.clock.between(*pair) for pair in stamps[1:]))
