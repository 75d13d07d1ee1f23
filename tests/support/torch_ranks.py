# SPDX-License-Identifier: Apache-2.0
"""Starts the ranks of a script in tests/torch/helpers as torchrun would, and collects each rank's results.

The ranks run in a separate interpreter that has PyTorch. That is Debian's, or the newer PyTorch in .venv-torch, which
MERGEWISE_NEW_TORCH_PYTHON overrides. MERGEWISE_PROGRAM selects the mergewise binary, and the default is the release
build. If the interpreter is missing, the test is skipped, or fails when CI is set.
"""

import contextlib
import json
import os
import random
import socket
import subprocess
import time
from pathlib import Path

from needs import skip_or_fail

ROOT = Path(__file__).resolve().parents[2]
HELPERS = ROOT / "tests/torch/helpers"
PROGRAM = Path(os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise"))


def rank_environment():
    return {
        **os.environ,
        "PYTHONPATH": str(ROOT / "reports"),
        "OMP_NUM_THREADS": "1",
        "HF_HUB_OFFLINE": "1",
        "CUDA_VISIBLE_DEVICES": "",
    }


def free_port():
    """Linux gives outgoing connections the ports from 32768 on, so it could take one of those before a rank listens."""
    for port in random.SystemRandom().sample(range(20000, 29000), 100):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return str(port)
    raise OSError("found no free port")


def run_ranks(python, size, directory, script, *arguments, timeout=900):
    """Each rank writes DIRECTORY/RANK.json. Returns the contents of these files."""
    if not Path(python).exists():
        skip_or_fail(f"there is no {python} with PyTorch: run ci/setup.sh --tests")
    shared = {
        **rank_environment(),
        "MERGEWISE_CACHE": str(directory / "cache"),
        "MASTER_ADDR": "127.0.0.1",
        "MASTER_PORT": free_port(),
        "WORLD_SIZE": str(size),
        "LOCAL_WORLD_SIZE": str(size),
    }
    started = []
    for rank in range(size):
        with open(directory / f"{rank}.log", "w") as log:
            started.append(
                subprocess.Popen(
                    [python, HELPERS / script, directory, *arguments],
                    cwd=directory,
                    stdout=log,
                    stderr=log,
                    env={**shared, "RANK": str(rank), "LOCAL_RANK": str(rank)},
                )
            )
    end = time.monotonic() + timeout
    try:
        while not any(codes := [process.poll() for process in started]) and None in codes and time.monotonic() < end:
            time.sleep(0.1)
    finally:
        for process in started:
            process.kill()
    assert codes == [0] * size, "\n".join((directory / f"{rank}.log").read_text()[-4000:] for rank in range(size))
    return [json.loads((directory / f"{rank}.json").read_text()) for rank in range(size)]
