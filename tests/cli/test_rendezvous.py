# SPDX-License-Identifier: Apache-2.0
"""Tests the rendezvous with ranks of two jobs, ranks whose settings differ, and ranks that wait for others."""

import signal
import socket
from pathlib import Path
from subprocess import Popen

import pytest
from processes import end, lines_until, result_of


def start_task(program, config: Path, rank: int, *arguments: object, job: int = 7, size: int = 2) -> Popen:
    """A rank with the variables of srun, on a node whose name tells job and rank."""
    return program.start(
        "run",
        config,
        "--out",
        config.parent / f"out{job}",
        "--address",
        "127.0.0.1",
        *arguments,
        SLURM_JOB_ID=str(job),
        SLURM_STEP_ID="0",
        SLURM_STEP_NUM_TASKS=str(size),
        SLURM_PROCID=str(rank),
        SLURMD_NODENAME=f"job{job}-{rank}",
    )


def test_two_jobs_in_one_folder_keep_their_own_ranks(program, make_config, tmp_path):
    config, where = make_config(strategies=["single"]), ("--rendezvous", f"file:{tmp_path / 'meet'}")
    tasks = [start_task(program, config, 0, *where, job=7), start_task(program, config, 1, *where, job=8)]
    # It says this only if it has not taken the other job's rank 1.
    lines_until(tasks[0], "for rank 1 of 2")
    tasks += [start_task(program, config, 0, *where, job=8), start_task(program, config, 1, *where, job=7)]
    ends = [end(task, 120) for task in tasks]
    assert [code for code, _ in ends] == [0] * 4, ends
    for job in (7, 8):
        assert result_of(tmp_path / f"out{job}")["cases"][0]["hosts"] == [f"job{job}-0", f"job{job}-1"]


def test_a_rank_of_another_job_is_turned_away_and_the_first_signal_ends_the_waiting(program, make_config):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        where = ("--rendezvous", f"tcp:127.0.0.1:{probe.getsockname()[1]}")
    config = make_config()
    rank0 = start_task(program, config, 0, *where, "--timeout", "1h", size=3)
    rank1 = start_task(program, config, 1, *where, "--timeout", "1h", size=3)
    lines_until(rank0, "for rank 2 of 3")
    code, told = end(start_task(program, config, 2, *where, "--timeout", "2s", job=8, size=3), 60)
    assert code == 3 and "belongs to job 'slurm-7.0', this rank to 'slurm-8.0'" in told, told
    rank0.send_signal(signal.SIGINT)
    for task in (rank0, rank1):
        code, told = end(task, 60)
        assert code == 3 and "stopped by a signal while rank 2 of 3 had not come" in told, told


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"tensors": [(4000, 0.5), (800, 0.2)]}, "in the models: rank 1 on job7-1 has small (batch 2, 2 tensors"),
        ({"seed": 4}, "in the config's `seed`: rank 1 on job7-1 has 4, rank 0 on job7-0 has 3"),
    ],
    ids=["network", "config"],
)
def test_a_rank_that_differs_is_refused_by_name(program, make_config, tmp_path, changes, expected):
    other = tmp_path / "other"
    other.mkdir()
    for file in (make_config(**changes), tmp_path / "small.model.yaml"):
        file.rename(other / file.name)
    configs = [make_config(), other / "small.yaml"]
    tasks = [start_task(program, configs[rank], rank, "--rendezvous", f"file:{tmp_path}") for rank in range(2)]
    for task in tasks:
        code, told = end(task, 60)
        assert code == 2 and f"rank 1 differs from rank 0 {expected}" in told, told


def test_files_in_another_place_are_no_difference(program, make_config, tmp_path):
    config = make_config(strategies=["single"])
    (tmp_path / "other").mkdir()
    for name in ("small.yaml", "small.model.yaml"):
        (tmp_path / "other" / name).write_text((tmp_path / name).read_text())
    where = ("--rendezvous", f"file:{tmp_path}")
    tasks = [
        start_task(program, config, 0, *where),
        start_task(program, tmp_path / "other/small.yaml", 1, *where, "--timeout", "90s"),
    ]
    ends = [end(task, 120) for task in tasks]
    assert [code for code, _ in ends] == [0, 0], ends


def test_ranks_that_calibrate_something_else_are_refused(program, tmp_path):
    tasks = [
        program.start(
            "calibrate",
            "--out",
            tmp_path / "profile.json",
            "--largest",
            largest,
            "--rank",
            rank,
            "--world-size",
            2,
            "--address",
            "127.0.0.1",
            "--rendezvous",
            f"file:{tmp_path}",
        )
        for rank, largest in enumerate(("1KiB", "2KiB"))
    ]
    for task in tasks:
        code, told = end(task, 60)
        assert code == 2 and "rank 1 differs from rank 0 in the option --largest" in told, told
