# SPDX-License-Identifier: Apache-2.0
"""Lays out the stored advice: the timelines that go with it, and its maps over networks and ranks."""

from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass

from mergewise_report import fields, maps, metrics, untimed
from mergewise_report.advice import Candidate, SettingAdvice
from mergewise_report.figures import timeline
from mergewise_report.figures.advised_step import Step
from mergewise_report.jobs import Job
from mergewise_report.results import Case, Result
from mergewise_report.rows import slowdown_remark
from mergewise_report.units import change_text, percent

# Maps an outcome to its word in a map, its kind of square, and its entry in the legend.
_OUTCOMES = {
    "keep": ("keep", "same", "keep what you have"),
    "buckets": ("buckets", "gain", "change the buckets"),
    "defer": ("defer", "gain", "call defer_updates, which is experimental"),
    "compress": ("", "far", "compress, which is lossy"),
    "shard": ("FSDP", "gain", "shard with FSDP"),
    "ddp": ("DDP", "gain", "leave FSDP, or change the checkpointing"),
    "too_large": ("too large", "same unfit", ""),
    "undecided": ("undecided", "same", ""),
    "unknown": ("no advice", "same", ""),
}
_MAX_STRATEGY_STEPS = 16


@dataclass(frozen=True)
class AdviceMap:
    ident: str
    title: str
    map: maps.Map
    legend: list[tuple[str, str]]
    assumptions: list[str]


def by_setting(result: Result) -> dict[Hashable, list[SettingAdvice]]:
    """Returns the advice by metrics.job_of() of its cases. Times that say nothing about speed have none."""
    found: dict[Hashable, list[SettingAdvice]] = {}
    for setting in result.advice.settings if result.advice else ():
        if timed := [result.cases[index] for index in setting.cases if not untimed.is_untimed(result.cases[index])]:
            found.setdefault(metrics.job_of(timed[0]), []).append(setting)
    return found


def steps(result: Result, advice: SettingAdvice | None, setting: Job | None) -> list[Step]:
    """Returns the user's step and the advised one. Without advice, they are the default's and the shortest."""
    found = []
    if advice and advice.advised:
        if advice.baseline and advice.baseline is not advice.advised:
            found.append(_of_candidate(result, advice.baseline, ""))
        found.append(_of_candidate(result, advice.advised, "" if advice.outcome == "keep" else "advised: "))
    elif setting:
        shortest = setting.plain.timed[0].case if setting.plain.timed else None
        default = setting.default.case if setting.default else None
        cases = {case.index: case for case in (default, shortest) if case and (case.fits or case is default)}
        found = [_of_case(case, case.full_name) for case in cases.values()]
    return [step for step in found if step.end_ns > 0]


def strategy_steps(job: Job | None, renamed: Callable[[str, Case], str] = lambda name, _: name) -> list[Step]:
    """Returns a measured step of each case, in the ranking's order. Of many, it keeps the default and the fastest."""
    if job is None or job.plain.simulated:
        return []
    rows = [
        (not row.case.is_default, bool(row.same_plan_as), place, row)
        for section in job.sections
        for place, row in enumerate(section.timed)
        if any(span.end_ns > 0 for span in row.case.spans)
    ]
    kept = {entry[-1].case.index for entry in sorted(rows, key=lambda entry: entry[:-1])[:_MAX_STRATEGY_STEPS]}
    return [
        Step(renamed(row.full_name, row.case), _hidden(row.case), row.case.spans)
        for *_, row in rows
        if row.case.index in kept
    ]


def _hidden(case: Case) -> str:
    hidden = case.row.hidden
    slowdown = slowdown_remark(hidden, case.row)
    return "" if hidden is None else f"hides {100 * hidden:.0f} %{case.row.hidden_mark}{slowdown}"


def _of_candidate(result: Result, candidate: Candidate, prefix: str) -> Step:
    name = prefix + candidate.label
    if candidate.case is not None and (step := _of_case(result.cases[candidate.case], name)).spans:
        return step
    return Step(name, _predicted(candidate.fits), candidate.predicted_spans, candidate.sharded)


def _of_case(case: Case, name: str) -> Step:
    if spans := timeline.spans_of(case):
        hidden = case.row.hidden
        remark = "measured" + ", unsure" * bool(case.distrust)
        if hidden is not None:
            remark += f"; communication {percent(hidden)}{case.row.hidden_mark} hidden"
            remark += slowdown_remark(hidden, case.row)
        return Step(name, remark, spans)
    return Step(name, _predicted(case.fits), case.predicted_spans)


def _predicted(fits: bool) -> str:
    return "predicted" if fits else "predicted, but it does not fit into memory"


def advice_maps(
    found: Sequence[fields.Field],
    advice: Mapping[Hashable, list[SettingAdvice]],
    links: Mapping[Hashable, str],
    ident: str,
) -> list[AdviceMap]:
    """Returns a map for each field with advice. `links` has the id of each setting that is on the page."""
    advised = [field for field in found if any(key in advice for key in field.settings.values())]
    return [_map(field, advice, links, f"{ident}m{index}") for index, field in enumerate(advised, 1)]


def _map(
    field: fields.Field, advice: Mapping[Hashable, list[SettingAdvice]], links: Mapping[Hashable, str], ident: str
) -> AdviceMap:
    def square(network: fields.Network, ranks: int) -> maps.Square | None:
        key = field.settings.get((network, ranks))
        return _square(advice[key][0], links.get(key, "")) if key in advice else None

    own = [advice[key][0] for key in field.settings.values() if key in advice]
    outcomes = {setting.outcome for setting in own}
    legend = [
        ("page" if kind == "same" else f"{kind}2", text)
        for outcome, (_, kind, text) in _OUTCOMES.items()
        if text and outcome in outcomes
    ]
    assumptions = [text for text in dict.fromkeys(setting.assumptions for setting in own) if text]
    return AdviceMap(ident, field.full_title, maps.make(field, square), legend, assumptions)


def _square(advice: SettingAdvice, link: str) -> maps.Square:
    word, kind, _ = _OUTCOMES.get(advice.outcome, (advice.outcome.replace("_", " "), "below", ""))
    advised, change = advice.advised, ""
    if advice.outcome == "shard" and advised and advised.compressor != "none":
        word = f"FSDP, {advised.compressor}"
    if kind in ("gain", "far"):
        kind, change = f"{kind}{maps.shade_of(advice.saving)}", change_text(-advice.saving)
    word = word or (advised.compressor if advised else advice.outcome)
    said = (advice.title, advice.headline, advice.doubt, advice.action, advice.code)
    signs = ("unfit",) if advice.outcome == "too_large" else ()
    return maps.Square(word, change, kind, "\n".join(filter(None, said)), link, signs)
