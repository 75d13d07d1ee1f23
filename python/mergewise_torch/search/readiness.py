# SPDX-License-Identifier: Apache-2.0
"""Records when each gradient becomes ready during the backward pass. The planner needs these times and their order."""

import contextlib
import hashlib
import statistics
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import partial

from mergewise_torch.hooks import after_gradient
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.model_info import DdpModelInfo

Stamps = dict[str, object]
UNSAFE_ORDER = (
    "the model has a SyncBatchNorm and the ranks' gradients become ready in different orders, so other buckets could "
    "crash the job"
)


@dataclass(frozen=True)
class Readiness:
    """Ready times in nanoseconds from the start of a step, on the slowest rank."""

    ready: dict[str, float]  # in the first rank's ready order; without sparse gradients, which DDP sends alone
    end: float


@contextlib.contextmanager
def gradient_stamps(info: DdpModelInfo) -> Iterator[Stamps]:
    """Yields a dictionary that hooks fill with the latest timestamp of each gradient, in chronological order."""
    stamps: Stamps = {}

    def note(name: str) -> None:
        stamps.pop(name, None)
        stamps[name] = info.clock.stamp()

    with contextlib.ExitStack() as hooks:
        for name, parameter in info.parameters.items():
            hooks.callback(after_gradient(parameter, partial(note, name)).remove)
        yield stamps


def ready_order(info: DdpModelInfo, stamps: Stamps, sparse: Collection[str]) -> list[str]:
    """Returns the names in ready order, with unused parameters last. DDP keeps the order of rank 0's first step."""
    return [name for name in {**stamps, **info.parameters} if name not in sparse]


def has_unsafe_order(info: DdpModelInfo, ranks: Ranks, stamps: Stamps) -> bool:
    """Whether a bucket's all-reduce could come before a SyncBatchNorm's on one rank, and after it on another.

    It is a collective.
    """
    reports = ranks.gather((info.has_sync_batch_norm, hashlib.sha256(repr(list(stamps)).encode()).hexdigest()))
    has_norms, orders = zip(*reports, strict=True)
    return any(has_norms) and len(set(orders)) > 1


def ready_times(info: DdpModelInfo, stamps: Stamps, order: list[str], start: object, end: object) -> list[float]:
    """Returns the ready time of each gradient, followed by the step's duration. An unused parameter gets 0."""
    return [float(info.clock.between(start, stamp)) for stamp in (*(stamps.get(name, start) for name in order), end)]


def readiness_of(order: list[str], steps: list[list[float]]) -> Readiness:
    """Returns the medians of the ready_times() of several steps."""
    medians = [statistics.median(times) for times in zip(*steps, strict=True)]
    return Readiness(dict(zip(order, medians[:-1], strict=True)), medians[-1])
