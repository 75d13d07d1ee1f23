# SPDX-License-Identifier: Apache-2.0
"""The command `mergewise` of an installation without a compiler, which has only the commands written in Python."""

import os
import sys
from importlib import import_module

from mergewise_cli.command_line import fit_to_standard_error
from mergewise_export import __version__

_NEED_BINARY = (
    "run",
    "recommend",
    "check",
    "selftest",
    "calibrate",
    "simulate",
    "plan",
    "import",
    "reproduce",
    "diagnose",
    "rank",
    "describe",
    "list",
    "completion",
)
_REMEDY = "install it with `pip install CLONE`, which compiles it, or name one in MERGEWISE_PROGRAM"
_HELP = f"""usage: mergewise COMMAND [OPTIONS]

This installation has no binary. These commands work without it:
  report, compare, ab, history, export, import nccl-tests

These commands need the binary:
  {", ".join(_NEED_BINARY[:7])},
  {", ".join(_NEED_BINARY[7:])}

`pip install CLONE` compiles it, and MERGEWISE_PROGRAM can name one."""


def run_python_command(words: list[str]) -> int:
    """Returns the exit code, which is 2 for a command that needs the binary."""
    if words[:1] == ["help"]:
        words = [*words[1:], "--help"]
    command, *rest = words or ["--help"]
    if command in ("-h", "--help"):
        print(_HELP)
        return 0 if words else 2
    if command in ("-V", "--version", "version") and not rest:
        print(__version__)
        return 0
    imports_logs = command == "import" and "".join(rest[:1]).lower().replace("_", "-") == "nccl-tests"
    if imports_logs or command in ("report", "export", "compare", "ab", "history"):
        sys.argv[1:] = rest if command in ("report", "export") else words
        return int(import_module("mergewise_export.cli" if command == "export" else "mergewise_report.cli").main() or 0)
    if command in (*_NEED_BINARY, "version"):
        named = os.environ.get("MERGEWISE_PROGRAM")
        where = f"at MERGEWISE_PROGRAM={named}" if named else "in this installation or on PATH"
        message = f"`{command}` needs the binary, which is not {where}: {_REMEDY}"
    else:
        message = f"there is no command {command!r}: see `mergewise --help`"
    print(fit_to_standard_error(f"mergewise: {message}"), file=sys.stderr)
    return 2
