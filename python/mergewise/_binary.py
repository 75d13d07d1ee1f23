# SPDX-License-Identifier: Apache-2.0
"""Starts the programs that the wheel installs in bin/ next to this file."""

import os
import signal
import sys
from pathlib import Path

PROGRAMS = Path(__file__).parent / "bin"


def main() -> int:
    program = PROGRAMS / "mergewise"
    if not program.exists():
        from mergewise_torch.binary import find_binary

        from mergewise._without_binary import run_python_command

        if not (found := find_binary()):
            return run_python_command(sys.argv[1:])
        program = Path(found)
    return _become(program)


def steps() -> int:
    program = PROGRAMS / "mergewise_steps"
    if not program.exists():
        print(
            "mergewise_steps: this installation was built without Google Benchmark: build the program in a clone "
            "with `ci/build.sh release mergewise`, and start build/release/bin/mergewise_steps",
            file=sys.stderr,
        )
        return 2
    return _become(program)


def _become(program: Path) -> int:
    """Replaces this process by the program, so that signals and exit codes pass through unchanged."""
    # Python ignores these signals, and the binary would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        # The binary looks for mergewise-report in the directory of its argv[0].
        os.execv(program, [os.path.realpath(sys.argv[0]), *sys.argv[1:]])
    except OSError as error:
        print(f"mergewise: {program} cannot be started ({error.strerror}): install it again", file=sys.stderr)
        return 3
