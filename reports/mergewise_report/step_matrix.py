# SPDX-License-Identifier: Apache-2.0
"""Lays out a run of several models as one table of strategies by jobs, with each step and its hidden share."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import groupby, zip_longest

from mergewise_report import strategy_descriptions, words
from mergewise_report.jobs import Job, as_columns
from mergewise_report.matrix_view import MAX_JOBS, Cell, Line, Matrix, job_cell, line_tag, options_notes
from mergewise_report.metrics import Row, Section
from mergewise_report.results import Result
from mergewise_report.rows import ratio_text, slowdown_remark
from mergewise_report.units import NBSP, duration, rate
from mergewise_report.verdict import Needs

_LINK_OF_A_RUN = "emulated link"  # A prediction of a run has this `cluster`.
_Column = list[tuple[Job, Section]]  # It has at most one section of each compressor.


def predicts_a_run(result: Result) -> bool:
    """Any other simulation predicts a training."""
    return all(case.cluster == _LINK_OF_A_RUN for case in result.cases)


def step_matrix(result: Result, jobs: Sequence[Job], links: Mapping[int, str]) -> Matrix | None:
    """Returns None unless several models have hidden shares. A prediction must be that of a run.

    `links` is as for matrices().
    """
    models = {job.name for job in jobs if any(row.case.row.hidden is not None for row in job.timed)}
    columns = _columns(as_columns(jobs))
    is_like_a_run = len(columns) == len(models) and predicts_a_run(result)
    if len(models) < 2 or len(columns) > MAX_JOBS or (result.simulated and not is_like_a_run):
        return None
    compressors = [headline.compressor for headline in result.verdict.headlines]
    lines = []
    for compressor, following in zip_longest(compressors, compressors[1:]):
        own = _lines(result, compressor, columns)
        if own and compressors != ["none"]:
            own[0] = replace(own[0], heading=words.scope(compressor))
        lines += own
        # A ratio of compressed gradients gives each compressor its own jobs, and so its own references.
        if not _jobs_with(compressor, columns).keys() & _jobs_with(following, columns).keys():
            lines += _references(compressor, columns, is_shared=any(len(job.sections) > 1 for job in jobs))
    firsts = [column[0][0] for column in columns]
    return Matrix(
        title="Step time, and hidden share of the communication",
        against="",
        scores=[],
        models=[(name, len(list(same))) for name, same in groupby(job.heading for job in firsts)],
        columns=[(job.asked, links.get(job.number, "")) for job in firsts],
        lines=lines,
        notes=["Compression counts as compute, so a slow step can hide 100 %."] * (compressors != ["none"])
        + options_notes(result.cases),
    )


def _columns(jobs: Sequence[Job]) -> list[_Column]:
    """A ratio of compressed gradients makes a job for each compressor, and those share a column."""
    namesakes: Counter[tuple[str, str, str]] = Counter()
    columns: dict[tuple[str, str, int], _Column] = {}
    for job in jobs:
        for section in job.sections:
            key = job.heading, job.asked, section.ranking.compressor
            namesakes[key] += 1
            columns.setdefault((job.heading, job.asked, namesakes[key]), []).append((job, section))
    return list(columns.values())


def _jobs_with(compressor: str | None, columns: Sequence[_Column]) -> dict[int, Job]:
    return {
        job.number: job for column in columns for job, section in column if section.ranking.compressor == compressor
    }


def _references(compressor: str, columns: Sequence[_Column], is_shared: bool) -> list[Line]:
    """Returns the step without communication and the ratio of the compressor's jobs, and how they were fitted to it."""
    steps, ratios, batches, rates = [], [], [], []
    for column in columns:
        cases = [row.case for job in _jobs_with(compressor, [column]).values() for row in job.timed]
        alone = next(filter(None, (case.row.compute_alone_ns for case in cases)), None)
        ratio = next(filter(None, (case.row.comm_ratio for case in cases)), None)
        steps.append(Cell(duration(alone, 4, ("ms", 1e6))) if alone else Cell())
        ratios.append(Cell(ratio_text(ratio)) if ratio else Cell())
        fitted = next((case.workload for case in cases if case.workload.requested_comm_ratio), None)
        batches.append(Cell(f"{fitted.batch:,}") if fitted and fitted.batch else Cell())
        rates.append(Cell(rate(fitted.link_gbps)) if fitted and fitted.link_gbps else Cell())
    heading = "With any compressor" * is_shared
    return [
        Line(name="no communication", place="", tag="", scores=[], cells=steps, is_bound=True, heading=heading),
        Line(name="ratio", place="", tag="", scores=[], cells=ratios, is_bound=True),
        *(
            Line(name=name, place="", tag="", scores=[], cells=cells, is_bound=True)
            for name, cells in (("batch", batches), ("link Gbit/s", rates))
            if any(cell != Cell() for cell in cells)
        ),
    ]


def _lines(result: Result, compressor: str, columns: Sequence[_Column]) -> list[Line]:
    """Returns the strategies of one compressor, in the order of their scores."""
    sections = [
        next((section for _, section in column if section.ranking.compressor == compressor), None) for column in columns
    ]
    by_label = [{row.case.row.label: row for row in reversed(section.rows)} if section else {} for section in sections]
    scored = [
        row.label
        for score in result.verdict.scores
        if score.compressor == compressor and score.comm_ratio is None
        for row in score.rows
    ]
    lines = []
    for label in dict.fromkeys([*scored, *(label for rows in by_label for label in reversed(rows))]):
        rows = [own[label] for own in by_label if label in own]
        if not rows:
            continue
        needs = max((row.entry.needs for row in rows if row.entry), default=Needs.DDP)
        cells = [_cell(section, own.get(label)) for section, own in zip(sections, by_label, strict=True)]
        case = rows[0].case
        tag, published = line_tag(case, needs), strategy_descriptions.published_name(case)
        lines.append(Line(name=rows[0].name, place="", tag=tag, scores=[], cells=cells, published=published))
    return lines


def _cell(section: Section | None, row: Row | None) -> Cell:
    if section is None or row is None:
        return Cell()
    stored = row.case.row
    if row.step_ns is None:
        return Cell() if stored.status == "ok" else Cell(stored.status, tip=stored.reason)
    hidden = "" if stored.hidden is None else f"{100 * stored.hidden:.0f}{NBSP}%{stored.hidden_mark}"
    cell = job_cell(section, row)
    return replace(
        cell,
        tip="\n".join(filter(None, (cell.tip, stored.hidden_range and f"hidden: {stored.hidden_range}"))),
        text=duration(row.step_ns, 4, ("ms", 1e6)),
        beside=hidden,
        remark=slowdown_remark(stored.hidden, stored),
    )
