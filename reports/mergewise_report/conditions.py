# SPDX-License-Identifier: Apache-2.0
"""Says in one line whether the compute and the link of a run were real, simulated or emulated."""

from collections.abc import Callable, Sequence
from pathlib import PurePosixPath

from mergewise_report import metrics
from mergewise_report.results import Case, Result
from mergewise_report.units import NBSP, duration, join_words, plural, rate

_ALIKE = 0.95  # Latencies within this factor count as one.


def has_real_compute(result: Result) -> bool:
    compute = result.config.get("compute")
    return isinstance(compute, dict) and compute.get("mode") == "gemm"


def has_simulated_compressors(result: Result) -> bool:
    compute = result.config.get("compute")
    return (
        isinstance(compute, dict)
        and compute.get("compressors") == "simulated"
        and any(case.compressor != "none" for case in result.cases)
    )


def line(result: Result) -> str:
    """It ends with the densities that no label shows, which are all that a simulation gets."""
    return " ".join(filter(None, (_real_parts(result), *result.verdict.conditions, *_densities(result))))


def brief(result: Result) -> str:
    """Says what was not real, for a caption."""
    cases = [case for case in result.cases if metrics.is_timed(case)]
    is_named = any(case.is_on_named_network for case in cases)
    links = [case.link for case in cases if case.link]
    rates = _span([link.gbps for link in links if link.gbps], rate)
    latencies = _span([1e3 * link.a_us for link in links if link.a_us], duration)
    of_link = f" of {rates}{NBSP}Gbit/s" * bool(rates) + f" and {latencies}" * bool(latencies)
    measured = {
        "Simulated layers.": not has_real_compute(result),
        "Simulated compressors.": has_simulated_compressors(result),
        "Modeled networks.": is_named,
        f"Emulated link{of_link}.": not is_named and any(c.link or "link_emulated" in c.flags for c in cases),
        "Slowed link.": any(case.row.link_slowed_by and not case.link for case in cases),
        "One host.": any("one_host" in c.flags and not c.link and (c.ranks or 1) > 1 for c in cases) and not is_named,
        **dict.fromkeys(stand_ins(cases), True),
        f"Mean of {plural(len(result.launches), 'launch', 'launches')}.": result.launches,
    }
    said = ["Simulated."] if result.simulated else [text for text, applies in measured.items() if applies]
    unfinished = ["The run is not complete."] * (not result.complete)
    return " ".join([*said, *result.verdict.conditions, *unfinished, *_densities(result)])


def _span(values: Sequence[float], text_of: Callable[[float], str]) -> str:
    return " to ".join(dict.fromkeys(map(text_of, (min(values), max(values))))) if values else ""


def _densities(result: Result) -> list[str]:
    densities = {case.compressor: case.row.default_density for case in result.cases if case.row.default_density}
    return [f"{compressor} means density={density:g}." for compressor, density in densities.items()]


def _simulated_layers(result: Result) -> str:
    """Model files and profiles have their own times, and only a `model` gets those of a GPU."""
    compute, jobs = result.config.get("compute"), result.config.get("workloads")
    gpu = compute.get("accelerator") if isinstance(compute, dict) else None
    is_modeled = isinstance(jobs, list) and any(isinstance(job, dict) and "model" in job for job in jobs)
    if not is_modeled or not isinstance(gpu, str):
        return "simulated (the layers only wait)"
    return f"simulated (the layers only wait for the {PurePosixPath(gpu).stem.upper()}'s times)"


def _fitted_link(cases: Sequence[Case]) -> str:
    """A verdict holds for the latency and the rates that the jobs with a ratio had."""
    latencies = [case.workload.link_latency_ns for case in cases if case.workload.link_latency_ns]
    rates = sorted(case.workload.link_gbps for case in cases if case.workload.link_gbps)
    figures = []
    if rates:
        figures.append(f"{' to '.join(dict.fromkeys((rate(rates[0]), rate(rates[-1]))))}{NBSP}Gbit/s")
    if latencies:
        least = f"{duration(min(latencies))} to " * (min(latencies) < _ALIKE * max(latencies))
        figures.append(f"{least}{duration(max(latencies))} of latency")
    scope = " in the jobs with a ratio" * (not all(case.workload.requested_comm_ratio for case in cases))
    return " and ".join(figures) + scope if figures else ""


def _rate_of(case: Case, result: Result) -> float | None:
    """Returns Gbit/s. A real network has the bus bandwidth of its calibrated all-reduce."""
    if stated := case.workload.link_gbps or (case.link and case.link.gbps) or (not case.one_node and case.gbps):
        return stated
    fits = [own.fit for own in result.calibrations if (own.profile, own.collective) == (case.profile, "all_reduce")]
    slope, ranks = fits[0].b_ns_per_byte if fits and fits[0] else None, case.ranks or 1
    return 16 * (ranks - 1) / ranks / slope if slope else None


def _network(result: Result, cases: Sequence[Case]) -> str:
    sending = [case for case in cases if case.ranks != 1]
    rates = _span([gbps for case in sending if (gbps := _rate_of(case, result))], rate)
    latency = _span([ns for case in sending if (ns := case.bucket_latency_ns)], lambda ns: duration(ns, 2))
    figures = [f"{rates}{NBSP}Gbit/s"] * bool(rates) + [f"{latency} of latency for a bucket"] * bool(latency)
    return " and ".join(figures)


def _real_parts(result: Result) -> str:
    cases = [case for case in result.cases if metrics.is_timed(case)]
    if result.simulated and result.verdict.has_several_jobs:
        network = _network(result, result.cases)
        return f"Predicted for {network}." if network else ""
    if result.simulated or not cases:
        return ""
    sending = [case for case in cases if case.ranks != 1]
    if not sending:
        link = "none, since one rank sends nothing"
    elif any(case.is_on_named_network for case in sending):
        link = "modeled, as on the named networks"
    elif any(case.link or "link_emulated" in case.flags for case in sending):
        link = "emulated"
    else:
        link = "real, within one host" if all("one_host" in case.flags for case in sending) else "real"
    factors = [case.row.link_slowed_by for case in cases if case.row.link_slowed_by]
    if min(factors, default=1) < 1:
        link += ", at a rate that follows the batch"
    elif factors:
        low, high = f"{min(factors):,.2f}", f"{max(factors):,.2f}"
        link += f", and slowed {low} times" if low == high else ", and slowed"
        link += " in some jobs" * (len(factors) < len(cases))
    figures = _network(result, cases) if result.verdict.has_several_jobs else _fitted_link(cases)
    link += f", with {figures}" if figures else ""
    layers = "real GEMMs" if has_real_compute(result) else _simulated_layers(result)
    parts = f"Compute: {layers}.{' Compressors: simulated.' * has_simulated_compressors(result)} Link: {link}."
    return " ".join([parts, *stand_ins(cases), *_predicted_search(result, cases)])


def stand_ins(cases: Sequence[Case]) -> list[str]:
    """Says which ranks ran, and which were stood for. It says nothing if all of them ran."""
    by_processes: dict[int | None, set[int]] = {}
    for case in cases:
        by_processes.setdefault(case.running_ranks if case.has_stand_ins else None, set()).add(case.ranks or 1)
    real = by_processes.pop(None, set()) - {1}
    sentences = [
        f"{plural(processes, 'process', 'processes')} stood for {join_words(list(map(str, sorted(ranks))))} ranks."
        for processes, ranks in by_processes.items()
    ]
    ran = [f"The jobs of {join_words(list(map(str, sorted(real))))} ranks ran all of them."] if real else []
    return sentences and sentences + ran


def _predicted_search(result: Result, cases: Sequence[Case]) -> list[str]:
    searches = any(case.strategy == "mergecomp" and not case.row.replaces_built_in for case in cases)
    is_predicted = searches and result.config.get("search") == "model"
    return ["MergeComp predicted the times of its candidate plans, and did not measure them."] * is_predicted
