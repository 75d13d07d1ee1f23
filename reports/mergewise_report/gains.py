# SPDX-License-Identifier: Apache-2.0
"""Compares every case of a result with DDP's default buckets, across all compressors.

Cases are grouped into scenarios (model, cluster and ranks). The distinct plans of a scenario are its candidates.
The chart of all strategies shows these comparisons. The advice does not come from here.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from functools import cached_property

from mergewise_report import metrics
from mergewise_report.results import Case, Result
from mergewise_report.units import NBSP, plural

DENSE = "none"
MEBIBYTE = 2**20
# With the default cap, "auto" means a first cap of 1 MiB.
_DDP_DEFAULTS: dict[str, tuple[object, ...]] = {
    "cap_bytes": (25 * MEBIBYTE,), "first_cap_bytes": ("auto", MEBIBYTE), "unit": ("tensor",), "caps": ("none",),
    "find_unused_parameters": ("false", False),
}
_PRESENTED = {"faster": "faster", "slower": "slower", "inconclusive": "noisy", "too_few_samples": "unclear"}


@dataclass(frozen=True)
class Candidate:
    """A plan together with a compressor. Strategies that produced the same plan form one candidate with one time."""

    cases: tuple[Case, ...]
    names: tuple[str, ...]
    time_ns: float

    @property
    def compressor(self) -> str:
        return self.cases[0].compressor


@dataclass(frozen=True)
class Scenario:
    """One model on one cluster with one number of ranks. The page calls it a "setting"."""

    model: str
    place: str  # The cluster, bandwidth, GPU and ranks, as far as they differ between scenarios. It may be "".
    cases: tuple[Case, ...]
    candidates: tuple[Candidate, ...]  # They are sorted, the fastest first.
    default: Candidate | None
    simulated: bool

    @property
    def title(self) -> str:
        return ", ".join(filter(None, (self.model, self.place)))

    @cached_property
    def base_compressor(self) -> str:
        """The compressor that gains are relative to. It is "none", unless every case uses compression."""
        return _base_compressor(self.cases)

    @property
    def plain(self) -> list[Candidate]:
        return [one for one in self.candidates if one.compressor == self.base_compressor]

    @property
    def compressed(self) -> list[Candidate]:
        return [one for one in self.candidates if one.compressor != self.base_compressor]

    def verdict(self, one: Candidate, base: Candidate) -> str:
        """Compares `one` with `base`.

        Returns "same_plan", "within" (less than 1 % apart), "overlap" (no measurable difference), "noisy" (the samples
        could hide a large one), "unclear" (there is no interval), "faster" or "slower".
        """
        if one is base:
            return "same_plan"
        stored = metrics.stored_verdict(one.cases[0], base.cases[0])
        if stored in _PRESENTED:
            return _PRESENTED[stored]
        if not metrics.differs(one.time_ns, base.time_ns):
            return "within"
        if not self.simulated:
            return "overlap"
        return "faster" if one.time_ns < base.time_ns else "slower"


def is_default(case: Case) -> bool:
    return case.strategy == "ddp" and all(given in _DDP_DEFAULTS.get(key, ()) for key, given in case.options.items())


def scenarios(result: Result) -> list[Scenario]:
    """Returns the scenarios that have at least one timed case, in the order of the file."""
    grouped: dict[Hashable, list[list[Case]]] = {}
    for cases in metrics.settings(result):
        grouped.setdefault(metrics.job_of(cases[0]), []).append(cases)
    firsts = [groups[0][0] for groups in grouped.values()]
    found = [
        _scenario(groups, model, place, result.simulated)
        for groups, model, place in zip(grouped.values(), _models(firsts), _places(firsts), strict=True)
    ]
    return [one for one in found if one.candidates]


def _scenario(groups: list[list[Case]], model: str, place: str, simulated: bool) -> Scenario:
    cases = tuple(case for group in groups for case in group)
    base_compressor = _base_compressor(cases)
    ddp = next((case for case in cases if case.compressor == base_compressor and is_default(case)), None)
    candidates, default = [], None
    for group in groups:
        names = dict(zip(map(id, group), metrics.display_names(group), strict=True))
        for same_plan in metrics.by_plan([c for c in group if metrics.time_of(c, simulated) is not None], simulated):
            # The lowest of several medians of one plan would be luck, so the middle one stands for them.
            times = sorted(metrics.time_of(case, simulated) for case in same_plan)
            time = times[(len(times) - 1) // 2]
            ran = any(case is ddp for case in same_plan)
            candidates.append(Candidate(tuple(same_plan), tuple(names[id(case)] for case in same_plan), time))
            # `recommend` measures a plan once, and skips ddp if an earlier strategy made its plan.
            if ran or (ddp and ddp.status == "skipped" and metrics.same_plan(ddp, same_plan[0], simulated)):
                default = candidates[-1]
    # Of equal times, the plan with the fewest buckets depends least on the latency.
    candidates.sort(key=lambda one: (one.time_ns, len(plan.groups) if (plan := one.cases[0].plan) else 0))
    return Scenario(model, place, cases, tuple(candidates), default, simulated)


def _base_compressor(cases: Sequence[Case]) -> str:
    return DENSE if any(case.compressor == DENSE for case in cases) else cases[0].compressor


def _models(cases: Sequence[Case]) -> list[str]:
    """Returns each case's model name. A batch size or a number is added where several models have the same name."""
    batches: dict[str, set[str]] = {}
    origins: dict[Hashable, dict[Hashable, int]] = {}
    for case in cases:
        batches.setdefault(_name(case), set()).add(_batch(case))
        own = origins.setdefault((_name(case), _batch(case), case.accelerator), {})
        own.setdefault((case.workload.times, case.workload.times_from), len(own) + 1)
    names = []
    for case in cases:
        own = origins[_name(case), _batch(case), case.accelerator]
        text = ", ".join(filter(None, (_name(case), _batch(case) if len(batches[_name(case)]) > 1 else "")))
        names.append(f"{text} #{own[case.workload.times, case.workload.times_from]}" if len(own) > 1 else text)
    return names


def _places(cases: Sequence[Case]) -> list[str]:
    is_swept = len({(case.cluster, case.gbps) for case in cases}) > len({case.cluster for case in cases})
    candidates = (_cluster, _rate, _gpu, _ranks) if is_swept else (_cluster, _gpu, _ranks)
    parts = [part for part in candidates if len({part(case) for case in cases}) > 1]
    return [", ".join(filter(None, (part(case) for part in parts))) for case in cases]


def _gpu(case: Case) -> str:
    return case.accelerator


def _name(case: Case) -> str:
    return case.workload.title


def _batch(case: Case) -> str:
    return f"batch {case.workload.batch:,}" if case.workload.batch else ""


def _cluster(case: Case) -> str:
    return case.cluster


def _rate(case: Case) -> str:
    return f"{case.gbps:g}{NBSP}Gbit/s" if case.gbps else ""


def _ranks(case: Case) -> str:
    return str(plural(case.ranks, "rank")) if case.ranks else ""
