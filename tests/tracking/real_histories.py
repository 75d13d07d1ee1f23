# SPDX-License-Identifier: Apache-2.0
"""Prints how `history check` does on real histories. Rules find the steps and the quiet windows, and no person did.

Usage: .venv/bin/python tests/tracking/real_histories.py FILE.csv...     (a row is an entry, a column a case's time)
"""

import math
import sys

import numpy as np
from mergewise_track.history import changepoints


def read(file):
    return np.log(np.loadtxt(file, delimiter=",", skiprows=1)).T


def alarms(logs, baseline):
    trends = changepoints.trends([(one, baseline) for one in logs], 0.05)
    return np.array([trend.finding.verdict == "slower" for trend in trends])


def planted_steps_found(logs):
    """Each case in turn is 20 % slower from entry 450. The baseline is entry 420, and the check sees 460 entries."""
    found = 0
    for case in range(len(logs)):
        planted = logs[:, :460].copy()
        planted[case, 450:] += math.log(1.2)
        found += alarms(planted, 420)[case]
    return found


def quiet_alarms(logs, with_past, stride=1):
    """Whether each quiet window raises an alarm. It has 40 entries, and its fifth is the baseline."""
    found = []
    for begin in range(0, logs.shape[1] - 39, stride):
        medians = [
            np.median(logs[:, begin + at : begin + at + count], axis=1)
            for at, count in ((0, 9), (0, 17), (17, 17), (34, 17))
        ]
        first = 0 if with_past else begin
        found += list(alarms(logs[:, first : begin + 40], begin + 4 - first)[np.ptp(medians, axis=0) <= math.log(1.04)])
    return found


def real_steps(series):
    """A step raises the median of 12 entries by 10 %, and at most one entry of each side overlaps the other."""
    steps = []
    for at in range(12, len(series) - 11):
        old, new = np.sort(series[at - 12 : at]), np.sort(series[at : at + 12])
        if np.median(new) - np.median(old) >= math.log(1.1) and old[-2] < new[1]:
            steps.append((new.mean() - old.mean(), at))
    return [at for size, at in steps if (size, at) == max(one for one in steps if abs(one[1] - at) < 12)]


def steps_found(logs, night):
    return [
        alarms(logs[:, : at + night], at - 6)[case] for case, series in enumerate(logs) for at in real_steps(series)
    ]


if __name__ == "__main__":
    for name in sys.argv[1:]:
        history = read(name)
        for what, outcomes in (
            ("false alarms in a window alone", quiet_alarms(history, False)),
            ("false alarms with all earlier entries", quiet_alarms(history, True)),
            *((f"steps found on night {n}", steps_found(history, n)) for n in (1, 2, 5)),
        ):
            print(f"{name}: {what}: {sum(outcomes)} of {len(outcomes)}")
        if history.shape[1] >= 460:
            print(f"{name}: planted steps found: {planted_steps_found(history)} of {len(history)}")
