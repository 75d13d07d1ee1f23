# SPDX-License-Identifier: Apache-2.0
"""Splits real launches into two sides at random, and counts the exit codes of `compare` without and with a loss.

Usage: PYTHON recipe_rates.py DIRECTORY [TRIALS]     after `mergewise run ci --launches 14 -o DIRECTORY`
"""

import copy
import json
import random
import sys
from collections import Counter
from pathlib import Path

from planted_losses import compared_results

LOSS = 1.1


def slowed(result, strategies):
    result = copy.deepcopy(result)
    for case in result["cases"]:
        if case["strategy"] in strategies:
            case["samples_ns"] = [LOSS * step for step in case["samples_ns"]]
            case["summary"] = {key: LOSS * old if key.endswith("_ns") else old for key, old in case["summary"].items()}
    return result


def main(directory, trials):
    launches = [json.loads(file.read_text()) for file in sorted(directory.glob("launch-*/result.json"))]
    for case in (case for launch in launches for case in launch["cases"]):
        case.update(spans=[], predicted_spans=[])
    every = [case["strategy"] for case in launches[0]["cases"]]
    half = len(launches) // 2
    for name, strategies in [("no loss", []), ("all", every), *((one, [one]) for one in every)]:
        changed = [slowed(launch, strategies) for launch in launches]
        dice, codes = random.Random(1), Counter()
        for _ in range(trials):
            order = dice.sample(range(len(launches)), len(launches))
            sides = [launches[i] for i in order[:half]], [changed[i] for i in order[half:]]
            codes[int(compared_results(*sides).exit_code)] += 1
        print(f"{name:8} fine {codes[0]}, regression {codes[1]}, cannot tell {codes[3]}")


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 100)
