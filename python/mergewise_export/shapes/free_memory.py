# SPDX-License-Identifier: Apache-2.0
"""Keeps a recording on real tensors, which the user did not ask for, from taking the host's memory."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from torch.utils._python_dispatch import TorchDispatchMode


def _resident_bytes() -> int:
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


class MemoryLimit(TorchDispatchMode):
    """Raises MemoryError at the first operator after the process has grown by `more_bytes`."""

    def __init__(self, more_bytes: int) -> None:
        super().__init__()
        self._limit = _resident_bytes() + more_bytes
        self.was_reached = False

    def __torch_dispatch__(self, operator: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        self.was_reached = self.was_reached or _resident_bytes() > self._limit
        if self.was_reached:
            raise MemoryError
        return operator(*args, **(kwargs or {}))
