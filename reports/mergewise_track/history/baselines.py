# SPDX-License-Identifier: Apache-2.0
"""Moves the baseline of a history, and finds the regressions that an edit of the history would hide."""

import math
from collections.abc import Iterator
from contextlib import contextmanager

from mergewise_track.cases import direction
from mergewise_track.history import check, lookup
from mergewise_track.history.records import Baseline, History
from mergewise_track.verdicts import Row


def _is_accepted(before: Row, after: Row | None, threshold: float) -> bool:
    if before.fails and not (after and after.fails):
        return True
    if before.confounded:
        return not (after and after.confounded)
    if before.verdict == "not comparable":
        return not after or after.verdict != before.verdict
    # The first of two steps, or a step that is too recent for a verdict, is accepted too: the baseline gets slower.
    return bool(
        after
        and after.base
        and before.base
        and direction(before.unit) * math.log(after.base / before.base) >= math.log1p(before.threshold or threshold)
    )


@contextmanager
def accepting(history: History, threshold: float) -> Iterator[list[Row]]:
    """Yields a list that is filled when the block ends, with the earlier rows of the cases that its edits accepted."""
    before, accepted = check.check(history, threshold)[0], list[Row]()
    yield accepted
    after = {row.name: row for row in check.check(history, threshold)[0]}
    accepted += [row for row in before if _is_accepted(row, after.get(row.name), threshold)]


def move(history: History, label: str, names: list[str]) -> None:
    """Moves the baseline of the named cases to an entry. Without names, it moves the baseline of the whole history."""
    if names:
        history.case_anchors |= dict.fromkeys(names, label)
    else:
        history.anchors.append(Baseline(label, lookup.now()))
        labels = history.labels
        later = set(labels[labels.index(label) + 1 :])
        history.case_anchors = {name: own for name, own in history.case_anchors.items() if own in later}
    history.case_anchors = {name: own for name, own in history.case_anchors.items() if own != history.baseline}
