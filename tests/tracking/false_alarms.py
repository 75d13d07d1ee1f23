# SPDX-License-Identifier: Apache-2.0
"""Simulates the whole procedures of `ab` and `history check`, seeded, and prints the rates of docs/validation.md.

Usage: .venv/bin/python tests/tracking/false_alarms.py [ab|history|young|collectives]
"""

import math
import sys
from pathlib import Path

import numpy as np
from mergewise_track import collectives, sequential_testing
from mergewise_track.cases import Measurement, Run
from mergewise_track.compare import compare
from mergewise_track.details import Details
from mergewise_track.excluded_runs import notes_of
from mergewise_track.history import changepoints, check
from mergewise_track.history.outcome import outcome
from mergewise_track.history.records import Addition, Baseline, History, Series
from mergewise_track.verdicts import Comparison, Row

CASES = 200
STEP = math.log(1.1)


def heavy(random, shape):
    """Student's t with 5 degrees of freedom, scaled to a spread of 1."""
    return random.standard_t(5, shape) * math.sqrt(3 / 5)


def normal(random, shape):
    return random.standard_normal(shape)


def session(seed, spread=None, slower=0, cases=CASES):
    """The verdicts of one `ab`, its pairs, and its exit code.

    The first `slower` cases really are. Spreads are 1 to 4 % by default. Every launch has a host of its own, so that
    any outlier could be taken for a slow host.
    """
    random = np.random.default_rng(seed)
    shape = (sequential_testing.CONFIRMED, 2, cases)
    iterations = 0.02 * heavy(random, (30, *shape))
    for index in range(1, len(iterations)):
        iterations[index] = 0.8 * iterations[index - 1] + 0.6 * iterations[index]
    turns = random.permuted(np.arange(2 * sequential_testing.CONFIRMED).reshape(-1, 2), axis=1)
    logs = (spread or random.uniform(0.01, 0.04, cases)) * heavy(random, shape) + np.median(iterations, axis=0)
    logs += 0.03 * turns[:, :, None] / turns.size  # The machine drifts by 3 % over a session.
    logs[:, 1, :slower] += STEP

    sides = [
        [
            Measurement({"name": str(case)}, value, launch=Run(f"{side}-{pair}", hosts=(f"{side}-{pair}",)))
            for pair, launch in enumerate(np.exp(logs[:, side]).tolist())
            for case, value in enumerate(launch)
        ]
        for side in (0, 1)
    ]
    rows = sequential_testing.decide(
        lambda pairs, alpha: compare(*(side[: pairs * cases] for side in sides), 0.05, [], alpha)
    )
    pairs = len(rows[0].new_launches)
    base, new = (side[: pairs * cases] for side in sides)
    notes = notes_of("base", base, [], new) + notes_of("new", new, [], base)
    return [row.verdict for row in rows], pairs, Comparison("", "", rows, 0.05, notes=notes).exit_code


def nights(seed, count, noise):
    random = np.random.default_rng(seed)
    return random.uniform(0.01, 0.03, (CASES, 1)) * noise(random, (CASES, count))


def alarms(logs):
    """For each case, on the last night. The baseline is the first."""
    return np.array(
        [trend.finding.verdict == "slower" for trend in changepoints.trends([(series, 0) for series in logs], 0.05)]
    )


def exit_code(logs):
    """Of the last night, without the time that reading a history would take."""
    rows = []
    for trend in changepoints.trends([(series, 0) for series in logs], 0.05):
        rows.append(Row("", "", base=1, new=math.exp(trend.finding.change)))
        rows[-1].take(trend.finding)
    return Comparison("", "", rows, 0.05).exit_code


def false_nights(seed, noise, count=365):
    logs = nights(seed, count, noise)
    return sum(exit_code(logs[:, :night]) != 0 for night in range(changepoints.MIN_ENTRIES, count + 1))


def young_checks(seed, noise, cases, last=15):
    """The comparisons of an unchanged history from its 8th entry on. Each case varies by 3 to 4 %."""
    random = np.random.default_rng(seed)
    values = np.exp(random.uniform(0.03, 0.04, cases) * noise(random, (last, cases))).tolist()
    series = [Series(str(case), "ns", ()) for case in range(cases)]
    additions = [Addition(str(night), "", {}, dict(enumerate(row))) for night, row in enumerate(values)]
    return [
        outcome(History(series, additions[:count], [Baseline("0", "")]), Path(), 0.05)[0]
        for count in range(changepoints.MIN_ENTRIES, last + 1)
    ]


def steps_found(seed, noise, stepping=10):
    """The share of the cases that step on a random night of the year, and are found by the first, second, third."""
    at = int(np.random.default_rng([seed, 1]).integers(changepoints.MIN_ENTRIES, 363))
    logs = nights(seed, at + 3, noise)
    logs[:stepping, at:] += STEP
    return np.logical_or.accumulate([alarms(logs[:, : at + night])[:stepping] for night in (1, 2, 3)]).mean(axis=1)


def collective_logs(seed, spread, shape):
    """The noise has heavy tails, and half of its variance is common to all cases of a run, as its placement is."""
    random = np.random.default_rng([seed, 2])
    return spread * math.sqrt(0.5) * (heavy(random, shape) + heavy(random, (*shape[:-1], 1)))


def collectives_session(seed, spread, factor=1, cases=20):
    """Whether `ab` fails. The steps are steady, and the new side's collectives take `factor` times as long."""
    times = np.exp(collective_logs(seed, spread, (2, sequential_testing.CONFIRMED, cases))) * [[[1]], [[factor]]]
    sides = [
        [
            Measurement({"name": str(case)}, 1.0, details=Details(collectives={"plan": time}))
            for launch in side
            for case, time in enumerate(launch)
        ]
        for side in times.tolist()
    ]
    rows = sequential_testing.decide(
        lambda pairs, alpha: compare(*(side[: pairs * cases] for side in sides), 0.05, [], alpha)
    )
    return any(row.fails for row in rows)


def collectives_alarm(logs):
    """Whether the last night fails. `logs` has a row for each night, and the eighth is the baseline."""
    trends = changepoints.trends(
        [(case, changepoints.MIN_ENTRIES - 1) for case in logs.T],
        collectives.threshold_for(0.05),
        check.COLLECTIVES_CARE,
    )
    return any(trend.finding.verdict == "slower" for trend in trends)


def halved_link(seed, spread, quiet_nights, cases=20):
    """Whether collectives that take twice as long are found by the first night, and by the second."""
    logs = collective_logs(seed, spread, (quiet_nights + 2, cases))
    logs[quiet_nights:] += math.log(2)
    return np.logical_or.accumulate([collectives_alarm(logs[:-1]), collectives_alarm(logs)])


def print_collectives(count=200, years=8, cases=20):
    print(
        "| noise | false alarms of `ab` | `ab` finds half the bandwidth | false nights in each year | false at "
        "entries 9 to 15 | found by the first, second night after 8 nights | after 60 |"
    )
    print("| --- " * 7 + "|")
    for spread in (0.02, 0.05, 0.1, 0.2):
        false, found = (sum(collectives_session(seed, spread, factor) for seed in range(count)) for factor in (1, 2))
        all_years = [collective_logs(1000 + seed, spread, (365, cases)) for seed in range(years)]
        yearly = [sum(collectives_alarm(logs[:night]) for night in range(9, 366)) for logs in all_years]
        young = np.mean(
            [
                collectives_alarm(collective_logs(seed, spread, (15, cases))[:night])
                for seed in range(count)
                for night in range(9, 16)
            ]
        )
        shares = [np.mean([halved_link(seed, spread, quiet) for seed in range(count)], axis=0) for quiet in (8, 60)]
        print(
            f"| {100 * spread:g} % | {false} of {count} | {found} of {count} | {', '.join(map(str, yearly))} | "
            f"{100 * young:.1f} % | {' | '.join(f'{100 * a:.0f}, {100 * b:.0f} %' for a, b in shares)} |",
            flush=True,
        )


def print_ab(count=300):
    print(
        "| cases | run-to-run noise | really slower | detected | false `slower` or `faster` | exit code 3 "
        "| mean number of pairs |"
    )
    print("| --- " * 7 + "|")
    for cases, spread, slower in (
        (200, None, 0),
        (5, None, 0),
        (200, 0.06, 0),
        (20, 0.06, 0),
        (5, 0.06, 0),
        (1, 0.06, 0),
        (200, 0.02, 1),
        (5, 0.02, 1),
        (200, None, 40),
    ):
        verdicts, pairs, codes = zip(*(session(seed, spread, slower, cases) for seed in range(count)), strict=True)
        found = sum(trial[:slower].count("slower") for trial in verdicts)
        false = sum(bool({"slower", "faster"} & set(trial[slower:])) for trial in verdicts)
        print(
            f"| {cases} | {f'{100 * spread:g}' if spread else '1 to 4'} % | {slower} | "
            f"{f'{100 * found / count / slower:.1f} %' if slower else '-'} | {false} of {count} | "
            f"{codes.count(3)} of {count} | {np.mean(pairs):.1f} |",
            flush=True,
        )


def print_young(count=100):
    print("| cases | noise | exit code 1 | exit code 3 although a case was decided | exit code 3, no case decided |")
    print("| --- " * 5 + "|")
    for cases in (200, 20, 5, 1):
        for name, noise in (("normal", normal), ("heavy tails", heavy)):
            ends = [
                (checked.exit_code, checked.decided)
                for seed in range(count)
                for checked in young_checks(seed, noise, cases)
            ]
            shares = (f"{100 * ends.count(end) / len(ends):.1f} %" for end in ((1, True), (3, True), (3, False)))
            print(f"| {cases} | {name} | {' | '.join(shares)} |", flush=True)


def print_history(years=8):
    print("| noise | nights with a false alarm, in each year | steps found by the first, second, third night |")
    print("| --- " * 3 + "|")
    for name, noise in (("normal", normal), ("heavy tails", heavy)):
        false = ", ".join(str(false_nights(100 + seed, noise)) for seed in range(years))
        found = np.mean([steps_found(100 + seed, noise) for seed in range(100)], axis=0)
        print(f"| {name} | {false} | {', '.join(f'{100 * share:.1f}' for share in found)} % |", flush=True)


if __name__ == "__main__":
    for table in sys.argv[1:] or ["ab", "history", "young", "collectives"]:
        {"ab": print_ab, "history": print_history, "young": print_young, "collectives": print_collectives}[table]()
