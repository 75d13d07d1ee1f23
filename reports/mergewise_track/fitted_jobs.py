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
_SAME_STEP = math.log(1.05)


def threshold_for(step_threshold: float) -> float:
    return max(step_threshold, MIN_THRESHOLD)


def by_preference(references: Iterable[str]) -> list[str]:
    return sorted(set(references), key=lambda name: (name == PREDICTION, name))


def _has_faster_link(step: Row) -> bool:
    return bool(step.link and step.link.apparent_slowdown <= -math.log1p(step.link.threshold or MIN_THRESHOLD))


def follows_faster_link(step: Row) -> bool:
    """Whether the case was fitted to a faster link, and its step is no longer for it.

    Latencies and other fixed costs weigh more in the shorter job, so its quotients can grow although nothing got worse.
    """
    return _has_faster_link(step) and step.apparent_slowdown < _SAME_STEP


def has_grown(row: Row) -> bool:
    return row.fails or row.looks_slower(math.log1p(row.threshold or 0))


def with_worse_plan(step: Row, usual: Sequence[Details], newest: Details, threshold: float) -> Row:
    """Fails a loss against DDP at once if the strategy has a new plan for which that loss is predicted too.

    A history otherwise waits for more nights, because machines have slow ones. But those change no plan.
    """

    def stands_out(value: float, earlier: Sequence[float]) -> bool:
        return value > max((1 + threshold) * median(earlier), *earlier)

    if step.confounded or follows_faster_link(step):
        return step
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


def _on_faster_link(step: Row, is_slowed: bool) -> Row | None:
    """Returns the row of a case whose relative step grew, if the fit to a faster link may explain that."""
    relative, link = step.relative, step.link
    if not (relative and link and has_grown(relative)):
        return None
    if follows_faster_link(step):
        advice = f"its {relative.name} grew, which a job that is fitted to a faster link may explain"
        withdrawn = replace(relative, verdict="not comparable", fails=False, advice=advice, began=None)
        return replace(step, relative=withdrawn).judged_as(link).with_remark(advice)
    if not (is_slowed and _has_faster_link(step)):
        return None
    # Waits replace the time that the link gained. Small messages cannot share them, so the step can even get longer.
    advice = (
        "its link got faster and is slowed by longer waits, which alone may explain that: compare the strategies "
        "on one network, or accept the new link as the baseline"
    )
    doubted = replace(relative, verdict="unclear", fails=False, confounded=True, advice=advice, more_launches=None)
    return replace(step, relative=doubted).judged_as(doubted)


def judged(step: Row, relative: Row | None, link: Row | None, collectives: Row | None, runs: Sequence[Details]) -> Row:
    """Returns the step's row with the verdict of its relative step or of its link.

    It keeps its own verdict if nothing failed, and the link is unknown or does not explain a far slower step. `runs`
    are those of both sides, and end with a new one.
    """
    has_one_batch = len({run.ratio_batch for run in runs}) == 1
    step, network = replace(step, relative=relative, link=link), link or collectives
    if explained := _on_faster_link(step, is_slowed=bool(runs[-1].waits)):
        return explained
    if not (decisive := next((row for row in (link, relative) if row and row.fails), None)):
        if not network or (has_one_batch and step.apparent_slowdown - max(network.slowdown, 0) >= FAR_SLOWER):
            return step
        decisive = link if not relative or (link and relative.verdict == "same" and _looks_changed(link)) else relative
    return step.judged_as(decisive) if decisive else step
