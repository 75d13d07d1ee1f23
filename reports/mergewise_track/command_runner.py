# SPDX-License-Identifier: Apache-2.0
"""Runs a user's benchmark command once with a timeout, and then ends every process in its process group."""

import os
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from mergewise_track.cases import escape_ci_commands, printable

_GRACE_S = 20  # The time after SIGTERM in which a run can save its result and a launcher can clean up.


def _end_group(process: subprocess.Popen[bytes]) -> None:
    limit = time.monotonic() + _GRACE_S
    with suppress(ProcessLookupError, PermissionError):
        try:
            os.killpg(process.pid, signal.SIGTERM)
            while time.monotonic() < limit:
                process.poll()
                os.killpg(process.pid, 0)
                time.sleep(0.05)
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def launch(command: str, out: Path, stdout: Path, stderr: Path, timeout_s: float) -> str:
    """Runs the command with `sh -c`, replacing {out} with `out`. Returns a description of the failure, or ""."""
    with tempfile.TemporaryDirectory() as scratch, stdout.open("wb") as output, stderr.open("wb") as errors:
        place = str(out.absolute())
        # No quoting works for both {out} and "{out}", so a path with special characters gets a plain symlink.
        if shlex.quote(place) != place:
            Path(scratch, "out").symlink_to(place)
            place = shlex.quote(f"{scratch}/out")
        process = subprocess.Popen(
            ["/bin/sh", "-c", command.replace("{out}", place)],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=errors,
            start_new_session=True,
            env={"MERGEWISE_REPORT": "off", **os.environ},
        )
        try:
            code = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return f"did not end within the --timeout of {timeout_s:g} s"
        finally:
            _end_group(process)
    return f"was killed by signal {-code}" if code < 0 else f"ended with exit code {code}" if code else ""


def show_last_lines(log: Path) -> None:
    with log.open("rb") as file:
        file.seek(max(0, log.stat().st_size - 4000))
        for line in file.read().decode(errors="replace").splitlines()[-10:]:
            print(f"  | {escape_ci_commands(printable(line))}", file=sys.stderr)
