# SPDX-License-Identifier: Apache-2.0
"""Runs with real layers on CPUs get the kernels, the batch and the samples that they need."""

import platform
import subprocess
from pathlib import Path

import pytest
from processes import result_of
from test_papers_real import write_model

# Like OpenBLAS on a CPU that is newer than itself, it takes its oldest kernels unless the variable names others.
UNAWARE_OPENBLAS = """
#include <stdlib.h>
#include <string.h>
static char core[32] = "Prescott";
__attribute__((constructor)) static void choose(void) {
  if (getenv("OPENBLAS_CORETYPE")) strcpy(core, getenv("OPENBLAS_CORETYPE"));
}
char* openblas_get_corename(void) { return core; }
char* openblas_get_config(void) { return "OpenBLAS 0.3.21 DYNAMIC_ARCH"; }
int openblas_get_num_threads(void) { return 1; }
void openblas_set_num_threads(int threads) {}
void cblas_sgemm() {}
"""
SMALL = ("--model", "resnet18", "--image-size", 32, "--strategy", "ddp")


def widest_kernels():
    units = Path("/proc/cpuinfo").read_text().split() if platform.machine() == "x86_64" else []
    return "SkylakeX" if "avx512vl" in units else "Haswell" if "avx2" in units else "Prescott"


@pytest.mark.parametrize("chosen", [{}, {"OPENBLAS_CORETYPE": "Nehalem"}])
def test_layers_use_the_vector_units_of_an_unknown_cpu_unless_the_user_chose(program, tmp_path, monkeypatch, chosen):
    monkeypatch.delenv("OPENBLAS_CORETYPE", raising=False)
    compiler = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", tmp_path / "libopenblas.so.0"]
    subprocess.run(compiler, input=UNAWARE_OPENBLAS, text=True, check=True)
    words = ("run", *SMALL, "--ranks", 1, "--samples", 1, "-o", tmp_path)
    done = program.run(*words, LD_LIBRARY_PATH=str(tmp_path), **chosen)
    assert done.returncode == 0, done.stderr
    facts = result_of(tmp_path)["facts"]
    assert facts["version.blas"] == f"OpenBLAS 0.3.21, {chosen.get('OPENBLAS_CORETYPE', widest_kernels())} kernels"
    assert facts["variables"].get("OPENBLAS_CORETYPE") == chosen.get("OPENBLAS_CORETYPE")


@pytest.mark.slow
@pytest.mark.parametrize("beside_config", [False, True])
def test_a_batch_beside_a_ratio_is_the_batch_that_runs(program, make_config, tmp_path, beside_config):
    workloads = [{"model": "resnet18", "image_size": 32, "comm_ratio": 8}]
    config = make_config(workloads=workloads, strategies=["ddp"], compute={"mode": "gemm"})
    job = (config,) if beside_config else (*SMALL, "--comm-ratio", 8, "--ranks", 2)
    done = program.run("run", *job, "--batch", 3, "--link", "50,100", "--samples", 1, "-o", tmp_path)
    assert done.returncode == 0, done.stderr
    (case,) = result_of(tmp_path)["cases"]
    assert case["workload"]["batch"] == 3 and case["workload"]["slowed_link"] and case["samples_ns"]


def test_a_batch_that_cannot_reach_its_ratio_is_not_replaced(program, tmp_path):
    job = ("run", *SMALL, "--comm-ratio", 1, "--ranks", 2, "--batch", 3, "-o", tmp_path)
    done = program.run(*job, "--link", "50,0.001")
    assert done.returncode == 3 and "raise the batch, or leave it out" in done.stdout + done.stderr
    assert [case["workload"]["batch"] for case in result_of(tmp_path)["cases"]] == [3]
    done = program.run(*job, "--link", "real")
    assert done.returncode == 2 and "leave out --batch, or --link real" in done.stderr


@pytest.mark.parametrize(
    ("flags", "samples"),
    [
        ("", 5),
        ("--device cuda", 5),
        ("--link real --ranks 1,2", 10),
        ("--model resnet18 --gpu h100", 10),
        ("--samples 3", 3),
    ],
)
def test_scaling_asks_for_the_samples_that_its_verdict_needs(program, flags, samples):
    config = program.json("run", "scaling", *flags.split(), "--strategy", "ddp", "--dry-run", "--json")["config"]
    assert config["iterations"]["max"] == samples


@pytest.mark.parametrize("link", [("--ranks", "1,4"), ("--link", "real", "--ranks", "1,2")])
def test_scaling_does_not_distrust_its_own_samples(program, tmp_path, link):
    job = ("--model", write_model(tmp_path, width=64, rows=8), "--strategy", "ddp", "--compressor", "none")
    assert program.run("run", "scaling", *job, *link, "-o", tmp_path).returncode == 0
    assert "few_samples" not in result_of(tmp_path)["trust"]["causes"]


def test_a_dry_run_counts_the_memory_of_the_batch_that_a_gpu_keeps(program):
    def memory(*flags):
        job = ("--device", "cuda", "--model", "resnet50", "--strategy", "ddp", "--compressor", "none")
        return program.json("run", "papers_real", *job, *flags, "--dry-run", "--json")["memory_bytes"]

    assert memory() == memory("--batch", 256) > 2 * memory("--batch", 1)


def test_a_dry_run_takes_a_cluster_that_has_only_all_gathers(program):
    job = ("--cluster", "omgs_ethernet_1g", "--ranks", 4, "--strategy", "omgs,ddp")
    groups = program.json("run", "scaling", *job, "--dry-run", "--json")["groups"]
    assert [group["cases"] for group in groups] == [0, 0, 2]
