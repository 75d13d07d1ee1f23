# SPDX-License-Identifier: Apache-2.0
"""Finds the built-in GPU for a name in a log. The binary has the list, and matches the names."""

import subprocess
from functools import cache

import msgspec
from mergewise_torch.binary import find_binary

_TIMEOUT_S = 60.0


class Gpu(msgspec.Struct):
    id: str
    node_gbps: float = 0  # It is 0 where it is unknown.
    variant: bool = False  # The name that was asked for only contains the id.
    pcie: bool = False  # That name is of a PCIe card, and the built-in GPU is not.


@cache
def built_in(*options: str) -> list[Gpu]:
    """Returns no GPU if the binary is missing or fails."""
    if not (binary := find_binary()):
        return []
    try:
        done = subprocess.run(
            [binary, "list", "gpus", "--json", *options],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_TIMEOUT_S,
            check=True,
        )
        return msgspec.json.decode(done.stdout, type=dict[str, list[Gpu]]).get("accelerators", [])
    except (OSError, subprocess.SubprocessError, msgspec.DecodeError):
        return []


def find(name: str) -> Gpu | None:
    """Returns the GPU of this name, or else the one of which it is a variant, as the "H200 NVL" is of h200."""
    return next(iter(built_in(f"--gpu={name}")), None) if name.isprintable() and name else None
