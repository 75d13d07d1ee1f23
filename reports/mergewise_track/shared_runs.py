# SPDX-License-Identifier: Apache-2.0
"""Finds the runs of Mergewise that both sides of a comparison hold, as they do if an artifact is stale."""

from collections.abc import Iterable

from mergewise_track.cases import Measurement, Run

ADVICE = "both sides hold the same runs of it: measure each side into a new directory"


def launches_in(pairs: Iterable[tuple[list[Measurement], list[Measurement]]]) -> set[Run]:
    """Returns the new side's runs that the base side has too, with the same samples in every pair of cases.

    Two cases of one run that --match has paired have other samples, so such a comparison is allowed.
    """
    same, other = set[Run](), set[Run]()
    for old, new in pairs:
        known = {run.samples for run in old if run.samples and run.value}
        ids = {samples.run for samples in known}
        for run in new:
            if run.value and run.samples and run.samples.run in ids:
                (same if run.samples in known else other).add(run.launch)
    return same - other
