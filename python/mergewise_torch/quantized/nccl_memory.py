# SPDX-License-Identifier: Apache-2.0
"""Estimates the GPU memory that NCCL takes for the point-to-point connections of the quantized all-reduce.

NCCL allocates it in the first exchange, outside PyTorch's allocator, and holds it until the communicator ends.
"""

import os
import weakref
from collections.abc import Sequence

import torch
import torch.distributed as dist

from mergewise_torch import gpu_memory

CHANNEL_BYTES = 12 << 20  # for one peer, in both directions
# These are the channels to each peer on a host with NVSwitch, and on one whose GPUs cannot reach each other's memory.
MOST_CHANNELS, FEWEST_CHANNELS = 32, 4
BETWEEN_HOSTS_BYTES = 100_000_000

# The bytes that each group's first exchange will take. They are 0 once it has run.
due: weakref.WeakKeyDictionary[dist.ProcessGroup, int] = weakref.WeakKeyDictionary()


def require_room(group: dist.ProcessGroup, hosts: Sequence[str], gpu: torch.device, own_bytes: int = 0) -> None:
    """Raises MemoryError if the buffers may not fit. NCCL's own failure to allocate them would end the training."""
    if due.setdefault(group, connection_bytes(hosts, group.rank(), gpu)) or own_bytes:
        gpu_memory.require_room(gpu, gpu_memory.expected_peak(gpu), own_bytes, due[group])


def connection_bytes(hosts: Sequence[str], rank: int, gpu: torch.device) -> int:
    """Returns an upper bound for one GPU. `hosts` identifies the host of each rank of the process group."""
    neighbours = hosts.count(hosts[rank]) - 1
    return neighbours * _channels(gpu) * CHANNEL_BYTES + BETWEEN_HOSTS_BYTES * (len(set(hosts)) > 1)


def _channels(gpu: torch.device) -> int:
    others = [index for index in range(torch.cuda.device_count()) if index != gpu.index]
    # A process that sees only its own GPU cannot tell how that is linked.
    is_linked = not others or any(torch.cuda.can_device_access_peer(gpu, other) for other in others)
    channels = MOST_CHANNELS if is_linked else FEWEST_CHANNELS
    limit = os.environ.get("NCCL_MAX_P2P_NCHANNELS", "")
    return min(channels, int(limit)) if limit.isdecimal() and int(limit) > 0 else channels
