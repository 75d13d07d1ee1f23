# SPDX-License-Identifier: Apache-2.0
"""Lays out the tables of a scaling experiment: the efficiencies, and the fastest strategy on the most ranks."""

from collections.abc import Hashable, Iterator, Sequence

from mergewise_report import jobs, metrics
from mergewise_report.figure_table import FigureTable
from mergewise_report.results import Case, Result
from mergewise_report.rows import Estimate
from mergewise_report.strategy_descriptions import compression_of, readable, readable_name
from mergewise_report.units import DASH, change_text
from mergewise_report.verdict import Change, Ranking

_MOST_COLUMNS = 12  # So many fit across a sheet.
_REMARKS = {"tie": " (tie)", "inconclusive": " (unclear)", "too_few_samples": " (unclear)", "unranked": " (unclear)"}


def scaling_jobs(result: Result) -> list[jobs.Job]:
    """Returns the jobs of several ranks, if the result varies the ranks or a named network. Ratio jobs do not count."""
    found = [job for job in jobs.jobs(result) if not job.cases[0].workload.requested_comm_ratio]
    firsts = [job.cases[0] for job in found]
    networks = {(case.cluster, case.gbps, case.latency_us) for case in firsts if case.is_on_named_network}
    is_varied = len({case.ranks for case in firsts}) > 1 or len(networks) > 1
    return [job for job in found if is_varied and (job.cases[0].ranks or 1) > 1]


def scaling_tables(result: Result) -> list[FigureTable]:
    found = [job for job in scaling_jobs(result) if any(c.row.efficiency or c.row.samples_per_s for c in job.cases)]
    workloads: dict[str, dict[Hashable, list[jobs.Job]]] = {}
    for job in sorted(found, key=lambda job: job.cases[0].ranks or 1):
        case = job.cases[0]
        workloads.setdefault(_workload(job), {}).setdefault((case.cluster, case.gbps, case.latency_us), []).append(job)
    tables = [_figures(name, part) for name, networks in workloads.items() for part in _parts(list(networks.values()))]
    return [*tables, _leaders(found, result, len(workloads) > 1)] if found else []


def _workload(job: jobs.Job) -> str:
    case = job.cases[0]
    name = job.model if job.names_batch else ", ".join(filter(None, (job.model, jobs.batches([case]))))
    return f"{name} on {case.accelerator}" if case.accelerator else name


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


def _figures(workload: str, networks: Sequence[list[jobs.Job]]) -> FigureTable:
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
    return FigureTable(
        name="efficiency" if has_efficiency else "throughput",
        caption=f"{'Scaling efficiency in %' if has_efficiency else 'Samples per second'} of {workload}."
        + " >: a lower bound, since the machine was too slow." * (">" in said)
        + " *: It does not fit into the GPU's memory." * ("*" in said),
        groups=[(_network(network[0]), len(network)) for network in networks],
        headers=headers,
        rows=[[*key, *cells] for key, cells in sorted(lines.items(), key=lambda line: line[0][1] != "none")],
    )


def _leaders(found: Sequence[jobs.Job], result: Result, names_workloads: bool) -> FigureTable:
    largest = max((job.cases[0] for job in found), key=lambda case: case.ranks or 1)
    own = [job for job in found if job.cases[0].ranks == largest.ranks]
    firsts = [job.cases[0] for job in own]
    has_latencies = len({(c.cluster, c.latency_us) for c in firsts}) > len({c.cluster for c in firsts})
    rows = []
    for job in own:
        network = [_network(job)[0], *metrics.rate_and_latency(job.cases[0])[: 1 + has_latencies]]
        for ranking in (section.ranking for section in job.sections):
            if cells := _leader_cells(ranking, result):
                rows.append([*[_workload(job)] * names_workloads, ", ".join(network), *cells])
    header = [*["model"] * names_workloads, "network", "fastest", "speed-up"]
    header += ["95 % interval"] * (not result.simulated) + ["samples/s", "vs. DDP"]
    of_model = f" of {_workload(own[0])}," * (not names_workloads)
    return FigureTable(
        name="fastest",
        caption=f"The fastest strategy{of_model} on {largest.ranks_text}. “vs. DDP” is its step against DDP's default "
        "with the same compressor.",
        headers=[header + [f"vs. {readable(result.baseline)}"] * bool(result.baseline)],
        rows=rows,
        text_columns=2 + names_workloads,
    )


def _leader_cells(ranking: Ranking, result: Result) -> list[str]:
    """An older result may have no leader, or one that only the noise has kept. The first row then stands for it."""
    has_leader = ranking.leader is not None and not any(row.noisy for row in ranking.rows if row.case == ranking.leader)
    index = ranking.leader if has_leader else next((row.case for row in ranking.rows), None)
    case = result.case_of(index)
    if case is None:
        return []
    entry = next((row for row in ranking.rows if row.case == index), None)
    speedup, digits = case.row.speedup, 2 if (case.ranks or 1) < 10 else 1
    ends = speedup.interval if speedup else None
    return [
        readable_name(case.full_name, case) + _REMARKS.get(ranking.outcome, ""),
        _cell(speedup, 1, digits),
        *[f"{ends[0]:.{digits}f} to {ends[1]:.{digits}f}" if ends else DASH] * (not result.simulated),
        _throughput(case.row.samples_per_s),
        _against(ranking.baseline, case, entry.change if entry else None, result),
        *[_against(ranking.versus_baseline, case, entry.versus if entry else None, result)] * bool(result.baseline),
    ]


def _against(index: int | None, case: Case, change: Change | None, result: Result) -> str:
    """A machine-bound step is too long, which makes the change a bound. It names a baseline's other compressor."""
    if index == case.index:
        return "baseline"
    base = result.case_of(index)
    if base is None or change is None:
        return DASH
    sign = "<" * (case.index in result.verdict.machine_bound) + ">" * (base.index in result.verdict.machine_bound)
    other = f" ({compression_of(base)})" * (base.compressor != case.compressor)
    return DASH if len(sign) > 1 else sign + change_text(change.value) + other
