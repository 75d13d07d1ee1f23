# SPDX-License-Identifier: Apache-2.0
"""Tells slower compute from a smaller batch, which takes longer for each sample on the same GPU.

A batch that follows a faster link makes the passes shorter. One that follows a slower GPU leaves them as long as they
were, because the fit aims at that length.
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from statistics import median, median_low

from mergewise_track.details import Details
from mergewise_track.fitted_jobs import has_grown
from mergewise_track.verdicts import Row

_SAME_LENGTH = math.log(1.05)  # Two fits to one link give passes within this of each other.
_LEAST_SHARE = 0.25  # At least this share of a pass is taken to grow with the batch.


def _batch(side: Sequence[Details]) -> int:
    return median_low(run.ratio_batch for run in side)


def _may_follow_from_batch(old: Sequence[Details], new: Sequence[Details]) -> bool:
    shrinkage = _batch(old) / _batch(new)
    if new[-1].scaled:
        return shrinkage != 1
    if shrinkage <= 1:
        return False
    before, after = (median(run.passes_ns for run in side) for side in (old, new))
    # On a slowed link, the batch is the first power of two that reaches a length, so noise can halve it only once.
    if shrinkage >= 4 and 2 * after >= before and all(run.waits for run in (*old, *new)):
        return False
    return math.log(before / after) > min(_SAME_LENGTH, _LEAST_SHARE * math.log(shrinkage))


def is_within_threshold(row: Row, old: Sequence[Details], new: Sequence[Details]) -> bool:
    """Whether a step that is divided by its passes is within its threshold, after allowing for shorter passes."""
    before, after = (median(run.passes_ns for run in side) for side in (old, new))
    if not (row.base and row.new and after):
        return False
    with_same_other_costs = row.base + max(row.base - 1, 0) * max(before / after - 1, 0)
    return row.new < (1 + (row.threshold or 0)) * with_same_other_costs


def checked(row: Row, old: Sequence[Details], new: Sequence[Details]) -> Row | None:
    """Returns the verdict on the compute, or None if the base side was as slow whenever it had the new batch."""
    old, new = ([run for run in side if run.ratio_batch and run.passes_ns] for side in (old, new))
    if not (has_grown(row) and old and new and _may_follow_from_batch(old, new)):
        return row
    batch = _batch(new)
    before, after = (
        [run.sample_ns for run in side if run.ratio_batch == batch and run.sample_ns] for side in (old, new)
    )
    if before and after:
        return row if median(after) > (1 + (row.threshold or 0)) * median(before) else None
    advice = (
        f"its batch went from {_batch(old)} to {batch}, which alone may explain that: repeat a result of the "
        "base side with `mergewise run result.json`, or accept the new batch as the baseline"
    )
    return replace(row, verdict="unclear", fails=False, confounded=True, advice=advice, more_launches=None)
