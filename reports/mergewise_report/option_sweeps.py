# SPDX-License-Identifier: Apache-2.0
"""Finds the cases of a strategy that differ only in one numeric option, so that they can be drawn as a curve."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from mergewise_report import metrics, strategy_names
from mergewise_report.options import differences
from mergewise_report.results import Case, Result


@dataclass(frozen=True)
class SweepPoint:
    value: float
    ns: float
    interval: tuple[float, float] | None
    fits: bool


@dataclass(frozen=True)
class OptionSweep:
    setting: str
    strategy: str
    option: str
    curves: dict[str, list[SweepPoint]]  # There are several if further options vary.
    others: dict[str, float]  # These are the steps of the other strategies that fit into memory.

    @property
    def title(self) -> str:
        return f"{self.strategy} by {self.option}: {self.setting}"


def option_sweeps(result: Result) -> Iterator[OptionSweep]:
    for setting in metrics.settings(result):
        cases = [case for case in setting if metrics.time_of(case, result.simulated)]
        found: dict[frozenset[frozenset[int]], tuple[str, list[list[Case]]]] = {}
        for strategy in dict.fromkeys(case.strategy for case in cases if case.variant):
            own = [case for case in cases if case.strategy == strategy and not case.is_default]
            for option in dict.fromkeys(key for case in own for key in case.options):
                if curves := max(_curves(own, option, False), _curves(own, option, True),
                                 key=lambda all_curves: max(map(len, all_curves), default=0)):
                    members = frozenset(frozenset(case.index for case in curve) for curve in curves)
                    found.setdefault(members, (option, curves))
        for option, curves in _without_accidents(list(found.values())):
            yield _sweep(cases, option, curves, result.simulated)


def _curves(cases: Sequence[Case], option: str, has_follower: bool) -> list[list[Case]]:
    """Another option can take the swept one's value, as DDP's first cap does."""
    groups: dict[str, dict[float, Case]] = {}
    for case in cases:
        if isinstance(value := case.options.get(option), int | float) and not isinstance(value, bool):
            rest = {key: own for key, own in case.options.items()
                    if (own not in (value, "auto") if has_follower else key != option)}
            groups.setdefault(repr(rest), {})[value] = case
    return [[group[value] for value in sorted(group)] for group in groups.values() if len(group) > 1]


def _without_accidents(found: list[tuple[str, list[list[Case]]]]) -> list[tuple[str, list[list[Case]]]]:
    """Leaves out a single pair of which one case lies on a longer curve."""
    swept = {case.index for _, curves in found for curve in curves if len(curve) > 2 for case in curve}
    return [(option, curves) for option, curves in found
            if sum(map(len, curves)) > 2 or swept.isdisjoint(case.index for case in curves[0])]


def _sweep(cases: list[Case], option: str, curves: list[list[Case]], simulated: bool) -> OptionSweep:
    def point(case: Case) -> SweepPoint:
        summary = case.summary if metrics.has_interval(case.summary) else None
        interval = (summary.low_ns or 0, summary.high_ns or 0) if summary else None
        return SweepPoint(case.options[option], metrics.time_of(case, simulated), interval, case.fits)

    strategy = strategy_names.of(curves[0][0].strategy)
    fixed = [{key: own for key, own in curve[0].options.items() if all(own == one.options.get(key) for one in curve)}
             for curve in curves]
    names = [f"{strategy} ({text})" if (text := differences(own, fixed)) else strategy for own in fixed]
    drawn = {case.index for curve in curves for case in curve}
    return OptionSweep(
        f"{metrics.title_of(cases[0], simulated)}, batch {cases[0].workload.batch}", strategy, option,
        {name: list(map(point, curve)) for name, curve in zip(names, curves, strict=True)},
        {"ddp (default)" if case.is_default else case.name: metrics.time_of(case, simulated)
         for case in cases if case.index not in drawn and case.fits})
