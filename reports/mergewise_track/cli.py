# SPDX-License-Identifier: Apache-2.0
"""Dispatches `compare`, `ab`, `history` and `import` to the module NAME_command.py, and maps errors to exit codes.

The `mergewise` binary passes these commands to `mergewise-report`, which starts this package.
"""

import importlib
import io
import sys
import traceback

from mergewise_cli.command_line import Parser, fit_to_standard_error
from mergewise_report.document import ResultError
from mergewise_report.tracking_commands import COMMANDS

from mergewise_track.cases import escape_ci_commands, printable
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.examples import EXAMPLES

_EXIT_CODES = (
    "Exit codes: 0 success; 1 a case is slower, differs or is missing, or a new run died; 2 bad input or "
    "usage; 3 too little was measured or decided, or some hosts are far slower. See docs/tracking.md."
)


def _end(message: object, code: int) -> int:
    print(fit_to_standard_error(f"mergewise: {escape_ci_commands(printable(str(message)))}"), file=sys.stderr)
    return code


def main(arguments: list[str]) -> int:
    """Runs a command and returns its exit code. The first argument is its name."""
    if not arguments or arguments[0] not in COMMANDS:
        return _end(f"expected one of the commands {', '.join(COMMANDS)}", 2)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        command = importlib.import_module(f"mergewise_track.{arguments[0]}_command")
        parser = Parser(
            f"mergewise {arguments[0]}",
            description=command.__doc__,
            examples=EXAMPLES[arguments[0]],
            epilog=getattr(command, "EXIT_CODES", _EXIT_CODES),
        )
        command.declare(parser)
        return int(command.run(parser.parse(arguments[1:])))
    except (BadInput, ResultError) as error:
        return _end(error, 2)
    except OSError as error:
        return _end(f"{error.filename or 'a file'} cannot be used: {error.strerror}", 2)
    except NotMeasured as error:
        return _end(error, 3)
    except KeyboardInterrupt:
        return _end("stopped by a signal", 3)
    except Exception:  # Python would end with 1, which here means a regression.
        traceback.print_exc()
        return _end("this is a bug in Mergewise or in its installation: please report it", 3)
