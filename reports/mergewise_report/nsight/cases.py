# SPDX-License-Identifier: Apache-2.0
"""Measures the overlap of each case in a profile of `mergewise run`, by the rules of docs/overlap.sql."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from mergewise_report.diagnosis import SCHEMA
from mergewise_report.document import ResultError
from mergewise_report.nsight.database import KERNELS, Export, Range, RangeIndex

SOURCE = "nsight_run"
ITERATION = re.compile(r"iteration of .*, rank ([0-9]{1,7})")
_STAGE = re.compile(r"(forward|backward|collective)(?: of |, group ([0-9]{1,7}))")
_MEASUREMENT = ", measurement"
_LAUNCH_GAP_NS = 5000  # A shorter gap between two kernels of compute counts as compute.
_HOW_TO_RECORD = "record a whole run without `graphs`, with `nsys profile --trace=cuda,nvtx`"


class Piece(NamedTuple):
    start: int
    end: int
    activity: str  # It is "forward", "backward", "collective", or "pack" for any other work.
    bucket: int


@dataclass
class RankCase:
    """The times are sums over the iterations."""

    rank: int
    iterations: int
    step_ns: int
    busy_ns: int
    hidden_ns: int
    timeline: list[dict[str, Any]]


def diagnosis_of_run(processes: dict[Export, list[int]]) -> dict[str, Any]:
    """Takes the processes that have ITERATION ranges, and returns the content of diagnosis.json."""
    cases, files, without_work = defaultdict(list), dict[int, Export](), {}
    for export, of_export in processes.items():
        if not of_export:
            raise ResultError(f"{export.file}: has no ranges of `mergewise run`, unlike the other files: leave it out")
        for name, rank, iterations in (case for process in of_export for case in _cases_of(export, process)):
            if files.setdefault(rank, export) is not export:
                raise ResultError(
                    f"rank {rank} is given twice, in {files[rank].file} and in {export.file}: give the files of one run"
                )
            if whole := _whole(iterations):
                cases[name].append(_measure(rank, whole))
            if len(whole) < len(iterations):
                without_work[name] = export.file
    if not cases:
        lacks = "no kernels in the ranges of its passes" if without_work else "no whole block of measured iterations"
        raise ResultError(f"{next(iter(processes)).file}: has {lacks}: {_HOW_TO_RECORD}")
    return {
        "schema": SCHEMA,
        "source": SOURCE,
        "on_device": any(export.has(KERNELS) for export in processes),
        "ranks": [{"rank": rank, "file": str(files[rank].file)} for rank in sorted(files)],
        "cases": [_means(name, ranks) for name, ranks in cases.items()],
        "notes": [
            f"left out the iterations of {name!r} whose kernels {file} lacks, as with CUDA graphs"
            for name, file in without_work.items()
        ],
    }


def _cases_of(export: Export, process: int) -> Iterator[tuple[str, int, list[list[Piece]]]]:
    """Yields each case's name, the rank, and the work of each measured iteration."""
    ranges = export.ranges(process)
    blocks = RangeIndex(one for one in ranges if one.name.endswith(_MEASUREMENT))
    measured = [(one, block) for one in ranges if ITERATION.fullmatch(one.name) and (block := blocks.around(one.start))]
    iterations = RangeIndex(one for one, _ in measured)
    work = defaultdict(list)
    if export.has(KERNELS):
        stages = RangeIndex(one for one in ranges if _STAGE.match(one.name))
        for call, one in export.launched(process):
            stage = stages.around(call.start, call.thread)
            if iteration := iterations.around(call.start, None if stage else call.thread):
                work[iteration].append(_piece(one.start, one.end, stage))
    elif all(one.thread != block.thread for one, block in measured):
        # The streams of a CPU have their own threads, where a range surrounds the work itself.
        for stage in ranges:
            is_work = _STAGE.match(stage.name) or stage.name.startswith(("compress, ", "update, "))
            if is_work and (iteration := iterations.around(stage.start)):
                work[iteration].append(_piece(stage.start, stage.end, stage))
    cases = defaultdict(list)
    for iteration, block in measured:
        cases[block.name.removesuffix(_MEASUREMENT), int(iteration.name.split()[-1])].append(work[iteration])
    return ((name, rank, found) for (name, rank), found in cases.items())


def _piece(start: int, end: int, stage: Range | None) -> Piece:
    named = _STAGE.match(stage.name) if stage else None
    return Piece(start, end, named[1], int(named[2] or 0)) if named else Piece(start, end, "pack", 0)


def _whole(iterations: list[list[Piece]]) -> list[list[Piece]]:
    return [pieces for pieces in iterations if any(one.activity != "pack" for one in pieces)]


def _union(intervals: Iterable[tuple[int, int]], gap: float = 0) -> list[tuple[int, int]]:
    joined: list[tuple[int, int]] = []
    for start, end in sorted(intervals):
        if joined and start - joined[-1][1] <= gap:
            joined[-1] = joined[-1][0], max(joined[-1][1], end)
        else:
            joined.append((start, end))
    return joined


def _length(intervals: list[tuple[int, int]]) -> int:
    return sum(end - start for start, end in intervals)


def _duration(pieces: list[Piece]) -> int:
    return max(one.end for one in pieces) - min(one.start for one in pieces)


def _measure(rank: int, iterations: list[list[Piece]]) -> RankCase:
    pieces = [one for iteration in iterations for one in iteration]
    sending = _union(one[:2] for one in pieces if one.activity == "collective")
    computing = _union((one[:2] for one in pieces if one.activity != "collective"), _LAUNCH_GAP_NS)
    hidden = _length(sending) + _length(computing) - _length(_union(sending + computing))
    # The last collectives of `dear` run during the next iteration, and must not count twice.
    steps = _union((min(iteration).start, max(one.end for one in iteration)) for iteration in iterations)
    typical = sorted(iterations, key=_duration)[len(iterations) // 2]
    return RankCase(rank, len(iterations), _length(steps), _length(sending), hidden, _timeline(typical))


def _timeline(pieces: list[Piece]) -> list[dict[str, Any]]:
    origin, invisible, alike = min(pieces).start, _duration(pieces) / 2000, defaultdict(list)
    for one in pieces:
        alike[one.activity, one.bucket].append((one.start - origin, one.end - origin))
    return [
        {"activity": activity, "group": bucket, "start_ns": start, "end_ns": end}
        for (activity, bucket), intervals in alike.items()
        for start, end in _union(intervals, invisible)
    ]


def _means(name: str, ranks: list[RankCase]) -> dict[str, Any]:
    samples, count = sum(one.iterations for one in ranks), len({one.rank for one in ranks})
    busy, hidden = sum(one.busy_ns for one in ranks) // samples, sum(one.hidden_ns for one in ranks) // samples
    return {
        "name": name,
        "ranks": count,
        "iterations": samples // count,
        "step_ns": sum(one.step_ns for one in ranks) // samples,
        "busy_ns": busy,
        "hidden_ns": hidden,
        "exposed_ns": busy - hidden,
        "timeline": min(ranks, key=lambda one: one.rank).timeline,
    }
