# SPDX-License-Identifier: Apache-2.0
"""Tells whether more memory fits on a GPU at the peak of a training step.

The hook allocates at the end of a backward pass, when the activations are gone, and perhaps before the optimizer has
its state. So an allocation that succeeds there proves nothing.
"""

from __future__ import annotations

from typing import Any

import torch

from mergewise_torch import internals
from mergewise_torch.heap import live_objects

# This share of the GPU's peak memory stays free, because a later batch may be larger than those so far.
RESERVE = 0.1
SEGMENT_BYTES = 20 << 20  # PyTorch's allocator takes this much from the GPU for a tensor of a few MiB.


def limit_of(gpu: torch.device, outside: int = 0) -> float:
    """Returns the bytes that PyTorch's allocator can hold, once `outside` more bytes are taken outside of it."""
    free, total = torch.cuda.mem_get_info(gpu)
    fraction = getattr(torch.cuda, "get_per_process_memory_fraction", lambda _: 1.0)(gpu)
    return float(min(free + torch.cuda.memory_reserved(gpu) - outside, total * fraction))


def expected_peak(gpu: torch.device) -> int:
    """Returns the most bytes allocated so far, with what the optimizers that have made no step yet will add."""
    state: dict[torch.Tensor, int] = {}
    temporary: dict[torch.Tensor, int] = {}
    for optimizer in live_objects(torch.optim.Optimizer):
        attributes = vars(optimizer)
        is_wrapper = any(issubclass(type(value), torch.optim.Optimizer) for value in attributes.values())
        for group in () if is_wrapper or attributes.get("state") else attributes.get("param_groups", ()):
            kept, in_step = _copies_for(group)
            for parameter in group["params"]:
                if parameter.device == gpu and parameter.requires_grad:
                    size = internals.bytes_of(internals.local_part(parameter.detach()))
                    state[parameter], temporary[parameter] = kept * size, (in_step + (parameter.grad is None)) * size
    in_optimizer = torch.cuda.memory_allocated(gpu) + sum(temporary.values())
    return max(torch.cuda.max_memory_allocated(gpu), in_optimizer) + sum(state.values())


def _copies_for(options: dict[str, Any]) -> tuple[int, int]:
    """Returns how many copies of a parameter an optimizer with these options keeps, and how many more a step makes."""
    # These are the options of the Adam family, Adadelta and Rprop, and then that of RMSprop.
    averages = 2 if options.keys() & {"betas", "rho", "etas"} else int("alpha" in options)
    kept = averages + sum(bool(options.get(name)) for name in ("momentum", "amsgrad", "centered"))
    updates_all_at_once = options.get("foreach", False) is not False and not options.get("fused")
    return kept, int(updates_all_at_once and bool(averages or options.get("weight_decay")))


def require_room(gpu: torch.device, peak: int, own: int, of_nccl: int, user: str = "compression") -> None:
    """Raises MemoryError unless `own` bytes of tensors and NCCL's buffers fit on top of the peak."""
    # Small buffers take little of the room for a larger batch, so they need no large reserve.
    reserve = min(RESERVE * peak, own + of_nccl + SEGMENT_BYTES) if own else 0
    if peak + own + reserve > limit_of(gpu, of_nccl):
        remedy = (
            f"set NCCL_MAX_P2P_NCHANNELS=2 to make NCCL's part of {of_nccl / 2**20:.0f} MiB smaller, or "
            if of_nccl
            else ""
        )
        raise MemoryError(
            f"{user} needs up to {(own + of_nccl + reserve) / 2**20:.0f} MiB of GPU memory, and "
            f"only {max(limit_of(gpu) - peak, 0) / 2**20:.0f} MiB are free at the step's peak: "
            f"{remedy}use a smaller batch"
        )
    if torch.cuda.mem_get_info(gpu)[0] < of_nccl:
        torch.cuda.empty_cache()
        if (free := torch.cuda.mem_get_info(gpu)[0]) < of_nccl:
            raise MemoryError(
                f"NCCL's buffers for the exchange take up to {of_nccl / 2**20:.0f} MiB, and only "
                f"{free / 2**20:.0f} MiB are free: set NCCL_MAX_P2P_NCHANNELS=2 to make them smaller"
            )
