# SPDX-License-Identifier: Apache-2.0
"""Decides how many pairs of runs `mergewise ab` measures, with a group sequential test.

There are up to three analyses, after 5, 7 and 12 pairs. They share a false alarm rate of 5 %.
"""

import math
from collections.abc import Callable

from mergewise_track import collectives
from mergewise_track.verdicts import Comparison, Row

FIRST, SECOND, CONFIRMED = 5, 7, 12  # The number of pairs of runs at each analysis.
_ALPHAS = {FIRST: 0.01, SECOND: 0.01, CONFIRMED: 0.03}


def is_suspect(row: Row) -> bool:
    """Whether a case is slower, or is unclear with a slowdown of half its threshold or 5 %, or its collectives are."""
    halfway = math.log1p(row.threshold or math.inf) / 2
    return (
        row.verdict == "slower"
        or (row.verdict == "unclear" and row.slowdown >= min(halfway, 0.05))
        or collectives.is_suspect(row)
    )


def decide(look: Callable[[int, float], list[Row]]) -> list[Row]:
    """Returns the final verdicts. `look(pairs, alpha)` must measure up to that many pairs, and compare all of them."""
    rows = look(FIRST, _ALPHAS[FIRST])
    if any(row.verdict in ("slower", "unclear") or collectives.is_suspect(row) for row in rows):
        rows = look(SECOND, _ALPHAS[SECOND])
    # On a noisy machine, more runs are better than no answer.
    unsettled = any(row.verdict == "unclear" for row in rows) and Comparison("", "", rows, 0).exit_code == 3
    return look(CONFIRMED, _ALPHAS[CONFIRMED]) if unsettled or any(map(is_suspect, rows)) else rows
