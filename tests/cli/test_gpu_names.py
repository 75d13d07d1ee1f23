# SPDX-License-Identifier: Apache-2.0
"""Flags, configs and imported logs find a GPU by the name that nvidia-smi prints, and never take another for it."""

import pytest
from mergewise_track import gpus

JOB = ("simulate", "--model", "resnet18", "--ranks", 1, "--strategy", "ddp", "--no-report")


@pytest.mark.parametrize(
    ("name", "gpu", "gib"),
    [
        ("NVIDIA A100-SXM4-40GB", "a100_40gb", 40),
        ("Tesla V100-SXM2-16GB", "v100_16gb", 16),
        ("NVIDIA H20", "h20", 95),
        ("NVIDIA RTX A6000", "a6000", 48),
        ("NVIDIA GH200 480GB", "gh200", 95),
        ("NVIDIA A10G", "a10g", 22.5),
    ],
)
def test_a_drivers_name_gives_its_gpu(program, tmp_path, name, gpu, gib):
    (case,) = program.json(*JOB, "--gpu", name, "-o", tmp_path, "--json")["cases"]
    assert case["accelerator"] == gpus.find(name).id == gpu and case["memory"]["available_bytes"] == gib * 2**30


@pytest.mark.parametrize("name", ["L2", "GB200", "RTX A1000"])
def test_no_other_gpu_is_proposed(program, tmp_path, name):
    done = program.run(*JOB, "--gpu", name, "-o", tmp_path)
    assert done.returncode == 2 and "did you mean" not in done.stderr and gpus.find(name) is None


def test_doubts_about_a_gpu_are_said(program, tmp_path):
    done = program.run(*JOB, "--gpu", "NVIDIA A800 80GB PCIe", "-o", tmp_path, COLUMNS="400")
    assert "SXM" in done.stderr and "not fitted" in " ".join(done.stdout.split())
    assert "40960MiB" in program.run(*JOB, "--gpu", "a100", "--gpu-memory", 81920, "-o", tmp_path).stderr
