# SPDX-License-Identifier: Apache-2.0
"""Lays out the conclusion of a run: each compressor's table of strategies by models, and its stored sentences."""

from collections.abc import Sequence
from dataclasses import dataclass

from mergewise_report import metrics, words
from mergewise_report.jobs import Job
from mergewise_report.judgements import Conclusion
from mergewise_report.results import Case, Result
from mergewise_report.units import DASH, NBSP


@dataclass(frozen=True)
class Cell:
    step: str = DASH
    hidden: str = ""
    leads: bool = False
    is_unsure: bool = False


@dataclass(frozen=True)
class CompressorTable:
    title: str
    strategies: list[str]
    rows: list[tuple[str, list[Cell]]]
    sentences: tuple[str, ...]


def tables(result: Result, jobs: Sequence[Job]) -> list[CompressorTable]:
    """Returns a table for each compressor, if several jobs were measured."""
    jobs = [job for job in jobs if "one_rank" not in job.cases[0].flags]
    if result.simulated or len(jobs) < 2:
        return []
    stored = {one.compressor: one for one in result.conclusions}
    compressors = dict.fromkeys(case.compressor for job in jobs for case in job.cases if metrics.is_timed(case))
    return [_table(stored.get(compressor, Conclusion(compressor)), jobs) for compressor in compressors]


def headline(result: Result) -> str:
    """Returns the sentence on the winner, without compression if possible. It is "" if no strategies were ranked."""
    ranked = [one for one in result.conclusions if one.ranks_strategies and one.sentences]
    return min(ranked, key=lambda one: one.compressor != "none").sentences[0] if ranked else ""


def _table(conclusion: Conclusion, jobs: Sequence[Job]) -> CompressorTable:
    rows = []
    for job in jobs:
        own = [case for case in job.cases if case.compressor == conclusion.compressor and metrics.is_timed(case)]
        cells = [_cell(case, conclusion) for case in own]
        rows.append((job.title, dict(zip(metrics.display_names(own), cells, strict=True))))
    names = list(dict.fromkeys(name for _, row in rows for name in row))
    filled = [(title, [row.get(name, Cell()) for name in names]) for title, row in rows]
    return CompressorTable(words.scope(conclusion.compressor), names, filled, conclusion.sentences)


def _cell(case: Case, conclusion: Conclusion) -> Cell:
    step_ms, hidden = metrics.time_of(case) / 1e6, metrics.hidden_share(case)
    return Cell(f"{step_ms:.{1 if step_ms >= 10 else 3}f}", DASH if hidden is None else f"{100 * hidden:.0f}{NBSP}%",
                case.index in conclusion.leaders, bool(case.distrust))
