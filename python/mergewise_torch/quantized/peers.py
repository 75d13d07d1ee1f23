# SPDX-License-Identifier: Apache-2.0
"""Connects the ranks of a process group for quantized all-reduces."""

from __future__ import annotations

import torch
import torch.distributed as dist

from mergewise_torch import internals
from mergewise_torch.errors import CompressionError
from mergewise_torch.quantized import nccl_memory
from mergewise_torch.quantized import topology as topologies
from mergewise_torch.quantized.gloo import GlooMessages
from mergewise_torch.quantized.topology import Topology
from mergewise_torch.quantized.transport import Collectives, Transport
from mergewise_torch.ranks import agreement
from mergewise_torch.ranks.failure import backends_of


class Peers:
    """The constructor is a collective of the group's ranks, and of no others. It makes the host wait.

    `topology` is the compressor's option. `checksum` is this rank's checksum of the weights, and the attribute of that
    name is the first rank's. If any rank has a `problem`, or the topology is impossible, all raise CompressionError.
    They also do if NCCL's buffers and the caller's `buffer_bytes` do not fit on a GPU.
    """

    def __init__(
        self,
        group: dist.ProcessGroup | None,
        device: torch.device | str,
        topology: str = "auto",
        *,
        checksum: int = 0,
        problem: str = "",
        buffer_bytes: int = 0,
    ) -> None:
        group = internals.default_group() if group is None else group
        self.device = torch.empty(0, device=device).device
        self.rank, here = dist.get_rank(group), f"on rank {dist.get_rank()}"
        votes = self._agree(
            group,
            agreement.Vote(
                {"topology": topology},
                problem and f"{here}, {problem}",
                {"host": topologies.this_host(), "checksum": str(checksum)},
            ),
        )
        hosts = [vote.offer["host"] for vote in votes]
        try:
            self.topology = Topology.of(hosts, topology)
        except ValueError as error:
            raise CompressionError(str(error)) from None
        self.checksum = int(votes[0].offer["checksum"])
        self.transport: Transport = Collectives(group, self.device)
        try:
            if _uses_gloo(group, self.device):
                self.transport = GlooMessages(group, self.device, votes[0].name, len(set(hosts)) > 1)
            elif self.device.type == "cuda" and "nccl" in backends_of(group):
                nccl_memory.require_room(group, hosts, self.device, buffer_bytes)
        except MemoryError as error:
            problem = f"{here}, {error}"
        except RuntimeError as error:
            problem = (
                f"rank {dist.get_rank()} could not open its Gloo connections ({str(error)[:300]}): check the "
                "limits of open files and threads"
            )
        self._agree(group, agreement.Vote(problem=problem))

    def close(self) -> None:
        """Wakes the ranks that wait for this one on connections of our own."""
        if isinstance(self.transport, GlooMessages):
            self.transport.disconnect()

    def _agree(self, group: dist.ProcessGroup, vote: agreement.Vote) -> list[agreement.Vote]:
        try:
            return agreement.agree(vote, group, self.device)
        except agreement.RankFailed as error:
            raise CompressionError(str(error)) from None
        except agreement.RanksDiffer as error:
            raise CompressionError(f"{error}: pass the same one on all ranks") from None


def _uses_gloo(group: dist.ProcessGroup, device: torch.device) -> bool:
    return not {"gloo", f"{device.type}:gloo"}.isdisjoint(backends_of(group).split(","))
