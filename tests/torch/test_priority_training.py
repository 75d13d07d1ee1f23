# SPDX-License-Identifier: Apache-2.0
"""examples/train_with_priority.py trains the weights that DDP trains."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from needs import NEW_TORCH_PYTHON, skip_or_fail
from torch_ranks import PROGRAM, ROOT, free_port, rank_environment

EXAMPLE = ROOT / "examples/train_with_priority.py"


@pytest.fixture
def torchrun(tmp_path):
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON} with PyTorch: run ci/setup.sh --tests")
    flags = re.search("mergewise (plan .*)", EXAMPLE.read_text())[1].split()
    subprocess.run([PROGRAM, *flags], cwd=tmp_path, check=True, timeout=60)
    begins = [send["begin"] for send in json.loads((tmp_path / "plan.json").read_text())["sends"]]
    assert begins != sorted(begins)

    def run(script, *arguments):
        done = subprocess.run([NEW_TORCH_PYTHON, "-m", "torch.distributed.run", "--nproc-per-node=2", "--master-port",
                               free_port(), script, "resnet18", "plan.json", *arguments], cwd=tmp_path, timeout=300,
                              env=rank_environment() | {"PYTHONPATH": str(EXAMPLE.parent)}, capture_output=True,
                              text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


def test_the_weights_equal_those_of_ddp(torchrun, tmp_path):
    torchrun(ROOT / "bench/experiments/real_priority.py", "--out=found.json", "--rounds=1", "--image-size=64")
    assert json.loads((tmp_path / "found.json").read_text())["equal_weights"]


def test_the_example_learns(torchrun):
    losses = [float(loss) for loss in re.findall(r"loss (\S+)", torchrun(EXAMPLE))]
    assert losses[-1] < losses[0] / 2
