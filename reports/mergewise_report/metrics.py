# SPDX-License-Identifier: Apache-2.0
"""Sections, rankings and derived numbers: pure functions of a result; defined in docs/methodology.md.

Medians and intervals come from the result file; they are recomputed only to check the file.
"""

from collections.abc import Hashable
from dataclasses import dataclass, field
from statistics import median

from mergewise_report.options import options_text as options_text
from mergewise_report.result_types import Case
from mergewise_report.step_parts import parts as parts, stands_for_several as stands_for_several
from mergewise_report.units import duration, plural, ratio, size
from mergewise_report.untimed import is_untimed

# With fewer samples even [min, max] is no 90 % interval of the median (1 - 2 * 0.5^4 = 87.5 %).
FEWEST_FOR_AN_INTERVAL = 5
PREDICTION_BAND = 0.10
SAME = 0.01  # predicted times that differ by less than this share are no different
BOUND = "optimal"  # in simulations the least time of the model: a bound, not a contestant
_TOLERANCE = 0.001


@dataclass(frozen=True)
class Row:
    """A case within its section: its display name, its place and how it compares."""

    case: Case
    name: str
    place: int | None = None  # among the timed cases, from 1
    shared: bool = False  # the place is shared with a neighbour that it cannot be told from
    standing: str = "unranked"  # fastest | tied | slower | unclear | unranked | bound
    longer: float | None = None  # time / the fastest's - 1
    same_plan_as: str | None = None
    simulated: bool = False


@dataclass(frozen=True)
class Section:
    """The cases of one (workload, ranks, compressor), ranked."""

    title: str
    facts: tuple[str, ...]
    rows: tuple[Row, ...]
    timed: tuple[Row, ...] = field(default=())  # those with a place, fastest first
    simulated: bool = False

    @property
    def has_fastest(self) -> bool:
        """Whether the first may be called fastest: there are others, and each is known to be slower."""
        return {row.standing for row in self.timed[1:]} == {"slower"}


def is_timed(case):
    """Only verified cases with a median have a timing; a failed one never does."""
    return (
        case.status in ("ok", "partial")
        and case.verified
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


def compare(a: Case, b: Case):
    """`same`, `different` or `unclear`, as the result says."""
    verdict = stored_verdict(a, b)
    return {"faster": "different", "slower": "different", "too_few_samples": "unclear"}.get(verdict, "same")


def same_plan(a: Case, b: Case, simulated: bool = False) -> bool:
    """Different hashes prove nothing, because a hash covers the name of the strategy."""
    if not (a.plan and b.plan and a.plan.groups) or (a.compressor, a.sweep) != (b.compressor, b.sweep):
        return False
    if a.within_optimal != b.within_optimal or (simulated and differs(a.predicted_ns or 0, b.predicted_ns or 0)):
        return False
    keys = ("groups", "group_bytes", "collectives", "schedule")
    return a.plan.hash == b.plan.hash != "" or all(getattr(a.plan, key) == getattr(b.plan, key) for key in keys)


def by_plan(cases, simulated=False):
    """Lists of the cases that have the same plan, in the order of the first of each."""
    found = []
    for case in cases:
        twins = next((twins for twins in found if same_plan(twins[0], case, simulated)), None)
        if twins is None:
            found.append([case])
        else:
            twins.append(case)
    return found


def hidden_share(case):
    """hidden / busy: the share of communication time that ran beside compute."""
    if "one_rank" in case.flags:
        return None
    return ratio(case.breakdown.hidden_ns, case.breakdown.busy_ns) if case.breakdown else None


def job_of(case: Case) -> Hashable:
    """Returns what cases must share to be compared. Their compressors may differ."""
    work = case.workload
    return work.title, work.batch, work.times, work.times_from, case.accelerator, case.cluster, case.gbps, case.ranks


def settings(result):
    """The result's cases by (workload, ranks, compressor), in the order of the file."""
    found = {}
    for case in result.cases:
        found.setdefault((job_of(case), case.compressor), []).append(case)
    return list(found.values())


def sections(result):
    """A section for each of settings()."""
    return [section(cases, result.simulated) for cases in settings(result)]


def section(cases, simulated):
    first = cases[0]
    title = first.workload.title
    if simulated and first.accelerator:
        title += f" on {first.accelerator}"
    if simulated and first.cluster:
        title += ", " + first.cluster
    if first.workload.grad_dtype != "fp32":
        title += f", {first.workload.grad_dtype} gradients"
    if first.ranks is not None:
        title += ", " + plural(first.ranks, "rank")
    if simulated and first.gbps and not first.one_node:
        title += f" at {first.gbps:g}\u00a0Gbit/s"
    if first.compressor != "none":
        title += ", " + first.compressor
    names = display_names(cases)
    timed = [(c, n) for c, n in zip(cases, names) if time_of(c, simulated) is not None]
    timed.sort(key=lambda pair: (not pair[0].fits, time_of(pair[0], simulated)))
    bounds = [pair for pair in timed if simulated and pair[0].strategy == BOUND]
    if len(bounds) < len(timed):
        timed = [pair for pair in timed if pair not in bounds]
    else:
        bounds = []  # with nothing to bound, it is a strategy like any other
    rest = [(c, n) for c, n in zip(cases, names) if time_of(c, simulated) is None]
    rest.sort(key=lambda pair: ("ok", "partial", "failed", "skipped").index(pair[0].status))
    ranked = tuple(_ranked(timed, simulated))
    unranked = tuple(Row(case, name) for case, name in rest)
    bound = tuple(_bound(case, name, timed[0][0]) for case, name in bounds)
    exchange = dict.fromkeys(f"{case.topology} exchange" for case in cases if case.topology)
    return Section(title, (*facts(first), *exchange), bound + ranked + unranked, ranked, simulated)


def _bound(case, name, fastest):
    best = fastest.predicted_ns
    return Row(case, name, standing="bound", longer=ratio(case.predicted_ns - best, best), simulated=True)


def _ranked(timed, simulated):
    """Rows in order of their time. Who cannot be told from the first of a place shares it.

    Cases with the same plan differ only by noise, so they stand together and share place and standing.
    """
    names = {id(case): name for case, name in timed}
    plans = by_plan([case for case, _ in timed], simulated)
    plans.sort(key=lambda twins: (not twins[0].fits, time_of_plan(twins, simulated)))
    places, leader, above = [], None, 0
    for twins in plans:
        if leader is None or _verdict(leader, twins, simulated) != "same":
            leader, place = twins, above + 1
        places += [place] * len(twins)
        above += len(twins)
    best = time_of_plan(plans[0], simulated) if timed else None
    for index, (twins, case) in enumerate((twins, case) for twins in plans for case in twins):
        verdict = "same" if twins is plans[0] else _verdict(plans[0], twins, simulated)
        standing = {"same": "tied", "different": "slower", "unclear": "unclear"}[verdict]
        yield Row(
            case=case,
            name=names[id(case)],
            place=places[index],
            shared=places.count(places[index]) > 1,
            standing="fastest" if index == 0 else standing,
            longer=ratio(time_of_plan(twins, simulated) - best, best),
            same_plan_as=None if case is twins[0] else names[id(twins[0])],
            simulated=simulated,
        )


def time_of_plan(twins: list[Case], simulated: bool) -> float:
    """Stored verdicts rest on the middle one of a plan's medians, so a ranking by the lowest could reverse them."""
    return time_of(twins[0 if simulated else (len(twins) - 1) // 2], simulated)


def _verdict(ones, others, simulated):
    if simulated:
        apart = ones[0].fits != others[0].fits or differs(ones[0].predicted_ns, others[0].predicted_ns)
        return "different" if apart else "same"
    return compare(ones[0], others[0])


def display_names(cases):
    """The strategies' ids, with options (and at last a number) where ids alone are ambiguous."""
    names = [case.name for case in cases]
    return [
        f"{name} #{names[: i + 1].count(name)}" if names.count(name) > 1 else name
        for i, name in enumerate(names)
    ]


def facts(case):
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
    if case.bound_ns and work.comm_ratio:
        found.append(f"predicted bound of all schedules {duration(case.bound_ns, 4)}")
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
