# SPDX-License-Identifier: Apache-2.0
"""Summarizes one experiment as a table and a few conclusions, for the terminal and for the HTML page."""

import math
from dataclasses import dataclass
from statistics import fmean

from mergewise_torch.convergence import variants
from mergewise_torch.convergence.experiment import POINTS, Experiment, Outcome
from mergewise_torch.convergence.step_times import StepTimes

# The step at which a run reaches a loss is known only to the distance between two evaluations.
CLOSE = 1 + 1 / POINTS


@dataclass(frozen=True)
class Cell:
    text: str
    aside: str = ""  # The page shows it in small print, and a text table in parentheses.

    def __str__(self) -> str:
        return f"{self.text} ({self.aside})" if self.aside else self.text


@dataclass(frozen=True)
class Summary:
    title: str
    head: list[Cell]
    rows: list[list[Cell]]
    verdicts: list[str]

    def markdown(self) -> str:
        head, *rows = ([str(cell) for cell in row] for row in (self.head, *self.rows))
        lines = [head, ["---", *["---:"] * (len(head) - 1)], *rows]
        table = "".join(f"| {' | '.join(line)} |\n" for line in lines)
        return f"#### {self.title}\n\n{table}\n" + "".join(f"- {verdict}\n" for verdict in self.verdicts)


def _figure(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}" if value >= 1 else f"{value:.2g}"


def _loss(outcome: Outcome) -> float:
    return fmean(run.loss for run in outcome.runs) if outcome.runs else math.inf


def _seconds(experiment: Experiment, outcome: Outcome, times: StepTimes) -> float | None:
    if outcome.reached is None:
        return None
    return times.seconds(experiment.task.name, experiment.optimizer, outcome.variant, outcome.reached)


def _row(experiment: Experiment, outcome: Outcome, links: list[StepTimes]) -> list[Cell]:
    row = [Cell(outcome.variant.name), Cell(str(outcome.reached or "not reached"))]
    for times in links:
        seconds = _seconds(experiment, outcome, times)
        step = times.of(experiment.task.name, experiment.optimizer, outcome.variant)
        cell = "not reached" if outcome.reached is None else "not timed" if seconds is None else f"{_figure(seconds)} s"
        row.append(Cell(cell, f"{_figure(step)} ms" if step else ""))
    rate = Cell(f"{outcome.rate:.2g}" if outcome.rate else "none")
    if math.isinf(_loss(outcome)):
        failed = sum(run.accuracy is None for run in outcome.runs)
        where = f"in {failed} of {len(outcome.runs)} seeds" if failed else "at every rate"
        return [*row, Cell("diverged"), Cell(where), Cell(""), rate]
    pairs = [
        100 * (run.loss / dense.loss - 1) for run, dense in zip(outcome.runs, experiment.outcomes[0].runs, strict=True)
    ]
    # Adding 0 turns a rounded -0.0 into +0.0.
    mean, low, high = (f"{round(value, 1) + 0:+.1f}" for value in (fmean(pairs), min(pairs), max(pairs)))
    change = Cell("") if outcome.variant == variants.DENSE else Cell(f"{mean} %", f"{low} to {high}")
    accuracy = fmean(run.accuracy or 0 for run in outcome.runs)
    return [*row, Cell(f"{_loss(outcome):.3f}"), change, Cell(f"{100 * accuracy:.1f} %"), rate]


def _winner(experiment: Experiment, times: StepTimes) -> str:
    measured = [(_seconds(experiment, outcome, times), outcome) for outcome in experiment.outcomes]
    ranked = sorted(((seconds, outcome.variant) for seconds, outcome in measured if seconds), key=lambda pair: pair[0])
    if not ranked:
        return f"There are no step times for this model and optimizer at {times.link}."
    close = [pair for pair in ranked if pair[0] <= CLOSE * ranked[0][0]]
    *others, last = (f"{variant.name} ({_figure(seconds)} s)" for seconds, variant in close)
    names = f"{', '.join(others)} and {last}" if others else last
    text = f"At {times.link}, {names} " + (
        "reaches the dense result first."
        if len(close) == 1
        else "reach the dense result first, too close to tell apart."
    )
    # The winner is compared with the other side: our best if it is not ours, and the best without us if it is.
    ours = ranked[0][1].compressor is not None
    other = next((pair for pair in ranked if (pair[1].compressor is not None) != ours), None)
    if other and other not in close:
        text += f" The best {'without' if ours else 'of'} Mergewise is {other[1].name} ({_figure(other[0])} s)."
    if untimed := [outcome.variant.name for seconds, outcome in measured if outcome.reached and not seconds]:
        text += f" This leaves out {', '.join(untimed)}, for lack of a step time."
    return text


def _lowest(experiment: Experiment) -> list[str]:
    lossy = [outcome for outcome in experiment.outcomes[1:] if math.isfinite(_loss(outcome))]
    if not lossy:
        return []
    best = min(lossy, key=_loss)
    return [
        f"After {experiment.steps} steps, {best.variant.name} has the lowest loss of the compressed variants: "
        f"{_loss(best):.3f}, against {_loss(experiment.outcomes[0]):.3f} for dense."
    ]


def _merging(experiment: Experiment) -> list[str]:
    runs = {outcome.variant: outcome.runs for outcome in experiment.outcomes}
    merged, alone = runs.get(variants.MERGED), runs.get(variants.LAYER_WISE)
    if not merged or not alone:
        return []
    wins = sum(run.loss < other.loss for run, other in zip(merged, alone, strict=True))
    return [f"Merged top-k has a lower loss than layer-by-layer top-k in {wins} of {len(merged)} pairs of runs."]


def summarize(experiment: Experiment, links: list[StepTimes]) -> Summary:
    head = [
        Cell("variant"),
        Cell("steps to the dense result"),
        *(Cell(f"time at {times.link}", "a step") for times in links),
        Cell(f"loss after {experiment.steps} steps"),
        Cell("against dense", "range of seeds"),
        Cell("accuracy"),
        Cell("learning rate"),
    ]
    verdicts = [_winner(experiment, times) for times in links] or _lowest(experiment)
    return Summary(
        experiment.title,
        head,
        [_row(experiment, outcome, links) for outcome in experiment.outcomes],
        verdicts + _merging(experiment),
    )
