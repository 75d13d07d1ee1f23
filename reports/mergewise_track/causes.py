# SPDX-License-Identifier: Apache-2.0
"""Finds what changed together with a slower case, and splits its loss into compute and the cost of communication."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from statistics import median

from mergewise_report import units
from mergewise_report.lists import listed

from mergewise_track import inference
from mergewise_track.cases import RUN, option_key, printable, value_text
from mergewise_track.details import Details, buckets_by_plan, by_key, hidden_shares
from mergewise_track.differences import Difference
from mergewise_track.software_changes import SoftwareChanges

PLAN, LAYERS, COSTS, SOFTWARE = "plan", "layer times", "calibrated costs", "software and hosts"
GRADIENTS, MODEL, HIDDEN = "gradient size", "model", "hidden share"
_MODELS_FACT = option_key(RUN, "models")
_PINNED = "pinned costs (which were not measured)"
_NEGLIGIBLE = 0.001  # This fraction of a loss is not worth a figure.
_MIN_CHANGE = math.log(1.03)
_MIN_SHARE_CHANGE = 0.03
# With many buckets, the timed steps can hide 15 points less than the separate steps that earlier methods recorded.
_MIN_SHARE_CHANGE_ACROSS_METHODS = 0.3
_ALPHA = 0.01  # The probability that noise alone is named as a change of the layer times, the costs, or the share.


@dataclass
class Cause:
    """The fields are the keys of a case's `cause` in the JSON output."""

    compute_ns: float | None = None  # This and `exposed_ns` add up to the loss.
    exposed_ns: float | None = None
    changed: dict[str, list[Difference | str]] = field(default_factory=dict)
    unchanged: list[str] = field(default_factory=list)
    not_recorded: list[str] = field(default_factory=list)
    varying: list[str] = field(default_factory=list)  # These differ between runs, whether slow or fast.

    def add(self, aspect: str, found: Sequence[Difference | str] | None) -> None:
        if found:
            self.changed[aspect] = [printable(change) if isinstance(change, str) else change for change in found]
        else:
            (self.not_recorded if found is None else self.unchanged).append(aspect)

    @property
    def changes(self) -> list[str]:
        """A sentence for each aspect that changed."""
        return [
            f"Changed {aspect}: {'; '.join(own if isinstance(own, str) else own.short for own in changes)}."
            for aspect, changes in self.changed.items()
        ]

    @property
    def sentences(self) -> list[str]:
        found = self.changes
        if self.varying:
            found.append(f"These vary, but do not separate the slow runs from the fast: {', '.join(self.varying)}.")
        unknown = self.not_recorded
        if self.compute_ns is None or self.exposed_ns is None:
            unknown = [*unknown, "the split into compute and communication"]
        else:
            least = _NEGLIGIBLE * abs(self.compute_ns + self.exposed_ns)
            compute, exposed = (
                _signed(ns) if abs(ns) > least else "is unchanged" for ns in (self.compute_ns, self.exposed_ns)
            )
            found.insert(0, f"Compute {compute}, cost of communication {exposed}.")
        return found + [f"These are not recorded: {', '.join(unknown)}."] * bool(unknown)


def _signed(ns: float) -> str:
    return f"{'-' if ns <= -0.5 else '+'}{value_text(abs(round(ns)), 'ns')}"


def _plans(side: Sequence[Details]) -> Counter[str]:
    return sum((Counter(run.plans) for run in side), Counter())


def _buckets_text(count: int | None) -> str:
    return "a plan" if count is None else f"{count} bucket{'s' * (count != 1)}"


def _plans_text(side: Sequence[Details]) -> str:
    buckets = buckets_by_plan(side)
    sizes = Counter(_buckets_text(buckets.get(plan)) for plan, _ in _plans(side).most_common())
    return listed([f"{size} ({count} variants)" if count > 1 else size for size, count in sizes.items()], 3, " or ")


def plan_change(case: str, old: Sequence[Details], new: Sequence[Details]) -> Difference | None:
    """Describes the change if no run of the new side has a plan of the base side."""
    before, after = _plans(old), _plans(new)
    if not before or not after or before.keys() & after.keys():
        return None
    was, now = _plans_text(old), _plans_text(new)
    return Difference(case, was, now + " with other boundaries or collectives" * (was == now), is_plan=True)


def _plan_changes(old: Sequence[Details], new: Sequence[Details]) -> list[str] | None:
    before, after = _plans(old), _plans(new)
    if not before or not after:
        return None
    if change := plan_change("", old, new):
        return [f"{change.old} -> {change.new}"]
    # Every run calibrates again, so a plan that is near a tie differs between the runs of unchanged code.
    usual, count = after.most_common(1)[0]
    if count / after.total() - before[usual] / before.total() < 0.5:
        return []
    return [
        f"{_buckets_text(buckets_by_plan(new).get(usual))} in {before[usual]} of {before.total()} runs before, "
        f"and in {count} of {after.total()} now"
    ]


def _amount_text(key: str, value: float) -> str:
    return str(units.size(value)).replace(units.NBSP, " ") if key == GRADIENTS else value_text(value, "ns")


def _amount_changes(old: dict[str, list[float]], new: dict[str, list[float]]) -> list[str] | None:
    """Lists the amounts that changed by 3 % or more, and by more than they vary between runs."""
    keys, found = [key for key in old if key in new], []
    for key in keys:
        # One is added because an amount can be 0, which has no logarithm.
        before, after = ([math.log1p(value) for value in side[key]] for side in (old, new))
        if abs(median(after) - median(before)) >= _MIN_CHANGE and inference.differ(before, after, _ALPHA / len(keys)):
            found.append(f"{key} {_amount_text(key, median(old[key]))} -> {_amount_text(key, median(new[key]))}")
    return found if keys else None


def _add_hidden_share(cause: Cause, old: Sequence[Details], new: Sequence[Details]) -> None:
    """Says nothing if no run has a share, or if too few runs or another method leave a change open."""
    before, after = hidden_shares(old), hidden_shares(new)
    if not before or not after:
        cause.not_recorded += [HIDDEN] * bool(before or after)
        return
    if max(len(before), len(after)) < inference.MIN_RUNS:
        return
    before, after = inference.without_outliers(before, after)
    was, now = median(before), median(after)
    has_one_method = len({run.timeline for run in (*old, *new) if run.hidden is not None}) == 1
    least = _MIN_SHARE_CHANGE if has_one_method else _MIN_SHARE_CHANGE_ACROSS_METHODS
    if abs(now - was) >= least and inference.differ(before, after, _ALPHA):
        cause.add(HIDDEN, [f"{100 * was:.0f} % -> {100 * now:.0f} % of the communication"])
    elif has_one_method:
        cause.add(HIDDEN, [])


def _add_software(cause: Cause, software: SoftwareChanges, is_result: bool) -> None:
    """Only a result of `mergewise run` records enough to clear the software as a whole."""
    models = [change for change in software.changed if isinstance(change, Difference) and change.key == _MODELS_FACT]
    changed = [change for change in software.changed if change not in models]
    if models:
        cause.add(MODEL, models)
    if changed:
        cause.add(SOFTWARE, changed)
    if not is_result:
        cause.unchanged += map(printable, software.unchanged)
    elif not (changed or software.not_recorded) and software.varying in ([], ["hosts"]):
        cause.unchanged.append("software" if software.varying else SOFTWARE)
    cause.varying += map(printable, software.varying)
    cause.not_recorded += map(printable, software.not_recorded)


def cause_of(old: Sequence[Details], new: Sequence[Details], loss_ns: float, software: SoftwareChanges | None) -> Cause:
    """Compares the details of two sides. `software` is None or empty if the files record no software."""
    cause = Cause()
    before, after = ([run.compute_ns for run in side if run.compute_ns is not None] for side in (old, new))
    if before and after:
        cause.compute_ns = median(after) - median(before)
        cause.exposed_ns = loss_ns - cause.compute_ns
    cause.add(PLAN, _plan_changes(old, new))
    cause.add(LAYERS, _amount_changes(by_key(run.layers for run in old), by_key(run.layers for run in new)))
    costs = _amount_changes(by_key(run.costs for run in old), by_key(run.costs for run in new))
    cause.add(_PINNED if costs is not None and any(run.pinned for run in (*old, *new)) else COSTS, costs)
    _add_hidden_share(cause, old, new)
    if software and software != SoftwareChanges():
        _add_software(cause, software, is_result=PLAN not in cause.not_recorded)
    else:
        cause.add(SOFTWARE, None)
    return cause
