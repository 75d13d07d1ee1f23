# SPDX-License-Identifier: Apache-2.0
"""Lays out the predicted ranking on each cluster, with and without the slowdown of compute."""

from dataclasses import dataclass, replace

from mergewise_report.matrix_view import Cell, Line, changed_cell, line_tag, options_notes
from mergewise_report.result_types import DEFAULT_NAME, Case, Result
from mergewise_report.rows import ratio_text
from mergewise_report.verdict import Change, ChangePair, ClusterEntry, ClusterRanking, EntryGroup

_REMARKS = {"needs_mixed_precision": "needs mixed precision", "lossy": "lossy"}
_LEAST_SHADED = 0.01


@dataclass(frozen=True)
class ClusterTable:
    ranking: ClusterRanking
    jobs: list[tuple[str, str]]  # Each has its model, and its batch and ratio.
    lines: list[Line]
    has_16_bit_fsdp: bool
    notes: list[str]


def cluster_tables(result: Result) -> list[ClusterTable]:
    return [
        ClusterTable(
            ranking=ranking,
            jobs=[_job(result.cases[index]) for index in ranking.baselines],
            lines=[line for group in ranking.groups for line in _lines(group, ranking, result)],
            has_16_bit_fsdp=any(_is_16_bit_fsdp(result.cases[entry.cases[0]]) for entry in ranking.rows),
            notes=options_notes(result.cases[entry.cases[0]] for entry in ranking.rows),
        )
        for ranking in result.verdict.clusters
    ]


def _is_16_bit_fsdp(case: Case) -> bool:
    return case.strategy == "fsdp" and case.gathered_dtype in ("bf16", "fp16")


def _lines(group: EntryGroup, ranking: ClusterRanking, result: Result) -> list[Line]:
    entries = [ranking.rows[index] for index in group.rows]
    lines = [_line(entry, ranking, result.cases[entry.cases[0]]) for entry in entries]
    return [replace(line, heading=group.heading.removesuffix(":")) for line in lines[:1]] + lines[1:]


def _job(case: Case) -> tuple[str, str]:
    job = case.workload
    ratio = f", ratio {ratio_text(job.comm_ratio)}" if job.comm_ratio else ""
    return job.name, f"batch {job.batch}{ratio}"


def _line(entry: ClusterEntry, ranking: ClusterRanking, example: Case) -> Line:
    is_shared = sum(other.place == entry.place for other in ranking.rows) > 1
    is_baseline = entry.place is not None and entry.cases == ranking.baselines
    return Line(
        name=(ranking.baseline_name or DEFAULT_NAME) if is_baseline else entry.label,
        place="" if entry.place is None else f"{'=' * is_shared}{entry.place}",
        tag=_REMARKS.get(entry.kind) or line_tag(example, entry.needs),
        scores=_cells(entry.score, leads=entry.place == 1),
        cells=[cell for change in entry.changes for cell in _cells(change, leads=False)],
    )


def _cells(pair: ChangePair, leads: bool) -> list[Cell]:
    return [
        changed_cell(Change(value, None, None, _ordering(value)), leads)
        for value in (pair.with_slowdown, pair.without_slowdown)
    ]


def _ordering(change: float) -> str:
    if abs(change) < _LEAST_SHADED:
        return "no_difference"
    return "faster" if change < 0 else "slower"
