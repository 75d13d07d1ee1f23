# SPDX-License-Identifier: Apache-2.0
"""Detects that two releases of Mergewise, or two calibrations of a ratio, gave one case different work."""

import math
from typing import NamedTuple

from mergewise_track.cases import Fields, option_key, value_text
from mergewise_track.causes import GRADIENTS
from mergewise_track.details import Details
from mergewise_track.fitted_jobs import PREDICTION

_MAX_RESCALING = 1.03
_ROUNDING = 1e-4  # Details keep six digits.


class Change(NamedTuple):
    text: str
    due: bool = True  # If false, the lack of a verdict on this case does not count towards exit code 3.
    remedy: str = "measure both sides with one release"
    refitted: bool = False  # The job was fitted to its ratio in another way.


PLANNER_CHANGED = Change("its plan is made in another way since a release of Mergewise", due=False)
MODEL_CHANGED = Change("a release of Mergewise changed how it models this case")
WORK_CHANGED = Change("a release of Mergewise changed the work of its step")
PREDICTION_CHANGED = Change("its step is judged against its prediction, which a release of Mergewise changed")
CLOCK_CHANGED = Change("only one side has virtual times", remedy="measure both sides on real GPUs")
RULE_CHANGED = Change(
    "Horovod follows its rule for CPUs on one side, and that for NCCL on the other",
    due=False,
    remedy="name its option `completion`, or measure both sides with one release",
)
HOROVOD_RULE = option_key("horovod", "completion")
FITTED_STEP = Change(
    "mergewise_steps fitted its job to a ratio, which takes a loss out of its step",
    remedy="time a stored result.json, or track it with `mergewise run`",
    refitted=True,
)


def ratio_change(old: Details, new: Details) -> Change | None:
    """A slower link gets slower layers or a larger batch for the same ratio, which makes it another job."""
    if not (old.ratio_batch and new.ratio_batch):
        return None
    remedy = "check the link, and repeat one result with `mergewise run result.json`"
    if old.ratio_batch != new.ratio_batch:
        return Change(f"its batch went from {old.ratio_batch} to {new.ratio_batch}", remedy=remedy, refitted=True)
    if old.waits != new.waits:
        return Change(
            f"the waits of its slowed link went from {old.waits or 'none'} to {new.waits or 'none'}",
            remedy=remedy,
            refitted=True,
        )
    before, after = old.passes_ns, new.passes_ns
    if (old.scaled or new.scaled) and max(before, after) > _MAX_RESCALING * min(before, after):
        return Change(
            f"its scaled layer times went from {value_text(before, 'ns')} to {value_text(after, 'ns')}",
            remedy=remedy,
            refitted=True,
        )
    return None


def change_between(old: Details, old_software: Fields, new: Details, new_software: Fields) -> Change | None:
    if old.fitted_step != new.fitted_step:
        return FITTED_STEP._replace(refitted=False)
    if old_software.get("clock") != new_software.get("clock"):
        return CLOCK_CHANGED
    if len({old_software.get(HOROVOD_RULE), new_software.get(HOROVOD_RULE)} - {None}) > 1:
        return RULE_CHANGED
    if old.work != new.work or _gained_latency(old, new) or _gained_latency(new, old):
        return WORK_CHANGED
    if old.predictor != new.predictor and _is_judged_by_prediction(old, new):
        return PREDICTION_CHANGED
    if layers := _layer_times(old, old_software, new, new_software):
        return Change(layers)
    return PLANNER_CHANGED if old.planner != new.planner and old.plans.keys() != new.plans.keys() else None


def _gained_latency(earlier: Details, later: Details) -> bool:
    """Whether `later` waits for `min_latency` on a link that the method of `earlier` left alone."""
    if earlier.min_latency or not earlier.ratio_batch:
        return False
    return later.min_latency == "alone" or (later.min_latency == "with_rate" and not earlier.waits)


def _is_judged_by_prediction(old: Details, new: Details) -> bool:
    are_fitted = bool(old.link_ns and new.link_ns)
    return are_fitted and old.relative.keys() & new.relative.keys() == {PREDICTION}


def _layer_times(old: Details, old_software: Fields, new: Details, new_software: Fields) -> str:
    """Returns "" if the modeled times are the same, or if the user chose another GPU, mode or model."""
    # The histories of earlier builds do not say whether the times were modeled, so one side suffices.
    if not (old.modeled or new.modeled):
        return ""
    differing = {key for key in old_software | new_software if old_software.get(key) != new_software.get(key)}
    if (
        differing.isdisjoint({"mergewise", "revision"})
        or differing & {"accelerator", "mode"}
        or old.layers.get(GRADIENTS) != new.layers.get(GRADIENTS)
    ):
        return ""
    before, after = (run.unscaled_ns if new.scaled else run.passes_ns for run in (old, new))
    if not before or not after or math.isclose(before, after, rel_tol=_ROUNDING):
        return ""
    return (
        f"the modeled layer times changed between releases of Mergewise, from {value_text(before, 'ns')} to "
        f"{value_text(after, 'ns')}"
    )
