# SPDX-License-Identifier: Apache-2.0
"""Sections in the verdict's order, and derived numbers: pure functions of a result; defined in docs/methodology.md.

Medians and intervals come from the result file; they are recomputed only to check the file.
"""

from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass, field
from math import exp
from statistics import geometric_mean, median

from mergewise_report.options import options_text as options_text
from mergewise_report.result_types import Case
from mergewise_report.step_parts import parts as parts
from mergewise_report.units import NBSP, duration, plural, ratio, size
from mergewise_report.untimed import is_untimed
from mergewise_report.verdict import Change, RankedCase, Ranking

# With fewer samples even [min, max] is no 90 % interval of the median (1 - 2 * 0.5^4 = 87.5 %).
FEWEST_FOR_AN_INTERVAL = 5
PREDICTION_BAND = 0.10
SAME = 0.01  # predicted times that differ by less than this share are no different
OPTIMAL = "optimal"
_TOLERANCE = 0.001


@dataclass(frozen=True)
class Row:
    """A case within its section: its display name, its place and how it compares."""

    case: Case
    name: str
    place: int | None = None  # among the timed cases, from 1
    shared: bool = False  # the place is shared with a neighbour that it cannot be told from
    longer: float | None = None  # time / the fastest's - 1
    same_plan_as: str | None = None
    simulated: bool = False
    entry: RankedCase | None = None  # its row of the verdict
    change: Change | None = None  # against DDP's default, as the verdict has it shown
    in_launches: tuple[Case, ...] = ()  # the case in each of the pooled launches, if all of them timed it

    @property
    def step_ns(self) -> float | None:
        if self.entry:
            return self.entry.step_ns
        step = time_of(self.case, self.simulated)
        if step is None or self.simulated:
            return step
        times = [case.corrected_ns or time_of(case) for case in self.in_launches]
        older = geometric_mean(times) if times and all(times) else self.case.corrected_ns or step
        return self.case.row.step_ns or older

    @property
    def interval(self) -> tuple[float, float] | None:
        case = self.case
        if not self.entry and case.row.step_ns:
            return (case.row.low_ns, case.row.high_ns) if case.row.low_ns is not None else None
        if not self.entry and not self.in_launches and is_timed(case) and case.corrected_ns and case.corrected_margin:
            factor = exp(min(case.corrected_margin, 100))
            return case.corrected_ns / factor, case.corrected_ns * factor
        known = self.entry or (not self.in_launches and is_timed(self.case) and has_interval(self.case.summary) and self.case.summary)
        return (known.low_ns, known.high_ns) if known and None not in (known.low_ns, known.high_ns) else None

    @property
    def full_name(self) -> str:
        return self.name if self.case.compressor == "none" else f"{self.name} with {self.case.compressor}"


@dataclass(frozen=True)
class Section:
    """The cases of one (workload, ranks, compressor), ranked."""

    title: str
    facts: tuple[str, ...]
    ranking: Ranking
    rows: tuple[Row, ...]
    timed: tuple[Row, ...] = field(default=())  # those with a time, fastest first
    simulated: bool = False

    @property
    def with_times(self) -> list[Row]:
        """It also has the rows without a place, such as those that are machine-bound on a named network."""
        return [row for row in self.rows if row.step_ns is not None]


def is_timed(case):
    """Only verified cases with a median have a timing, and those on a virtual clock. A failed one never does."""
    return (
        case.status in ("ok", "partial")
        and (case.verified or "virtual_clock" in case.flags)
        and not is_untimed(case)
        and case.summary is not None
        and case.summary.median_ns is not None
    )


def time_of(case, simulated=False):
    """What a case is ranked by: its median, or without ranks its prediction."""
    if simulated:
        return case.predicted_ns if case.status in ("ok", "partial") and case.is_ranked else None
    return case.summary.median_ns if is_timed(case) else None


def has_interval(summary):
    return (
        summary is not None
        and None not in (summary.low_ns, summary.high_ns)
        and (summary.count or 0) >= FEWEST_FOR_AN_INTERVAL
    )


def differs(a, b):
    """Whether two predicted times differ by enough to be called different."""
    return a != b and not (min(a, b) > 0 and max(a, b) / min(a, b) - 1 < SAME)


def stored_verdict(a: Case, b: Case) -> str:
    """Returns the result's verdict on `a` against `b`."""
    return a.verdicts.get(b.index, "no_difference")


def job_of(case: Case) -> Hashable:
    """Returns what cases must share to be compared. Their compressors may differ."""
    work = case.workload
    network = case.cluster, case.gbps, case.latency_us
    return work.title, work.batch, work.times, work.times_from, case.accelerator, *network, case.ranks


def network_name(case: Case) -> str:
    """Nobody may take the named network of a run for a real one."""
    return f"modeled {case.cluster}" if case.cluster and case.running_ranks else case.cluster


def rate_and_latency(case: Case) -> list[str]:
    rate = [f"{case.gbps:.4g}{NBSP}Gbit/s"] if case.gbps else []
    return rate + ([f"{case.latency_us:.4g}{NBSP}µs"] if case.latency_us is not None else [])


def settings(result):
    """The result's cases by job and compressor, in the order of the file."""
    return [cases for _, cases in _rankings(result)]


def _rankings(result):
    """The result may have lost cases since it was read, such as those without meaningful times."""
    kept = {case.index: case for case in result.cases}
    found = ((ranking, [kept[index] for index in ranking.cases if index in kept]) for ranking in result.verdict.rankings)
    return [(ranking, cases) for ranking, cases in found if cases]


def sections(result):
    """A section for each of settings()."""
    return [_section(ranking, cases, result) for ranking, cases in _rankings(result)]


def title_of(first: Case, simulated: bool) -> str:
    title = first.workload.title
    if simulated and first.accelerator:
        title += f" on {first.accelerator}"
    if first.cluster:
        title += ", " + network_name(first)
    if first.workload.grad_dtype != "fp32":
        title += f", {first.workload.grad_dtype} gradients"
    if first.ranks is not None:
        title += ", " + first.ranks_text
    if first.is_on_named_network and first.gbps and not first.one_node:
        title += " at " + " and ".join(rate_and_latency(first))
    elif simulated and first.gbps and not first.one_node:
        title += f" at {first.gbps:g}\u00a0Gbit/s"
    if first.compressor != "none":
        title += ", " + first.compressor
    return title


def _section(ranking, cases, result):
    simulated = result.simulated
    named = {case.index: (case, name) for case, name in zip(cases, display_names(cases))}
    entries = [entry for entry in ranking.rows if entry.case in named]
    sharing = Counter(entry.place for entry in entries)

    def in_launches(index):
        same = tuple(launch.cases[index] for launch in result.launches)
        return same if all(map(is_timed, same)) else ()

    ranked = tuple(
        Row(
            *named[entry.case],
            place=entry.place,
            shared=sharing[entry.place] > 1,
            longer=ratio(entry.step_ns - entries[0].step_ns, entries[0].step_ns),
            same_plan_as=named[entry.same_plan_as][1] if entry.same_plan_as in named else None,
            simulated=simulated,
            entry=entry,
            change=result.verdict.shown_change(ranking, entry),
            in_launches=in_launches(entry.case),
        )
        for entry in entries
    )
    placed = {entry.case for entry in entries}
    rest = [Row(case, name, simulated=simulated, in_launches=in_launches(index))
            for index, (case, name) in named.items() if index not in placed]
    rest.sort(key=lambda row: ("ok", "partial", "failed", "skipped").index(row.case.status))
    # A single rank sends nothing, so its cases have times but no places.
    timed = ranked or tuple(row for row in rest if time_of(row.case, simulated) is not None)
    exchange = dict.fromkeys(f"{case.topology} exchange" for case in cases if case.topology)
    described = (*facts(cases[0], ranking.bound_ns), *exchange)
    return Section(title_of(cases[0], simulated), described, ranking, (*ranked, *rest), timed, simulated)


def display_names(cases):
    """The strategies' ids, with options (and at last a number) where ids alone are ambiguous."""
    names = [case.name for case in cases]
    return [
        f"{name} #{names[: i + 1].count(name)}" if names.count(name) > 1 else name
        for i, name in enumerate(names)
    ]


def facts(case, bound_ns=None):
    """What was trained, a text each."""
    work = case.workload
    found = []
    if work.batch:
        found.append(f"batch {work.batch:,}")
    if work.tensors:
        of_bytes = f" of {size(work.bytes)}" if work.bytes else ""
        of_bytes += "" if work.grad_dtype == "fp32" else f" in {work.grad_dtype}"
        found.append(plural(work.tensors, "gradient tensor") + of_bytes)
    if work.forward_ns is not None and work.backward_ns is not None:
        found.append(f"forward {duration(work.forward_ns)}, backward {duration(work.backward_ns)}")
    if work.comm_ratio:
        found.append(f"ratio {work.comm_ratio:.3g} of one all-reduce to the backward pass")
    if bound_ns and work.comm_ratio:
        found.append(f"predicted bound of {case.bounded_messages} {duration(bound_ns, 4)}")
    if work.times_from:
        found.append(f"layer times {work.times.replace('modelled', 'modeled') or 'from'}: {work.times_from}")
    return tuple(found)


def contradictions(case):
    """Where the file does not agree with itself: sentences, empty when it does."""
    found = []
    summary, split = case.summary, case.breakdown
    if is_timed(case) and case.samples_ns:
        recomputed = median(case.samples_ns)
        if _differ(recomputed, summary.median_ns, summary.median_ns):
            found.append("its median is not the median of its samples")
    if is_timed(case) and None not in (case.compute_alone_ns, case.communication_cost_ns):
        cost = summary.median_ns - case.compute_alone_ns
        if _differ(cost, case.communication_cost_ns, summary.median_ns):
            found.append("its cost of communication is not median - compute alone")
    if split and split.iteration_ns is not None and split.labels_ns:
        total = sum(v or 0.0 for v in split.labels_ns.values())
        if _differ(total, split.iteration_ns, split.iteration_ns):
            found.append("the parts of its breakdown do not sum to the iteration")
    if case.gap is not None and case.gap < -_TOLERANCE and case.within_optimal:
        found.append("its prediction is below the optimum, although it ends with the iteration")
    if case.plan and list(case.plan.groups) != sorted(set(case.plan.groups)):
        found.append("the bucket boundaries of its plan do not increase")
    return found


def _differ(a, b, scale):
    return abs(a - b) > _TOLERANCE * abs(scale) + 1.0
