# SPDX-License-Identifier: Apache-2.0
"""Defines how the parts of a step are judged: its compute, compressor, plan, overlap and stalls.

A fit to a ratio cancels their losses out of the step, and a step that is nearly all communication dilutes them.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from statistics import median_low
from typing import NamedTuple

from mergewise_report.lists import listed

from mergewise_track import collectives, fitted_batches, fitted_jobs, stalls
from mergewise_track.causes import GRADIENTS, plan_change
from mergewise_track.details import Details, buckets_by_plan
from mergewise_track.verdicts import Comparison, Row

# The costs of `rounds` are left out, because they include the network.
_KERNELS = ("compress", "decompress", "reduce")
_MIB = 1 << 20


class Test(NamedTuple):
    """The parts with one such value are tested together."""

    name: str
    least_threshold: float = 0
    is_beside_step: bool = False  # It is tested with the care of the collectives.
    unit: str = "ns"


class Confounder(Enum):
    """What else can make a part's figure grow."""

    NONE = auto()
    SMALLER_BATCH = auto()
    FASTER_LINK = auto()
    SHORTER_PASSES = auto()
    SHORTER_MEDIAN = auto()
    CHANCE = auto()


def _as_far_as_measured(predicted: Row, step: Row) -> Row:
    """A prediction that grew by more than the measured step shows a poor calibration, and no loss."""
    against_prediction = step.relative.ratio if step.relative else None
    return replace(predicted, new=(predicted.new or 0) * min(against_prediction or 1, 1))


@dataclass(frozen=True)
class Part:
    test: Test
    value: Callable[[Details, float], float]  # It takes a run's details and step, and gives 0 if the run lacks it.
    confounder: Confounder = Confounder.NONE
    shared_loss: Row | None = None  # All cases together prove it, even if this case's own values do not.

    def checked(self, row: Row, step: Row, old: Sequence[Details], new: Sequence[Details]) -> Row | None:
        """Withdraws a loss that may come from the confounder alone."""
        if self.shared_loss and not row.fails:
            row = self.shared_loss
        row = replace(row, least_threshold=self.test.least_threshold)
        match self.confounder:
            case Confounder.SMALLER_BATCH:
                return fitted_batches.checked(row, old, new)
            case Confounder.SHORTER_MEDIAN:
                return stalls.checked(row, step)
            case Confounder.CHANCE:
                return row if row.verdict in ("same", "faster") else None
            case Confounder.FASTER_LINK:
                is_explained = fitted_jobs.follows_faster_link(step)
            case Confounder.SHORTER_PASSES:
                is_explained = fitted_batches.is_within_threshold(_as_far_as_measured(row, step), old, new)
            case Confounder.NONE:
                is_explained = False
        return None if is_explained and fitted_jobs.has_grown(row) else row


def _beside_step(name: str) -> Test:
    """Where the steps are compared too, a part must add as few false alarms as the collectives do."""
    return Test(name, collectives.MIN_THRESHOLD, is_beside_step=True)


def _divided(time: float, by: float) -> float:
    return time / by if by else 0


def _undisturbed_ns(run: Details) -> float:
    """A run times its compute twice. A loss lengthens both times, and a disturbance mostly one."""
    return min(run.passes_ns, run.compute_ns or math.inf)


def _compute(old: Sequence[Details], newest: Details, refitted: bool) -> Iterator[Part]:
    # The step and its compute wait for the host, so they stay the same on a slower GPU.
    if newest.unpaced_ns and newest.ratio_batch:
        test = _beside_step("compute per sample without the host")
        yield Part(test, lambda run, _: _divided(run.unpaced_ns, run.ratio_batch), Confounder.SMALLER_BATCH)
    elif newest.unpaced_ns:
        yield Part(Test("compute without the host"), lambda run, _: run.unpaced_ns)
    if newest.scaled:
        yield Part(Test("compute before scaling"), lambda run, _: run.unscaled_ns, Confounder.SMALLER_BATCH)
        # The entries of earlier builds lack the factor, but it cancels out of this quotient.
        if not old[-1].unscaled_ns and not newest.modeled:
            yield Part(
                Test("compute against the backward pass", unit=""),
                lambda run, _: _divided(run.passes_ns, run.layers.get("backward", 0)),
            )
    elif refitted:
        yield Part(Test("compute per sample"), lambda run, _: run.sample_ns, Confounder.SMALLER_BATCH)
    elif newest.ratio_batch:
        yield Part(
            _beside_step("compute per sample"),
            lambda run, _: _divided(_undisturbed_ns(run), run.ratio_batch),
            Confounder.SMALLER_BATCH,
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
        yield Part(
            Test("predicted step against optimal", unit=""), lambda run, _: run.against_optimal, Confounder.FASTER_LINK
        )
    elif has_new_plan or (new[-1].relative and not references):
        yield Part(
            Test("step against its compute", fitted_jobs.MIN_THRESHOLD, unit=""),
            lambda run, step: _divided(step, run.passes_ns),
            Confounder.FASTER_LINK,
        )
    # This covers the remaining costs, such as the update's.
    yield Part(
        Test("predicted step against its compute", unit=""), _predicted_against_compute, Confounder.SHORTER_PASSES
    )


def _overlap() -> Part:
    """Each run calibrates the slowdown of its compute, so the prediction follows it, and so does DDP's step."""
    test = Test("cost of overlap", is_beside_step=True, unit="")
    return Part(test, lambda run, _: run.overlap_cost, Confounder.FASTER_LINK)


def _of_predictor(part: Part, predictor: int) -> Part:
    """Restricts a part to the runs that predicted their steps by this method."""
    return replace(part, value=lambda run, step: part.value(run, step) if run.predictor == predictor else 0)


def stalls_part(latest: Sequence[Details], is_chance: bool, shared_loss: Row | None) -> Part:
    """`latest` has the new side's runs, or the last few entries of a history."""
    test = Test(stalls.NAME, stalls.MIN_THRESHOLD, is_beside_step=True, unit="")
    confounder = Confounder.CHANCE if is_chance else Confounder.SHORTER_MEDIAN
    if shared_loss or stalls.in_every_run(latest):
        return Part(test, lambda run, _: run.mean_step, confounder, shared_loss)
    return Part(test, lambda run, _: run.stalling, confounder)


def parts_of(old: Sequence[Details], new: Sequence[Details], refitted: bool, of_stalls: Part) -> Iterator[Part]:
    """Yields what to judge of a case with these runs.

    In a history, `old` ends with the baseline, and `new` is the newest entry.
    """
    yield from _compute(old, new[-1], refitted)
    yield from _compressor(old, new[-1], refitted)
    yield of_stalls
    if refitted:
        yield from (_of_predictor(part, new[-1].predictor) for part in (_overlap(), *_prediction(old, new)))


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
    if step.fails or step.confounded or step.verdict == "not comparable" or not suspects:
        return step
    worst = max(suspects, key=lambda part: (part.confounded, part.slowdown))
    if step.refitted or worst.confounded:
        return step.judged_as(worst)
    return step.with_remark(f"its {worst.name} looks {worst.ratio:.2f} times as high, which is not yet certain")


def with_noisy_part(step: Row, threshold: float) -> Row:
    """Makes a case that passes `unclear` if its network or another part is too noisy to rule a large loss out."""
    large = math.log1p(collectives.threshold_for(threshold))

    def is_too_noisy(part: Row) -> bool:
        # A single slow entry of a history is no sign of noise, and the next one decides it.
        if part.verdict != "unclear" or part.unconfirmed:
            return False
        return part.slowdown >= large or math.log(part.high or 1) > 2 * large

    if step.fails or step.confounded or not step.is_judged(large):
        return step
    # Both figures measure the network, so a verdict on one of them is enough.
    network = [own for own in (step.link, step.collectives) if own]
    if any(own.verdict != "unclear" for own in network):
        network = []
    noisy = [part for part in (*network, *step.parts) if is_too_noisy(part)]
    if not noisy:
        return step
    worst = max(noisy, key=lambda part: part.high or 0)
    return replace(step.judged_as(worst), due=step.due, low_power=step.low_power or worst.low_power)


def thresholds_text(comparison: Comparison) -> str:
    """Names the parts that were judged by a higher threshold than the steps, or returns an empty text."""
    names: dict[float, set[str]] = {}
    for part in (part for row in comparison.rows for part in row.parts):
        if part.least_threshold > (comparison.threshold or 0):
            names.setdefault(part.least_threshold, set()).add(part.name)
    clauses = [f"{100 * least:g} % ({listed(sorted(names[least]), 3)})" for least in sorted(names, reverse=True)]
    return f"The parts of a step have higher thresholds: {' and '.join(clauses)}." if clauses else ""
