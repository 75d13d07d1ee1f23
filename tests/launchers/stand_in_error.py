# SPDX-License-Identifier: Apache-2.0
"""Compares one process that stands for 2, 3 and 4 ranks with as many emulated hosts over shaped TCP.

Usage, as root on an idle machine: PYTHON stand_in_error.py DIRECTORY     (about five minutes)
"""

import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]
PROGRAM = os.environ.get("MERGEWISE_PROGRAM", str(ROOT / "build/release/bin/mergewise"))
HOSTS, RATE = (2, 3, 4), "1gbit"
JOB = {
    "name": "stand_in",
    "workloads": [{"model": "densenet121", "batch": 96}],
    "compute": {"mode": "timed", "accelerator": "v100"},
    "strategies": ["wfbp", "single", "ddp", "mg_wfbp"],
    "iterations": {"block": 1, "max": 10},
}


def run(name, launcher=(), flags=(), **keys):
    Path(f"{name}.yaml").write_text(json.dumps(JOB | keys))
    command = [*launcher, PROGRAM, "run", f"{name}.yaml", "--no-report", "-o", name, *flags]
    subprocess.run(list(map(str, command)), check=True, capture_output=True)
    return json.loads(Path(name, "result.json").read_text())


def cost_of(result, hosts):
    """Returns the line that the run fitted to its all-reduces in a series."""
    fit = next(one["fit"] for one in result["calibrations"] if one["variant"] == "back_to_back")
    return {"ranks": hosts, "a_us": fit["a_ns"] / 1e3, "b_ns_per_byte": fit["b_ns_per_byte"]}


def steps_in_ms(result):
    return {(case["ranks"], case["strategy"]): case["summary"]["median_ns"] / 1e6 for case in result["cases"]}


def main(directory):
    directory.mkdir(parents=True, exist_ok=True)
    os.chdir(directory)
    real, costs = {}, []
    for hosts in HOSTS:
        launcher = (ROOT / "ci/cluster.sh", hosts, RATE, "--")
        result = run(f"hosts{hosts}", launcher, ("--interface", "eth0"), ranks=[hosts])
        real |= steps_in_ms(result)
        costs.append(cost_of(result, hosts))
    cluster = {"schema": "mergewise/cluster/1", "name": "shaped", "description": RATE, "source": "its calibration"}
    Path("shaped.yaml").write_text(json.dumps(cluster | {"all_reduce": costs}))
    modeled = steps_in_ms(run("modeled", ranks=HOSTS, link={"clusters": ["./shaped.yaml"]}))
    print(*costs, sep="\n")
    for (hosts, strategy), step in real.items():
        one = modeled[hosts, strategy]
        print(f"{hosts} hosts  {strategy:8} {step:7.1f} ms, one process {one:7.1f} ms, {100 * (one / step - 1):+.1f} %")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
