# SPDX-License-Identifier: Apache-2.0
"""Decides which ranks sum their gradients exactly before anything is quantized. It needs no PyTorch."""

import contextlib
import os
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

TOPOLOGIES = ("auto", "flat", "hierarchical")


def this_host() -> str:
    """Identifies the host as bench/distributed/control/placement.cpp does. Emulated hosts share a name and a kernel."""
    boot_id, namespace = "", 0
    with contextlib.suppress(OSError):
        boot_id = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    with contextlib.suppress(OSError):
        namespace = Path("/proc/self/ns/net").stat().st_ino
    return f"{boot_id} {namespace} {os.environ.get('SLURMD_NODENAME') or socket.gethostname()}"


@dataclass(frozen=True)
class Topology:
    """`senders` has the ranks that send one quantized message together: those of a host, or a single one if flat.

    Rank `senders[h][g]` owns the share g * len(senders) + h.
    """

    senders: tuple[tuple[int, ...], ...]

    @staticmethod
    def of(hosts: Sequence[object], wanted: str = "auto") -> "Topology":
        """`hosts` identifies each rank's host, and `wanted` is the compressor's option `topology`."""
        if wanted not in TOPOLOGIES:
            raise ValueError(f"topology is {wanted!r}, expected one of {', '.join(TOPOLOGIES)}")
        by_host: dict[object, list[int]] = {}
        for rank, host in enumerate(hosts):
            by_host.setdefault(host, []).append(rank)
        counts = sorted({len(ranks) for ranks in by_host.values()})
        if wanted == "hierarchical" and len(counts) > 1:
            raise ValueError(
                f"the hosts have from {counts[0]} to {counts[-1]} ranks, but topology=hierarchical needs "
                "the same number on each: start equally many on all hosts, or use topology=flat"
            )
        if wanted == "hierarchical" or (wanted == "auto" and len(by_host) > 1 and len(counts) == 1):
            return Topology(tuple(map(tuple, by_host.values())))
        return Topology(tuple((rank,) for rank in range(len(hosts))))

    @property
    def ranks_per_sender(self) -> int:
        return len(self.senders[0])

    @property
    def ranks(self) -> int:
        return len(self.senders) * self.ranks_per_sender

    @property
    def name(self) -> str:
        return "flat" if self.ranks_per_sender == 1 else "hierarchical"

    def place_of(self, rank: int) -> tuple[int, int]:
        """Returns the rank's sender, and its index among the ranks of that sender."""
        return next((sender, ranks.index(rank)) for sender, ranks in enumerate(self.senders) if rank in ranks)
