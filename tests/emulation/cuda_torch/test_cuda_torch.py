# SPDX-License-Identifier: Apache-2.0
"""mergewise_torch on PyTorch's CUDA wheel, with the stand-in in the place of GPUs."""

import runpy
import subprocess
from pathlib import Path

import pytest
from needs import CUDA_TORCH_PYTHON

RUN = Path(__file__).resolve().with_name("run.py")
CASES = runpy.run_path(str(RUN))["cases"]()

pytestmark = pytest.mark.nightly


def run(case, environment):
    done = subprocess.run(
        [CUDA_TORCH_PYTHON, RUN, case],
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=300,
        check=False,
    )
    return done.returncode, done.stdout


@pytest.mark.parametrize("case", CASES)
def test_with_a_gpu_for_each_rank(mock_cuda, case):
    status, output = run(case, mock_cuda)
    assert status == 0, output


def test_ranks_share_a_single_gpu_or_say_why_not(mock_cuda):
    one_gpu = {**mock_cuda, "MOCK_CUDA_GPUS": "1"}
    status, output = run("find_buckets.measures_the_gpu_and_leaves_no_trace", one_gpu)
    assert status == 0, output
    status, output = run("find_buckets.refuses_a_model_on_two_gpus", one_gpu)
    assert status == 77 and output.endswith("needs 2 GPUs\n"), output
