# SPDX-License-Identifier: Apache-2.0
"""Computes the result of the quantized all-reduce for ranks that are simulated in one process."""

from collections.abc import Sequence

import torch

from mergewise_torch.quantized.kernels import Kernels
from mergewise_torch.quantized.topology import Topology


def simulated_all_reduce(
    kernels: Kernels,
    gradients: Sequence[torch.Tensor],
    *,
    seed: int,
    step: int,
    topology: Topology | None = None,
    mean: bool = True,
) -> torch.Tensor:
    """Returns the bits that real ranks get, given each rank's flat bucket. The default topology is flat."""
    topology = topology or Topology.of(range(len(gradients)))
    shares, senders = kernels.layout.shares, len(topology.senders)
    if not len(gradients) == topology.ranks == shares:
        raise ValueError(
            f"there are {len(gradients)} gradients and {topology.ranks} ranks, expected one for each of "
            f"the {shares} shares"
        )
    messages = [kernels.new_shares(shares) for _ in range(senders)]
    for sender, ranks in enumerate(topology.senders):
        values = gradients[ranks[0]] if len(ranks) == 1 else torch.stack([gradients[rank] for rank in ranks])
        kernels.encode(
            values, messages[sender], seed=seed, step=step, sender=sender, scale=1 / len(ranks) if mean else 1
        )
    reduced, result = kernels.new_shares(shares), torch.empty_like(gradients[0])
    for share in range(shares):
        kernels.reduce(
            torch.stack([message[share] for message in messages]),
            reduced[share],
            seed=seed,
            step=step,
            share=share,
            divisor=senders if mean else 1,
        )
    kernels.decode(reduced, result, mean=mean)
    return result
