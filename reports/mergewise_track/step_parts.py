# SPDX-License-Identifier: Apache-2.0
"""Defines how the compute, the compressor and the plan of a case are judged apart from its step.

A fit to a ratio cancels their losses out of the step, and a step that is nearly all communication dilutes them.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from statistics import median, median_low
from typing import NamedTuple

from mergewise_track import collectives, fitted_batches, fitted_jobs
from mergewise_track.causes import GRADIENTS, plan_change
from mergewise_track.details import Details, buckets_by_plan
from mergewise_track.verdicts import Row

# The costs of `rounds` are left out, because they include the network.
_KERNELS = ("compress", "decompress", "reduce")
_MIB = 1 << 20


class Test(NamedTuple):
    """The parts with one such value are tested together."""

    name: str
    least_threshold: float = 0
    is_beside_step: bool = False  # It is tested with the care of the collectives.
    unit: str = "ns"


@dataclass(frozen=True)
class Part:
    test: Test
    value: Callable[[Details, float], float]  # It takes a run's details and step, and gives 0 if the run lacks it.
    follows_batch: bool = False

    def checked(self, row: Row, old: Sequence[Details], new: Sequence[Details]) -> Row | None:
        """Withdraws a loss that may come from another batch alone."""
        return fitted_batches.checked(row, old, new) if self.follows_batch else row


def _beside_step(name: str) -> Test:
    """Where the steps are compared too, a part must add as few false alarms as the collectives do."""
    return Test(name, collectives.MIN_THRESHOLD, is_beside_step=True)


def _divided(time: float, by: float) -> float:
    return time / by if by else 0


def _undisturbed_ns(run: Details) -> float:
    """A run times its compute twice. A loss lengthens both times, and a disturbance mostly one."""
    return min(run.passes_ns, run.compute_ns or math.inf)


def _compute(old: Sequence[Details], newest: Details, refitted: bool) -> Iterator[Part]:
    if newest.scaled:
        yield Part(Test("compute before scaling"), lambda run, _: run.unscaled_ns, follows_batch=True)
        # The entries of earlier releases lack the factor, but it cancels out of this quotient.
        if not old[-1].unscaled_ns and not newest.modeled:
            yield Part(
                Test("compute against the backward pass", unit=""),
                lambda run, _: _divided(run.passes_ns, run.layers.get("backward", 0)),
            )
    elif refitted:
        yield Part(Test("compute per sample"), lambda run, _: run.sample_ns, follows_batch=True)
    elif newest.ratio_batch:
        yield Part(
            _beside_step("compute per sample"),
            lambda run, _: _divided(_undisturbed_ns(run), run.ratio_batch),
            follows_batch=True,
        )
    elif newest.passes_ns:
        yield Part(_beside_step("compute"), lambda run, _: _undisturbed_ns(run))


def _compressor_ns(run: Details, buckets: int) -> float:
    latency, per_mib = (
        sum(run.costs.get(f"{kernel} {term}", 0) for kernel in _KERNELS) for term in ("latency", "per MiB")
    )
    return buckets * latency + per_mib * run.layers.get(GRADIENTS, 0) / _MIB


def _compressor(old: Sequence[Details], newest: Details, refitted: bool) -> Iterator[Part]:
    if newest.compressing and newest.pinned:
        plan = min(newest.compressing)
        yield Part(_beside_step("compression time"), lambda run, _: run.compressing.get(plan, 0))
        if not newest.link_ns:  # Pinned costs were not measured, and matter only if the job was fitted to them.
            return
    # One number of buckets serves all runs, so that another plan does not look like another compressor.
    buckets = median_low(list(buckets_by_plan(old).values()) or [1])
    if _compressor_ns(newest, buckets):
        name = "compressor's cost"
        test = Test(name, fitted_jobs.MIN_THRESHOLD) if refitted else _beside_step(name)
        yield Part(test, lambda run, _: _compressor_ns(run, buckets))


def _predicted_against_compute(run: Details, step: float) -> float:
    return _divided(step, run.relative.get(fitted_jobs.PREDICTION, 0) * run.passes_ns)


def _prediction(old: Sequence[Details], new: Sequence[Details]) -> Iterator[Part]:
    """A prediction follows the plan and every cost, so it is judged itself where it is the only reference."""
    has_new_plan = bool(plan_change("", old, new))
    references = old[-1].relative.keys() & new[-1].relative.keys()
    if references - {fitted_jobs.PREDICTION}:
        return
    if has_new_plan and old[-1].against_optimal and new[-1].against_optimal:
        yield Part(Test("predicted step against optimal", unit=""), lambda run, _: run.against_optimal)
    elif has_new_plan or (new[-1].relative and not references):
        yield Part(
            Test("step against its compute", fitted_jobs.MIN_THRESHOLD, unit=""),
            lambda run, step: _divided(step, run.passes_ns),
        )
    # This covers the remaining costs, such as the update's. They would also weigh more beside shorter passes.
    before, after = (median(run.passes_ns for run in side) for side in (old, new))
    if old[-1].ratio_batch == new[-1].ratio_batch and after * (1 + fitted_jobs.MIN_THRESHOLD) >= before:
        yield Part(
            Test("predicted step against its compute", collectives.MIN_THRESHOLD, unit=""), _predicted_against_compute
        )


def parts_of(old: Sequence[Details], new: Sequence[Details], refitted: bool) -> Iterator[Part]:
    """Yields what to judge of a case with these runs. In a history, `old` ends with the baseline."""
    yield from _compute(old, new[-1], refitted)
    yield from _compressor(old, new[-1], refitted)
    if refitted:
        yield from _prediction(old, new)


def judged(step: Row, parts: Sequence[Row], threshold: float) -> Row:
    """Returns the case's row, which takes the verdict of a part that is worse than its own."""
    step = replace(step, parts=list(parts))
    failing = [part for part in parts if part.fails]
    # A relative step also moves with a slower part, and the part tells the user more.
    if failing and (not step.fails or step.shown is step.relative):
        return step.judged_as(failing[0])
    # Noise raises a part's threshold, but must not make a large increase pass for none.
    large = collectives.threshold_for(threshold)
    suspects = [
        part for part in parts if part.confounded or part.looks_slower(math.log1p(min(part.threshold or 0, large)))
    ]
    if step.fails or step.verdict == "not comparable" or not suspects:
        return step
    worst = max(suspects, key=lambda part: (part.confounded, part.slowdown))
    if step.refitted or worst.confounded:
        return step.judged_as(worst)
    remark = f"its {worst.name} looks {worst.ratio:.2f} times as high, which is not yet certain"
    return replace(step, advice="; ".join(filter(None, [remark, step.advice])))
