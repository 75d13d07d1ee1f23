# SPDX-License-Identifier: Apache-2.0
"""Finds the steps of a training without NVTX ranges, from the launches that repeat.

The layers of one pass repeat too, so repetition alone is no evidence. A step must end with an optimizer's kernels,
follow a burst of autograd's thread, or be the launch of a CUDA graph.
"""

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator
from functools import cache
from itertools import groupby, pairwise
from statistics import median
from typing import NamedTuple

from mergewise_report.nsight.database import KERNELS, Call, Range, Work

Launches = list[tuple[Call, Work]]
_MIN_STEPS = 2


class InferredSteps(NamedTuple):
    steps: list[Range]
    evidence: str


def infer_steps(launched: Launches, autograd_threads: set[int]) -> InferredSteps | None:
    """`launched` is the work of one GPU in the order of its launches. All before the first step's end is left out."""
    kernels = [(call, work) for call, work in launched if work.table == KERNELS and not work.is_nccl]
    if not kernels:
        return None
    # A data loader's kernels have other streams.
    ((stream, _),) = Counter(work.stream for _, work in kernels).most_common(1)
    threads = Counter(call.thread for call, work in kernels if work.stream == stream)
    kernels = [(call, work) for call, work in kernels if call.thread in threads]
    backward = autograd_threads & threads.keys() or _unnamed_autograd_thread(threads, launched)
    candidates = {"the optimizer's kernels": _ends_of_updates(kernels, backward)}
    # A pipeline has a backward pass for each micro-batch, at other times on each stage.
    if not any(work.is_nccl and re.search("Send|Recv", work.name) for _, work in launched):
        candidates["the bursts of autograd's thread"] = _ends_after_backward(kernels, backward)
        candidates["the launches of CUDA graphs"] = _graph_launches(launched)
    for evidence, last_calls in candidates.items():
        steps = [Range(_after(a), _after(b), b.thread, "step") for a, b in pairwise(last_calls) if a.end < b.end]
        if _are_alike(steps, launched):
            return InferredSteps(steps, evidence)
    return None


def _after(call: Call) -> int:
    """Returns a time between the starts of this call and the next, which no rounding moves past either."""
    return (call.start + call.end) // 2 + 1


def _unnamed_autograd_thread(threads: Counter[int], launched: Launches) -> set[int]:
    """Of two threads that share the main stream, it is the one that launches more collectives."""
    busy = [thread for thread, count in threads.items() if count > threads.total() / 10]
    sent = Counter(call.thread for call, work in launched if work.is_nccl)
    return {max(busy, key=lambda thread: (sent[thread], threads[thread]))} if len(busy) == 2 else set()


@cache
def _updates_weights(name: str) -> bool:
    """FSDP copies its parameters with the same multi-tensor kernel."""
    text = name.lower()
    return bool(re.search(r"multi_tensor_apply|(?<!h)adam|sgd|optimizer", text)) and "copy" not in text


@cache
def _is_layer(name: str) -> bool:
    return bool(re.search(r"gemm|nvjet|cutlass|xmma|conv(?!ert)|cudnn|embedding|indexselect", name.lower()))


def _ends_of_updates(kernels: Launches, backward: set[int]) -> Iterator[Call]:
    last = None
    for call, work in kernels:
        if call.thread in backward if backward else _is_layer(work.name):
            if last:
                yield last
            last = None
        elif _updates_weights(work.name):
            last = call
    if last:
        yield last


def _ends_after_backward(kernels: Launches, backward: set[int]) -> Iterator[Call]:
    """A step takes the kernels up to the next forward pass, and at least the one that waits for the gradients."""
    for index, (in_backward, burst) in enumerate(groupby(kernels, lambda one: one[0].thread in backward)):
        if index and not in_backward:
            between = list(burst)
            first_layer = next((at for at, (_, work) in enumerate(between) if _is_layer(work.name)), 0)
            yield between[max(first_layer - 1, 0)][0]


def _graph_launches(launched: Launches) -> Iterator[Call]:
    return iter(dict.fromkeys(call for call, work in launched if work.is_nccl and "GraphLaunch" in call.name))


def _are_alike(steps: list[Range], launched: Launches) -> bool:
    """Most steps that communicate must have the same number of collectives, and about as many launches."""

    def counts(times: list[int]) -> list[int]:
        return [bisect_left(times, one.end) - bisect_left(times, one.start) for one in steps]

    shapes = [
        (sent, size)
        for sent, size in zip(
            counts([call.start for call, work in launched if work.is_nccl]),
            counts([call.start for call, _ in launched]),
            strict=True,
        )
        if sent
    ]
    if len(shapes) < _MIN_STEPS:
        return False
    usual = median(size for _, size in shapes)
    alike = Counter(sent for sent, size in shapes if usual / 1.5 <= size <= 1.5 * usual)
    return max(alike.values(), default=0) >= max(_MIN_STEPS, len(shapes) / 2)
