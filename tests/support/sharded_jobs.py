# SPDX-License-Identifier: Apache-2.0
"""Asks the binary about tiny models that must be sharded."""

import json
import os
import re
import subprocess

import pytest
from torch_ranks import ROOT

PROGRAM = os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")


def nightly(*values):
    return pytest.param(*values, marks=pytest.mark.nightly)


def mergewise(*arguments):
    done = subprocess.run([PROGRAM, *map(str, arguments), "--json"], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def advice_for(directory, model, share, *flags):
    """The GPU has this share of the memory that DDP needs, and the network is slow enough for bytes to matter."""
    command = (
        "simulate",
        "--model",
        model,
        *([] if "--batch" in flags else ["--batch", 1]),
        "--sequence-length",
        64,
        "--nodes",
        2,
        "--gpus-per-node",
        2,
        "--network-gbps",
        0.001,
        "--strategy",
        "ddp",
        "--no-report",
        "--out",
        directory / "out",
        *flags,
    )
    needed = mergewise(*command, "--gpu", "a100")["cases"][0]["memory"]["needed_bytes"]
    text = (ROOT / "configs/accelerators/a100.yaml").read_text()
    (directory / "a100.yaml").write_text(re.sub(r"(?m)^memory_bytes:.*", f"memory_bytes: {int(share * needed)}", text))
    return mergewise(*command, "--gpu", directory / "a100.yaml")["advice"]["settings"][0]
