# SPDX-License-Identifier: Apache-2.0
"""Estimates how much memory a search can use: on the GPU, or on the host within the limits of its cgroups."""

import contextlib
import re
import socket
from pathlib import Path

import torch

from mergewise_torch.gpu_memory import RESERVE, limit_of
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.model_info import DdpModelInfo

USABLE = 0.9  # This share of the free memory can be used. The rest is lost to fragmentation, or taken by NCCL.
CGROUP = Path("/sys/fs/cgroup")


def free_on_host() -> float:
    """Returns the free bytes. A test allocation would not do, since Linux overcommits and later kills the process."""
    free = _number_in(Path("/proc/meminfo"), r"MemAvailable:\s*(\d+)", float("inf")) * 1024
    groups = [CGROUP]
    with contextlib.suppress(OSError):
        for own in re.findall(r"^0::/(.+)", Path("/proc/self/cgroup").read_text(), re.MULTILINE):
            groups += [CGROUP / part for part in (Path(own), *Path(own).parents)]
    for group in groups:
        # The kernel gives up cached files before it kills, so only anonymous memory counts as used.
        used = _number_in(group / "memory.stat", r"^anon (\d+)", 0)
        free = min(free, _number_in(group / "memory.max", r"^(\d+)", float("inf")) - used)
    return free


def _number_in(file: Path, pattern: str, otherwise: float) -> float:
    try:
        match = re.search(pattern, file.read_text(), re.MULTILINE)
    except OSError:
        return otherwise
    return float(match[1]) if match else otherwise


class MemoryHeadroom:
    """Tracks the peak memory. A test allocation would succeed between steps, and the next step would then fail."""

    def __init__(self, info: DdpModelInfo) -> None:
        self._gpu = info.gpus[0] if info.gpus else None
        self._peak = 0

    def note_peak(self) -> None:
        """Records the current peak. Call it often, since the training loop may reset PyTorch's statistic."""
        if self._gpu is not None:
            self._peak = max(self._peak, torch.cuda.max_memory_allocated(self._gpu))

    def fits(self, size: int, ranks: Ranks) -> bool:
        """Returns whether `size` more bytes fit on this rank. All ranks must call this."""
        neighbours = ranks.gather(socket.gethostname()).count(socket.gethostname())
        if self._gpu is None:
            return size <= USABLE * free_on_host() / neighbours
        return size <= USABLE * (limit_of(self._gpu) - (1 + RESERVE) * self._peak)
