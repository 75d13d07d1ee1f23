# SPDX-License-Identifier: Apache-2.0
"""Simulates histories whose steps stall by chance, and counts the red nights without and with a planted loss.

Usage: PYTHON chance_stalls.py [HISTORIES [CASES ...]]     (with the Python of .venv)
"""

import copy
import random
import sys
from collections import Counter

from planted_losses import STEPS, Site, checked, compared_results, document, from_document, history_of_results, ingest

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


def print_rates(histories, sizes):
    print(f"Of {STEPS} steps a night, {CHANCE:.0%} stall. A loss has three nights, or three runs, to be found.")
    for cases in sizes:
        dice, usual = random.Random(cases), [CHANCE] * cases
        losses = {"25% in one case": [0.25, *usual[1:]], "5% in all cases": [0.05] * cases}
        unchanged, unchanged_sides = [], []
        by_history, by_compare = Counter(), Counter()
        for _ in range(histories):
            base, later = ([night(usual, dice) for _ in range(count)] for count in (10, 5))
            history = history_of_results(base)
            unchanged += exit_codes(history, later)
            for old, new in ((base[:3], later[:3]), (base[3:6], base[6:9])):
                unchanged_sides.append(compared_results(old, new).exit_code)
            for loss, rates in losses.items():
                nights = [night(rates, dice) for _ in range(3)]
                by_history[loss] += 1 in exit_codes(history, nights)
                by_compare[loss] += compared_results(base[:3], nights).exit_code == 1
        print(f"{cases} cases:")
        for what, codes in (("nights", unchanged), ("comparisons", unchanged_sides)):
            print(f"  {codes.count(1)} of {len(codes)} unchanged {what} are red, and {codes.count(3)} inconclusive.")
        for loss in losses:
            print(f"  {loss}: a history finds {by_history[loss]} of {histories}, and compare {by_compare[loss]}.")


if __name__ == "__main__":
    print_rates(int(sys.argv[1]) if sys.argv[1:] else 25, [int(word) for word in sys.argv[2:]] or [5, 60, 216])
