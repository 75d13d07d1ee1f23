# SPDX-License-Identifier: Apache-2.0
"""Finds out how much more memory this process can take."""

import contextlib
import re
from pathlib import Path


def free_bytes() -> int:
    """Returns what the host and this process's control groups have left, or 0 if that is unknown."""
    try:
        free = 1024 * int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0])
        group = Path("/sys/fs/cgroup", Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip())
    except (OSError, IndexError):
        return 0
    for directory in (group, *group.parents):
        with contextlib.suppress(OSError, ValueError):
            limit, used = (int((directory / f"memory.{name}").read_text()) for name in ("max", "current"))
            # The kernel gives up cached files before it kills a process.
            cached = re.findall(r"^(?:in)?active_file (\d+)", (directory / "memory.stat").read_text(), re.MULTILINE)
            free = min(free, limit - used + sum(map(int, cached)))
    return free
