# SPDX-License-Identifier: Apache-2.0
"""Moves an anchor, and finds what is accepted by that."""

import math

from mergewise_track.cases import direction
from mergewise_track.history import check, finding
from mergewise_track.history.records import Anchor, History
from mergewise_track.verdicts import Row


def _is_accepted(before: Row, after: Row | None, threshold: float) -> bool:
    if before.fails and not (after and after.fails):
        return True
    if before.verdict == "not comparable":
        return not after or after.verdict != before.verdict
    # The first of two steps, or a step that is too recent for a verdict, is accepted too: the baseline gets slower.
    return bool(after and after.base and before.base and direction(before.unit) * math.log(after.base / before.base)
                >= math.log1p(before.threshold or threshold))


def move(history: History, label: str, names: list[str], threshold: float) -> list[Row]:
    """Moves the anchor of the named cases, or without names that of the history. Returns the rows that it accepts."""
    before, _ = check.check(history, threshold)
    if names:
        history.case_anchors |= dict.fromkeys(names, label)
    else:
        history.anchors.append(Anchor(label, finding.now()))
        labels = history.labels
        later = set(labels[labels.index(label) + 1:])
        history.case_anchors = {name: own for name, own in history.case_anchors.items() if own in later}
    history.case_anchors = {name: own for name, own in history.case_anchors.items() if own != history.anchor}
    after = {row.name: row for row in check.check(history, threshold)[0]}
    return [row for row in before if _is_accepted(row, after.get(row.name), threshold)]
