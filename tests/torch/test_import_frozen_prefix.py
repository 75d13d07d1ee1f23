# SPDX-License-Identifier: Apache-2.0
"""Runs `import torch-trace` on real traces of PyTorch and Lightning, for a model whose first layers are frozen."""

import os
import subprocess
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, skip_or_fail

HERE = Path(__file__).resolve().parent
PROGRAM = os.environ.get("MERGEWISE_PROGRAM", HERE.parents[1] / "build/release/bin/mergewise")
CASES = {
    "frozen": "median of 3 iterations",
    "no_grad": "median of 3 iterations",
    "inference_mode": "median of 3 iterations",
    "detached": "median of 3 iterations",
    "loaded": "median of 3 iterations",
    "evaluated": "taken for an evaluation",
    "lightning_1": "median of 4 iterations",
    "lightning_2": "`accumulation: 2` in the config\n",
}

pytestmark = pytest.mark.nightly


@pytest.fixture(scope="module")
def traces(tmp_path_factory):
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"no {NEW_TORCH_PYTHON}: run ci/setup.sh --tests")
    directory = tmp_path_factory.mktemp("traces")
    done = subprocess.run(
        [NEW_TORCH_PYTHON, HERE / "helpers/record_traces.py", directory, *CASES],
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return directory


@pytest.mark.parametrize(("case", "words"), CASES.items())
def test_the_trunk_and_nothing_else_joins_the_forward_pass(traces, case, words):
    done = subprocess.run(
        [PROGRAM, "import", "torch-trace", traces / f"{case}.json", "-o", traces / f"{case}.yaml"],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert "2 tensors, 99 parameters, batch 4" in done.stderr
    assert "includes 3 frozen or no_grad layers before the first trained one, from aten::conv1d on" in done.stderr
    assert words in done.stderr
    assert ("accumulation" in done.stderr) == (case == "lightning_2")
