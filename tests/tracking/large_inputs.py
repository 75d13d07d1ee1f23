# SPDX-License-Identifier: Apache-2.0
"""Writes large inputs into the current directory, and prints what the commands take for them.

Usage: PYTHON large_inputs.py PROGRAM     (with the Python of .venv, and GNU time installed)
"""

import json
import subprocess
import sys
from pathlib import Path

import numpy as np
from mergewise_track.history import store
from mergewise_track.history.records import Addition, Baseline, History, Series
from samples import ROOT


def write_launches(random):
    """200 cases of a real result, spans and all, with 500 iterations in each of 20 runs per side."""
    document = json.loads((ROOT / "tests/golden/old_results/d3b4bf1/result.json").read_text())
    real = document["cases"]
    for side in ("base", "new"):
        Path(side).mkdir()
        for launch in range(20):
            times = 6e8 * np.exp(random.normal(0, 0.02, (200, 1)) + random.normal(0, 0.02, (200, 500)))
            times[:4] *= [[1.18], [1.09], [1.045], [0.85]] if side == "new" else 1
            document["cases"] = [
                real[case % len(real)] | {"workload": {"name": f"net{case}"}, "samples_ns": samples}
                for case, samples in enumerate(times.round().tolist())
            ]
            Path(side, f"{launch}.json").write_text(json.dumps(document))


def write_history(random):
    logs = random.normal(0, random.uniform(0.01, 0.03, 200), (500, 200))
    logs[420:, 0] += 0.17
    logs[300:, 1] += np.linspace(0, 0.2, 200)
    logs[100:, 2] -= 0.3
    logs[200:210, 3] += 0.2
    series = [Series(f"ddp on net{case}", "ns", ()) for case in range(200)]
    additions = [
        Addition(f"night-{night}", "2026-01-01", {}, dict(enumerate(values)))
        for night, values in enumerate((6e8 * np.exp(logs)).tolist())
    ]
    with store.changing(Path("mergewise-history.db")) as db:
        store.merge(db, History(series, additions, []))
        store.move_baseline(db, Baseline("night-30", "2026-01-01"))


if __name__ == "__main__":
    write_launches(np.random.default_rng(1))
    write_history(np.random.default_rng(1))
    for command in ["compare base new --html compare.html", "history check --html history.html"] * 3:
        form = f"{command}: %e s, %U + %S s of processor, %M kB, exit code %x"
        subprocess.run(["time", "-qf", form, sys.argv[1], *command.split()], stdout=subprocess.DEVNULL, check=False)
