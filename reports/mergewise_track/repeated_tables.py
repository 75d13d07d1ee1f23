# SPDX-License-Identifier: Apache-2.0
"""Decides whether the repeated tables of nccl-tests logs are runs of one case, or different tests without names.

They are different tests if they differ by their position in the log, in the same way in every log of a side.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace

import numpy as np

from mergewise_track import inference
from mergewise_track.cases import Measurement, name_of

_ALPHA = 0.01
_MIN_DIFFERENCE = math.log(1.05)


def _p_value(logs: Iterable[dict[int, float]]) -> float:
    """Tests one case for an effect of the position. Each log maps its positions to the logarithms of their values."""
    repeated = [log for log in logs if len(log) > 1]
    # A position that only one log has tells nothing, so a log with an extra table counts without that table.
    counts = Counter(position for log in repeated for position in log)
    positions = [position for position, count in counts.items() if count > max(1, len(repeated) / 2)]
    table = np.array([[log[position] for position in positions] for log in repeated if log.keys() >= {*positions}])
    if min(table.shape) < 2 or np.ptp(np.median(table, axis=0)) < _MIN_DIFFERENCE:
        return 1
    return inference.column_effect(table)


def tests_to_split(*sides: Sequence[Measurement]) -> set[str]:
    """Returns the tests whose tables differ by position on any side. All sides must then be split alike."""
    found = set()
    for side in sides:
        tests: dict[str, dict[str, dict[object, dict[int, float]]]] = defaultdict(lambda: defaultdict(dict))
        for case in side:
            if case.table and case.value:
                log = tests[case.table.test][name_of(case.fields)].setdefault((case.launch.file, case.launch.hosts), {})
                log[case.table.position] = math.log(case.value)
        for test, cases in tests.items():
            p_values = sorted(_p_value(logs.values()) for logs in cases.values())
            if p_values[0] < _ALPHA / len(cases) or p_values[len(cases) // 4] < _ALPHA:
                found.add(test)
    return found


def numbered(case: Measurement) -> Measurement:
    """Gives a measurement the name of its table's own case."""
    position = case.table.position if case.table else 1
    return replace(
        case,
        fields=case.fields | {"name": f"{case.fields['name']}, table {position}"},
        legacy=None,
        size=case.size and replace(case.size, test=(*case.size.test, f"table {position}")),
    )


def split(side: Sequence[Measurement], tests: set[str]) -> list[Measurement]:
    return [numbered(case) if case.table and case.table.test in tests else case for case in side]
