# SPDX-License-Identifier: Apache-2.0
"""Finds the jobs that differ in only one number, such as the ranks, so that each strategy can be drawn as a curve."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace

from mergewise_report import metrics
from mergewise_report.conditions import has_real_compute
from mergewise_report.jobs import batches
from mergewise_report.metrics import Row, Section
from mergewise_report.panels import AXES, Curve, Panel, Point, Quantity
from mergewise_report.prediction_error import Band, Errors
from mergewise_report.result_types import DEFAULT_NAME, Case, Result
from mergewise_report.rows import Estimate
from mergewise_report.strategy_descriptions import baseline_name, readable, readable_name

BOUND = "all-reduce bound"
_COMPRESSED_BOUND = "message bound"
_NETWORK = ("cluster", "bandwidth", "latency")
_MOST_BANDS = 4  # More of them hide each other, so only the leader and WFBP then have one.
_Place = dict[str, Hashable]


@dataclass(frozen=True)
class JobSweep:
    steps: Panel
    changes: Panel | None  # It needs the baseline in every job, and another strategy.
    efficiency: Panel | None  # Only a sweep of the ranks can have these three.
    speedup: Panel | None
    hidden: Panel | None
    name: str  # It is the axis and a number, such as "ranks2".
    workload: Hashable  # Sweeps share it if they differ only in their networks and compressors.
    workload_title: str
    compressor: str
    gbps: float


def job_sweeps(result: Result, errors: Errors | None = None) -> Iterator[JobSweep]:
    """The `errors` of prediction become bands around a simulation's curves over the ranks."""
    sections = [section for section in metrics.sections(result) if section.timed]
    clusters = _clusters(result)
    located = [(_coordinates(section.timed[0].case, clusters), section) for section in sections]
    for axis in AXES:
        entries = _along_ranks(located) if axis == "ranks" else located
        places = [place for place, _ in entries]
        series = list(_series(axis, places, has_real_compute(result)))
        firsts = [places[indices[0]] for indices in series]
        for number, (indices, first) in enumerate(zip(series, firsts, strict=True), 1):
            named = {
                key: AXES[key][1].format(first[key]) if key in AXES else str(first[key])
                for key in first
                if key != axis
                and first[key] is not None
                and key not in ("model", "times", "compressor")
                and len({other[key] for other in firsts if other["model"] == first["model"]}) > 1
                and len({places[index][key] for index in indices}) == 1
            }
            own = sorted(((float(str(places[i][axis])), entries[i][1]) for i in indices), key=lambda pair: pair[0])
            yield _sweep(axis, number, own, named, result, errors if result.simulated and axis == "ranks" else None)


def _sweep(
    axis: str,
    number: int,
    jobs: Sequence[tuple[float, Section]],
    named: dict[str, str],
    result: Result,
    errors: Errors | None,
) -> JobSweep:
    case = jobs[-1][1].timed[0].case
    if axis != "ranks" and case.has_stand_ins:
        named = named | {"ranks": case.ranks_text}
    batch = "" if axis == "batch" else batches(section.timed[0].case for _, section in jobs)
    others = (text for key, text in named.items() if key not in (*_NETWORK, "batch"))
    workload = ", ".join(filter(None, (case.workload.name, batch, *others)))
    title = ", ".join([workload, *[case.compressor] * (case.compressor != "none")])
    network, against = _network(case, axis, named), readable(result.baseline) or DEFAULT_NAME
    if base := next(filter(None, (result.case_of(section.ranking.versus_baseline) for _, section in jobs)), None):
        against = baseline_name(base, case.compressor)
    shares_compressor = case.compressor != "none" and (base is None or base.compressor == case.compressor)

    def panel(quantity: Quantity) -> Panel:
        curves = _curves(jobs, quantity, bool(result.baseline), errors)
        return Panel(title, case.workload.name, axis, quantity, curves, network, against, shares_compressor)

    def if_drawn(quantity: Quantity, least_curves: int) -> Panel | None:
        made = panel(quantity)
        return made if sum(len(curve.points) > 1 for curve in made.curves if curve.strategy) >= least_curves else None

    has_baseline = result.baseline or all(own.ranking.baseline is not None for _, own in jobs if own.ranking.rows)
    return JobSweep(
        steps=panel(Quantity.STEP),
        changes=if_drawn(Quantity.CHANGE, 2) if has_baseline else None,
        efficiency=if_drawn(Quantity.EFFICIENCY, 1) if axis == "ranks" else None,
        speedup=if_drawn(Quantity.SPEEDUP, 1) if axis == "ranks" else None,
        hidden=if_drawn(Quantity.HIDDEN, 1) if axis == "ranks" else None,
        name=f"{axis.replace('_', '-')}{number}",
        workload=(workload, case.workload.times, case.workload.times_from if result.simulated else ""),
        workload_title=workload,
        compressor=case.compressor,
        gbps=case.gbps or 0,
    )


def _network(case: Case, axis: str, named: dict[str, str]) -> str:
    """Says where the times hold, without the swept value. `named` has what differs between the panels."""
    if not case.cluster:
        return "emulated link" * bool(case.link)
    fixed = replace(
        case, gbps=None if axis == "bandwidth" else case.gbps, latency_us=None if axis == "latency" else case.latency_us
    )
    if case.running_ranks:
        return ", ".join([metrics.network_name(case), *metrics.rate_and_latency(fixed)])
    # In a simulation that sweeps the latency, the name of a cluster has it.
    cluster = named.get("cluster", "") if axis == "latency" else case.cluster
    rate = (
        [] if case.one_node and "bandwidth" not in named else metrics.rate_and_latency(replace(fixed, latency_us=None))
    )
    return ", ".join(filter(None, ("" if "accelerator" in named else case.accelerator, cluster, *rate)))


def _along_ranks(located: Sequence[tuple[_Place, Section]]) -> list[tuple[_Place, Section]]:
    """One rank has no network, and begins the curve of each. A ratio gives each number of ranks another job."""
    usable = [(place, section) for place, section in located if not place["comm_ratio"]]
    networks = dict.fromkeys(tuple(place[key] for key in _NETWORK) for place, _ in usable if place["cluster"])
    found = []
    for place, section in usable:
        is_shared = networks and not place["cluster"] and place["ranks"] == 1
        copies = [place | dict(zip(_NETWORK, network, strict=True)) for network in networks] if is_shared else [place]
        found += [(copy, section) for copy in copies]
    return found


def _clusters(result: Result) -> dict[str, str]:
    """Returns the name of each cluster without its latency, if that is swept.

    A simulation then names each cluster anew. Every latency has all clusters, in the config's order.
    """
    link, hardware = (own if isinstance(own := result.config.get(key), dict) else {} for key in ("link", "hardware"))
    if not any(isinstance(part.get("network_latency_us"), list) for part in (link, hardware)):
        return {}
    given = link.get("clusters") or result.config.get("clusters")
    names = [name if isinstance(name, str) else "" for name in given] if isinstance(given, list) else []
    by_latency: dict[float | None, dict[str, None]] = {}
    for case in result.cases:
        if case.cluster:
            by_latency.setdefault(case.latency_us, {})[case.cluster] = None
    return {
        cluster: ("".join(names[number : number + 1]) or f"cluster {number + 1}") if result.simulated else cluster
        for clusters in by_latency.values()
        for number, cluster in enumerate(clusters)
    }


def _coordinates(case: Case, clusters: dict[str, str]) -> dict[str, Hashable]:
    work = case.workload
    return {
        "model": work.name,
        "gradients": work.grad_dtype,
        "accelerator": case.accelerator,
        "cluster": clusters.get(case.cluster, case.cluster),
        "compressor": case.compressor,
        "comm_ratio": round(missed, 3) if (missed := case.row.missed_ratio) else work.requested_comm_ratio,
        "batch": work.batch,
        "ranks": case.ranks,
        "bandwidth": case.gbps,
        "latency": case.latency_us if clusters else None,
        "times": (work.times, work.times_from),
    }


def _series(axis: str, places: Sequence[dict[str, Hashable]], fits_batch: bool) -> Iterator[list[int]]:
    """Yields the indices of places along the axis. The layer times and a fitted batch may change along it."""

    def grouped(indices: Sequence[int], is_strict: bool) -> list[list[int]]:
        groups: dict[Hashable, list[int]] = {}
        for index in indices:
            place = places[index]
            free = {axis} if is_strict else {axis, "times", "batch" if fits_batch and place["comm_ratio"] else axis}
            groups.setdefault(tuple(value for key, value in place.items() if key not in free), []).append(index)
        return list(groups.values())

    for loose in grouped([index for index, place in enumerate(places) if place[axis] is not None], False):
        is_unique = len({places[index][axis] for index in loose}) == len(loose)
        for indices in [loose] if is_unique else grouped(loose, True):
            if len({places[index][axis] for index in indices}) > 1:
                yield indices


def _estimate(row: Row, section: Section, quantity: Quantity, has_baseline: bool) -> Estimate | None:
    if quantity is Quantity.STEP:
        return Estimate(row.step_ns, *(row.interval or (None, None)))
    if quantity is Quantity.HIDDEN:
        facts = row.case.row
        return Estimate(facts.hidden, facts.hidden_low, facts.hidden_high)
    if quantity is not Quantity.CHANGE:
        return row.case.row.efficiency if quantity is Quantity.EFFICIENCY else row.case.row.speedup
    if has_baseline:
        return row.case.row.versus
    if row.entry and (change := row.entry.change):
        return Estimate(change.value, change.low, change.high)
    return Estimate(0, None, None) if row.case.index == section.ranking.baseline else None


def _band(y: float, quantity: Quantity, band: Band) -> tuple[float, float] | None:
    if quantity in (Quantity.CHANGE, Quantity.HIDDEN):
        return None
    return band.around(y) if quantity is Quantity.STEP else (y * (1 + band.low), y * (1 + band.high))


def _reference(x: float, section: Section, quantity: Quantity, has_baseline: bool) -> tuple[str, float | None]:
    """Returns the name and the value of the dotted line. The bound's change is against DDP's default."""
    ranking = section.ranking
    if quantity is Quantity.HIDDEN:
        return "", None
    if quantity in (Quantity.EFFICIENCY, Quantity.SPEEDUP):
        return "ideal", x if quantity is Quantity.SPEEDUP else 1.0
    change = None if has_baseline else ranking.bound_change
    name = BOUND if ranking.compressor == "none" else _COMPRESSED_BOUND
    return name, ranking.bound_ns if quantity is Quantity.STEP else change


def _curves(
    jobs: Sequence[tuple[float, Section]], quantity: Quantity, has_baseline: bool, errors: Errors | None
) -> tuple[Curve, ...]:
    """They stand in the order of the last job's ranking."""
    points: dict[tuple[str, str, bool], list[Point]] = {}
    last = jobs[-1][1].timed
    for x, section in reversed(jobs):
        for row in section.with_times:
            case, estimate = row.case, _estimate(row, section, quantity, has_baseline)
            if estimate is None or (y := estimate.shown) is None:
                continue
            is_banded = len(last) <= _MOST_BANDS or row.name == last[0].name or case.strategy == "wfbp"
            point = Point(
                x,
                y,
                estimate.interval,
                fits=case.fits,
                is_machine_bound="machine_bound" in case.flags,
                stand_ins=(case.running_ranks or 0) if case.has_stand_ins else 0,
                band=_band(y, quantity, errors.of(case.strategy)) if errors and is_banded else None,
            )
            is_baseline = case.is_default and not (has_baseline and quantity is Quantity.CHANGE)
            points.setdefault((readable_name(row.name, case), case.strategy, is_baseline), []).insert(0, point)
        name, value = _reference(x, section, quantity, has_baseline)
        if value is not None:
            points.setdefault((name, "", False), []).insert(0, Point(x, value))
    return tuple(Curve(name, strategy, tuple(own), is_default) for (name, strategy, is_default), own in points.items())
