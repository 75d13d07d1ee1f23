# SPDX-License-Identifier: Apache-2.0
"""Lays out the ranking of one job: a row with a bar for each case, grouped by compressor."""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass

from mergewise_report import buckets, headlines, metrics, strategy_descriptions, words
from mergewise_report.figures import bars
from mergewise_report.metrics import Row, Section
from mergewise_report.results import Result
from mergewise_report.shown_verdict import beats_bound
from mergewise_report.units import DASH, change_range, change_text, duration, plural, time_unit
from mergewise_report.verdict import Change

_SHADES = (0.03, 0.10, 0.30)  # The shade of a change deepens at these magnitudes.
_REMARKS = {"no_difference": "a tie", "inconclusive": "too noisy", "too_few_samples": "too few samples"}
_CAUSES = {
    "communication": ("less communication", "more communication"),
    "overlap": ("more overlap", "less overlap"),
    "compute": ("faster compute", "slower compute"),
}


@dataclass(frozen=True)
class Line:
    row: Row
    place: str
    phrase: str
    tags: list[str]
    parts: list[tuple[str, float]]  # Each has a colour, and a width in percent of the axis.
    whisker: tuple[float, float] | None  # It has its left end and its width, in percent of the axis.
    is_cut: bool
    step: str
    change: str
    remark: str
    shade: str
    buckets: buckets.BucketRow | None
    versus: str  # the change against --baseline


@dataclass(frozen=True)
class Bound:
    position: float  # in percent of the axis
    step: str
    change: str
    against: str  # It has the predicted step of the baseline, if the other changes are against a measured one.
    messages: str
    is_beaten: bool  # Only plans with other collectives can do that.


@dataclass(frozen=True)
class Group:
    title: str
    lines: list[Line]
    bound: Bound | None


@dataclass(frozen=True)
class RankingView:
    against: str
    groups: list[Group]
    legend: list[tuple[str, str]]
    gains: list[tuple[str, str]]  # Each has the name of a case, and the causes of its gain.

    @property
    def lines(self) -> list[Line]:
        return [line for group in self.groups for line in group.lines]


def shade_of(change: Change | None) -> str:
    """Returns the name of the colour in report.css, or "" for a change that is no difference."""
    if change is None or change.verdict == "no_difference":
        return ""
    kind = {"faster": "gain", "slower": "loss"}.get(change.verdict)
    return f"{kind}{bisect_right(_SHADES, abs(change.value))}" if kind else "caution"


def ranking_view(sections: Sequence[Section], result: Result) -> RankingView:
    timed = [row for section in sections for row in section.timed]
    end = bars.axis_end(timed)
    unit = time_unit(min((row.step_ns or 0 for row in timed), default=0))
    based = [section for section in sections if result.verdict.shown_baseline(section.ranking) is not None]
    described: set[str] = set()

    def line(row: Row, section: Section) -> Line:
        is_new = row.case.strategy not in described and not result.verdict.has_several_jobs
        described.add(row.case.strategy)
        change, remark = _change(row, section, result) if based else (change_text(row.longer), "")
        if result.verdict.clusters and row.change and row.change.verdict == "no_difference":
            remark = ""  # Only the ranking of the cluster says what ties.
        low, high = row.interval or (0, 0)
        return Line(
            row,
            DASH if row.place is None else f"{'=' * row.shared}{row.place}",
            strategy_descriptions.of_case(row.case, result) if is_new else "",
            _tags(row, section),
            _parts(row, end),
            (100 * low / end, 100 * (min(high, end) - low) / end) if row.interval and low < end else None,
            max(row.step_ns or 0, high) > end,
            duration(row.step_ns, 4, unit),
            change,
            remark,
            shade_of(row.change),
            buckets.of_row(row, result) if row.case.plan and row.case.plan.groups else None,
            f"{change_text(row.case.row.versus.value)} against {result.baseline}" if row.case.row.versus else "",
        )

    def bound(section: Section) -> Bound | None:
        ranking = section.ranking
        if not ranking.bound_ns or ranking.bound_ns > end:
            return None
        is_comparable = ranking.baseline == result.verdict.shown_baseline(ranking)
        change = ranking.bound_change if is_comparable else None
        # A measured step has costs that the bound leaves out, so the verdict compares two predictions.
        base = None if change is None or change <= -1 or result.simulated else ranking.bound_ns / (1 + change)
        return Bound(
            100 * ranking.bound_ns / end,
            duration(ranking.bound_ns, 4, unit),
            change_text(change),
            duration(base, 4, unit) if base else "",
            section.rows[0].case.bounded_messages,
            any(beats_bound(row, ranking) for row in ranking.rows),
        )

    return RankingView(
        _against(based, result),
        [
            Group(words.scope(section.ranking.compressor), [line(row, section) for row in section.rows], bound(section))
            for section in sections
        ],
        bars.legend(timed),
        [_gain(row, len(sections) > 1) for row in timed if row.entry and row.entry.causes],
    )


def _against(based: Sequence[Section], result: Result) -> str:
    if not based:
        return "the fastest"
    if result.verdict.has_several_jobs and len(based) > 1:
        return "DDP's default with the same compressor"
    return headlines.baseline_name(result, based[-1].ranking)


def _change(row: Row, section: Section, result: Result) -> tuple[str, str]:
    if row.case.index == result.verdict.shown_baseline(section.ranking):
        return "baseline", ""
    if row.change is None:
        return DASH, ""
    remark = _REMARKS.get(row.change.verdict) or change_range(row.change.low, row.change.high)
    return change_text(row.change.value), remark


def _tags(row: Row, section: Section) -> list[str]:
    case = row.case
    tags = {
        {"failed": "failed", "skipped": "skipped", "partial": "stopped early"}.get(case.status, ""): True,
        case.needs_remark(case.row.needs) if case.row.needs else "": True,
        f"with {case.row.switches_text}": bool(case.row.switches_text),
        f"tuned {case.row.tuned_text}": bool(case.row.tuned),
        f"same plan as {row.same_plan_as}": bool(row.same_plan_as),
        "the plan of DDP's default": case.index == section.ranking.baseline and not case.is_default,
        "does not fit into memory": not case.fits,
        "not ranked": not case.is_ranked,
        "machine-bound, so not ranked": row.entry is None and "machine_bound" in case.flags,
        "unsure": bool(case.distrust) and metrics.is_timed(case),
    }
    return [tag for tag, applies in tags.items() if tag and applies]


def _parts(row: Row, end: float) -> list[tuple[str, float]]:
    found, left = [], 100.0
    for colour, time_ns in bars.parts(row) if row.step_ns else ():
        if (width := min(100 * time_ns / end, left)) > 0.01:
            found.append((colour if row.case.fits else "idle", width))
            left -= width
    return found


def _gain(row: Row, has_compressors: bool) -> tuple[str, str]:
    assert row.entry
    causes = [
        f"{duration(abs(cause.saved_ns))} {_CAUSES[cause.cause][cause.saved_ns < 0]}" for cause in row.entry.causes
    ]
    return row.full_name if has_compressors else row.name, ", ".join(causes)


def launches_note(result: Result) -> str:
    if not result.launches:
        return ""
    return (
        f"The rankings, bars, scores and curves pool {plural(len(result.launches), 'launch', 'launches')}, and their "
        "intervals are those between the launches. The timelines, the advice and the samples "
        "are those of the first launch." + "".join(f" {note}" for note in result.notes)
    )
