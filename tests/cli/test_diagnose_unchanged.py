# SPDX-License-Identifier: Apache-2.0
"""diagnose on exports of Nsight Systems from a script that marks no steps."""

import os
import random
import resource
import subprocess

import pytest
from diagnosing import Diagnose
from nsight_exports import Writer


@pytest.fixture
def diagnose(program, tmp_path):
    return Diagnose(program, tmp_path)


def job(
    file,
    delay=20_000,
    *,
    graphs=False,
    optimizer="multi_tensor_apply_kernel",
    passes=1,
    transfer=8000,
    steps=12,
    seed=0,
):
    """Rank 1 of three begins every step `delay` microseconds late, and each rank up to 300 by chance."""
    writer, chance = Writer(file), random.Random(seed)
    pauses = [[delay * (rank == 1) + chance.uniform(100, 400) for rank in range(3)] for _ in range(steps)]

    def kernel(name, launch, start, end, thread=1, stream=7):
        if not graphs:
            writer.call("cudaLaunchKernel", launch, launch + 5, thread)
        writer.kernel(name, start, end, stream)
        return end

    for writer.rank in range(3):
        writer.insert("ThreadNames", writer.text("pt_autograd_0"), writer.thread(2))
        now = 1000
        for pause in pauses:
            now, sent = now + pause[writer.rank], 0
            if graphs:
                writer.call("cudaGraphLaunch", now - 50, now - 10)
            for remaining in reversed(range(passes)):
                now = kernel("gemm_nn", now - 20, now, now + 10_000)
                for _ in range(4):
                    now = kernel("gemm_nt", now - 20, now, now + 5000, 2)
                    if not remaining:
                        sent = kernel(
                            "ncclDevKernel_AllReduce_Sum_f32_RING_LL",
                            now - 100,
                            max(now, sent),
                            max(now + max(pause) - pause[writer.rank], sent) + transfer,
                            2,
                            20,
                        )
            now = kernel(optimizer, now + 100, sent, sent + 1000)
    return writer.close()


@pytest.mark.parametrize(
    "how",
    [
        {},
        {"optimizer": "elementwise"},
        {"passes": 3},
        {"passes": 3, "optimizer": "own"},
        {"graphs": True},
        {"graphs": True, "optimizer": "own", "transfer": 1000},
        {"graphs": True, "transfer": 30_000},
    ],
    ids=str,
)
def test_a_late_rank_is_named_with_its_full_cost(diagnose, tmp_path, how):
    found = diagnose([job(tmp_path / "job.sqlite", **how)])
    assert (found["steps"], found["late_ranks"]) == (11, [1]) and "inferred" in str(found)
    (late,) = (cause for cause in found["causes"] if cause["cause"] == "late_rank")
    assert late["ns"] == pytest.approx(20e6, rel=0.03)


@pytest.mark.nightly
@pytest.mark.parametrize("delay", [0, 3000])
def test_noise_names_no_rank_and_a_small_delay_does(diagnose, tmp_path, delay):
    named = [
        diagnose([job(tmp_path / f"{seed}.sqlite", delay, seed=seed, graphs=seed % 2)])["late_ranks"]
        for seed in range(40)
    ]
    assert named == [[1] * (delay > 0)] * 40


def test_idle_time_is_reported_without_steps(diagnose, tmp_path):
    found = diagnose([job(tmp_path / "job.sqlite", steps=2)])
    assert found["steps"] == 0 and "The device of rank 1 is idle for 20." in str(found["causes"])
    assert [rank["whole_file"]["idle_ns"] for rank in found["ranks"]] == pytest.approx([0, 20e6, 0], abs=5e5)


def test_an_export_that_is_older_than_its_report_gets_a_note(diagnose, tmp_path):
    export, report = job(tmp_path / "job.sqlite"), tmp_path / "job.nsys-rep"
    report.touch()
    for offset in (-60, 60):
        os.utime(report, (export.stat().st_mtime + offset,) * 2)
        assert ("is older than job.nsys-rep" in str(diagnose([export]))) == (offset > 0)


@pytest.mark.nightly
def test_an_export_beyond_the_memory_is_answered_from_its_first_steps(program, diagnose, tmp_path):
    if program.sanitized:
        pytest.skip("ASan cannot start under a limit of the address space")
    done = subprocess.run(
        [program.path, *diagnose.arguments([job(tmp_path / "job.sqlite", passes=400, steps=120)])],
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (2**29, 2**29)),
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode == 0 and "only the first" in done.stderr, done.stderr


def test_the_gain_of_free_all_reduces_includes_the_slowdown_of_kernels(diagnose, tmp_path):
    writer, now = Writer(tmp_path / "job.sqlite"), 0
    writer.insert("ThreadNames", writer.text("pt_autograd_0"), writer.thread(2))
    for _ in range(14):
        for name, length, thread, sent in [
            ("gemm_nn", 5000, 1, 0),
            ("gemm_nt", 5000, 2, 5900),
            ("gemm_nt", 6000, 2, 5),
            ("adam", 500, 1, 0),
        ]:
            writer.call("cudaLaunchKernel", now, now + 5, thread)
            writer.kernel(name, now + 10, now := now + 10 + length)
            if sent:
                writer.call("cudaLaunchKernel", now - 20, now - 15, thread)
                writer.kernel("ncclDevKernel_AllReduce_Sum_f32_RING_LL", now, now + sent, 20)
    advice = " ".join(diagnose([writer.close()])["advice"])
    assert "Free ones would gain about 1.0" in advice and "are slower by 1.00 ms" in advice
