# SPDX-License-Identifier: Apache-2.0
"""Times a training step with and without communication, and prints both times as flags for `mergewise simulate`.

Copy this file next to your script, and call time_step(model, step) on all ranks in place of the training loop. Measure
without compression. Collectives that carry no gradients or weights still run in the second measurement, such as those
of SyncBatchNorm or of FSDP's gradient clipping. FSDP1 and DeepSpeed are not supported.
"""

import os
import sys
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

import torch
import torch.distributed as dist
from torch.distributed.fsdp import FSDPModule

Step = Callable[[], object]


def time_after(step: Step, count: int) -> float:
    for _ in range(count):
        step()
    if torch.cuda.is_available():
        torch.cuda.synchronize()
    return time.perf_counter()


def slowest_rank_ms(step: Step) -> float:
    dist.barrier()
    start = time_after(step, 5)  # These steps warm up.
    times = [0.0] * dist.get_world_size()
    dist.all_gather_object(times, 1000 * (time_after(step, 20) - start) / 20)
    return float(max(times))


class LocalCopy:
    """FSDP2 has no no_sync(), so this copy replaces its all-gathers and reduce-scatters."""

    def allocate(self, size: Any, *, dtype: torch.dtype, device: torch.device) -> torch.Tensor:
        return torch.empty(size, dtype=dtype, device=device)

    def __call__(self, output_tensor: torch.Tensor, input_tensor: torch.Tensor, **_: object) -> None:
        size = min(output_tensor.numel(), input_tensor.numel())
        output_tensor.view(-1, size).copy_(input_tensor[:size].clone())


def time_step(model: Any, step: Step) -> None:
    """`model` is wrapped in DDP, or sharded with fully_shard(). `step` loads its batches and runs the optimizer."""
    step_ms = slowest_rank_ms(step)
    units: list[Any] = [unit for unit in model.modules() if isinstance(unit, FSDPModule)]
    for unit in units:
        unit.set_custom_all_gather(LocalCopy())
        unit.set_custom_reduce_scatter(LocalCopy())
    # HSDP also all-reduces between its replicas.
    with mock.patch.object(dist, "all_reduce", lambda *_, **__: None) if units else model.no_sync():
        compute_ms = slowest_rank_ms(step)
    if dist.get_rank() == 0:
        print(f"--step-ms {step_ms:.1f} --compute-ms {compute_ms:.1f}")
    dist.destroy_process_group()
    sys.stdout.flush()
    # The weights are now wrong, so nothing may train or save them, not even a `finally` block. And a normal exit aborts
    # if one of Gloo's threads is still freeing the tensors of the last collective.
    os._exit(0)
