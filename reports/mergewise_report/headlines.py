# SPDX-License-Identifier: Apache-2.0
"""Words the headline of a result of one job. Backticks mark the ids of strategies.

The binary words the answer of several jobs.
"""

from dataclasses import dataclass

from mergewise_report import doubts
from mergewise_report.lists import listed
from mergewise_report.results import Case, Result
from mergewise_report.units import change_text, duration
from mergewise_report.verdict import Change, Headline, Needs, RankedCase, Ranking


@dataclass(frozen=True)
class Sentences:
    lead: str = ""
    for_ddp: str = ""
    details: str = ""


def _of(result: Result, headline: Headline) -> Sentences:
    if headline.is_left_open:
        return Sentences(_lead(result, headline))
    open_job = f"But {_open_job(result, headline)}." if headline.machine_bound else ""
    others = " ".join(filter(None, (open_job, _weights(result, headline), _for_ddp(result, headline))))
    return Sentences(_lead(result, headline), others, " ".join(_details(result, headline)))


def of_page(result: Result) -> Sentences:
    """Returns the page's one headline. It is empty if nothing was ranked, or if there are several jobs."""
    found = [headline for headline in result.verdict.headlines if headline.leaders]
    if result.verdict.has_several_jobs or not found:
        return Sentences()
    if contested := next((headline for headline in found if headline.outcome != "alone"), None):
        return _of(result, contested)
    # Each compressor has one strategy, so only the compressors differ.
    first, *others = (_lead(result, headline) for headline in [own for own in found if own.change] or found[:1])
    return Sentences(first, details=" ".join(others))


def _lead(result: Result, headline: Headline) -> str:
    scope = "without compression" * (len(result.verdict.headlines) > 1)
    if headline.compressor != "none":
        scope = f"with {headline.compressor}"
    text = ", ".join(filter(None, (scope, _standing(result, headline))))
    ranking, _ = _row(result, headline.leaders[0])
    # An earlier build has scored a single job beside a skipped one, against the same compressor.
    against = baseline_name(result, ranking, is_own=headline.by == "score")
    if headline.change and _baseline(result, ranking).fits and not headline.is_left_open:
        text += f": {change_text(headline.change.value)} step time against {against}" + _remark(result, headline.change)
    return text[0].upper() + text[1:] + "."


def _open_job(result: Result, headline: Headline) -> str:
    """Names the machine-bound cases that may be faster than the leader."""
    names = list(dict.fromkeys(_name(result.cases[index]) for index in headline.machine_bound))
    return f"it is unclear which strategy is fastest, since this machine was too slow for {listed(names, 4, ' and ')}"


def _details(result: Result, headline: Headline) -> list[str]:
    first = result.cases[headline.leaders[0]]
    ranking, row = _row(result, first.index)
    said = []
    if not first.fits:
        said.append(f"But {_name(first)} {doubts.needs(first)}.")
    if headline.change and headline.by != "score" and _baseline(result, ranking).fits:
        _, base = _row(result, _baseline(result, ranking).index)
        said.append(
            f"A step with {_name(first)} takes {duration(row.step_ns, 4)} instead of {duration(base.step_ns, 4)}."
        )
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
    needs = _row(result, first.index)[1].needs
    if needs == Needs.DDP:
        is_gain = headline.change is not None and headline.change.verdict == "faster"
        return f"DDP can follow the buckets of {_name(first)}." * (is_gain and first.is_plain)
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
    first, *others = [_name(result.cases[index]) for index in headline.leaders]
    ranking, row = _row(result, headline.leaders[0])
    is_fastest = "is predicted to be fastest" if result.simulated else "is fastest"
    if result.cases[row.case].fits and not all(result.cases[other.case].fits for other in ranking.rows):
        is_fastest += " of those that fit"
    if headline.is_left_open:
        return _open_job(result, headline)
    if headline.outcome == "alone":
        return f"{first} {'is predicted to take' if result.simulated else 'takes'} {duration(row.step_ns, 4)}"
    if headline.outcome == "too_few_samples":
        return f"{first} is ahead, on too few samples to call it fastest"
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
    ranking, row = _row(result, headline.leaders[0])
    compared = (result.verdict.shown_baseline(ranking), row.case)
    return any(result.cases[index].distrust for index in compared if index is not None)


def _row(result: Result, case: int) -> tuple[Ranking, RankedCase]:
    return next((ranking, row) for ranking in result.verdict.rankings for row in ranking.rows if row.case == case)


def _name(case: Case) -> str:
    return case.name if case.is_default else f"`{case.name}`"
