# SPDX-License-Identifier: Apache-2.0
"""Defines how a case is judged whose runs each fitted their own job to a `comm_ratio`.

The fit changes the batch, the layer times or the waits until the ratio is right, so the steps follow the noise of each
calibration. Such a case is judged twice instead. Its strategy is judged by its step against a reference of the same
run. Its link is judged by what no fit changes: the calibrated all-reduce, and the collectives without their waits.
What cancels out of both is left to step_parts.py.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from statistics import median

from mergewise_track.details import Details, by_key
from mergewise_track.excluded_runs import FAR_SLOWER
from mergewise_track.verdicts import Row

LINK_PREFIX, RELATIVE_PREFIX = "calibrated all-reduce of ", "step against "
# A prediction follows the plan, so unlike DDP's step it cannot show that a strategy makes a worse one.
PREDICTION = "its prediction"
# A calibration times each size only a few times.
MIN_THRESHOLD = 0.1


def threshold_for(step_threshold: float) -> float:
    return max(step_threshold, MIN_THRESHOLD)


def by_preference(references: Iterable[str]) -> list[str]:
    return sorted(set(references), key=lambda name: (name == PREDICTION, name))


def with_worse_plan(step: Row, usual: Sequence[Details], newest: Details, threshold: float) -> Row:
    """Fails a loss against DDP at once if the strategy has a new plan for which that loss is predicted too.

    A history otherwise waits for more nights, because machines have slow ones. But those change no plan.
    """

    def stands_out(value: float, earlier: Sequence[float]) -> bool:
        return value > max((1 + threshold) * median(earlier), *earlier)

    if any(run.plans.keys() & newest.plans.keys() for run in usual):
        return step
    steps, predicted = by_key(run.relative for run in usual), by_key(run.predicted for run in usual)
    for name in newest.relative.keys() & newest.predicted.keys() & steps.keys() & predicted.keys():
        base, new = median(steps[name]), newest.relative[name]
        if stands_out(new, steps[name]) and stands_out(newest.predicted[name], predicted[name]):
            advice = "its new plan is predicted to be slower: fix it, or accept it by moving the baseline"
            own = Row(RELATIVE_PREFIX + name, "slower", advice, True, "", base, new, new / base, threshold=threshold)
            return replace(step, relative=own).judged_as(own)
    return step


def _looks_changed(link: Row) -> bool:
    return link.verdict == "faster" or link.looks_slower(math.log1p(link.threshold or 0))


def judged(step: Row, relative: Row | None, link: Row | None, collectives: Row | None, has_one_batch: bool) -> Row:
    """Returns the step's row with the verdict of its relative step or of its link.

    It keeps its own verdict if nothing failed, and the link is unknown or does not explain a far slower step.
    """
    step, network = replace(step, relative=relative, link=link), link or collectives
    if not (decisive := next((row for row in (link, relative) if row and row.fails), None)):
        if not network or (has_one_batch and step.apparent_slowdown - max(network.slowdown, 0) >= FAR_SLOWER):
            return step
        decisive = link if not relative or (link and relative.verdict == "same" and _looks_changed(link)) else relative
    return step.judged_as(decisive) if decisive else step
