# SPDX-License-Identifier: Apache-2.0
"""Defines how a case is judged whose runs each fitted their own job to a `comm_ratio`.

The fit changes the batch, the layer times or the waits until the ratio is right, so the steps follow the noise of each
calibration. The calibrated all-reduce, which no fit changes, is judged in their place.
"""

from dataclasses import replace

from mergewise_track.cases import value_text
from mergewise_track.excluded_runs import FAR_SLOWER
from mergewise_track.verdicts import Row

PREFIX = "calibrated all-reduce of "
# A calibration times each size only a few times.
MIN_THRESHOLD = 0.1


def threshold_for(step_threshold: float) -> float:
    return max(step_threshold, MIN_THRESHOLD)


def judged_by_link(step: Row, link: Row, has_one_batch: bool) -> Row:
    """Returns the step's row with the link's verdict. Its values stay those of the steps."""
    if has_one_batch and not link.fails and step.apparent_slowdown - max(link.slowdown, 0) >= FAR_SLOWER:
        return replace(step, link=link)  # The link does not explain such a step.
    said = ("each run fitted its own job, so the verdict is that of its calibrated all-reduce, "
            f"{value_text(link.base, 'ns')} -> {value_text(link.new, 'ns')}")
    return replace(step, verdict=link.verdict, fails=link.fails, advice="; ".join(filter(None, [said, link.advice])),
                   ratio=step.new / step.base if step.base and step.new else None, low=None, high=None,
                   threshold=link.threshold, more_launches=link.more_launches, began=link.began, due=link.due,
                   low_power=link.low_power, why_not_comparable="", link=link)
