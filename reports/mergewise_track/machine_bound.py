# SPDX-License-Identifier: Apache-2.0
"""Keeps the runs out of a verdict in which the machine was slower than the named network that it stood for.

Their steps are too long by an unknown time, so they can fake a loss, and as a base they can fake a gain or hide a loss.
"""

from mergewise_track.cases import Measurement

TEXT = "the machine could not keep up with its named network (machine_bound)"
ADVICE = f"{TEXT}: measure on idle cores, or name a slower network"


def left_out(runs: list[Measurement], least: int) -> list[Measurement]:
    """Returns the runs that kept up if at least so many of them have a value, and otherwise all runs."""
    kept = [run for run in runs if not run.details.machine_bound or not run.value]
    return kept if sum(bool(run.value) for run in kept) >= least else runs


def is_new(base: list[Measurement], new: list[Measurement]) -> bool:
    """Whether a run of the base side kept up, and one of the new side did not. Slower collectives do that too."""
    kept_up = any(run.value and not run.details.machine_bound for run in base)
    return kept_up and any(run.value and run.details.machine_bound for run in new)
