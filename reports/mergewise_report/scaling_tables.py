# SPDX-License-Identifier: Apache-2.0
"""Lays out the tables of a scaling experiment: the efficiencies, and the fastest strategy on the most ranks."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass

from mergewise_report import jobs, metrics
from mergewise_report.metrics import Row
from mergewise_report.results import Result
from mergewise_report.rows import Estimate
from mergewise_report.strategy_descriptions import readable, readable_name
from mergewise_report.units import DASH, change_text

_MOST_COLUMNS = 12  # So many fit across a sheet.
_REMARKS = {"tie": " (tie)", "inconclusive": " (unclear)", "too_few_samples": " (unclear)"}


@dataclass(frozen=True)
class ScalingTable:
    caption: str
    groups: list[tuple[list[str], int]]  # Each has the lines of a heading over several columns, and their number.
    headers: list[list[str]]
    rows: list[list[str]]
    text_columns: int = 2


def scaling_jobs(result: Result) -> list[jobs.Job]:
    """Returns the jobs of several ranks, if the result varies the ranks or a named network. Ratio jobs do not count."""
    found = [job for job in jobs.jobs(result) if not job.cases[0].workload.requested_comm_ratio]
    firsts = [job.cases[0] for job in found]
    networks = {(case.cluster, case.gbps, case.latency_us) for case in firsts if case.is_on_named_network}
    is_varied = len({case.ranks for case in firsts}) > 1 or len(networks) > 1
    return [job for job in found if is_varied and (job.cases[0].ranks or 1) > 1]


def scaling_tables(result: Result) -> list[ScalingTable]:
    found = [job for job in scaling_jobs(result) if any(c.row.efficiency or c.row.samples_per_s for c in job.cases)]
    workloads: dict[str, dict[Hashable, list[jobs.Job]]] = {}
    for job in sorted(found, key=lambda job: job.cases[0].ranks or 1):
        case = job.cases[0]
        workloads.setdefault(_workload(job), {}).setdefault((case.cluster, case.gbps, case.latency_us), []).append(job)
    tables = [_figures(name, part) for name, networks in workloads.items() for part in _parts(list(networks.values()))]
    return [*tables, _leaders(found, result, len(workloads) > 1)] if found else []


def _workload(job: jobs.Job) -> str:
    gpu = job.cases[0].accelerator
    return f"{job.model} on {gpu}" if gpu else job.model


def _parts(networks: Sequence[list[jobs.Job]]) -> Iterator[Sequence[list[jobs.Job]]]:
    count = max(1, min(3, _MOST_COLUMNS // max(map(len, networks))))
    return (networks[first : first + count] for first in range(0, len(networks), count))


def _network(job: jobs.Job) -> list[str]:
    case = job.cases[0]
    name = metrics.network_name(case) or ("emulated link" if case.link else "real network")
    return [name, ", ".join(metrics.rate_and_latency(case))]


def _cell(estimate: Estimate | None, factor: float = 1, digits: int = 0) -> str:
    if estimate is None or estimate.shown is None:
        return DASH
    return f"{'>' * (estimate.value is None)}{factor * estimate.shown:.{digits}f}"


def _throughput(estimate: Estimate | None) -> str:
    return _cell(estimate, digits=int(bool(estimate and (estimate.shown or 0) < 100)))


def _figures(workload: str, networks: Sequence[list[jobs.Job]]) -> ScalingTable:
    columns = [job for network in networks for job in network]
    has_efficiency = any(case.row.efficiency for job in columns for case in job.cases)
    lines: dict[tuple[str, str], list[str]] = {}
    for column, job in enumerate(columns):
        for case in job.cases:
            cells = lines.setdefault((readable_name(case.name, case), case.compressor), [DASH] * len(columns))
            if case.status == "ok" and case.is_ranked:
                figure = _cell(case.row.efficiency, 100) if has_efficiency else _throughput(case.row.samples_per_s)
                cells[column] = figure + "*" * (not case.fits)
    headers = [["", "ranks", *(str(job.cases[0].ranks) for job in columns)]]
    if any(job.cases[0].running_ranks for job in columns):
        headers.append(["", "running", *(str(job.cases[0].running_ranks) for job in columns)])
    said = "".join(cell for cells in lines.values() for cell in cells)
    return ScalingTable(
        f"{'Scaling efficiency in %' if has_efficiency else 'Samples per second'} of {workload}."
        + " A figure after > is a lower bound, because this machine was slower than the network." * (">" in said)
        + " *: It does not fit into the GPU's memory." * ("*" in said),
        [(_network(network[0]), len(network)) for network in networks],
        headers,
        [[*key, *cells] for key, cells in sorted(lines.items(), key=lambda line: line[0][1] != "none")],
    )


def _leader(section: metrics.Section) -> Row:
    """Nobody should leave DDP's default for a gain that is not measurable."""
    is_decided = section.ranking.outcome != "too_few_samples"
    leading = (row for row in section.timed if is_decided and row.entry and row.entry.leads)
    return next((row for row in leading if row.case.index == section.ranking.baseline), section.timed[0])


def _leaders(found: Sequence[jobs.Job], result: Result, names_workloads: bool) -> ScalingTable:
    largest = max((job.cases[0] for job in found), key=lambda case: case.ranks or 1)
    own = [job for job in found if job.cases[0].ranks == largest.ranks]
    is_ambiguous = len({_network(job)[0] for job in own}) < len({tuple(_network(job)) for job in own})
    digits = 2 if (largest.ranks or 1) < 10 else 1
    rows = []
    for job in own:
        where = ", ".join([_workload(job)] * names_workloads + _network(job)[: 1 + is_ambiguous])
        for section in job.sections:
            if not section.ranking.rows:
                continue
            leader = _leader(section)
            row, change = leader.case.row, leader.entry.change if leader.entry else None
            ends = row.speedup.interval if row.speedup else None
            against_default = change_text(change.value) if change else DASH
            rows.append(
                [
                    where,
                    readable_name(leader.full_name, leader.case) + _REMARKS.get(section.ranking.outcome, ""),
                    _cell(row.speedup, 1, digits) + (f" ± {(ends[1] - ends[0]) / 2:.{digits}f}" if ends else ""),
                    _throughput(row.samples_per_s),
                    "baseline" if leader.case.index == section.ranking.baseline else against_default,
                    *[change_text(row.versus.value) if row.versus else DASH] * bool(result.baseline),
                ]
            )
    header = ["network", "fastest", "speed-up", "samples/s", "vs. DDP"]
    return ScalingTable(
        f"The fastest strategy on {largest.ranks_text}, and the change of its step against DDP's default with the same "
        "compressor." + " ± spans the 95 % interval." * (not result.simulated),
        [],
        [header + [f"vs. {readable(result.baseline)}"] * bool(result.baseline)],
        rows,
    )
