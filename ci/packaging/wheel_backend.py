# SPDX-License-Identifier: Apache-2.0
"""The build backend of pyproject.toml: scikit-build-core, with a wheel tag that states the glibc the wheel needs.

pip installs a wheel tagged `linux_x86_64` on every Linux, also where the binary cannot start.
"""

import json
import re
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path
from typing import Any

# Only the build's own environment has scikit-build-core. Its other hooks stay as they are.
from scikit_build_core import build  # type: ignore[import-not-found]
from scikit_build_core.build import *  # type: ignore[import-not-found]  # noqa: F403


def _output_of(module: str, *arguments: str | Path) -> str:
    return subprocess.run(
        [sys.executable, "-m", module, *arguments], stdout=subprocess.PIPE, text=True, check=True
    ).stdout


def _platform_of(wheel: Path) -> str:
    """The oldest manylinux whose glibc, libstdc++ and libgcc have every symbol version that the wheel uses.

    It is not auditwheel's overall verdict, which also counts NVIDIA's libraries: those are needed only for GPUs.
    """
    audit = json.loads(_output_of("auditwheel", "show", "--json", wheel))
    tag = str(audit["sym_tag"])
    with zipfile.ZipFile(wheel) as archive:
        carries_runtime = "mergewise/lib/libstdc++.so.6" in archive.namelist()
    if carries_runtime:  # auditwheel asks the system for libstdc++ even then.
        glibc = max(map(int, re.findall(r"GLIBC_2\.(\d+)", json.dumps(audit["versioned_symbols"]))))
        tag = f"manylinux_2_{glibc}_{sysconfig.get_platform().removeprefix('linux-')}"
    # The symbols may allow an older glibc than 2.28, but nothing is built or tested for one.
    return re.sub(r"(?<=^manylinux_2_)\d+", lambda minor: str(max(int(minor[0]), 28)), tag)


def build_wheel(
    wheel_directory: str, config_settings: dict[str, Any] | None = None, metadata_directory: str | None = None
) -> str:
    wheel = Path(wheel_directory, build.build_wheel(wheel_directory, config_settings, metadata_directory))
    if wheel.name.endswith("-any.whl"):  # `wheel.cmake=false` has left the binary out.
        return wheel.name
    tag = _platform_of(wheel)
    if tag.startswith("linux_"):
        print(
            f"mergewise: auditwheel knows no glibc as new as {wheel.name} needs: install it only on this system",
            file=sys.stderr,
        )
        return wheel.name
    return _output_of("wheel", "tags", "--remove", "--platform-tag", tag, wheel).strip()
