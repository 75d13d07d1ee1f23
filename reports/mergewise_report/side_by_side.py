# SPDX-License-Identifier: Apache-2.0
"""Lays out the scores of several results in one table, over the jobs that all of them have."""

import math
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

from mergewise_report import words
from mergewise_report.facts import CHOOSING_CASES, flattened
from mergewise_report.lists import listed
from mergewise_report.matrix_view import Cell, changed_cell, number
from mergewise_report.result_types import DEFAULT_NAME
from mergewise_report.results import Case, Result
from mergewise_report.rows import typed
from mergewise_report.secret_variables import without_secrets
from mergewise_report.units import plural, shorten
from mergewise_report.verdict import Change, RankedCase

_MAX_FACTS = 3
_LONGEST = 60
_SETTINGS = ("variables.", "interfaces.", "commands.", "config.")
_NAMED_ELSEWHERE = ("config.link.a_us", "config.link.gbps", *CHOOSING_CASES)
# These come last, because a more telling fact often differs with them.
_DETAILS = (
    "machine.link_gbps",
    "machine.cores",
    "scripts.",
    "plan_files.",
    "version.nccl",
    "version.cu",
    "version.commit",
    "version.method",
    "ranks",
    "machine.memory_bytes",
    "models",
    "repeats",
)
_AXES = ("ranks", "accelerator", "cluster", "gbps")


@dataclass(frozen=True)
class _Job:
    ranking: int
    title: str
    rows: dict[str, RankedCase]  # by label


@dataclass(frozen=True)
class Group:
    title: str
    lines: list[tuple[str, str, list[Cell]]]  # Each has a strategy, a remark on it, and a cell for each result.


@dataclass(frozen=True)
class Table:
    columns: list[list[str]]  # Each result has the facts that tell it from the others.
    groups: list[Group]
    jobs: str


def _link(result: Result) -> str:
    link = result.facts.get("config.link")
    if result.simulated:
        return "predicted link"
    if not isinstance(link, dict):
        return "real link"
    if "a_us" not in link:
        return "modeled networks"
    return f"emulated link of {typed(link.get('a_us'))} µs and {typed(link.get('gbps'))} Gbit/s"


def _facts(result: Result) -> dict[str, str]:
    """Returns what may set a result apart, the most telling first."""

    def listing(values: object, form: str = "{}") -> str:
        distinct = dict.fromkeys(map(str, filter(None, values if isinstance(values, list) else [values])))
        return form.format(", ".join(distinct)) if distinct else ""

    def of_machine(key: str, part: str, name: str) -> str:
        """Only a run that can be resumed has the facts of all its machines."""
        own = result.environment.get(part)
        return listing(facts.get(f"machine.{key}") or (own.get(name) if isinstance(own, dict) else None))

    cases, facts = result.cases, result.facts
    # What a simulation assumed shows in its cases.
    settings = {
        name.partition(".")[2]: value
        for group in _SETTINGS * (not result.simulated)
        for name, value in flattened(facts)
        if name.startswith(group) and not name.startswith(_NAMED_ELSEWHERE)
    }
    return {
        "basis": "predicted" if result.simulated else "measured",
        "GPU": of_machine("gpu", "gpu", "name"),
        "described GPU": listing([case.accelerator for case in cases]),
        "cluster": listing([case.cluster for case in cases]),
        "stated rate": listing([case.gbps and f"{case.gbps:g}" for case in cases], "{} Gbit/s"),
        "ranks": listing([case.ranks for case in cases], "{} ranks"),
        "running": listing([case.has_stand_ins and case.running_ranks for case in cases], "{} running"),
        "NCCL": listing([case.communicator.nccl_version for case in cases], "NCCL {}"),
        "network": listing(facts.get("nccl_network")),
        "link": _link(result),
        "slowed link": "slowed link" * any(case.row.link_slowed_by for case in cases),
        **{key: shorten(f"{key}={value}", _LONGEST) for key, value in without_secrets(settings).items()},
        "processor": of_machine("processor", "processor", "model"),
        "hosts": listing([len(set(case.host_records.hosts)) for case in cases], "hosts: {}"),
        "driver": listing(facts.get("version.driver"), "driver {}"),
        "version": listing(facts.get("version.mergewise"), "Mergewise {}"),
        "name": result.name,
        **{
            name: shorten(f"{name}={value}", _LONGEST)
            for group in _DETAILS * (not result.simulated)
            for name, value in flattened(facts)
            if name.startswith(group) and value
        },
        "host": of_machine("host", "host", "name"),
    }


def _columns(results: Sequence[Result]) -> list[list[str]]:
    facts = [_facts(result) for result in results]
    keys = [key for key in {key: None for own in facts for key in own} if len({own.get(key, "") for own in facts}) > 1]
    keys.sort(key=lambda key: key == "host")  # Two jobs of one cluster differ in it too.
    columns = [[own.get(key) or f"no {key}" for key in keys[:_MAX_FACTS]] for own in facts]
    if len(set(map(tuple, columns))) < len(columns):
        for at, (column, result) in enumerate(zip(columns, results, strict=True), 1):
            column.append(f"run {at}: {'/'.join(Path(result.file).parts[-2:])}")
    return columns


def _key(case: Case, axes: list[str]) -> Hashable:
    """Each cluster fits its own batch to a ratio, so the ratio names such a job."""
    work = case.workload
    return (
        work.title,
        None if work.requested_comm_ratio else work.batch,
        work.bytes,
        work.grad_dtype,
        case.sweep,
        *(getattr(case, axis) for axis in axes),
    )


def _jobs(result: Result, compressor: str, axes: list[str]) -> dict[Hashable, _Job]:
    """Returns the jobs that count for the result's own score."""
    left_out = {index for score in result.verdict.scores for index in score.left_out_rankings}
    jobs = {}
    for index, ranking in enumerate(result.verdict.rankings):
        if ranking.compressor == compressor and ranking.baseline is not None and index not in left_out:
            case = result.cases[ranking.baseline]
            rows = {
                result.cases[row.case].row.label: row
                for row in reversed(ranking.rows)
                if result.cases[row.case].fits and (row.change or row.case == ranking.baseline)
            }
            if rows:
                jobs[_key(case, axes)] = _Job(index, case.workload.title, rows)
    return jobs


def _stored_change(result: Result, jobs: list[_Job], label: str) -> Change | None:
    """Returns the change with its interval, if the result has one for exactly these jobs."""
    if len(jobs) == 1:
        return jobs[0].rows[label].change
    return next(
        (
            row.change
            for score in result.verdict.scores
            if set(score.rankings) == {job.ranking for job in jobs}
            for row in score.rows
            if result.cases[row.cases[0]].row.label == label
        ),
        None,
    )


def _score(result: Result, jobs: list[_Job], label: str) -> tuple[float, Cell]:
    if not all(label in job.rows for job in jobs):
        return math.inf, Cell()
    rows = [job.rows[label] for job in jobs]
    is_unsure = any(result.cases[row.case].distrust for row in rows)
    if stored := _stored_change(result, jobs, label):
        return stored.value, changed_cell(stored, False, is_unsure)
    value = math.expm1(fmean(math.log1p(max(row.change.value, -0.999999)) if row.change else 0 for row in rows))
    return value, Cell(number(value) if any(row.change for row in rows) else "0", is_unsure=is_unsure)


def _group(results: Sequence[Result], compressor: str, shared: list[list[_Job]]) -> Group:
    rows = [pair for jobs in shared for job in jobs for pair in job.rows.items()]
    needs = {label: row.needs for label, row in sorted(rows, key=lambda pair: pair[1].needs)}  # The greatest one stays.
    tags = {
        label: result.cases[row.case].needs_remark(needs[label])
        for result, jobs in zip(results, shared, strict=True)
        for job in jobs
        for label, row in job.rows.items()
    }
    baselines = {label: DEFAULT_NAME for label, row in rows if row.change is None}
    scores = {
        label: [_score(result, jobs, label) for result, jobs in zip(results, shared, strict=True)] for label in needs
    }
    return Group(
        words.scope(compressor),
        [
            (baselines.get(label, label), tags[label], [cell for _, cell in scores[label]])
            for label in sorted(scores, key=lambda label: [value for value, _ in scores[label]])
        ],
    )


def table(results: Sequence[Result]) -> Table | None:
    """Returns None for a single result. The table has no groups if the results share no job with DDP's default."""
    if len(results) < 2:
        return None
    # Two clusters differ in these values, which belong to a job only where one result has several.
    axes = [axis for axis in _AXES if any(len({getattr(case, axis) for case in own.cases}) > 1 for own in results)]
    groups, titles = [], dict[Hashable, str]()
    for compressor in dict.fromkeys(ranking.compressor for ranking in results[0].verdict.rankings):
        jobs = [_jobs(result, compressor, axes) for result in results]
        if keys := [key for key in jobs[0] if all(key in own for own in jobs)]:
            groups.append(_group(results, compressor, [[own[key] for key in keys] for own in jobs]))
            titles |= {key: jobs[0][key].title for key in keys}
    return Table(
        _columns(results),
        groups,
        f"{plural(len(titles), 'job')}: {listed(list(dict.fromkeys(titles.values())), 6, '; ')}",
    )
