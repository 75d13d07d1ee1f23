# SPDX-License-Identifier: Apache-2.0
"""Finds the cases that differ only in one numeric option of their strategy or compressor, to be drawn as a curve."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from mergewise_report import metrics
from mergewise_report.jobs import Job, jobs
from mergewise_report.metrics import Row
from mergewise_report.options import Options, differing, label_of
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
    strategy: str  # It is the compressor if the option is one of its own.
    option: str
    curves: dict[str, list[SweepPoint]]  # There are several if further options vary.
    others: dict[str, float]  # These are the steps of the other strategies that fit into memory.
    strategies: dict[str, str]  # It has the id of the strategy for each name.

    @property
    def title(self) -> str:
        return f"{self.strategy} by {self.option}: {self.setting}"


def option_sweeps(result: Result) -> Iterator[OptionSweep]:
    yield from _of_strategies(result)
    compressors = _compressors(result)
    for job in jobs(result) if len(compressors) > 1 else ():
        yield from _of_compressors(job, compressors)


def _of_strategies(result: Result) -> Iterator[OptionSweep]:
    for section in metrics.sections(result):
        rows = {row.case.index: row for row in sorted(section.timed, key=lambda row: row.case.index) if row.step_ns}
        cases = [row.case for row in rows.values()]
        found: dict[frozenset[frozenset[int]], tuple[str, list[list[Case]]]] = {}
        for strategy in dict.fromkeys(case.strategy for case in cases if case.row.swept):
            own = [case for case in cases if case.strategy == strategy and not case.is_default]
            for option in dict.fromkeys(key for case in own for key in case.options):
                if curves := max(
                    _curves(own, option, False),
                    _curves(own, option, True),
                    key=lambda all_curves: max(map(len, all_curves), default=0),
                ):
                    members = frozenset(frozenset(case.index for case in curve) for curve in curves)
                    found.setdefault(members, (option, curves))
        for option, curves in _without_accidents(list(found.values())):
            yield _sweep(section.title, rows, option, curves)


def _curves(cases: Sequence[Case], option: str, has_follower: bool) -> list[list[Case]]:
    """Another option can take the swept one's value, as DDP's first cap does."""
    groups: dict[str, dict[float, Case]] = {}
    for case in cases:
        if isinstance(value := case.options.get(option), int | float) and not isinstance(value, bool):
            rest = {
                key: own
                for key, own in case.options.items()
                if (own not in (value, "auto") if has_follower else key != option)
            }
            groups.setdefault(repr(rest), {})[value] = case
    return [[group[value] for value in sorted(group)] for group in groups.values() if len(group) > 1]


def _without_accidents(found: list[tuple[str, list[list[Case]]]]) -> list[tuple[str, list[list[Case]]]]:
    """Leaves out a single pair of which one case lies on a longer curve."""
    swept = {case.index for _, curves in found for curve in curves if len(curve) > 2 for case in curve}
    return [
        (option, curves)
        for option, curves in found
        if sum(map(len, curves)) > 2 or swept.isdisjoint(case.index for case in curves[0])
    ]


def _point(row: Row, value: float) -> SweepPoint:
    return SweepPoint(value, row.step_ns or 0, row.interval, row.case.fits)


def _sweep(title: str, rows: dict[int, Row], option: str, curves: list[list[Case]]) -> OptionSweep:
    first = curves[0][0]
    fixed = [
        {key: own for key, own in curve[0].options.items() if all(own == case.options.get(key) for case in curve)}
        for curve in curves
    ]
    names = [label_of(first.strategy, differing(own, fixed)) for own in fixed]
    drawn = {case.index for curve in curves for case in curve}
    others = [row for index, row in rows.items() if index not in drawn and row.case.fits]
    # Labels have DDP's cap as PyTorch calls it, wherever that is possible.
    if option == "cap_bytes" and all("bucket_cap_mb" in rows[index].case.row.swept for index in drawn):
        option = "bucket_cap_mb"
    return OptionSweep(
        f"{title}, batch {first.workload.batch}",
        first.strategy,
        option,
        {
            name: [_point(rows[case.index], {**case.row.swept, **case.options}[option]) for case in curve]
            for name, curve in zip(names, curves, strict=True)
        },
        {row.name: row.step_ns or 0 for row in others},
        {row.name: row.case.strategy for row in others} | dict.fromkeys(names, first.strategy),
    )


def _compressors(result: Result) -> dict[str, tuple[str, Options]]:
    """Returns the id and the options of each compressor. A simulation has them in its config, in this order."""
    names, given = list(dict.fromkeys(case.compressor for case in result.cases)), result.config.get("compressors")
    found: dict[str, tuple[str, Options]] = {}
    if isinstance(given, list) and len(given) == len(names):
        found = {
            name: (ident, options)
            for name, entry in zip(names, given, strict=True)
            if isinstance(entry, dict)
            for ident, options in entry.items()
            if isinstance(options, dict)
        }
    return found | {
        case.compressor: (case.compression.id, case.compression.options) for case in result.cases if case.compression
    }


def _of_compressors(job: Job, compressors: dict[str, tuple[str, Options]]) -> Iterator[OptionSweep]:
    rows = [row for row in job.timed if row.step_ns]
    for ident, option in dict.fromkeys((ident, key) for ident, options in compressors.values() for key in options):
        groups: dict[tuple[str, str], dict[float, Row]] = {}
        rests = {
            name: {key: value for key, value in options.items() if key != option}
            for name, (other, options) in compressors.items()
            if other == ident
        }
        for row in rows:
            value = compressors[row.case.compressor][1].get(option) if row.case.compressor in rests else None
            if isinstance(value, int | float) and not isinstance(value, bool):
                rest = differing(rests[row.case.compressor], rests.values())
                groups.setdefault((row.name, label_of(ident, rest)), {})[value] = row
        if curves := {" with ".join(key): own for key, own in groups.items() if len(own) > 1}:
            others = [row for row in rows if row.case.compressor not in rests and row.case.fits]
            yield OptionSweep(
                job.title,
                ident,
                option,
                {name: [_point(own[value], value) for value in sorted(own)] for name, own in curves.items()},
                {row.full_name: row.step_ns or 0 for row in others},
                {name: row.case.strategy for name, own in curves.items() for row in own.values()}
                | {row.full_name: row.case.strategy for row in others},
            )
