#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a command on the hollow GPUs of tests/emulation/hollow, on their contended clock."""

import argparse
import os
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

# It names a directory with another libnccl.so.2 than the installed one.
OTHER_NCCL = {"LD_LIBRARY_PATH": other} if (other := os.environ.get("MERGEWISE_NCCL_DIRECTORY")) else {}
LOCAL_ONLY = {"NCCL_SOCKET_IFNAME": "lo", "NCCL_IB_DISABLE": "1", "NCCL_RAS_ENABLE": "0", "NCCL_NET_PLUGIN": "none"}


def allow_open_files():
    """NCCL keeps a file open for each piece of a GPU's memory."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def gpu_variables(build, directory, gpus, capability):
    """Writes NCCL's topology into the directory. An NVSwitch joins GPUs of capability 90, and only those."""
    nvswitch = capability == 90
    link = '<nvlink target="0000:f0:00.0" count="18" tclass="0x068000"/>' * nvswitch
    speed = 16 if capability >= 80 else 8
    cards = "".join(
        f'<pci busid="0000:{16 + gpu:02x}:00.0" class="0x030200" link_speed="{speed}.0 GT/s PCIe" link_width="16">'
        f'<gpu dev="{gpu}" sm="{capability}">{link}</gpu></pci>'
        for gpu in range(gpus)
    )
    topology = directory / "topology.xml"
    topology.write_text(
        '<system version="1"><cpu numaid="0" arch="x86_64" vendor="GenuineIntel" familyid="6" '
        f'modelid="143">{cards}</cpu></system>'
    )
    return LOCAL_ONLY | {
        "LD_PRELOAD": str(build / "hollow/libnvidia-ml.so.1"),
        "NCCL_TOPO_FILE": str(topology),
        "HOLLOW_GPUS": str(gpus),
        "HOLLOW_NVSWITCH": str(int(nvswitch)),
    }


def clock_variables(build, directory, gpus, model):
    """Call this again for each run, because the ranks need a new file."""
    (directory / "clock").unlink(missing_ok=True)
    return gpu_variables(build, directory, gpus, {"h100": 90, "h200": 90, "t4": 75}[model]) | {
        "HOLLOW_CLOCK": model,
        "HOLLOW_CLOCK_FILE": str(directory / "clock"),
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=Path(__file__).parents[2] / "build/release")
    parser.add_argument("gpus", type=int)
    parser.add_argument("model", choices=["h100", "h200", "t4"])
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    if not options.command:
        parser.error("the command is missing")
    if not (options.build / "hollow/libnvidia-ml.so.1").exists():
        parser.error(f"{options.build} has no hollow GPUs: run ci/build.sh release emulated_program")
    allow_open_files()
    with tempfile.TemporaryDirectory() as directory:
        variables = clock_variables(options.build.resolve(), Path(directory), options.gpus, options.model)
        return subprocess.run(options.command, env=os.environ | variables, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
