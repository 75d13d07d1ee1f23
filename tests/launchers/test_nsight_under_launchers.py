# SPDX-License-Identifier: Apache-2.0
"""The manual's line for Nsight Systems gives each rank its own profile, under every launcher."""

import re
from pathlib import Path

import pytest
from needs import installed_nsys
from sandbox import ROOT, Sandbox, cases_in


@pytest.mark.nightly
@pytest.mark.parametrize(
    "launcher", ["srun -K -N2 --ntasks-per-node=2", "mpirun -n 4", "torchrun --nproc-per-node 4 --no-python"]
)
def test_each_rank_writes_its_own_profile(sandbox: Sandbox, folder: Path, launcher: str) -> None:
    (arguments,) = re.findall(r"(?m)^    srun .* nsys (profile .*)$", (ROOT / "docs/nsight.md").read_text())
    done = sandbox.run(f"{launcher} {installed_nsys()} {arguments}", folder)
    assert done.returncode == 0, done.stdout + done.stderr
    assert len(list(folder.glob("run.*.nsys-rep"))) == 4 and {case["status"] for case in cases_in(folder)} == {"ok"}
