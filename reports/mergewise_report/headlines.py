# SPDX-License-Identifier: Apache-2.0
"""Puts the verdict's headlines into sentences. Backticks mark the ids of strategies."""

from dataclasses import dataclass, replace

from mergewise_report import doubts, jobs, metrics, strategy_descriptions
from mergewise_report.lists import listed
from mergewise_report.results import Case, Result
from mergewise_report.units import change_range, change_text, duration, plural
from mergewise_report.verdict import Change, Headline, Needs, RankedCase, Ranking


@dataclass(frozen=True)
class Sentences:
    lead: str = ""
    for_ddp: str = ""
    details: str = ""
    single_jobs: str = ""  # A mean can hide a loss, so this has the leader's changes in each job.
    compressed: tuple[str, ...] = ()  # The page's headline has a line for each other compressor.


def of(result: Result, headline: Headline) -> Sentences:
    if not headline.leaders:
        return Sentences()
    if headline.is_left_open:
        return Sentences(_lead(result, headline))
    others = " ".join(filter(None, (_weights(result, headline), _for_ddp(result, headline))))
    details = " ".join(_details(result, headline))
    return Sentences(_lead(result, headline), others, details, _single_jobs(result, headline))


def of_page(result: Result) -> Sentences:
    """Returns the page's one headline. It is empty if nothing was ranked."""
    found = [headline for headline in result.verdict.headlines if headline.leaders]
    if contested := next((headline for headline in found if headline.outcome != "alone"), None):
        rest = [own for own in found if own is not contested and own.outcome != "alone"]
        lines = tuple(f"{said.lead} {said.single_jobs}".rstrip() for said in (of(result, own) for own in rest))
        return replace(of(result, contested), compressed=lines if result.verdict.has_several_jobs else ())
    if result.verdict.has_several_jobs or not found:
        return Sentences()
    # Each compressor has one strategy, so only the compressors differ.
    first, *others = (_lead(result, headline) for headline in [own for own in found if own.change] or found[:1])
    return Sentences(first, details=" ".join(others))


def _lead(result: Result, headline: Headline) -> str:
    scope = []
    if headline.by == "score" and not headline.is_left_open:
        scope.append(f"over {plural(headline.jobs, 'job')}")
    elif headline.by == "job" and result.verdict.has_several_jobs and not headline.is_left_open:
        scope.append(f"on {metrics.title_of(replace(result.cases[headline.leaders[0]], compressor='none'), False)}")
    if headline.compressor != "none":
        scope.append(f"with {headline.compressor}")
    elif len(result.verdict.headlines) > 1:
        scope.append("without compression")
    text = ", ".join(filter(None, (" ".join(scope), _standing(result, headline))))
    ranking, _ = _row(result, headline.leaders[0])
    # An earlier build has scored a single job beside a skipped one, against the same compressor.
    against = baseline_name(result, ranking, is_own=headline.by == "score")
    if headline.change and _baseline(result, ranking).fits and not headline.is_left_open:
        text += f": {change_text(headline.change.value)} step time against {against}" + _remark(result, headline.change)
    return text[0].upper() + text[1:] + "."


def _single_jobs(result: Result, headline: Headline) -> str:
    open_jobs = _open_jobs(result, headline)
    return " ".join(filter(None, (_range(result, headline), open_jobs and f"But {open_jobs}.")))


def _range(result: Result, headline: Headline) -> str:
    if not (changes := headline.range):
        return ""
    name = _name(result.cases[headline.leaders[0]])
    text = f"In the single jobs, {name} is at {change_range(changes.least, changes.greatest)}"
    text += " against DDP's default" * (headline.by == "jobs_led")
    if changes.worst_loss is None:
        return text + "."
    return f"{text}, and it is slower on {_job_name(result, _row(result, changes.worst_loss)[0].job)}."


def _job_name(result: Result, number: int) -> str:
    job = next(job for job in jobs.jobs(result) if job.number == number)
    return ", ".join(filter(None, (job.name, job.detail)))


def _open_jobs(result: Result, headline: Headline) -> str:
    """Says where machine-bound cases may be faster than the leader, or nothing."""
    if not headline.machine_bound:
        return ""
    names = list(dict.fromkeys(_name(result.cases[index]) for index in headline.machine_bound))
    numbers = {own.job for own in result.verdict.rankings if not set(own.cases).isdisjoint(headline.machine_bound)}
    where = f" in {plural(len(numbers), 'job')}" * result.verdict.has_several_jobs
    slow = listed(names, 4, " and ")
    return f"it is unclear which strategy is fastest{where}, since this machine was too slow for {slow}"


def _details(result: Result, headline: Headline) -> list[str]:
    first = result.cases[headline.leaders[0]]
    ranking, row = _row(result, first.index)
    said = []
    if not first.fits:
        said.append(f"But {_name(first)} {doubts.needs(first)}.")
    interval = change_range(headline.change.low, headline.change.high) if headline.change else ""
    if headline.by == "score" and headline.change:
        said.append(
            "The changes are geometric means over the jobs."
            + f" The 95 % interval of {_name(first)} is {interval}." * bool(interval)
        )
    elif headline.change and _baseline(result, ranking).fits:
        _, base = _row(result, _baseline(result, ranking).index)
        said.append(
            f"A step with {_name(first)} takes {duration(row.step_ns, 4)} instead of {duration(base.step_ns, 4)}."
        )
    if (
        result.verdict.has_several_jobs
        and not first.is_default
        and (phrase := strategy_descriptions.phrase(first, result))
    ):
        said.append(f"{_name(first)}: {phrase}.")
    if _is_unsure(result, headline):
        said.append("Some of these times are unsure.")
    return said


def _weights(result: Result, headline: Headline) -> str:
    """Says what the fastest strategy is without mixed precision, if some strategies need that."""
    first = result.cases[headline.leaders[0]]
    ranking, _ = _row(result, first.index)
    if headline.compressor != "none" or not any(result.cases[row.case].row.half_weights for row in ranking.rows):
        return ""
    if not first.row.half_weights:
        return f"{_name(first)} sends only fp32, while 16-bit weights need mixed precision."
    text = "Its 16-bit weights need mixed precision."
    if headline.for_fp32 is None or not result.cases[headline.for_fp32].fits:
        return text
    fastest = _with_change(result, headline.for_fp32, headline.for_fp32_change)
    return f"{text} The fastest that sends only fp32 is {fastest}."


def _for_ddp(result: Result, headline: Headline) -> str:
    """Says what can clip, and what DDP can use. It says nothing of a leader that DDP can follow for no gain."""
    first = result.cases[headline.leaders[0]]
    rows = _rows_of_leader(result, headline)
    cases = [result.cases[row.case] for row in rows]
    needs = max(row.needs for row in rows)
    if needs == Needs.DDP:
        is_gain = headline.change is not None and headline.change.verdict == "faster"
        return f"DDP can follow the buckets of {_name(first)}." * (is_gain and all(case.is_plain for case in cases))
    text = f"DDP cannot follow {_name(first)}{', which also rules out clipping' * (needs == Needs.NO_CLIPPING)}."
    if first.runs_with_defer_updates:
        text = f"DDP follows {_name(first)} only with `defer_updates`."
    clips, for_ddp = headline.for_clipping, headline.for_ddp
    if clips is not None and clips != for_ddp and result.cases[clips].fits:
        text += f" The fastest that can clip is {_with_change(result, clips, headline.for_clipping_change)}."
    if for_ddp is None or not result.cases[for_ddp].fits:
        return text
    if result.cases[for_ddp].is_default and headline.for_ddp_change is None:
        ranking = next(ranking for ranking in result.verdict.rankings if for_ddp in ranking.cases)
        if sum(row.needs == Needs.DDP for row in ranking.rows) == 1:
            return f"{text} No other buckets for DDP were compared with its default."
        return f"{text} None of the compared buckets measurably beats DDP's default."
    return f"{text} The fastest that DDP can follow is {_with_change(result, for_ddp, headline.for_ddp_change)}."


def _with_change(result: Result, case: int, change: Change | None) -> str:
    return _name(result.cases[case]) + (f", at {change_text(change.value)}{_remark(result, change)}" if change else "")


def baseline_name(result: Result, ranking: Ranking, is_own: bool = False) -> str:
    """Names the baseline of the changes that are shown for a ranking that has one."""
    compressor = ranking.compressor if is_own else _baseline(result, ranking).compressor
    if compressor == "none":
        return "DDP's default" + " without compression" * (ranking.compressor != "none")
    return f"DDP's default with {compressor}"


def _baseline(result: Result, ranking: Ranking) -> Case:
    index = result.verdict.shown_baseline(ranking)
    return result.cases[ranking.cases[0] if index is None else index]


def _standing(result: Result, headline: Headline) -> str:
    first, *others = names = [_name(result.cases[index]) for index in headline.leaders]
    ranking, row = _row(result, headline.leaders[0])
    is_fastest = "is predicted to be fastest" if result.simulated else "is fastest"
    if result.cases[row.case].fits and not all(result.cases[other.case].fits for other in ranking.rows):
        is_fastest += " of those that fit"
    if headline.is_left_open:
        return _open_jobs(result, headline)
    if headline.outcome == "alone":
        return f"{first} {'is predicted to take' if result.simulated else 'takes'} {duration(row.step_ns, 4)}"
    if headline.outcome == "too_few_samples":
        return (
            "there are too few samples to name the fastest strategy"
            if headline.by == "jobs_led"
            else f"{first} is ahead, on too few samples to call it fastest"
        )
    if headline.by == "jobs_led":
        leads = "leads" if headline.jobs_won == headline.jobs_led else "leads or ties"
        return (
            f"{listed(names, 4, ' and ')} {'each lead or tie' if others else leads} in {headline.jobs_led} of "
            f"{plural(headline.jobs, 'job')}{', but the times are noisy' * (headline.outcome == 'inconclusive')}"
        )
    if headline.outcome == "inconclusive":
        return f"the times are too noisy to rank {first} against {listed(others, 3, ' and ')}"
    if not others:
        return f"{first} {is_fastest}"
    if row.case == ranking.baseline:
        return f"no strategy is {'predicted to be 1 %' if result.simulated else 'measurably'} faster than {first}"
    ties = "is predicted to tie" if result.simulated else "ties"
    return f"{first} {ties} for first place with {listed(others, 3, ' and ')}"


def _remark(result: Result, change: Change) -> str:
    if change.verdict == "no_difference":
        return " (a tie)" if result.simulated else " (not measurable)"
    return " (undecided)" * (change.verdict in ("inconclusive", "too_few_samples"))


def _is_unsure(result: Result, headline: Headline) -> bool:
    baselines = [
        result.verdict.shown_baseline(ranking)
        for ranking in result.verdict.rankings
        if ranking.compressor == headline.compressor
    ]
    return any(
        result.cases[index].distrust
        for index in (*baselines, *(row.case for row in _rows_of_leader(result, headline)))
        if index is not None
    )


def _rows_of_leader(result: Result, headline: Headline) -> list[RankedCase]:
    """A strategy can make plans of different kinds in different jobs."""
    label = _row(result, headline.leaders[0])[1].label
    return [
        row
        for ranking in result.verdict.rankings
        if ranking.compressor == headline.compressor
        for row in ranking.rows
        if row.label == label
    ]


def _row(result: Result, case: int) -> tuple[Ranking, RankedCase]:
    return next((ranking, row) for ranking in result.verdict.rankings for row in ranking.rows if row.case == case)


def _name(case: Case) -> str:
    return case.name if case.is_default else f"`{case.name}`"
