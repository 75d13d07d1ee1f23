# SPDX-License-Identifier: Apache-2.0
"""Checks that the optional packages are installed, and has the remedies that the errors of this directory share."""

from __future__ import annotations

import importlib.util
import sys

from mergewise_export.errors import UsageError, describe

OWN_INPUTS = "`mergewise export --shapes --inputs my_code:inputs` takes your own"
OWN_CODE = "build it yourself for `mergewise export --shapes --model my_code:build`"


class MissingPackage(UsageError):
    """Only this environment is at fault, so the binary may fall back on what needs no Python."""


def require(names: list[str]) -> None:
    """Imports the packages. It names all missing ones at once, before the seconds that the others take."""
    missing = [name for name in names if importlib.util.find_spec(name) is None]
    if missing:
        raise MissingPackage(
            f"the exporter's Python lacks {', '.join(missing)}: run `{sys.executable} -m pip install "
            f"{' '.join(missing)}`, or set MERGEWISE_PYTHON to the Python that you train with"
        )
    for name in names:
        try:
            importlib.import_module(name)
        except Exception as error:
            raise MissingPackage(
                f"{name} cannot be imported ({describe(error)}): run `{sys.executable} -m pip install "
                f"--upgrade {name}`, or set MERGEWISE_PYTHON to another Python"
            ) from error
