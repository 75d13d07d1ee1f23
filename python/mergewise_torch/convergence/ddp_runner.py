# SPDX-License-Identifier: Apache-2.0
"""Sets up a real DDP with a variant's hook. It is used to measure step times and to validate the simulated ranks."""

from collections.abc import Callable
from typing import Any

import torch
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch.api import compression
from mergewise_torch.convergence import variants
from mergewise_torch.convergence.variants import Variant

# This bucket size in MiB holds a whole model. Over Gloo, PyTorch's PowerSGD hook hangs with several buckets.
ONE_BUCKET = 10_000


def hook_of(variant: Variant, model: torch.nn.Module, seed: int = 0) -> tuple[Any, Callable[..., object]] | None:
    """Returns the arguments of register_comm_hook, or None for dense steps."""
    if variant.compressor:
        return compression(model, variant.spec(seed), apart=variant.apart, as_optimizer=variant.votes)
    if variant == variants.POWER_SGD:
        state = powerSGD_hook.PowerSGDState(
            None,
            matrix_approximation_rank=variants.POWER_RANK,
            start_powerSGD_iter=variants.POWER_START,
            random_seed=seed,
        )
        return state, powerSGD_hook.powerSGD_hook
    return (None, default_hooks.fp16_compress_hook) if variant == variants.FP16 else None


def wrap(variant: Variant, model: torch.nn.Module, seed: int = 0, **arguments: Any) -> DistributedDataParallel:
    """Returns the DDP. A variant whose result depends on the buckets gets a single bucket, as on simulated ranks."""
    cap = None if variant.bits or variant in (variants.DENSE, variants.FP16) else ONE_BUCKET
    ddp = DistributedDataParallel(model, bucket_cap_mb=cap, gradient_as_bucket_view=True, **arguments)
    if hook := hook_of(variant, model, seed):
        ddp.register_comm_hook(*hook)
    return ddp
