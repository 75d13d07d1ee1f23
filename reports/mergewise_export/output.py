# SPDX-License-Identifier: Apache-2.0
"""Where the model file goes."""

from __future__ import annotations

import os
import re


def output_path(given: str | None, name: str) -> str:
    """A folder is one that exists, or a path that ends with a slash."""
    file = re.sub(r"[^\w.-]+", "_", name) + ".yaml"
    if given and given != "-" and (given.endswith("/") or os.path.isdir(given)):
        return os.path.join(given, file)
    return given or file
