# SPDX-License-Identifier: Apache-2.0
"""Computes how much memory the hook takes on the devices of the gradients, without allocating any."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch

from mergewise_torch.compressing.codec import Codec
from mergewise_torch.compressing.self_check import self_check_bytes
from mergewise_torch.compressing.settings import Settings
from mergewise_torch.kernels.arguments import COMPRESSED_TYPES
from mergewise_torch.quantized import Layout, Topology
from mergewise_torch.quantized.all_reduce import buffer_bytes

# PyTorch's CUDA allocator rounds each tensor up to this.
BLOCK_BYTES = 512


@dataclass(frozen=True)
class HookBytes:
    held: int  # between steps, once the buckets are final
    peak: int  # in the self-check, in a first step with provisional buckets, or while the buckets change


def hook_bytes(
    settings: Settings,
    buckets: Sequence[Sequence[torch.nn.Parameter]],
    ranks: int,
    *,
    scaled: bool,
    topology: Topology | None = None,
) -> HookBytes:
    """`buckets` has the parameters of each bucket, and `scaled` says whether the hook has a GradScaler.

    `topology` is that of int8 or int4, by default flat. Neither the temporary tensors of their version in PyTorch
    operations are counted, nor the copy of the residual that a parameter gets once it has been unused.
    """
    parts = [part for bucket in buckets for part in _by_kind(bucket)]
    if settings.id == "none" or not parts:
        return HookBytes(0, 0)

    def own_and_shared(buckets: list[list[torch.nn.Parameter]]) -> tuple[int, int]:
        if settings.bits:
            return _quantized_bytes(settings.bits, buckets, topology or Topology.of(range(ranks))), 0
        return _own_and_shared(settings, buckets, ranks, scaled)

    own, scratch = own_and_shared(parts)
    # DDP's first step has as few buckets as the types and devices allow.
    first_own, first_scratch = own_and_shared(_by_kind([parameter for part in parts for parameter in part]))
    checking = max(self_check_bytes(settings, device) for device in {part[0].device for part in parts})
    # An old bucket's state lives until its last parameter has moved to a new bucket.
    return HookBytes(own + scratch, max(checking, first_own + first_scratch, first_own + own + scratch))


def _by_kind(parameters: Sequence[torch.nn.Parameter]) -> list[list[torch.nn.Parameter]]:
    kinds: dict[object, list[torch.nn.Parameter]] = {}
    for parameter in parameters:
        if parameter.dtype in COMPRESSED_TYPES:
            kinds.setdefault((parameter.dtype, parameter.device), []).append(parameter)
    return list(kinds.values())


def _own_and_shared(
    settings: Settings, buckets: list[list[torch.nn.Parameter]], ranks: int, scaled: bool
) -> tuple[int, int]:
    """Returns the bytes that belong to the buckets, and those of the scratch that they share."""
    sizes: list[int] = []
    shared: dict[torch.device, int] = {}
    for bucket in buckets:
        codec = Codec(settings, [parameter.shape for parameter in bucket], ranks, device=bucket[0].device)
        state, message = 4 * codec.state_floats * codec.elements, codec.message_bytes()
        sizes += [state, message, codec.scratch_bytes]
        if scaled:
            sizes += [state, 1]  # the copy for a rollback, and the flag that asks for one
        if bucket[0].dtype != torch.float32:
            sizes.append(4 * codec.elements)
        if codec.summed_as is None:
            sizes.append(ranks * message)
        shared[codec.device] = max(shared.get(codec.device, 0), codec.shared_scratch_bytes)
    return sum(map(_rounded, sizes)), sum(map(_rounded, shared.values()))


def _quantized_bytes(bits: int, buckets: list[list[torch.nn.Parameter]], topology: Topology) -> int:
    return sum(
        _rounded(size)
        for bucket in buckets
        for size in buffer_bytes(
            Layout(bits, [parameter.numel() for parameter in bucket], topology.ranks), topology, bucket[0].dtype
        )
    )


def _rounded(size: int) -> int:
    return -(-size // BLOCK_BYTES) * BLOCK_BYTES
