# SPDX-License-Identifier: Apache-2.0
"""Tells what each of NCCL's kernels does, from the ranges of NCCL and PyTorch around its launch."""

import re
from collections import Counter, defaultdict, deque
from dataclasses import dataclass

from mergewise_report.nsight.database import Call, Range, RangeIndex, Work

COMMUNICATOR, SIZE = "NCCL communicator ID", "Message size [bytes]"
_KINDS = "AllReduce|AllGather|ReduceScatter|Broadcast|Reduce|AlltoAll|Gather|Scatter|SendRecv|Send|Recv"
_CALL = re.compile(f"nccl({_KINDS}|CommCount)")
_TYPES = {
    "f32": "Float",
    "float": "Float",
    "f64": "Double",
    "double": "Double",
    "f16": "Half",
    "half": "Half",
    "bf16": "BFloat16",
    "bfloat16": "BFloat16",
    "u32": "Int",
    "int32": "Int",
    "u64": "Long",
    "int64": "Long",
}


@dataclass(frozen=True)
class Collective:
    launched: int
    end: int
    name: str  # This and the next field use PyTorch's names, and are "" if unknown.
    type: str
    bytes: int  # It is 0 if unknown. For a reduce-scatter, NCCL gives the size of the output.
    communicator: int | None  # It is the same on all ranks.


def is_nccl_call(marked: Range) -> bool:
    return bool(_CALL.fullmatch(marked.name))


def collectives_of(launched: list[tuple[Call, Work]], ranges: list[Range]) -> dict[Work, Collective]:
    """Both lists are sorted by their time on the host."""
    annotations = RangeIndex(span for span in ranges if span.name.startswith("nccl:"))
    group_ends = RangeIndex(span for span in ranges if span.name == "ncclGroupEnd")
    pending: defaultdict[int, deque[Range]] = defaultdict(deque)
    for span in ranges:
        if is_nccl_call(span):
            pending[span.thread].append(span)
    kernels = [(call, work) for call, work in launched if work.is_nccl]
    per_group = Counter(group.start for call, _ in kernels if (group := group_ends.around(call.start, call.thread)))
    found = {}
    for call, work in kernels:
        waiting, calls = pending[call.thread], []
        while waiting and waiting[0].start <= call.start:
            calls.append(waiting.popleft())
        group = group_ends.around(call.start, call.thread)
        if calls and calls[-1].end >= call.start:
            calls = calls[-1:]
        elif not group or per_group[group.start] > 1:
            calls = []  # The profile does not show which calls this kernel serves.
        name = _name_of(work, calls, annotations.around(call.start, call.thread))
        found[work] = Collective(call.start, work.end, name, _type_of(work), *_message_of(calls))
    return found


def _name_of(work: Work, calls: list[Range], annotation: Range | None) -> str:
    if annotation and not annotation.name.startswith("nccl:coalesced"):
        return annotation.name.removeprefix("nccl:").partition(",")[0]
    counts = Counter(call.name.removeprefix("nccl").lower() for call in calls)
    # A pipeline sends to at most two neighbors, and PyTorch calls ncclCommCount before an all-to-all.
    asked = counts.pop("commcount", 0)
    if counts["send"] == counts["recv"] > (1 if asked else 2):
        return "alltoall"
    if len(counts) == 1:
        return next(iter(counts))
    found = re.search(f"_({_KINDS})", work.name)
    return found[1].lower() if found else ""


def _type_of(work: Work) -> str:
    """Reads the type from the kernel's name, which only the kernels that reduce have there."""
    words = work.name.partition("(")[0].split("_") if "Reduce" in work.name else []
    return next((_TYPES[word] for word in words if word in _TYPES), "")


def _message_of(calls: list[Range]) -> tuple[int, int | None]:
    sent = [call for call in calls if call.name not in ("ncclRecv", "ncclCommCount")]
    payloads = [call.payload or {} for call in sent or calls]
    communicators = {payload.get(COMMUNICATOR) for payload in payloads}
    if len(communicators) != 1:
        return 0, None
    return sum(payload.get(SIZE, 0) for payload in payloads), communicators.pop()
