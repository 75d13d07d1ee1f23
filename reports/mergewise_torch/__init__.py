# SPDX-License-Identifier: Apache-2.0
"""Mergewise in a PyTorch training; described in docs/torch.md.

find_buckets() finds the best buckets for DistributedDataParallel, with the installed program. MergedAllReduce takes
DDP's place and applies any merge plan (mergewise/plan/1); it needs torch 1.13 or later and nothing else.
"""

from mergewise_torch.merged import MergedAllReduce, UnusedParameterError
from mergewise_torch.plan import Plan, PlanError, load_plan

__all__ = ["MergedAllReduce", "Plan", "PlanError", "UnusedParameterError", "load_plan"]


def __getattr__(name: str):
    # Imported only on demand, so that the rest works in a copy of this folder alone.
    if name not in ("find_buckets", "BucketError"):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from mergewise_torch import buckets

    return getattr(buckets, name)
