# SPDX-License-Identifier: Apache-2.0
"""Derives the headlines of a result that stores no verdict, by the binary's rules."""

from collections import Counter
from collections.abc import Callable, Sequence

from mergewise_report import metrics
from mergewise_report.older_builds.changes import Judge
from mergewise_report.verdict import Change, Headline, Needs, RankedCase, Ranking, Score, ScoredStrategy

_DECIDED = ("winner", "tie", "inconclusive")
_RunnerUp = tuple[int | None, Change | None]
_Accepts = Callable[[Needs, int], bool]  # It takes what a strategy needs, and one of its cases.


def headline(rankings: Sequence[Ranking], scores: Sequence[Score], compressor: str, judge: Judge) -> Headline:
    if score := next((score for score in scores if (score.compressor, score.comm_ratio) == (compressor, None)), None):
        return _of_score(score, judge)
    own = [ranking for ranking in rankings if ranking.compressor == compressor and ranking.rows]
    return _of_job(own[0], any(ranking.job for ranking in rankings), judge) if len(own) == 1 else _of_jobs_led(own)


def _is_gain(change: Change | None) -> bool:
    return change is not None and change.verdict == "faster"


def _runners_up(
    fastest_of: Callable[[_Accepts], _RunnerUp], judge: Judge
) -> tuple[int | None, Change | None, int | None, Change | None, int | None, Change | None]:
    return (
        *fastest_of(lambda needs, _: needs <= Needs.DDP),
        *fastest_of(lambda needs, _: needs <= Needs.OTHER_RUNTIME),
        *fastest_of(lambda _, case: not judge.cases[case].row.half_weights),
    )


def _of_job(ranking: Ranking, is_one_of_several: bool, judge: Judge) -> Headline:
    def shown(row: RankedCase) -> Change | None:
        return row.change if is_one_of_several else ranking.change_in_job(row)

    def fastest_of(accepts: _Accepts) -> _RunnerUp:
        if accepts(named.needs, named.case):
            return None, None
        usable = [(row, judge.cases[row.case]) for row in ranking.rows if accepts(row.needs, row.case)]
        tied = [
            row
            for row, case in usable
            if case.fits == usable[0][1].fits and judge.change(case, usable[0][1]).verdict != "slower"
        ]
        found = _row_to_name(ranking, tied, judge) if tied else None
        return (found.case, shown(found)) if found else (None, None)

    leaders = [row for row in ranking.rows if row.leads]
    named = _row_to_name(ranking, leaders, judge)
    return Headline(
        ranking.compressor,
        ranking.outcome,
        "job",
        1,
        0,
        (named.case, *(row.case for row in leaders if row is not named)),
        shown(named),
        *_runners_up(fastest_of, judge),
    )


def _row_to_name(ranking: Ranking, tied: Sequence[RankedCase], judge: Judge) -> RankedCase:
    """The advice prefers the same names. Nobody should leave DDP's default for a gain that is not measurable."""
    is_decided = ranking.outcome in _DECIDED

    def interest(row: RankedCase) -> tuple[bool, bool, bool, bool, float]:
        return (
            _is_gain(row.change),
            row.case == ranking.baseline,
            _name_of_plan(ranking, row, judge) == row.case,
            judge.cases[row.case].strategy == "robust",
            -row.step_ns,
        )

    return max(tied, key=interest) if is_decided else min(tied, key=lambda row: row.step_ns)


def _name_of_plan(ranking: Ranking, row: RankedCase, judge: Judge) -> int:
    twins = [judge.cases[other.case] for other in ranking.rows if other.plan == row.plan]
    named = twins[(len(twins) - 1) // 2]
    if judge.basis == "measured":  # A preferred name must not bring a less trusted measurement.
        twins = [
            case for case in twins if metrics.has_interval(case.summary) and len(case.distrust) <= len(named.distrust)
        ]
    preferred = [case for case in twins if case.is_default] or [case for case in twins if case.strategy == "robust"]
    return (preferred[0] if preferred else named).index


def _of_score(score: Score, judge: Judge) -> Headline:
    def to_name(rows: Sequence[ScoredStrategy]) -> ScoredStrategy:
        if score.outcome not in _DECIDED:
            return rows[0]
        fallback = next((row for row in rows if row.change is None), rows[0])
        return next((row for row in rows if _is_gain(row.change)), fallback)

    def fastest_of(accepts: _Accepts) -> _RunnerUp:
        if accepts(named.needs, named.cases[0]):
            return None, None
        usable = [row for row in score.rows if accepts(row.needs, row.cases[0])]
        return (to_name(usable).cases[0], to_name(usable).change) if usable else (None, None)

    leaders = [row for row in score.rows if row.leads]
    named = to_name(leaders)
    return Headline(
        score.compressor,
        score.outcome,
        "score",
        len(score.rankings),
        0,
        (named.cases[0], *(row.cases[0] for row in leaders if row is not named)),
        named.change,
        *_runners_up(fastest_of, judge),
    )


def _of_jobs_led(rankings: Sequence[Ranking]) -> Headline:
    decided = [ranking for ranking in rankings if ranking.outcome in _DECIDED]
    leading = [row for ranking in decided for row in ranking.rows if row.leads]
    counts = Counter(row.label for row in leading)
    most = max(counts.values(), default=0)
    leaders = tuple(
        next(row.case for row in leading if row.label == label) for label, count in counts.items() if count == most
    )
    if not leaders:
        outcome = "alone" if all(ranking.outcome == "alone" for ranking in rankings) else "too_few_samples"
    elif len(leaders) == 1:
        outcome = "winner"
    else:
        outcome = "inconclusive" if any(ranking.outcome == "inconclusive" for ranking in decided) else "tie"
    return Headline(
        rankings[0].compressor,
        outcome,
        "jobs_led",
        len(rankings),
        most,
        leaders or (rankings[0].rows[0].case,),
        None,
        None,
        None,
    )
