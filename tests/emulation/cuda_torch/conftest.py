# SPDX-License-Identifier: Apache-2.0
"""Builds the stand-in, a preloaded mock of the CUDA runtime and the NCCL that come with PyTorch's wheel."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path[:0] = [str(ROOT / "tests/support")]  # for needs.py, whatever pytest's import mode

from needs import CUDA_TORCH_PYTHON, skip_or_fail  # noqa: E402


@pytest.fixture(scope="session")
def cuda_headers():
    """The wheel's own, since the layout of CUDA's structures changes between versions."""
    if not Path(CUDA_TORCH_PYTHON).exists():
        skip_or_fail(f"no {CUDA_TORCH_PYTHON}: run ci/setup.sh --nightly")
    packages = subprocess.run(
        [CUDA_TORCH_PYTHON, "-c", "import sysconfig; print(sysconfig.get_path('platlib'))"],
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    ).stdout.strip()
    for header in Path(packages).glob("nvidia/*/include/cuda_runtime_api.h"):
        return header.parent
    skip_or_fail(f"{CUDA_TORCH_PYTHON} has no CUDA wheel of PyTorch: run ci/setup.sh --nightly")


@pytest.fixture(scope="session")
def mock_cuda(cuda_headers, tmp_path_factory):
    """The environment in which that PyTorch finds four GPUs."""
    # PyTorch opens the driver by this name.
    library = tmp_path_factory.mktemp("mock_cuda") / "libcuda.so.1"
    subprocess.run(
        [
            os.environ.get("CXX", "c++"),
            "-std=c++23",
            "-O2",
            "-shared",
            "-fPIC",
            "-Wall",
            "-Wextra",
            f"-I{ROOT}",
            f"-I{HERE / 'mock_cuda'}",
            "-isystem",
            cuda_headers,
            *sorted(HERE.glob("mock_cuda/*.cpp")),
            "-o",
            library,
        ],
        timeout=300,
        check=True,
    )
    program = os.environ.get("MERGEWISE_PROGRAM", str(ROOT / "build/release/bin/mergewise"))
    # The stand-in runs no kernels, but its GPUs' memory is the host's, where the hook's library for CPUs can work.
    built = Path(os.environ.get("MERGEWISE_LIBRARIES") or Path(program).parent.parent / "lib")
    for name in ("libmergewise_compress.so", "libmergewise_compress_cuda.so"):
        (library.parent / name).symlink_to(built.resolve() / "libmergewise_compress.so")
    return {
        **os.environ,
        "LD_PRELOAD": str(library),
        "LD_LIBRARY_PATH": str(library.parent),
        "PYTHONPATH": str(ROOT / "reports"),
        "MERGEWISE_PROGRAM": program,
        "OMP_NUM_THREADS": "1",
        "GLOO_SOCKET_IFNAME": "lo",
        "MERGEWISE_LIBRARIES": str(library.parent),
    }
