# SPDX-License-Identifier: Apache-2.0
"""Builds the experiment's HTML page. The template draws the charts, so a training environment needs no matplotlib."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from statistics import fmean

import jinja2

from mergewise_torch.convergence import experiment as method
from mergewise_torch.convergence.experiment import Experiment, Outcome
from mergewise_torch.convergence.step_times import StepTimes
from mergewise_torch.convergence.summary import summarize

Ticks = list[tuple[float, str]]


@dataclass(frozen=True)
class Line:
    index: int
    name: str
    points: str
    reached: tuple[float, float] | None


@dataclass(frozen=True)
class Chart:
    """A line chart. Coordinates are percentages of the plot's size, measured from its top left corner."""

    title: str
    axis: str
    lines: list[Line]
    x_ticks: Ticks
    y_ticks: Ticks
    target: float


def _curve(outcome: Outcome) -> list[tuple[int, float]]:
    """Returns the mean of the seeds, as far as none of them diverged."""
    runs = outcome.reaching or outcome.runs
    means = map(fmean, zip(*(run.losses for run in runs), strict=False))
    return list(zip(runs[0].steps, means, strict=False)) if runs else []


def _even_ticks(low: float, high: float) -> list[float]:
    unit = 10.0 ** math.floor(math.log10((high - low) / 6))
    distance = next(unit * factor for factor in (1, 2, 5, 10) if (high - low) / (unit * factor) <= 6)
    return [distance * count for count in range(math.ceil(low / distance), math.floor(high / distance) + 1)]


def _log_ticks(low: float, high: float) -> list[float]:
    factors = (1,) if high / low > 2000 else (1, 3) if high / low > 50 else (1, 2, 5)
    powers = range(math.floor(math.log10(low)), math.ceil(math.log10(high)) + 1)
    return [tick for power in powers for factor in factors if low <= (tick := factor * 10.0**power) <= high]


def _share(scale: Callable[[float], float], start: float, end: float, value: float) -> float:
    return round(100 * (scale(value) - scale(start)) / (scale(end) - scale(start)), 2)


def _chart(experiment: Experiment, times: StepTimes | None) -> Chart | None:
    def along(outcome: Outcome, step: int) -> float | None:
        return times.seconds(experiment.task.name, experiment.optimizer, outcome.variant, step) if times else step

    curves = [
        [(step, x, loss) for step, loss in _curve(outcome) if (x := along(outcome, step))]
        for outcome in experiment.outcomes
    ]
    if not curves[0]:
        return None
    xs, losses = [x for curve in curves for _, x, _ in curve], [loss for curve in curves for _, _, loss in curve]
    target = curves[0][-1][2] * (1 + method.TOLERANCE)
    # The ends of the curves matter. Early losses and failed runs would squeeze them into a few pixels.
    ends = [curve[-1][2] for curve in curves if curve and curve[-1][2] < 2 * target]
    top = 1.03 * max(target, curves[0][0][2], *ends)
    bottom = min(losses) - 0.04 * (top - min(losses))
    left, right = (min(xs) / 1.2, max(xs) * 1.2) if times else (0, max(xs) * 1.03)
    x_of, y_of = partial(_share, math.log if times else float, left, right), partial(_share, float, top, bottom)
    lines = [
        Line(
            index,
            outcome.variant.name,
            " ".join(f"{x_of(x)},{y_of(loss)}" for _, x, loss in curve),
            next(((x_of(x), y_of(loss)) for step, x, loss in curve if step == outcome.reached), None),
        )
        for index, (outcome, curve) in enumerate(zip(experiment.outcomes, curves, strict=True))
        if curve
    ]
    return Chart(
        f"Held-out loss over time at {times.link}" if times else "Held-out loss over steps",
        "seconds, logarithmic" if times else "steps",
        lines,
        [(x_of(tick), f"{tick:g}") for tick in (_log_ticks if times else _even_ticks)(left, right)],
        [(y_of(tick), f"{tick:g}") for tick in _even_ticks(bottom, top)],
        y_of(target),
    )


def build(experiments: list[Experiment], links: list[StepTimes], missing: int) -> str:
    """`missing` counts the variants that have not been measured yet."""
    measured = [experiment for experiment in experiments if experiment.outcomes]
    sections = [
        (
            experiment,
            summarize(experiment, links),
            [chart for times in (None, *links) if (chart := _chart(experiment, times))],
        )
        for experiment in measured
    ]
    seconds = sum(outcome.cpu_seconds for experiment in measured for outcome in experiment.outcomes)
    templates = jinja2.Environment(
        loader=jinja2.PackageLoader("mergewise_torch", "convergence"),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    return templates.get_template("page.html.j2").render(
        sections=sections,
        timed=bool(links),
        missing=missing,
        ranks=experiments[0].ranks,
        method=method,
        cpu_minutes=seconds / 60,
    )
