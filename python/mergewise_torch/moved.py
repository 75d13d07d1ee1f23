# SPDX-License-Identifier: Apache-2.0
"""Keeps public names importable from the modules in which older pickles look for them."""

import sys
from collections.abc import Callable


def public_names(module: str, *names: str) -> Callable[[str], object]:
    """Returns a __getattr__ for the module. Importing the names there would make an import circle."""

    def public_name(name: str) -> object:
        if name not in names:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return getattr(sys.modules["mergewise_torch"], name)

    return public_name
