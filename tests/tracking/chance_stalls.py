# SPDX-License-Identifier: Apache-2.0
"""Simulates histories whose steps stall by chance, and counts the red nights without and with a planted loss.

Usage: PYTHON chance_stalls.py [HISTORIES]     (with the Python of .venv)
"""

import copy
import random
import sys

from planted_losses import STEPS, Site, checked, document, from_document, history_of_results, ingest

CHANCE, STALL = 0.01, 5  # One step in a hundred takes five times as long.


def night(rates, dice):
    """Returns a result with a case for each rate, which is the probability that one of its steps stalls."""
    result = document(Site("fixed batch", strategies=tuple(f"s{number}" for number in range(len(rates)))), dice)
    for case, rate in zip(result["cases"], rates, strict=True):
        case["samples_ns"] = [step * (STALL if dice.random() < rate else 1) for step in case["samples_ns"]]
    return result


def exit_codes(history, nights):
    """Adds each night to a copy of the history, and yields the exit code of its check."""
    history = copy.deepcopy(history)
    for result in nights:
        ingest.add(history, f"n{len(history.labels)}", from_document(result), [])
        yield checked(history).exit_code


def print_rates(histories):
    print(f"Of {STEPS} steps a night, {CHANCE:.0%} stall. The loss makes a quarter of one case's steps stall.")
    for cases in (60, 216):
        dice, usual = random.Random(cases), [CHANCE] * cases
        unchanged, found = [], []
        for _ in range(histories):
            history = history_of_results([night(usual, dice) for _ in range(10)])
            unchanged += exit_codes(history, [night(usual, dice) for _ in range(5)])
            found.append(1 in exit_codes(history, [night([0.25, *usual[1:]], dice) for _ in range(3)]))
        print(
            f"{cases} cases: {unchanged.count(1)} of {len(unchanged)} unchanged nights are red, and",
            f"{unchanged.count(3)} inconclusive. The loss is found within three nights in {sum(found)} of {histories}.",
        )


if __name__ == "__main__":
    print_rates(int(sys.argv[1]) if sys.argv[1:] else 25)
