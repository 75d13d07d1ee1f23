# SPDX-License-Identifier: Apache-2.0
"""Detects that two releases of Mergewise gave one case different work, which is no regression."""

import math
import re
from typing import NamedTuple

from mergewise_track.cases import Fields, value_text
from mergewise_track.causes import GRADIENTS
from mergewise_track.details import Details

_PASSES = ("forward", "backward")
_ROUNDING = 1e-4  # Details keep six digits.


class Change(NamedTuple):
    text: str
    due: bool = True  # It is false if the other cases still show every change of the machine.


PLANNER_CHANGED = Change("its plan is made in another way since a release of Mergewise", due=False)
MODEL_CHANGED = Change("a release of Mergewise changed how it models a cluster")
WORK_CHANGED = Change("a release of Mergewise changed the work on the GPU")
BATCH_CHANGED = Change("a release of Mergewise raised its batch in the config `cluster`")


def earlier_name(name: str, details: Details) -> str | None:
    """Returns the name that a case had before a release changed its batch."""
    return re.sub(r", batch \d+", f", batch {details.earlier_batch}", name) if details.earlier_batch else None


def change_between(old: Details, old_software: Fields, new: Details, new_software: Fields) -> Change | None:
    if old.work != new.work:
        return WORK_CHANGED
    if layers := _layer_times(old, old_software, new, new_software):
        return Change(layers)
    return PLANNER_CHANGED if old.planner != new.planner and old.plans.keys() != new.plans.keys() else None


def _layer_times(old: Details, old_software: Fields, new: Details, new_software: Fields) -> str:
    """Returns "" if the modeled times are the same, or if the user chose another GPU, mode or model."""
    # The histories of earlier releases do not say whether the times were modeled, so one side suffices.
    if not (old.modeled or new.modeled) or old.layers == new.layers:
        return ""
    differing = {key for key in old_software | new_software if old_software.get(key) != new_software.get(key)}
    if (differing.isdisjoint({"mergewise", "revision"}) or differing & {"accelerator", "mode"}
            or old.layers.get(GRADIENTS) != new.layers.get(GRADIENTS)):
        return ""
    before, after = (sum(one.layers.get(name, 0) for name in _PASSES) for one in (old, new))
    if not before or not after or math.isclose(before, after, rel_tol=_ROUNDING):
        return ""
    return (f"the modeled layer times changed between releases of Mergewise, from {value_text(before, 'ns')} to "
            f"{value_text(after, 'ns')}")
