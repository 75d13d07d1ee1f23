# SPDX-License-Identifier: Apache-2.0
"""What tests do where the machine lacks what they need."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import NoReturn

import pytest

BUILD = Path(os.environ.get("MERGEWISE_BUILD", Path(__file__).resolve().parents[2] / "build/release"))
# The distribution's, which python3-torchvision is for.
TORCH_PYTHON = os.environ.get("MERGEWISE_TORCH_PYTHON", "/usr/bin/python3")
# One with PyTorch 2.11 or later, which ci/setup.sh --tests makes.
NEW_TORCH_PYTHON = os.environ.get("MERGEWISE_NEW_TORCH_PYTHON", str(Path(__file__).parents[2] / ".venv-torch/bin/python"))
# One with PyTorch's newest CUDA wheel, which ci/setup.sh --nightly makes.
CUDA_TORCH_PYTHON = os.environ.get("MERGEWISE_CUDA_TORCH_PYTHON",
                                   str(Path(__file__).parents[2] / ".venv-cuda-torch/bin/python"))


def skip_or_fail(reason: str) -> NoReturn:
    """Skips with the reason; where continuous integration runs (CI is set), nothing may be left out in silence."""
    if os.environ.get("CI"):
        pytest.fail(reason)
    pytest.skip(reason)


def need_gpu_module(module: Path) -> None:
    """Skips where the release build has no nvcc or NCCL. With both, a missing module is a loss, not a choice."""
    if module.exists():
        return
    cache = (BUILD / "CMakeCache.txt").read_text()
    if all(re.search(rf"^MERGEWISE_{name}:\w+=/", cache, re.MULTILINE) for name in ("NVCC", "NCCL")):
        skip_or_fail(f"nvcc and NCCL were found, but there is no {module}: see what ci/build.sh release says")
    pytest.skip("the program was built without nvcc or NCCL")


def need_nvtx_recorder(program: Path) -> Path:
    """ci/setup.sh installs the headers, so only a build that was told to leave the ranges out may lack them."""
    recorder = program.parent / "nvtx_recorder.so"
    if recorder.exists():
        return recorder
    cache = program.parent.parent / "CMakeCache.txt"
    if not (cache.is_file() and re.search(r"(?m)^MERGEWISE_NVTX_INCLUDE:\w+=OFF$", cache.read_text())):
        skip_or_fail(f"there is no {recorder}: run ci/setup.sh, and build again")
    pytest.skip("this build leaves the NVTX ranges out")


def installed_nsys() -> str:
    """Returns Nsight Systems, which it installs if needed. conda-forge has it only inside Nsight Compute."""
    if installed := shutil.which("nsys"):
        return installed
    root = Path(__file__).resolve().parents[2]
    subprocess.run([root / "ci/conda.sh", root / "build/nsys-env", root / "ci/support/environment-nsys.yml"], check=True)
    return str(next(root.glob("build/nsys-env/nsight-compute*/host/target-linux-*/nsys")))


def reference_or_skip(*files: str) -> Path:
    """The folder of published measurements, which are part of no checkout, so that continuous integration may lack them
    too: MERGEWISE_REFERENCE, else ../shared/reference. Skips with the reason where a file is missing."""
    beside = Path(__file__).resolve().parents[2].parent / "shared/reference"
    folder = Path(os.environ.get("MERGEWISE_REFERENCE") or beside)
    for file in files:
        if not (folder / file).is_file():
            pytest.skip(f"published measurements: no {folder / file}: set MERGEWISE_REFERENCE")
    return folder
