# SPDX-License-Identifier: Apache-2.0
"""Runs a program in a pseudo-terminal."""

import fcntl
import os
import pty
import select
import struct
import subprocess
import termios
from contextlib import suppress

_TIMEOUT_S = 120


def in_terminal(command: list[str], columns: int, typed: str = "", prompt: str = "", **environment: str) -> str:
    """Returns what the command prints on standard output. `typed` is entered once `prompt` has appeared."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
    # A shell edits its command line only on its controlling terminal, and prints its prompt to standard error.
    process = subprocess.Popen(
        ["setsid", "--ctty", "--wait", *command],
        stdin=theirs,
        stdout=theirs,
        stderr=theirs if typed else subprocess.DEVNULL,
        env={**os.environ, **environment},
    )
    os.close(theirs)
    output = b""
    with suppress(OSError):  # Reading fails once the program has ended.
        while select.select([ours], [], [], _TIMEOUT_S)[0] and (chunk := os.read(ours, 1 << 16)):
            output += chunk
            if typed and prompt.encode() in output:
                os.write(ours, typed.encode())
                typed = ""
    os.close(ours)
    process.wait(_TIMEOUT_S)
    return output.decode().replace("\r\n", "\n")
