# SPDX-License-Identifier: Apache-2.0
"""Disassembles every kernel of the product. The emulators run the source and the PTX, and so miss faults of ptxas.

ptxas 12.9 to 13.5 compile a vote on |x| >= 0 as a vote on true, although NaN fails the comparison. No kernel votes on a
constant on purpose, so each such vote is a condition that the compiler has dropped.
"""

import importlib.metadata
import re
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
from needs import skip_or_fail

ROOT = Path(__file__).resolve().parents[3]
NVCC = shutil.which("nvcc") or shutil.which("/usr/local/cuda/bin/nvcc")
SOURCES = sorted(str(path.relative_to(ROOT)) for top in ("bench", "kernels") for path in (ROOT / top).rglob("*.cu"))
SOURCES.remove("bench/micro/cub_top_k.cu")  # a peer, which the product does not contain
# These are the targets of cmake/MergewiseNvcc.cmake, apart from sm_70, which nvdisasm 13 cannot read.
TARGETS = ["sm_90", *(pytest.param(f"sm_{n}", marks=pytest.mark.nightly) for n in (75, 80, 86, 89, 100, 120))]
# The last operand is the condition, and PT is the predicate that is always true.
CONSTANT_VOTE = re.compile(r"\bVOTEU?\.\w+ [^;]*, !?U?PT ;")

pytestmark = pytest.mark.skipif(NVCC is None, reason="there is no nvcc")


def output_of(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def nvdisasm():
    try:
        files = importlib.metadata.files("nvidia-cuda-nvdisasm")
    except importlib.metadata.PackageNotFoundError:
        skip_or_fail("there is no nvidia-cuda-nvdisasm: run ci/setup.sh --tests")
    return next(file.locate() for file in files if file.name == "nvdisasm")


@pytest.fixture
def kernels_of(nvdisasm, tmp_path):
    """Returns the machine code of each kernel in a source, by its mangled name."""

    def disassemble(source, target):
        if target not in output_of(NVCC, "--list-gpu-code").split():
            pytest.skip(f"this nvcc has no {target}")
        # As in kernels/CMakeLists.txt.
        flags = ["-std=c++20", "-O3", "-DNDEBUG", "--extended-lambda", "--fmad=false", f"-I{ROOT}"]
        output_of(NVCC, *flags, f"-arch={target}", "-cubin", "-o", tmp_path / "code.cubin", source)
        parts = re.split(r"(?m)^\.text\.(\w+):$", output_of(nvdisasm, "--print-code", tmp_path / "code.cubin"))
        return dict(zip(parts[1::2], parts[2::2], strict=True))

    return disassemble


def constant_votes(kernels):
    return Counter(name for name, code in kernels.items() for _ in CONSTANT_VOTE.finditer(code))


def early_accesses(kernels):
    """Returns the accesses of global memory that stand before the wait of follow_previous_kernel(), by kernel."""
    found = {}
    for name, code in kernels.items():
        before, wait, _ = code.partition("ACQBULK")
        # Only this kernel reads early on purpose.
        allowed = {"LDG"} if "list_candidates" in name else set()
        if wait and (accesses := set(re.findall(r"\b(LDG?|STG?|ATOMG?|REDG?)\b", before)) - allowed):
            found[name] = accesses
    return found


def test_an_access_before_the_wait_is_found(kernels_of, tmp_path):
    (tmp_path / "waits.cu").write_text("""
        extern "C" __global__ void early(int* x) { *x = 1; cudaGridDependencySynchronize(); x[1] = 2; }
        extern "C" __global__ void late(int* x) { cudaGridDependencySynchronize(); *x = 1; }""")
    assert early_accesses(kernels_of(tmp_path / "waits.cu", "sm_90")) == {"early": {"STG"}}


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("target", TARGETS)
def test_no_kernel_votes_on_a_constant_or_outruns_the_previous_one(kernels_of, source, target):
    kernels = kernels_of(ROOT / source, target)
    assert kernels and all("EXIT" in code for code in kernels.values())
    assert not constant_votes(kernels)
    assert not early_accesses(kernels)


@pytest.mark.parametrize("target", TARGETS)
def test_a_vote_on_a_constant_is_found(kernels_of, tmp_path, target):
    (tmp_path / "votes.cu").write_text("""
        extern "C" __global__ void constant(unsigned* out) { out[threadIdx.x] = __ballot_sync(~0U, 1); }
        extern "C" __global__ void compared(float* x) { x[threadIdx.x] = __ballot_sync(~0U, x[threadIdx.x] >= 1); }""")
    assert constant_votes(kernels_of(tmp_path / "votes.cu", target)) == {"constant": 1}
