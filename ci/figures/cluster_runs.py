# SPDX-License-Identifier: Apache-2.0
"""The steps of ci/figures.sh that measure on emulated hosts. They need root."""

import json
import os
import subprocess
from pathlib import Path

from figure_runs import PROGRAM, TORCH_PYTHON, Json, RunRejected
from tutorial_page import ROOT

# Each cluster has its hosts, its ranks per host, its link, its TCP, and the rows of ci/compression_steps.sh to time.
CLUSTERS = {
    "4 hosts": (4, 1, "100mbit", "reno", "ddp fp16 powersgd int8 int4 compact"),
    "2 hosts of 4 ranks": (2, 4, "100mbit", "reno", "fp16 flat-int8 int8"),
}
TRAINED = ("PyTorch fp16", "PyTorch PowerSGD rank 2", "int8", "int4", "topk 0.01 compact")


def on_hosts(*command: object, allowed: tuple[int, ...] = (0,), **variables: object) -> str:
    # The algorithm is always named, so the figures do not depend on which one this machine prefers.
    environment = {**os.environ, "CONGESTION_CONTROL": "reno", **{name: str(one) for name, one in variables.items()}}
    done = subprocess.run(
        list(map(str, command)), cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True, timeout=3600, check=False
    )
    print(done.stdout, flush=True)
    if done.returncode not in allowed:
        raise RunRejected(f"`{' '.join(map(str, command))}` exited with {done.returncode}")
    return done.stdout


def ddp(record: Json) -> None:
    command = ("ci/beside_ddp.sh", "", "--turns", 1, "--budget", 45)  # The empty name selects the default trace.
    record["find_buckets"] = on_hosts(*command, HOSTS=8, SLOWDOWNS=3)
    record["tune"] = on_hosts(*command, TUNE=1, HOSTS=4, SLOWDOWNS=3)


def _timed(out: Path, hosts: int, ranks: int, rate: str, tcp: str, rows: str) -> Json:
    directory = out / f"steps-{hosts}x{ranks}-{tcp}"
    on_hosts(
        "ci/compression_steps.sh",
        "resnet",
        "--rounds",
        3,
        *(f"--variant={row}" for row in rows.split()),
        HOSTS=hosts,
        RANKS_PER_HOST=ranks,
        RATES=rate,
        CONGESTION_CONTROL=tcp,
        OUT=directory,
    )
    return dict(json.loads((directory / f"resnet-{rate}.json").read_text()))


def step_times(out: Path, record: Json) -> None:
    record["clusters"] = {name: _timed(out, *cluster) for name, cluster in CLUSTERS.items()}


def time_to_loss(record: Json) -> None:
    """The losses do not depend on the machine's speed, so those in out/convergence are used again."""
    chosen = [f"--variant={name}" for name in TRAINED]
    record["tables"] = on_hosts(TORCH_PYTHON, "-m", "mergewise_torch.convergence", *chosen)


def bucket_accuracy(record: Json) -> None:
    record["table"] = on_hosts(TORCH_PYTHON, "bench/tools/experiments/bucket_accuracy.py", "--program", PROGRAM)


def predictions(record: Json) -> None:
    # A prediction that misses its goal makes the script exit with 1, and is published all the same.
    record["diagnose"] = on_hosts("ci/diagnose_ddp.sh", allowed=(0, 1))
