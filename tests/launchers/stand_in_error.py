# SPDX-License-Identifier: Apache-2.0
"""Calibrates 3 emulated hosts, lets one process stand for 4 and 6, and compares that with as many hosts over real TCP.

Usage, as root on an idle machine: PYTHON stand_in_error.py DIRECTORY     (about two minutes)
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from statistics import median

ROOT = Path(__file__).parents[2]
PROGRAM = os.environ.get("MERGEWISE_PROGRAM", str(ROOT / "build/release/bin/mergewise"))
CALIBRATED, HOSTS, RATE = 3, (4, 6), "20mbit"
# Every packet takes the time of 1200 bytes, so the link makes the latency, and the hosts' shared cores do not.
SHAPE = f'tc qdisc change dev eth0 root tbf rate {RATE} burst 1600 mpu 1200 latency 200ms && exec "$@"'
TENSOR_KIB = (32, 96, 96, 8, 96, 48, 32, 16, 4, 32, 8, 8, 4, 1, 4, 4, 2, 2, 1, 1)
MODEL = {
    "schema": "mergewise/model/1",
    "name": "small",
    "forward_ms": 80,
    "tensors": [{"name": f"w{at}", "bytes": kib << 10, "backward_ms": 12} for at, kib in enumerate(TENSOR_KIB)],
}
JOB = {
    "name": "stand_in",
    "workloads": [{"file": "model.yaml"}],
    "strategies": ["wfbp", "single", {"ddp": {"first_cap_bytes": 20000, "cap_bytes": 250000}}, "tuned", "mg_wfbp"],
    "search": "model",
    "iterations": {"block": 1, "max": 5},
}


def call(*arguments, hosts=0):
    launcher = [ROOT / "ci/cluster.sh", hosts, RATE, "--", "sh", "-c", SHAPE, "sh"] if hosts else []
    command = [*launcher, PROGRAM, *arguments, *["--interface", "eth0"] * bool(hosts)]
    variables = {"CONGESTION_CONTROL": "reno", **os.environ}
    subprocess.run(list(map(str, command)), check=True, capture_output=True, env=variables)


def steps_in_ms(name, hosts=0, **keys):
    Path(f"{name}.yaml").write_text(json.dumps(JOB | keys))
    call("run", f"{name}.yaml", "--no-report", "-o", name, hosts=hosts)
    cases = json.loads(Path(name, "result.json").read_text())["cases"]
    return {(case["ranks"], case["strategy"]): case["summary"]["median_ns"] / 1e6 for case in cases}


def main(directory):
    directory.mkdir(parents=True, exist_ok=True)
    os.chdir(directory)
    Path("model.yaml").write_text(json.dumps(MODEL))
    briefly = ("--largest", "1MiB", "--budget", "25s", "--collectives", "all_reduce", "--variants", "back_to_back")
    call("calibrate", *briefly, "-o", "lab.json", hosts=CALIBRATED)
    modeled = steps_in_ms("modeled", ranks=HOSTS, link={"clusters": ["./lab.cluster.yaml"]})
    errors = []
    for hosts in HOSTS:
        for (_, strategy), step in steps_in_ms(f"hosts{hosts}", hosts).items():
            errors.append(100 * (modeled[hosts, strategy] / step - 1))
            print(f"{hosts} hosts  {strategy:8} {step:7.1f} ms, one process {errors[-1]:+.1f} %")
    print(f"median error {median(map(abs, errors)):.1f} %")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
