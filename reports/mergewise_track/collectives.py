# SPDX-License-Identifier: Apache-2.0
"""Defines how a case's collectives are judged by their own durations, and adds that verdict to the step's.

A step that is nearly all compute hides a slower network.
"""

import math
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace

from mergewise_track.details import Details
from mergewise_track.verdicts import ORDER, Row

Figure = Callable[[Details], dict[str, float]]

PREFIX = "collectives of "
# A run times them in a few iterations only, and they follow the placement of the ranks more than a step does.
MIN_THRESHOLD = 0.2
# They are tested apart from the steps, whose verdicts thus do not depend on them, at this share of the steps' level.
ALPHA_SHARE = 0.1


def threshold_for(step_threshold: float) -> float:
    return max(step_threshold, MIN_THRESHOLD)


def as_timed(run: Details) -> dict[str, float]:
    return run.collectives


def without_waits(run: Details) -> dict[str, float]:
    """The waits of a slowed link would dilute a change of the network. Earlier builds did not record them."""
    return run.unslowed if run.waits else run.collectives


def of_method(figure: Figure, earliest: int, latest: int) -> Figure:
    """Returns the figure only for the runs whose `timeline` lies within these two."""
    return lambda run: figure(run) if earliest <= run.timeline <= latest else {}


def is_valid(own: Row, old: Sequence[Details], new: Sequence[Details]) -> bool:
    """Whether a verdict holds, although the sides may have timed their collectives by different methods.

    A collective counts with its shortest time. A later method records more steps, which can only shorten that, so a
    loss in spite of it is real.
    """
    before, after = ({run.timeline for run in side} for side in (old, new))
    return len(before | after) == 1 or (own.fails and max(before) <= min(after))


def durations(runs: Sequence[Details], plan: str, figure: Figure) -> list[float]:
    return [time for run in runs if (time := figure(run).get(plan))]


def shared_durations(old: Sequence[Details], new: Sequence[Details], figure: Figure) -> list[list[float]]:
    """Returns each side's durations of the plan that both timed most often."""
    counts = [Counter(plan for run in side for plan, time in figure(run).items() if time) for side in (old, new)]
    plan = next((plan for plan, _ in (counts[0] & counts[1]).most_common(1)), "")
    return [durations(side, plan, figure) for side in (old, new)]


def is_suspect(step: Row) -> bool:
    """Whether the collectives are undecided, although their loss reaches their threshold."""
    own = step.collectives
    return bool(own and own.verdict == "unclear" and own.threshold and own.slowdown >= math.log1p(own.threshold))


def _step_text(step: Row) -> str:
    words = {"same": "the step did not suffer", "faster": "the step got faster"}
    change = f" ({round(100 * (step.ratio - 1), 1) + 0.0:+.1f} %)" if step.ratio else ""
    return words.get(step.verdict, "it is unclear whether the step suffered") + change


def attach(step: Row, own: Row) -> list[Row]:
    """Stores the verdict on the collectives in the step's row. Returns a row for them if only they are slower."""
    step.collectives = own
    own.due = own.low_power = False
    if own.fails and not step.fails:
        return [replace(own, advice=f"{_step_text(step)}; {own.advice}", changed=step.changed)]
    if own.fails or is_suspect(step):
        suffered = ", and the step suffered too" * (not (step.refitted or step.judged_by))
        said = (
            f"its collectives take {own.ratio:.2f} times as long{suffered}"
            if own.fails
            else f"its collectives look {own.ratio:.2f} times as slow, which is not yet certain"
        )
        step.advice = "; ".join(filter(None, [said, step.advice]))
    return []


def summary(rows: Sequence[Row]) -> str:
    """Returns a sentence that counts the verdicts on the collectives, or "" if none were compared."""
    counts = Counter(row.collectives.verdict for row in rows if row.collectives)
    parts = [f"{counts[verdict]} {verdict}" for verdict in ORDER if counts[verdict]]
    return f"The collectives' own durations: {', '.join(parts)}." * bool(parts)
