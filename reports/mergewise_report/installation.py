# SPDX-License-Identifier: Apache-2.0
"""Detects that the distributions `mergewise` and `mergewise-report` are both installed.

They contain the same modules, so removing or upgrading one of them breaks the other.
"""

import shlex
import sys
from importlib import metadata


def conflict() -> str | None:
    """Returns a warning with the commands that fix the conflict, or None if there is no conflict."""
    if not (_is_installed("mergewise") and _is_installed("mergewise-report")):
        return None
    pip = f"{shlex.quote(sys.executable)} -m pip"
    return (
        "both mergewise and mergewise-report are installed, but they contain the same modules; "
        f"run `{pip} uninstall mergewise mergewise-report`, then `{pip} install PATH` "
        "with the path of the wheel or of the clone (--config-settings=wheel.cmake=false omits the binary)"
    )


def _is_installed(name: str) -> bool:
    # A build leaves an .egg-info among the sources, which is no installation and has no METADATA.
    return any(found.read_text("METADATA") is not None for found in metadata.distributions(name=name))
