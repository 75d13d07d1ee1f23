# SPDX-License-Identifier: Apache-2.0
"""Runs the installed `mergewise_steps` under each launcher."""

import json

import pytest


@pytest.mark.parametrize(
    ("launcher", "hosts", "link"),
    [
        ("srun -N2 --ntasks-per-node=2", "2 hosts with 2 + 2 ranks", "real, between hosts"),
        ("mpirun -n 4", "1 host with 4 ranks", "real, within one host"),
        ("torchrun --nproc-per-node 4 --no-python", "1 host with 4 ranks", "real, within one host"),
    ],
    ids=["srun", "mpirun", "torchrun"],
)
def test_one_rank_writes_the_steps_of_all(sandbox, folder, launcher, hosts, link):
    done = sandbox.run(
        f"{launcher} mergewise_steps cluster --benchmark_min_time=0.01 --benchmark_out=steps.json", folder
    )
    assert done.returncode == 0, done.stderr
    document = json.loads((folder / "steps.json").read_text())
    (row,) = document["benchmarks"]
    assert row["name"].endswith("/ranks:4/manual_time") and done.stdout.count(row["name"]) == 1
    assert (document["context"]["mergewise_hosts"], document["context"]["mergewise_link"]) == (hosts, link)
