# SPDX-License-Identifier: Apache-2.0
"""Lays out the step of each strategy against the one that --baseline names."""

from collections.abc import Callable, Sequence
from itertools import groupby

from mergewise_report import jobs
from mergewise_report.figure_table import FigureTable
from mergewise_report.results import Result
from mergewise_report.strategy_descriptions import compression_of, readable_name
from mergewise_report.units import DASH, change_range, change_text
from mergewise_report.verdict import RivalChange


def rival_tables(result: Result) -> list[FigureTable]:
    """Returns a table for each compressor that the strategy had, and none without --baseline."""
    by_compressor = groupby(result.verdict.rivals, key=lambda row: result.cases[row.own].compressor)
    return [_table(result, list(rows)) for _, rows in by_compressor]


def _table(result: Result, rows: Sequence[RivalChange]) -> FigureTable:
    own, rivals = result.cases[rows[0].own], [result.cases[row.rival] for row in rows]
    compresses = any(case.compressor != "none" for case in (own, *rivals))
    has_jobs, has_bounds = any(row.jobs > 1 for row in rows), any(row.bound_jobs for row in rows)
    has_counts = has_jobs or has_bounds
    columns: list[tuple[str, bool, Callable[[RivalChange], str]]] = [
        ("compressor", compresses, lambda row: result.cases[row.rival].compressor),
        ("mean" if has_jobs else "change", True, _mean),
        (
            "95 % interval",
            not result.simulated,
            lambda row: row.rival_mean and change_range(row.rival_mean.low, row.rival_mean.high) or DASH,
        ),
        ("single jobs", has_jobs, _single_jobs),
        ("faster", has_counts, lambda row: str(row.slower_jobs)),
        ("slower", has_counts, lambda row: str(row.faster_jobs)),
        ("jobs", has_counts, lambda row: str(row.jobs)),
        ("machine-bound", has_bounds, lambda row: str(row.bound_jobs)),
    ]
    shown = {heading: cell for heading, applies, cell in columns if applies}
    name = readable_name(own.name, own) + f" {compression_of(own)}" * any(c.compressor != "none" for c in result.cases)
    batch = jobs.batches(case for case in result.cases if case.row.label == own.row.label)
    said = {
        f"Step time of each strategy against {name}{f', at {batch}' * bool(batch)}. A negative change is faster.": True,
        f"The mean is geometric{', without the machine-bound jobs' * has_bounds}.": has_jobs,
        "“?” is unsure.": any(row.distrusted for row in rows),
    }
    return FigureTable(
        name="rivals",
        caption=" ".join(text for text, applies in said.items() if applies),
        headers=[["strategy", *shown]],
        rows=[
            [readable_name(case.name, case), *(cell(row) for cell in shown.values())]
            for row, case in zip(rows, rivals, strict=True)
        ],
        text_columns=1 + compresses,
    )


def _mean(row: RivalChange) -> str:
    return change_text(row.rival_mean.value) + "?" * row.distrusted if row.rival_mean else DASH


def _single_jobs(row: RivalChange) -> str:
    return change_range(row.rival_range.least, row.rival_range.greatest) if row.rival_range else DASH
