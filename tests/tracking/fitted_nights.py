# SPDX-License-Identifier: Apache-2.0
"""Measures how often a history misjudges real runs that each fit their own job to a ratio. It needs root.

Usage: PYTHON fitted_nights.py PROGRAM DIRECTORY     (with the Python of .venv)

The runs use TCP between two emulated hosts, and stay in DIRECTORY, so a second call only judges them again.
"""

import json
import os
import random
import subprocess
import sys
from pathlib import Path

from mergewise_track.compare import compare
from mergewise_track.history import check, ingest
from mergewise_track.history.records import Baseline, History
from mergewise_track.readers.files import read_side
from mergewise_track.verdicts import Comparison
from samples import ROOT

RUNS = {"200mbit": 20, "100mbit": 5}
ORDERS, THRESHOLD = 30, 0.05
MODEL = {"schema": "mergewise/model/1", "name": "net", "batch": 8, "forward_ms": 4,
         "tensors": [{"name": f"t{index}", "bytes": 1 << 18, "backward_ms": 1} for index in range(8)]}
# The first ratio scales the layers, and the second slows the link.
CONFIG = {"name": "night", "workloads": [{"file": "model.yaml", "comm_ratio": [1, 4]}], "strategies": ["ddp"],
          "ranks": [2], "min_backward": "40ms", "iterations": {"block": 2, "max": 10}}


def measured(program, directory, rate, number):
    out = directory / rate / str(number)
    if not (out / "result.json").exists():
        subprocess.run([ROOT / "ci/cluster.sh", "2", rate, "--", program, "run", directory / "night.yaml",
                        "--interface", "eth0", "--no-report", "--out", out],
                       env=os.environ | {"CONGESTION_CONTROL": "reno"}, stdout=subprocess.DEVNULL, check=True)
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


if __name__ == "__main__":
    directory, dice = Path(sys.argv[2]).absolute(), random.Random(1)
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "model.yaml").write_text(json.dumps(MODEL))
    (directory / "night.yaml").write_text(json.dumps(CONFIG))
    usual, halved = ([measured(sys.argv[1], directory, rate, number) for number in range(count)]
                     for rate, count in RUNS.items())
    orders = [dice.sample(usual, len(usual)) for _ in range(ORDERS)]
    found = {"history, unchanged": [code for order in orders for code in exit_codes(order)],
             "history, first night at half": [exit_codes([*order[:8], dice.choice(halved)])[0] for order in orders],
             "compare, unchanged": [compared(order[:5], order[5:10]) for order in orders],
             "compare, half": [compared(order[:5], halved) for order in orders]}
    for name, codes in found.items():
        print(f"{name}: of {len(codes)}, {codes.count(1)} fail and {codes.count(3)} are inconclusive")
