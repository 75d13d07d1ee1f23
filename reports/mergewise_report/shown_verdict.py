# SPDX-License-Identifier: Apache-2.0
"""Completes a verdict with what follows from its cases, so that a page shows the results of all builds alike."""

from collections.abc import Sequence
from dataclasses import replace

from mergewise_report.result_types import Case
from mergewise_report.verdict import RankedCase, Ranking, Verdict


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
    return replace(verdict, rankings=rankings, scores=scores, skipped_jobs=skipped)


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
