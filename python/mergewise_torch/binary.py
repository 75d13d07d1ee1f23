# SPDX-License-Identifier: Apache-2.0
"""Finds the mergewise binary. The other packages use this too, so it must not import PyTorch."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

IN_WHEEL = "mergewise/bin/mergewise"


def find_binary() -> str | None:
    """Returns the path in MERGEWISE_PROGRAM, else the binary of this installation or checkout, else PATH's."""
    if named := os.environ.get("MERGEWISE_PROGRAM"):
        return next(binaries_at([named]), None)
    modules = Path(__file__).resolve().parents[1]
    places: list[str | Path] = [
        modules / IN_WHEEL,
        modules.parent / "build/release/bin/mergewise",
        Path(sys.executable).with_name("mergewise"),
        "mergewise",
        modules.parent / "build/bin/mergewise",
    ]
    return next(binaries_at(places), None)


def binaries_at(places: Iterable[str | Path]) -> Iterator[str]:
    """Yields the binaries at these paths, and for a bare name all of those on PATH.

    pip's command `mergewise` is a script, which an installation without a compiler has too. Such a script stands for
    the binary that was installed with it, if there is one.
    """
    for place in map(str, places):
        directories = [os.curdir] if os.sep in place else os.get_exec_path()
        for program in filter(None, (shutil.which(place, path=directory) for directory in directories)):
            if not _is_pips_script(program):
                yield program
                continue
            prefix = Path(program).resolve().parent.parent
            for packages in ("lib*/python*/*-packages/", ""):  # The second is the layout of `pip install --target`.
                yield from map(str, sorted(prefix.glob(packages + IN_WHEEL)))


def _is_pips_script(program: str) -> bool:
    try:
        with open(program, "rb") as file:
            return b"from mergewise import main" in file.read(4096)
    except OSError:  # A binary may be executable without being readable.
        return False
