# SPDX-License-Identifier: Apache-2.0
"""Defines what is recorded about a measurement besides its value: its possible causes of change, and its doubts."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from statistics import median
from typing import Annotated, Literal

from msgspec import Meta, Struct

from mergewise_track import problems

Amount = Annotated[float, Meta(ge=0, le=1e30)]
Share = Annotated[float, Meta(ge=0, le=1)]
# Whether `min_latency` made a job with a ratio wait, and whether the link's rate was slowed too. It is "" for a job
# without a ratio, and for the methods in which `min_latency` applied only to a link that needed slowing.
MinLatency = Literal["", "unused", "with_rate", "alone"]


class Details(Struct, frozen=True, omit_defaults=True):
    """The details of one run or history entry. `history export` writes them, so the field names are fixed."""

    # The number of runs that had each plan, by the plan's id.
    plans: dict[str, int] = {}
    layers: dict[str, Amount] = {}  # The forward and backward times in ns, and the gradients' size in bytes.
    costs: dict[str, Amount] = {}  # The costs that the plan was made from, in ns.
    pinned: bool = False  # The costs come from a file, so they stay the same whatever the network does.
    compute_ns: Amount | None = None  # The iteration time without communication.
    distrust: tuple[str, ...] = ()  # The flags for which the benchmark said not to trust its times.
    margin: Amount | None = None  # Half the width of the value's 95 % interval, as a difference of logarithms.
    resolution: Amount = 0  # Values below this cannot be told apart.
    modeled: bool = False  # The run waited for layer times that its release of Mergewise estimated.
    planner: int = 1  # The latest method of `run` that changed how this case gets its plan.
    work: int = 1  # The latest method that changed what a GPU executes for this case.
    predictor: int = 1  # The latest method that changed how a run predicts this case's step.
    earlier_batch: int = 0  # Only the entries of earlier builds have it, and an export must keep it.
    ratio_batch: int = 0  # The batch of a case that asks for a `comm_ratio`, which identifies it instead.
    scaled: bool = False  # The run multiplied the simulated layer times to reach that ratio.
    # The sum of a step's collectives in ns, without the waits for other ranks. The key names what was sent.
    collectives: dict[str, Amount] = {}
    # Each run's id and its value, which is 0 if it has none. Other benchmarks and older results have no ids.
    runs: dict[str, Amount] = {}
    buckets: dict[str, int] = {}  # The number of buckets of each plan, by the plan's id.
    earlier_name: str = ""  # Like `earlier_batch`.
    problem: problems.Kind | None = None  # Only an entry of a history that has no value for the case has it.
    waits: str = ""  # The waits of a slowed link, in words.
    # One all-reduce of the model's gradients before any slowing, if the run fitted its own job to a ratio.
    link_ns: Amount = 0
    unslowed: dict[str, Amount] = {}  # Like `collectives`, but without the waits of a slowed link.
    # The step of a job with a ratio, divided by each reference that its run has: DDP's step and its own prediction.
    relative: dict[str, Amount] = {}
    predicted: dict[str, Amount] = {}  # What the predictions give for its step against DDP's.
    # A job with a ratio has one of these two, which undo its fit.
    sample_ns: Amount = 0  # Both passes of real layers, divided by the batch.
    unscaled_ns: Amount = 0  # Both passes of simulated layers, before they were scaled.
    against_optimal: Amount = 0  # The predicted step of such a job, divided by that of `optimal`.
    # The time that a step spent in a real compressor. The key names what was sent.
    compressing: dict[str, Amount] = {}
    mean_step: Amount = 0  # The mean step, divided by the median one. Steps that stall raise only the mean.
    stalling: Amount = 0  # The same, but without a stall that is the only one of its run.
    overlap_cost: Amount = 0  # A fitted job's predicted step, divided by that without the slowdown of its compute.
    label: str = ""  # What `run` calls the case's strategy, if that is more than its id.
    min_latency: MinLatency = ""
    fitted_step: bool = False  # It is a row of mergewise_steps whose job was fitted anew, and has only its step.
    timeline: int = 1  # The latest method that changed how `hidden` and `collectives` are estimated.
    hidden: Share | None = None  # This share of the communication overlapped with compute.
    machine_bound: bool = False  # The machine could not keep up with its named network, so the step is too long.
    unpaced_ns: Amount = 0  # The compute of a step whose layers waited for an eager host, without that host.

    @property
    def passes_ns(self) -> float:
        return self.layers.get("forward", 0) + self.layers.get("backward", 0)


NO_DETAILS = Details()


def amounts(values: dict[str, float | None]) -> dict[str, float]:
    """Keeps the values that were measured, with six digits, because a history stores them for every case and entry."""
    return {key: float(f"{value:.6g}") for key, value in values.items() if value is not None and 0 <= value < 1e29}


def quotient(value: float | None, by: float | None) -> float:
    """Returns an amount for the details, which is 0 if either number is unknown."""
    return amounts({"": value / by}).get("", 0) if value and by else 0


def share(value: float | None) -> float | None:
    """Returns a share for the details, or None if the value is none."""
    rounded = None if value is None else round(value, 4)
    return rounded if rounded is not None and 0 <= rounded <= 1 else None


def hidden_shares(runs: Iterable[Details]) -> list[float]:
    return [run.hidden for run in runs if run.hidden is not None]


def margin_between(low: float | None, high: float | None) -> float | None:
    return round(math.log(high / low) / 2, 5) if low and high and 1e-30 < low <= high < 1e30 else None


def by_key(tables: Iterable[dict[str, float]]) -> dict[str, list[float]]:
    found: dict[str, list[float]] = {}
    for table in tables:
        for key, value in table.items():
            found.setdefault(key, []).append(value)
    return found


def _medians(tables: Iterable[dict[str, float]]) -> dict[str, float]:
    return {key: median(values) for key, values in by_key(tables).items()}


def _known_median(values: Iterable[float]) -> float:
    return median([value for value in values if value] or [0])


def run_ids(runs: Sequence[Details]) -> dict[str, float]:
    """Returns the ids of all runs, or none if one of them lacks its id and may therefore be new."""
    return dict(sorted(pair for run in runs for pair in run.runs.items())) if all(run.runs for run in runs) else {}


def buckets_by_plan(runs: Iterable[Details]) -> dict[str, int]:
    return {plan: count for run in runs for plan, count in run.buckets.items()}


def pooled(runs: Sequence[Details]) -> Details:
    """Combines the details of several runs. Numbers become medians, and a doubt about any run applies to all."""
    if len(runs) == 1:
        return runs[0]
    computes = [run.compute_ns for run in runs if run.compute_ns is not None]
    shares = hidden_shares(runs)
    return Details(
        dict(sum((Counter(run.plans) for run in runs), Counter())),
        _medians(run.layers for run in runs),
        _medians(run.costs for run in runs),
        any(run.pinned for run in runs),
        median(computes) if computes else None,
        tuple(sorted({flag for run in runs for flag in run.distrust})),
        resolution=max(run.resolution for run in runs),
        modeled=all(run.modeled for run in runs),
        planner=max(run.planner for run in runs),
        work=max(run.work for run in runs),
        predictor=max(run.predictor for run in runs),
        ratio_batch=max(run.ratio_batch for run in runs),
        scaled=any(run.scaled for run in runs),
        collectives=_medians(run.collectives for run in runs),
        unslowed=_medians(run.unslowed for run in runs),
        relative=_medians(run.relative for run in runs),
        predicted=_medians(run.predicted for run in runs),
        runs=run_ids(runs),
        buckets=buckets_by_plan(runs),
        waits=" and ".join(sorted({run.waits for run in runs} - {""})),
        link_ns=_known_median(run.link_ns for run in runs),
        unpaced_ns=_known_median(run.unpaced_ns for run in runs),
        sample_ns=_known_median(run.sample_ns for run in runs),
        unscaled_ns=_known_median(run.unscaled_ns for run in runs),
        against_optimal=_known_median(run.against_optimal for run in runs),
        compressing=_medians(run.compressing for run in runs),
        mean_step=_known_median(run.mean_step for run in runs),
        stalling=_known_median(run.stalling for run in runs),
        overlap_cost=_known_median(run.overlap_cost for run in runs),
        label=runs[-1].label,
        fitted_step=any(run.fitted_step for run in runs),
        min_latency=max(run.min_latency for run in runs),
        timeline=max(run.timeline for run in runs),
        hidden=median(shares) if shares else None,
        machine_bound=any(run.machine_bound for run in runs),
    )
