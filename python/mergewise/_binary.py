# SPDX-License-Identifier: Apache-2.0
"""Starts the `mergewise` binary, which the wheel installs in bin/ next to this file."""

import os
import signal
import sys
from pathlib import Path


def main() -> int:
    """Replaces this process by the binary, so that signals and exit codes pass through unchanged."""
    program = Path(__file__).parent / "bin/mergewise"
    if not program.exists():
        from mergewise_torch.binary import find_binary

        from mergewise._without_binary import run_python_command

        if not (found := find_binary()):
            return run_python_command(sys.argv[1:])
        program = Path(found)
    # Python ignores these signals, and the binary would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        # The binary looks for mergewise-report in the directory of its argv[0].
        os.execv(program, [os.path.realpath(sys.argv[0]), *sys.argv[1:]])
    except OSError as error:
        print(f"mergewise: {program} cannot be started ({error.strerror}): install it again", file=sys.stderr)
        return 3
