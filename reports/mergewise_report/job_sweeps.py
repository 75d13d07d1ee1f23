# SPDX-License-Identifier: Apache-2.0
"""Finds the jobs that differ in only one number, such as the ranks, so that each strategy can be drawn as a curve."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass

from mergewise_report import metrics
from mergewise_report.conditions import has_real_compute
from mergewise_report.metrics import Section
from mergewise_report.results import Case, Result
from mergewise_report.units import NBSP

# Maps a swept value to the label of its axis, and to its form in the title of a panel.
AXES = {
    "comm_ratio": ("comm_ratio: one all-reduce / backward pass", "ratio {:g}"),
    "batch": ("batch", "batch {:g}"),
    "ranks": ("ranks", f"{{:g}}{NBSP}ranks"),
    "bandwidth": ("bandwidth, Gbit/s", f"{{:g}}{NBSP}Gbit/s"),
    "latency": ("latency, µs", f"latency {{:g}}{NBSP}µs"),
}
BOUND = "all-reduce bound"
_COMPRESSED_BOUND = "message bound"


@dataclass(frozen=True)
class Point:
    x: float
    y: float
    interval: tuple[float, float] | None = None
    fits: bool = True


@dataclass(frozen=True)
class Curve:
    name: str
    strategy: str  # It is "" for the bound.
    points: tuple[Point, ...]
    is_baseline: bool = False


@dataclass(frozen=True)
class Panel:
    title: str
    model: str
    axis: str  # It is a key of AXES.
    shows_change: bool  # The curves are changes against DDP's default, and otherwise steps in nanoseconds.
    curves: tuple[Curve, ...]


@dataclass(frozen=True)
class JobSweep:
    steps: Panel
    changes: Panel | None  # It needs DDP's default in every job, and another strategy.


def job_sweeps(result: Result) -> Iterator[JobSweep]:
    sections = [section for section in metrics.sections(result) if section.timed]
    clusters = _clusters(result)
    places = [_coordinates(section.timed[0].case, clusters) for section in sections]
    for axis in AXES:
        series = list(_series(axis, places, has_real_compute(result)))
        firsts = [places[indices[0]] for indices in series]
        for indices, first in zip(series, firsts, strict=True):
            named = [
                key
                for key in first
                if key != axis
                and first[key] is not None
                and key not in ("model", "times")
                and len({other[key] for other in firsts if other["model"] == first["model"]}) > 1
                and len({places[index][key] for index in indices}) == 1
            ]
            case = sections[indices[0]].timed[0].case
            parts = [
                AXES[key][1].format(first[key]) if key in AXES else str(first[key])
                for key in named
                if key != "compressor"
            ]
            title = ", ".join([case.workload.name, *parts, *[case.compressor] * (case.compressor != "none")])
            own = [(float(str(places[index][axis])), sections[index]) for index in indices]
            steps, changes = (
                Panel(title, case.workload.name, axis, kind, _curves(own, kind)) for kind in (False, True)
            )
            has_changes = all(section.ranking.baseline is not None for _, section in own if section.ranking.rows)
            is_curve = sum(len(curve.points) > 1 for curve in changes.curves if curve.strategy) > 1
            yield JobSweep(steps, changes if has_changes and is_curve else None)


def _clusters(result: Result) -> dict[str, str]:
    """A sweep of the latency names each cluster anew. Every latency has all clusters, in the config's order."""
    hardware, given = result.config.get("hardware"), result.config.get("clusters")
    if not (isinstance(hardware, dict) and isinstance(hardware.get("network_latency_us"), list)):
        return {}
    names = [name if isinstance(name, str) else "" for name in given] if isinstance(given, list) else []
    by_latency: dict[float | None, dict[str, None]] = {}
    for case in result.cases:
        by_latency.setdefault(case.latency_us, {})[case.cluster] = None
    return {
        cluster: "".join(names[number : number + 1]) or f"cluster {number + 1}"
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


def _curves(sections: Sequence[tuple[float, Section]], shows_change: bool) -> tuple[Curve, ...]:
    points: dict[tuple[str, str, bool], list[Point]] = {}
    for x, section in sorted(sections, key=lambda pair: pair[0]):
        for row in section.timed:
            change = row.entry.change if row.entry else None
            own = points.setdefault((row.name, row.case.strategy, row.case.is_default), [])
            if not shows_change:
                own.append(Point(x, row.step_ns or 0, row.interval, row.case.fits))
            elif change:
                interval = None if change.low is None or change.high is None else (change.low, change.high)
                own.append(Point(x, change.value, interval, row.case.fits))
            elif row.case.index == section.ranking.baseline:
                own.append(Point(x, 0, None, row.case.fits))
        if (bound := section.ranking.bound_change if shows_change else section.ranking.bound_ns) is not None:
            name = BOUND if section.ranking.compressor == "none" else _COMPRESSED_BOUND
            points.setdefault((name, "", False), []).append(Point(x, bound))
    return tuple(
        Curve(name, strategy, tuple(own), is_default) for (name, strategy, is_default), own in points.items() if own
    )
