# SPDX-License-Identifier: Apache-2.0
"""Compares the NCCL settings of a sweep, which runs one plan under each of them to show what overlap costs."""

from dataclasses import dataclass, replace

from mergewise_report import doubts, metrics
from mergewise_report.results import Case, Result
from mergewise_report.units import NBSP, between, duration, join_words, percent, plural, ratio

UNCHANGED = "unchanged"


@dataclass(frozen=True)
class Setting:
    """The measurements under one NCCL setting. A value that was not measured is None."""

    case: Case
    slowdown: float | None = None
    transfer_ns: float | None = None
    total_ns: float | None = None
    interval_ns: tuple[float, float] | None = None

    @property
    def interval(self) -> str:
        return str(between(*self.interval_ns, digits=4)).replace(" ", NBSP) if self.interval_ns else ""

    @property
    def remark(self) -> str:
        case, link = self.case, self.case.link
        remarks = [case.not_used if case.status == "ok" else f"{case.status}: {case.reason}"]
        if link and link.overran:
            remarks.append(f"{link.overran} of {link.collectives} collectives were slower than the link")
        if "unstable" in case.flags:
            remarks.append("warm-up never settled")
        if "drift" in case.flags:
            remarks.append("its time drifted")
        return "; ".join(filter(None, remarks))


@dataclass(frozen=True)
class Sweep:
    title: str
    settings: list[Setting]  # the unchanged one first

    @property
    def sends(self) -> bool:
        """Whether real transfers took place. A single GPU only emulates them, which says nothing about a setting."""
        return (self.settings[0].case.ranks or 1) > 1

    @property
    def candidates(self) -> list[Setting]:
        """The settings that were measured and took effect, the fastest first. It is empty if there are fewer than two.
        """
        found = [one for one in self.settings if self.sends and one.total_ns and not one.case.not_used]
        return sorted(found, key=lambda one: one.total_ns or 0) if len(found) > 1 else []

    @property
    def lead(self) -> str:
        if not self.sends:
            return "One GPU shows only what each setting costs in compute, so none is named the best."
        if not self.candidates:
            return "Too few settings were measured to name a best one."
        best, unchanged = self.candidates[0], self.settings[0]
        if best.interval_ns is None:
            return f"Too few samples to name a best setting; {best.case.sweep} has the lowest median."
        text = f"Best total: {best.case.sweep}, {duration(best.total_ns)} per step"
        if unchanged in self.candidates and metrics.compare(best.case, unchanged.case) == "different":
            text += f", {percent(1 - ratio(best.total_ns, unchanged.total_ns))} shorter than unchanged"
        return doubts.qualified(text + ".", [one.case for one in self.settings])

    @property
    def ties(self) -> str:
        cases = [one.case for one in self.candidates]
        undecided = [case.sweep for case in cases[1:] if metrics.compare(cases[0], case) == "unclear"
                     or metrics.stored_verdict(cases[0], case) == "inconclusive"]
        tied = [case.sweep for case in cases[1:]
                if metrics.compare(cases[0], case) == "same" and case.sweep not in undecided]
        said = {"There is no measurable difference from": tied, "It is undecided against": undecided}
        return " ".join(f"{words} {join_words(names)}." for words, names in said.items() if names)


def unswept(result: Result) -> Result:
    """Returns the result with only the cases under the config's own NCCL setting, which the rankings use."""
    return replace(result, cases=tuple(case for case in result.cases if case.sweep in ("", UNCHANGED)))


def sweeps(result: Result) -> list[Sweep]:
    found = []
    for cases in metrics.settings(result):
        firsts = [case for case in cases if case.sweep == UNCHANGED]
        for first, name in zip(firsts, metrics.display_names(firsts), strict=True):
            others = [case for case in cases
                      if case is not first and (case.strategy, case.options) == (first.strategy, first.options)]
            compressor = "" if first.compressor == "none" else f", {first.compressor}"
            title = f"{first.workload.title}, batch {first.workload.batch}, {plural(first.ranks or 1, 'rank')}, {name}"
            if others:
                found.append(Sweep(title + compressor, [_setting(case) for case in (first, *others)]))
    return found


def _setting(case: Case) -> Setting:
    summary = case.summary
    if summary is None or not metrics.is_timed(case):
        return Setting(case)
    return Setting(
        case,
        slowdown=ratio(case.tax_ns, case.compute_alone_ns),
        transfer_ns=case.breakdown.busy_ns if case.breakdown else None,
        total_ns=summary.median_ns,
        interval_ns=(summary.low_ns or 0, summary.high_ns or 0) if metrics.has_interval(summary) else None,
    )
