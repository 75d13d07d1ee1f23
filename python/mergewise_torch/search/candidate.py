# SPDX-License-Identifier: Apache-2.0
"""Describes a bucket plan for DDP and its measured step times. This module needs no PyTorch."""

from dataclasses import dataclass, field
from typing import Any

Arguments = dict[str, Any]


@dataclass(frozen=True)
class Buckets:
    caps: Arguments  # DDP's bucket size arguments; empty for the baseline
    sizes: list[int]  # the expected bytes of each bucket
    predicted_ns: float


@dataclass
class Candidate:
    buckets: Buckets
    step_ns: list[float] = field(default_factory=list)  # the mean of each round's block, on the slowest rank
    built: list[int] = field(default_factory=list)  # the bytes of DDP's buckets, by its own logging data
