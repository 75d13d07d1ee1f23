# SPDX-License-Identifier: Apache-2.0
"""A run saves what it has measured, however it is interrupted."""

import os
import subprocess
import sys

import pytest
from needs import skip_or_fail
from processes import ROOT, end, lines_until, ranks_of, result_of


@pytest.mark.nightly
def test_each_kind_of_interruption_keeps_what_was_measured(program):
    command = [sys.executable, ROOT / "tests/cli/faults/interrupt.py", "9", "--program", program.path]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0 and done.stdout.count("0 of 1 failed") == 9, done.stderr


@pytest.mark.nightly
def test_six_seeded_faults_end_all_ranks_and_are_named(program):
    if os.geteuid() != 0:
        skip_or_fail("emulated hosts and a small file system need root")
    command = [sys.executable, ROOT / "tests/cli/faults/inject.py", "6", "--program", program.path]
    if program.sanitized:
        # The time limit includes the work before a fault is noticed, and 18 sanitized ranks slow each other down.
        command += ["--at-once", "1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0 and "0 of 6 failed" in done.stdout, done.stderr


def test_a_ranking_that_nobody_reads_still_names_its_result(program, make_config, tmp_path):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "w") as closed:
        done = subprocess.run(
            [program.path, "run", make_config(ranks=[1]), "--out", tmp_path],
            stdout=closed,
            stderr=subprocess.PIPE,
            text=True,
            timeout=120,
            check=False,
        )
    assert done.returncode == 3 and f"is in {tmp_path}/result.json" in done.stderr
    assert result_of(tmp_path)["complete"]


def test_a_temporary_folder_that_is_not_there_is_named(program, make_config, tmp_path):
    assert "set TMPDIR" in program.run("run", make_config(), "--out", tmp_path, TMPDIR=str(tmp_path / "no")).stderr


@pytest.mark.extended
def test_a_rank_that_stops_late_does_not_call_rank_0_dead(program, make_config, tmp_path):
    # A large gradient takes long to free.
    config = make_config(tensors=[(64 << 20, 1)], strategies=["single"], iterations={"max": 100000, "target": 1e-9})
    process = program.start("run", config, "--ranks", 2, "--out", tmp_path)
    lines_until(process, "measuring")
    # Only the main thread of rank 1 is held back, by a busy process: the one that watches rank 0 stays awake.
    late, processor = ranks_of(process.pid)[1], {min(os.sched_getaffinity(0))}
    with subprocess.Popen(["sh", "-c", "while :; do :; done"]) as busy:
        try:
            for pid in (late, busy.pid):
                os.sched_setaffinity(pid, processor)
            os.setpriority(os.PRIO_PROCESS, late, 19)
            process.terminate()
            code, errors = end(process, 120)
        finally:
            busy.kill()
    assert code == 3 and errors.count("mergewise: ") == 1 and "stopped by a signal" in errors, errors
