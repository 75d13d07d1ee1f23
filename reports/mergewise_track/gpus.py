# SPDX-License-Identifier: Apache-2.0
"""Finds the built-in GPU for a name in a log. The binary has the list, which it reads from configs/accelerators."""

import re
import subprocess
from functools import cache

import msgspec
from mergewise_report.older_results import TIMEOUT_S
from mergewise_torch.binary import find_binary


class Gpu(msgspec.Struct):
    id: str
    names: list[str] = []
    node_gbps: float = 0  # Both rates are 0 where they are unknown.
    network_gbps: float = 0  # For each GPU of a node.

    def is_called(self, name: str) -> bool:
        return _bare(name) in map(_bare, (self.id, *self.names))


def _bare(name: str) -> str:
    return re.sub(r"^(nvidia)?(geforce)?(tesla)?(rtx)?", "", re.sub(r"[-_ ]", "", name.lower()))


@cache
def built_in() -> list[Gpu]:
    """Returns no GPU if the binary is missing or fails."""
    if not (binary := find_binary()):
        return []
    try:
        done = subprocess.run([binary, "list", "gpus", "--json"], stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=TIMEOUT_S, check=True)
        return msgspec.json.decode(done.stdout, type=dict[str, list[Gpu]]).get("accelerators", [])
    except (OSError, subprocess.SubprocessError, msgspec.DecodeError):
        return []


def find(name: str) -> Gpu | None:
    """Returns the GPU of this name, or else the one of which it is a variant, as the "H100 NVL" is of h100."""
    words = set(re.findall(r"[a-z0-9]+", re.sub(r"rtx (?=\d)", "rtx", name.lower())))
    found = [gpu for gpu in built_in() if gpu.is_called(name) or words.issuperset(gpu.id.split("_"))]
    return max(found, key=lambda gpu: (gpu.is_called(name), len(gpu.id)), default=None)
