# SPDX-License-Identifier: Apache-2.0
"""Writes files atomically, and guards against overwriting an input or a user's file. mergewise_track uses it too."""

import os
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

from mergewise_report.document import ResultError

_POLICY_OF_PAGES = b"""http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'"""
_LINK_OF_A_LAUNCH = b'<a href="../report.html">the report of all launches</a>'


def reject_input_as_output(output: str | Path, inputs: Iterable[str]) -> None:
    """Raises ResultError if the output is the same file as one of the inputs, even under another name."""
    if os.path.exists(output) and any(os.path.samefile(path, output) for path in inputs):
        raise ResultError(f"--output {output} is the file to read, expected another")


def reject_foreign_file(path: Path, is_ours: Callable[[bytes], bool]) -> None:
    """Raises ResultError if a file has this name, which the user did not choose, and its content is not ours."""
    try:
        is_foreign = path.is_file() and not is_ours(path.read_bytes())
    except OSError:
        is_foreign = True
    if is_foreign:
        raise ResultError(
            f"{path}: exists, and is not as Mergewise wrote it; move it, or choose another place with --out"
        )


def is_our_page(content: bytes) -> bool:
    """bench/result/result_directory.cpp has the same rule."""
    head = content.partition(b"</title>")[0]
    is_report = _POLICY_OF_PAGES in head and b"Mergewise" in head
    return is_report or (head.endswith(b"One launch of a Mergewise run") and _LINK_OF_A_LAUNCH in content)


def is_our_document(content: bytes) -> bool:
    return b'"mergewise/' in content


def write_atomically(path: Path, text: str | bytes) -> None:
    """Writes a temporary file in the same directory and renames it. Raises ResultError if that fails."""
    # A page names its result's file, and the name of a file need not be UTF-8.
    content = text.encode("utf-8", "replace") if isinstance(text, str) else text
    name = None
    try:
        with tempfile.NamedTemporaryFile(dir=path.parent, prefix=f".{path.name}.", delete=False) as file:
            name = file.name
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        os.chmod(name, 0o666 & ~_umask())
        os.replace(name, path)
    except OSError as error:
        raise ResultError(f"{path}: cannot be written: {error.strerror or error}") from None
    finally:
        if name is not None:
            Path(name).unlink(missing_ok=True)


def _umask() -> int:
    mask = os.umask(0)
    os.umask(mask)
    return mask
