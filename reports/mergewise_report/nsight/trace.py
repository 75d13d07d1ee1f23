# SPDX-License-Identifier: Apache-2.0
"""Writes a rank's events as a trace of torch.profiler, which the binary diagnoses. It adds only inferred steps."""

import gzip
import json
import re
from collections.abc import Iterator
from functools import cache
from itertools import chain, islice
from pathlib import Path
from typing import Any

from mergewise_report.nsight.database import COPIES, FILLS, KERNELS, Call, Range, Work
from mergewise_report.nsight.ranks import Rank, Training
from mergewise_report.nsight.steps import plain_name

Event = dict[str, Any]
_CATEGORIES = {KERNELS: "kernel", COPIES: "gpu_memcpy", FILLS: "gpu_memset"}
_FIRST_SHAPE = re.compile(r", sizes = \[\[([0-9, ]*)\]")


def write_traces(training: Training, directory: Path) -> None:
    groups = training.groups()
    for index, rank in enumerate(training.ranks):
        header = {
            "nsight_export": str(rank.export.file),
            "nsight_notes": [] if index else training.notes,
            "host_name": rank.export.host,
            "baseTimeNanoseconds": rank.export.epoch,
            "distributedInfo": {"backend": "nccl", "rank": rank.number, "world_size": training.world_size},
        }
        events = chain(_work(rank, groups), _calls(rank), _ranges(rank))
        with gzip.open(directory / f"{index}.json.gz", "wt", 1, encoding="utf-8", errors="replace") as file:
            file.write(json.dumps(header, ensure_ascii=False)[:-1] + ', "traceEvents": [')
            separator = ""
            while some := list(islice(events, 1000)):
                file.write(separator + json.dumps(some, separators=(",", ":"))[1:-1])
                separator = ","
            file.write("]}")


def _event(row: Call | Range | Work, category: str, name: str, arguments: Event) -> Event:
    return {
        "ph": "X",
        "cat": category,
        "name": name,
        "tid": 0 if isinstance(row, Work) else row.thread & 0xFFFFFF,
        "ts": row.start / 1e3,
        "dur": (row.end - row.start) / 1e3,
        "args": arguments,
    }


def _work(rank: Rank, groups: dict[int | None, tuple[str, int]]) -> Iterator[Event]:
    for work in rank.export.work(rank.process):
        if work.device != rank.device:
            continue
        known: Event = {"stream": work.stream, "correlation": work.correlation, "bytes": work.bytes, "grid": work.grid}
        if one := rank.collectives.get(work):
            group, size = groups.get(one.communicator, ("", 0))
            scatters = one.name.replace("_", "").startswith("reducescatter")
            known |= {
                "Collective name": one.name,
                "dtype": one.type,
                "bytes": one.bytes * (size if scatters else 1),
                "Process Group Ranks": group,
                "Group size": size,
            }
        yield _event(work, _CATEGORIES[work.table], work.name, known)


@cache
def _without_version(call: str) -> str:
    return re.sub(r"(_v\d+|_ptsz|_ptds)+$", "", call)


def _calls(rank: Rank) -> Iterator[Event]:
    for call in rank.export.calls(rank.process):
        category = "autograd_runtime" if call.thread in rank.autograd_threads else "cuda_runtime"
        yield _event(call, category, _without_version(call.name), {"correlation": call.correlation})


def _ranges(rank: Rank) -> Iterator[Event]:
    numbers = {step[:4]: number for step, number in zip(rank.steps, rank.step_numbers, strict=True)}
    # The shapes of emit_nvtx() have no types. An all-reduce of 16 bits may carry a cast, so it does not show them.
    in_fp32 = {one.type for one in rank.collectives.values()} - {"", "Int", "Long"} == {"Float"}
    for one in chain(rank.export.ranges(rank.process), rank.steps if rank.inferred_from else ()):
        name, known = plain_name(one.name), {}
        if one[:4] in numbers:
            name = f"ProfilerStep#{numbers.pop(one[:4])}"
        elif name.startswith("ProfilerStep#"):
            continue
        is_gradient = name in ("torch::autograd::AccumulateGrad", "nccl:all_reduce")
        if in_fp32 and is_gradient and (shape := _FIRST_SHAPE.search(one.name)):
            known = {"Input Dims": [re.findall("[0-9]+", shape[1])], "Input type": ["float"]}
        is_operator = name.startswith(("aten::", "autograd::", "torch::", "c10d::", "nccl")) or ", seq = " in one.name
        yield _event(one, "cpu_op" if is_operator else "user_annotation", name, known)
