# SPDX-License-Identifier: Apache-2.0
"""Completes a verdict with what follows from its cases, so that a page shows the results of all builds alike."""

from collections.abc import Sequence
from dataclasses import replace

from mergewise_report.result_types import Case
from mergewise_report.verdict import ChangeRange, Headline, RankedCase, Ranking, Verdict


def as_shown(verdict: Verdict, cases: Sequence[Case]) -> Verdict:
    """Names the skipped jobs, and drops the bounds that a measurement has beaten, as today's binary does."""
    rankings = verdict.rankings
    if verdict.basis != "predicted":
        rankings = tuple(_without_beaten_bound(ranking, cases) for ranking in rankings)
    scores = tuple(
        replace(score, bound_change=None) if any(rankings[k].bound_change is None for k in score.rankings) else score
        for score in verdict.scores
    )
    reached = {ranking.job for ranking in rankings if not _misses_its_ratio(ranking, cases)}
    skipped = tuple(sorted({ranking.job for ranking in rankings} - reached))
    headlines = tuple(own if own.jobs_won is not None else _completed(own, verdict) for own in verdict.headlines)
    return replace(verdict, rankings=rankings, scores=scores, skipped_jobs=skipped, headlines=headlines)


def _completed(headline: Headline, verdict: Verdict) -> Headline:
    """An older result stores neither the jobs that its leader won, nor its range."""
    rankings = [ranking for ranking in verdict.rankings if ranking.compressor == headline.compressor]
    label = next((row.label for own in rankings for row in own.rows if row.case in headline.leaders[:1]), "")
    won = sum(own.outcome == "winner" and row.label == label for own in rankings for row in own.rows[:1])
    for score in verdict.scores:
        if (score.compressor, score.comm_ratio) == (headline.compressor, None):
            rankings = [verdict.rankings[index] for index in score.rankings]
    changes = {row.case: row.change for own in rankings for row in own.rows if row.label == label and row.change}
    if len(changes) < 2:
        return replace(headline, jobs_won=won)
    values = [change.value for change in changes.values()]
    losses = [(change.value, case) for case, change in changes.items() if change.verdict == "slower"]
    return replace(
        headline, jobs_won=won, range=ChangeRange(min(values), max(values), max(losses)[1] if losses else None)
    )


def _misses_its_ratio(ranking: Ranking, cases: Sequence[Case]) -> bool:
    own = [cases[index] for index in ranking.cases]
    return all(case.status == "skipped" and case.workload.requested_comm_ratio for case in own)


def beats_bound(row: RankedCase, ranking: Ranking) -> bool:
    is_shorter = ranking.bound_ns is not None and row.step_ns < ranking.bound_ns
    if row.change is None or ranking.bound_change is None:
        return is_shorter
    return is_shorter or row.change.value < ranking.bound_change


def _without_beaten_bound(ranking: Ranking, cases: Sequence[Case]) -> Ranking:
    is_beaten = any(beats_bound(row, ranking) and not cases[row.case].gathered_dtype for row in ranking.rows)
    return replace(ranking, bound_ns=None, bound_change=None) if is_beaten else ranking
