# SPDX-License-Identifier: Apache-2.0
"""Compares the NCCL settings of a sweep, which runs one plan under each of them to show what overlap costs."""

from dataclasses import dataclass, replace

from mergewise_report import doubts, metrics
from mergewise_report.results import Case, Result
from mergewise_report.units import NBSP, between, duration, join_words, ratio

UNCHANGED = "unchanged"
_VERDICTS = {
    "faster": "Faster",
    "no_difference": "No measurable difference",
    "slower": "Slower",
    "inconclusive": "Undecided",
    "too_few_samples": "Too few samples to compare",
}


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
        return (self.settings[0].case.running_ranks or 1) > 1

    @property
    def lead(self) -> str:
        """Lays out the result's own comparisons of each setting with the unchanged one."""
        if not self.sends:
            return "One GPU shows only what each setting costs in compute, so their steps are not compared."
        unchanged, *others = self.settings
        names: dict[str, list[str]] = {words: [] for words in _VERDICTS.values()}
        for setting in others:
            verdict = setting.case.verdicts.get(unchanged.case.index)
            if verdict and unchanged.total_ns and setting.total_ns and not setting.case.not_used:
                names[_VERDICTS[verdict]].append(f"{setting.case.sweep} ({duration(setting.total_ns, 4)})")
        said = [f"{words}: {join_words(own)}." for words, own in names.items() if own]
        if not said:
            return "Too few settings were measured to compare them."
        text = " ".join([f"With NCCL unchanged, a step takes {duration(unchanged.total_ns, 4)}.", *said])
        return doubts.qualified(text, [setting.case for setting in self.settings])


def unswept(result: Result) -> Result:
    """Returns the result with only the cases under the config's own NCCL setting, which the rankings use."""
    return replace(result, cases=tuple(case for case in result.cases if case.sweep in ("", UNCHANGED)))


def sweeps(result: Result) -> list[Sweep]:
    found = []
    for cases in metrics.settings(result):
        firsts = [case for case in cases if case.sweep == UNCHANGED]
        for first, name in zip(firsts, metrics.display_names(firsts), strict=True):
            others = [
                case
                for case in cases
                if case is not first and (case.strategy, case.options) == (first.strategy, first.options)
            ]
            compressor = "" if first.compressor == "none" else f", {first.compressor}"
            title = f"{first.workload.title}, batch {first.workload.batch}, {first.ranks_text}, {name}"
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
