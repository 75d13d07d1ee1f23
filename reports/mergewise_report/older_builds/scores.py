# SPDX-License-Identifier: Apache-2.0
"""Derives the places and the scores of a result that stores no verdict, by the binary's rules."""

import math
from collections.abc import Callable, Sequence
from statistics import fmean

from mergewise_report.older_builds.changes import Judge
from mergewise_report.verdict import Ranking, Score, ScoredStrategy


def placed(count: int, ordering: Callable[[int, int], str]) -> tuple[str, list[tuple[int, bool, bool]]]:
    """Returns the outcome of sorted rows, and for each row its place, whether it leads, and whether only by noise.

    `ordering(later, earlier)` compares two rows. A row shares a place unless a row of that place beats it.
    """
    if not count:
        return "unranked", []
    places, first, leading = [(1, True, False)], 0, set()
    for index in range(1, count):
        against_fastest = ordering(index, 0)
        leads = all(ordering(index, earlier) != "slower" for earlier in range(index))
        is_like_first = (ordering(index, first) if first else against_fastest) in ("no_difference", "inconclusive")
        if not is_like_first or any(ordering(index, earlier) == "slower" for earlier in range(first + 1, index)):
            first = index
        places.append((first + 1, leads, leads and against_fastest == "inconclusive"))
        leading |= {against_fastest} if leads else set()
    doubts = [doubt for doubt in ("too_few_samples", "inconclusive") if doubt in leading]
    return doubts[0] if doubts else "tie" if leading else "winner" if count > 1 else "alone", places


def scores(rankings: Sequence[Ranking], compressor: str, judge: Judge) -> list[Score]:
    ratios = {
        index: judge.cases[ranking.cases[0]].workload.requested_comm_ratio
        for index, ranking in enumerate(rankings)
        if ranking.compressor == compressor
    }
    found = [
        _score({index: rankings[index] for index, given in ratios.items() if ratio in (None, given)}, ratio, judge)
        for ratio in (None, *sorted(set(filter(None, ratios.values()))))
        if len(ratios) > 1
    ]
    return [score for score in found if score]


def _score(rankings: dict[int, Ranking], ratio: float | None, judge: Judge) -> Score | None:
    cases = judge.cases
    usable = {
        index: {row.label: row for row in reversed(ranking.rows) if cases[row.case].fits}
        for index, ranking in rankings.items()
    }
    named = dict.fromkeys(
        cases[index].row.label for ranking in rankings.values() if ranking.rows for index in ranking.cases
    )
    labels = [label for label in named if any(label in rows for rows in usable.values())]
    covered = {
        index: cases[ranking.baseline]
        for index, ranking in rankings.items()
        if ranking.baseline is not None
        and cases[ranking.baseline].fits
        and len(usable[index]) == len(labels)
        and not (ratio and cases[ranking.baseline].row.missed_ratio)
    }
    if not covered:
        return None
    own = {label: [cases[usable[index][label].case] for index in covered] for label in labels}
    bases = list(covered.values())
    changes = {
        label: judge.mean_change(own[label], bases)
        for label in labels
        if any(case is not base for case, base in zip(own[label], bases, strict=True))
    }
    labels.sort(key=lambda label: changes[label].value if label in changes else 0)
    outcome, places = placed(
        len(labels), lambda later, earlier: judge.mean_change(own[labels[later]], own[labels[earlier]]).verdict
    )
    bounds = [rankings[index].bound_change for index in covered]
    return Score(
        bases[0].compressor,
        ratio,
        tuple(covered),
        tuple(index for index in rankings if index not in covered),
        tuple(label for label in named if label not in own),
        outcome,
        None if None in bounds else math.expm1(fmean(math.log(max(1 + (bound or 0), 1e-300)) for bound in bounds)),
        tuple(
            ScoredStrategy(
                label,
                tuple(case.index for case in own[label]),
                place,
                leads,
                max(usable[index][label].needs for index in covered),
                changes.get(label),
                noisy,
            )
            for label, (place, leads, noisy) in zip(labels, places, strict=True)
        ),
    )
