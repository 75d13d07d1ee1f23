# SPDX-License-Identifier: Apache-2.0
"""Chooses the path of the exported model file, and keeps it from destroying one of the user's files."""

from __future__ import annotations

import itertools
import os
import re
import sys
import time
from pathlib import Path
from types import ModuleType

from mergewise_export.errors import UsageError

# The top-level key in YAML, or the key in JSON.
_MODEL_SCHEMA = re.compile(r"""^(schema|(\{.*|[ \t]*)"schema") *: *["']?mergewise/model/""", re.MULTILINE)


def output_path(given: str | None, name: str) -> str:
    """Returns the output path. `given` counts as a directory if it is one or if it ends with a slash."""
    file = re.sub(r"[^\w.-]+", "_", name) + ".yaml"
    if given and given != "-" and (given.endswith("/") or os.path.isdir(given)):
        return os.path.join(given, file)
    return given or file


def reject_foreign_file(output: str) -> None:
    """Raises UsageError if something other than a model file has this path."""
    if os.path.lexists(output) and not _is_model_file(Path(output)):
        raise UsageError(f"{output}: exists and is no model file of Mergewise: name the file to write with --output")


def _is_model_file(path: Path) -> bool:
    try:
        return path.is_file() and bool(_MODEL_SCHEMA.search(path.read_text(encoding="utf-8-sig")))
    except (OSError, UnicodeDecodeError):
        return False


def rename_with_timestamp(file: Path) -> Path:
    """Adds the time at which the file was written to its name, as the binary does with an older result."""
    stem = file.stem + time.strftime("-%Y%m%dT%H%M%SZ", time.gmtime(file.stat().st_mtime))
    stems = itertools.chain([stem], (f"{stem}-{number}" for number in itertools.count(2)))
    paths = (file.with_name(one + file.suffix) for one in stems)
    return file.rename(next(path for path in paths if not os.path.lexists(path)))


class InputWatch:
    """Detects an output path that the user's code imports or opens, such as its config file."""

    def __init__(self, output: str) -> None:
        self._output = output
        self._exists = output != "-" and os.path.isfile(output)
        self._opened = False
        if self._exists:
            self._status = os.stat(output)
            sys.addaudithook(self._on_event)

    def check(self, *named: object) -> None:
        """Raises UsageError if the output is an input. `named` adds paths that a library may open outside Python."""
        if not self._exists:
            return
        # A module that comes from its cached byte code is never opened.
        modules = [vars(module).get("__file__") for module in list(sys.modules.values()) if type(module) is ModuleType]
        if self._opened or any(map(self._is_output, [*named, *modules])):
            raise UsageError(f"{self._output}: is a file that the model is made from: name another one with --output")

    def _on_event(self, event: str, arguments: tuple[object, ...]) -> None:
        if event == "open" and self._is_output(arguments[0]):
            self._opened = True

    def _is_output(self, path: object) -> bool:
        if not isinstance(path, (str, bytes, os.PathLike)):
            return False
        try:
            return os.path.samestat(os.stat(path), self._status)
        except (OSError, ValueError):
            return False
