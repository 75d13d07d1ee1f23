# SPDX-License-Identifier: Apache-2.0
"""Simulates the whole procedures of `ab` and `history check`, seeded, and prints the tables of docs/tracking.md.

Usage: .venv/bin/python tests/tracking/false_alarms.py [ab|history]
"""

import math
import sys

import numpy as np
from mergewise_track import looks
from mergewise_track.cases import Reading
from mergewise_track.compare import compare
from mergewise_track.history import levels

CASES = 200
STEP = math.log(1.1)


def heavy(random, shape):
    """Student's t with 5 degrees of freedom, scaled to a spread of 1."""
    return random.standard_t(5, shape) * math.sqrt(3 / 5)


def normal(random, shape):
    return random.standard_normal(shape)


def session(seed, spread=None, slower=0, cases=CASES):
    """The verdicts of one `ab`, and its pairs. The first `slower` cases really are; spreads are 1 to 4 % by default."""
    random = np.random.default_rng(seed)
    shape = (looks.CONFIRMED, 2, cases)
    iterations = 0.02 * heavy(random, (30, *shape))
    for index in range(1, len(iterations)):
        iterations[index] = 0.8 * iterations[index - 1] + 0.6 * iterations[index]
    turns = random.permuted(np.arange(2 * looks.CONFIRMED).reshape(-1, 2), axis=1)
    logs = (spread or random.uniform(0.01, 0.04, cases)) * heavy(random, shape) + np.median(iterations, axis=0)
    logs += 0.03 * turns[:, :, None] / turns.size  # The machine drifts by 3 % over a session.
    logs[:, 1, :slower] += STEP

    def look(pairs, alpha):
        base, new = ([Reading({"name": str(case)}, value) for launch in np.exp(logs[:pairs, side]).tolist()
                      for case, value in enumerate(launch)] for side in (0, 1))
        return compare(base, new, 0.05, [], alpha)

    rows = looks.decide(look)
    return [row.verdict for row in rows], len(rows[0].new_launches)


def nights(seed, count, noise):
    random = np.random.default_rng(seed)
    return random.uniform(0.01, 0.03, (CASES, 1)) * noise(random, (CASES, count))


def alarms(logs):
    """For each case, on the last night. The anchor is the first."""
    return np.array([trend.finding.verdict == "slower" for trend in levels.trends([(one, 0) for one in logs], 0.05)])


def false_nights(seed, noise, count=365):
    logs = nights(seed, count, noise)
    return sum(alarms(logs[:, :night]).any() for night in range(levels.LEAST_ENTRIES, count + 1))


def steps_found(seed, noise, stepping=10):
    """The share of the cases that step on a random night of the year, and are found by the first, second, third."""
    at = int(np.random.default_rng([seed, 1]).integers(levels.LEAST_ENTRIES, 363))
    logs = nights(seed, at + 3, noise)
    logs[:stepping, at:] += STEP
    return np.logical_or.accumulate([alarms(logs[:, :at + night])[:stepping] for night in (1, 2, 3)]).mean(axis=1)


def print_ab(count=300):
    print("| cases | launch spread | really slower | found | comparisons with a false alarm | pairs, mean |")
    print("| --- " * 6 + "|")
    for cases, spread, slower in ((200, None, 0), (5, None, 0), (200, 0.02, 1), (5, 0.02, 1), (200, None, 40)):
        sessions = [session(seed, spread, slower, cases=cases) for seed in range(count)]
        found = sum(verdicts[:slower].count("slower") for verdicts, _ in sessions)
        false = sum(bool({"slower", "faster"} & set(verdicts[slower:])) for verdicts, _ in sessions)
        print(f"| {cases} | {'2' if spread else '1 to 4'} % | {slower} | "
              f"{f'{100 * found / count / slower:.1f} %' if slower else '-'} | {false} of {count} | "
              f"{np.mean([pairs for _, pairs in sessions]):.1f} |", flush=True)


def print_history(years=8):
    print("| noise | nights with a false alarm, in each year | steps found by the first, second, third night |")
    print("| --- " * 3 + "|")
    for name, noise in (("normal", normal), ("heavy tails", heavy)):
        false = ", ".join(str(false_nights(100 + seed, noise)) for seed in range(years))
        found = np.mean([steps_found(100 + seed, noise) for seed in range(100)], axis=0)
        print(f"| {name} | {false} | {', '.join(f'{100 * share:.1f}' for share in found)} % |", flush=True)


if __name__ == "__main__":
    for table in sys.argv[1:] or ["ab", "history"]:
        {"ab": print_ab, "history": print_history}[table]()
