# SPDX-License-Identifier: Apache-2.0
"""Measures how often a history misjudges real runs that each fit their own job to a ratio. It needs root.

Usage: PYTHON fitted_nights.py PROGRAM DIRECTORY     (with the Python of .venv)

The runs use TCP between two emulated hosts, and stay in DIRECTORY, so a second call only judges them again. Each night
is measured twice: with a fit of its own, and as a repetition of one reference.
"""

import json
import os
import random
import subprocess
import sys
from pathlib import Path
from statistics import median

from samples import ROOT

sys.path.insert(0, str(ROOT / "reports"))

from mergewise_track.compare import compare
from mergewise_track.history import check, ingest
from mergewise_track.history.records import Baseline, History
from mergewise_track.readers.files import read_side
from mergewise_track.verdicts import Comparison

# Each kind of night has its number of runs, its link, and the buckets of its rule.
USUAL_BUCKETS = [1, 2, 3, 4, 5, 6, 7, 8]
NIGHTS = {
    "unchanged": (20, "400mbit", USUAL_BUCKETS),
    "half the rate": (3, "200mbit", USUAL_BUCKETS),
    "slower rule": (3, "400mbit", [3, 4, 5, 6, 7, 8]),
}
ORDERS, THRESHOLD = 30, 0.05
MODEL = {
    "schema": "mergewise/model/1",
    "name": "net",
    "batch": 8,
    "forward_ms": 6,
    "tensors": [{"name": f"t{index}", "bytes": 1 << 18, "backward_ms": 1} for index in range(8)],
}
# The first ratio scales the layers, and the second slows the link about three times.
CONFIG = {
    "name": "night",
    "workloads": [{"file": "model.yaml", "comm_ratio": [0.5, 2]}],
    "strategies": ["ddp"],
    "ranks": [2],
    "min_backward": "60ms",
    "iterations": {"block": 2, "max": 10},
}


def measured(program, source, out, rate, buckets):
    if not (out / "result.json").exists():
        subprocess.run(
            [
                ROOT / "ci/cluster.sh",
                "2",
                rate,
                "--",
                program,
                "run",
                source,
                "--interface",
                "eth0",
                "--strategy-command",
                f"mine=echo {{groups: {buckets}}}",
                "--no-report",
                "--out",
                out,
            ],
            env=os.environ | {"CONGESTION_CONTROL": "reno"},
            capture_output=True,
            check=True,
        )
    return read_side(out / "result.json")


def exit_codes(nights):
    """Returns that of each check after the eighth night, which is the baseline."""
    history, codes = History([], [], [Baseline("n7", "")]), []
    for number, night in enumerate(nights):
        ingest.add(history, f"n{number}", night, [])
        if number > 7:
            codes.append(Comparison("", "", check.check(history, THRESHOLD)[0], THRESHOLD).exit_code)
    return codes


def compared(base, new):
    sides = ([case for run in side for case in run] for side in (base, new))
    return Comparison("", "", compare(*sides, THRESHOLD, []), THRESHOLD).exit_code


def print_rates(runs):
    usual, dice = runs["unchanged"], random.Random(1)
    orders = [dice.sample(usual, len(usual)) for _ in range(ORDERS)]
    found = {
        "history as measured, unchanged": exit_codes(usual),
        "history in random orders, unchanged": [code for order in orders for code in exit_codes(order)],
        "compare, unchanged": [compared(order[:5], order[5:10]) for order in orders],
    }
    for kind in list(NIGHTS)[1:]:
        for count in (8, 20):
            found[f"history, first night with {kind} after {count}"] = [
                exit_codes([*order[:count], dice.choice(runs[kind])])[-1] for order in orders
            ]
        found[f"compare, {kind}"] = [compared(order[:5], runs[kind]) for order in orders]
    for name, codes in found.items():
        print(f"  {name}: of {len(codes)}, {codes.count(1)} fail and {codes.count(3)} are inconclusive")
    for index, case in enumerate(usual[0]):
        if case.fields["strategy"] == "mine":
            old, new = (
                median(run[index].details.relative["ddp"] for run in side) for side in (usual, runs["slower rule"])
            )
            print(f"  the slower rule at ratio {case.fields['comm_ratio']}: {100 * (new / old - 1):+.1f} %")


if __name__ == "__main__":
    directory = Path(sys.argv[2]).absolute()
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "model.yaml").write_text(json.dumps(MODEL))
    (directory / "night.yaml").write_text(json.dumps(CONFIG))
    for way, source in (("own fits", directory / "night.yaml"), ("repetitions", directory / "own fits/unchanged/0")):
        print(f"{way}:")
        print_rates(
            {
                kind: [
                    measured(sys.argv[1], source, directory / way / kind / str(number), *night)
                    for number in range(count)
                ]
                for kind, (count, *night) in NIGHTS.items()
            }
        )
