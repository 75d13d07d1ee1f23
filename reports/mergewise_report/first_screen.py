# SPDX-License-Identifier: Apache-2.0
"""Lays out what a page of several jobs begins with, below the verdict's answer: one chart, and what to set."""

from collections.abc import Sequence
from dataclasses import dataclass

from mergewise_report import jobs
from mergewise_report.figures import canvas, job_panels
from mergewise_report.ranking_chart import RankingChart
from mergewise_report.results import Result
from mergewise_report.rows import typed
from mergewise_report.scaling_view import Grid
from mergewise_report.units import DASH, change_range, change_text, duration
from mergewise_report.verdict import JobSetting

_TALLEST_ABOVE_THE_SETTINGS = 400  # in pixels. A taller chart would push them off the first screen.


@dataclass(frozen=True)
class SettingRow:
    job: str
    step: str
    code: str  # It is "" unless a change is advised.
    remark: str
    change: str


@dataclass(frozen=True)
class FirstScreen:
    curves: Grid | None  # They take the place of the bars.
    bars: canvas.Drawing
    legend: list[tuple[str, str]]
    reading: str
    settings: list[SettingRow]
    has_settings_first: bool
    has_ratios: bool


def first_screen(
    result: Result, found: Sequence[jobs.Job], chart: RankingChart, curves: Grid | None, ident: str
) -> FirstScreen:
    of_case = {case.index: job for job in found for case in job.cases}
    settings = [_row(own, of_case[own.baseline], result) for own in result.verdict.answer.settings]
    is_tall = len(curves.rows) > 1 if curves else job_panels.height(chart, canvas.WIDE) > _TALLEST_ABOVE_THE_SETTINGS
    return FirstScreen(
        curves=curves,
        bars=canvas.Drawing(job_panels, chart, f"{ident}-ranking", canvas.WIDE),
        legend=job_panels.legend(chart),
        reading=job_panels.reading(chart),
        settings=settings,
        has_settings_first=bool(settings) and is_tall,
        has_ratios=any(job.cases[0].workload.requested_comm_ratio for job in found),
    )


def _row(setting: JobSetting, job: jobs.Job, result: Result) -> SettingRow:
    step = duration(next(row.step_ns for row in job.timed if row.case.index == setting.baseline), 4)
    if setting.best is None or setting.change is None or not setting.bucket_cap_mb:
        has_advice = result.simulated and result.advice and result.advice.settings
        remedy = "see the advice below" if has_advice else "add the strategy tuned"
        return SettingRow(job.title, step, "", f"no other size was ranked: {remedy}", DASH)
    size, *others = map(typed, setting.bucket_cap_mb)
    interval = change_range(setting.change.low, setting.change.high)
    change = change_text(setting.change.value) + f" ({interval})" * bool(interval)
    if setting.advised:
        remark = f"other launches chose {', '.join(others)}" * bool(others)
        return SettingRow(job.title, step, f"bucket_cap_mb={size}", remark, change)
    is_unsure = setting.change.verdict == "faster"
    lacks = "gains less than 1 %" if result.simulated else "has no proven gain"
    why = "these times are not trusted" if is_unsure else f"the best other size, {size}, {lacks}"
    return SettingRow(job.title, step, "", f"keep the default: {why}", change)
