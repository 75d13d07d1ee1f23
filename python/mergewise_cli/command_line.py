# SPDX-License-Identifier: Apache-2.0
"""Gives the Python commands the help, usage errors and shell completion that the `mergewise` binary has."""

from __future__ import annotations

import argparse
import difflib
import os
import re
import sys
from collections.abc import Sequence
from typing import Any, NoReturn

# These numbers are those of bench/core/terminal.cpp and bench/cli/help/help.cpp.
_NARROWEST = 80
_WIDEST_HELP = 100
_WIDEST_TERM = 22
# The binary's completion scripts pass this word first, and offer file names if the answer has _FILES.
_COMPLETE = "__complete"
_FILES = ":files"
_NOT_FILES = {"N", "NAME", "TEXT", "TIME", "DATE", "LABEL", "CASE", "PERCENT", "GBPS", "URL", "JSON"}
_WORD = re.compile(r"(?:`[^`]*`|\S)+(?: %\S*)?")


def terminal_columns() -> int | None:
    """Returns COLUMNS, else the width of the terminal on standard output, and at least 80. None means a pipe."""
    setting = os.environ.get("COLUMNS", "")
    try:
        columns = (int(setting) if setting.isdecimal() else 0) or os.get_terminal_size(sys.stdout.fileno()).columns
    except (OSError, ValueError):
        return None
    return max(columns, _NARROWEST) if columns else None


def wrap(text: str, width: int, first: str = "", indent: str = "") -> list[str]:
    """Wraps at spaces. A word, or a command in backticks, stays whole even if its line is then too long."""
    lines: list[str] = []
    for word in _WORD.findall(text):
        if lines and len(lines[-1]) + 1 + len(word) <= width:
            lines[-1] += " " + word
        else:
            lines.append((indent if lines else first) + word)
    return lines or [first.rstrip()]


def fit_line(line: str, width: int | None) -> str:
    """Wraps a line that is wider than `width`, with a hanging indent. Without a width it stays whole."""
    indent = line[: len(line) - len(line.lstrip(" "))]
    return "\n".join(wrap(line, width, indent, indent + "    ")) if width and len(line) > width else line


def fit_to_standard_error(line: str) -> str:
    """Wraps a message to the terminal on standard error. In a log it stays whole, whatever COLUMNS is."""
    try:
        columns = os.get_terminal_size(sys.stderr.fileno()).columns
    except (OSError, ValueError):
        return line
    return fit_line(line, max(columns, _NARROWEST) if columns else None)


def _section(heading: str, entries: list[tuple[str, str]], width: int) -> list[str]:
    column = min(max((len(term) for term, _ in entries), default=0), _WIDEST_TERM) + 4
    lines = [heading] * bool(entries)
    for term, text in entries:
        beside = len(term) + 4 <= column
        lines += [f"  {term}"] * (not beside)
        lines += wrap(text[:1].upper() + text[1:], width, (f"  {term}" * beside).ljust(column), " " * column)
    return lines


def _term(action: argparse.Action) -> str:
    value = str(action.metavar or "|".join(map(str, action.choices or ())) or action.dest.upper())
    value = {"?": f"[{value}]", "+": f"{value}..."}.get(str(action.nargs), value)
    names = ", ".join(sorted(action.option_strings, key=len))
    return names if action.nargs == 0 else f"{names} {value}".strip()


def _entry(action: argparse.Action) -> tuple[str, str]:
    return _term(action), (action.help or "").replace("%%", "%") + " (required)" * (
        action.required and bool(action.option_strings)
    )


def _hint(word: str, choices: Sequence[str]) -> str:
    return "".join(f", did you mean '{near}'?" for near in difflib.get_close_matches(word, choices, 1, 0.7))


class Parser(argparse.ArgumentParser):
    """`examples` are pairs of a comment and a command line. `epilog` names the exit codes."""

    def __init__(self, prog: str, examples: Sequence[tuple[str, str]] = (), **settings: Any) -> None:
        super().__init__(prog, add_help=False, **settings)
        self.examples = examples
        self._chosen = self  # The innermost command that was parsed, whose usage an error shows.
        self.add_argument("-h", "--help", action="help", help="print this help")

    def _subcommands(self) -> argparse._SubParsersAction[Parser] | None:
        return next((action for action in self._actions if isinstance(action, argparse._SubParsersAction)), None)

    def _command_names(self) -> list[str]:
        below = self._subcommands()
        return [choice.dest for choice in below._choices_actions] if below else []

    def _shown(self, options: bool) -> list[argparse.Action]:
        return [
            action
            for action in self._actions
            if action.help != argparse.SUPPRESS
            and action is not self._subcommands()
            and bool(action.option_strings) == options
        ]

    def _synopsis(self) -> str:
        words = [self.prog, *["COMMAND"] * bool(self._subcommands()), "[OPTIONS]"]
        return " ".join(words + [_term(action) for action in self._shown(options=False)])

    def format_help(self) -> str:
        width = min(terminal_columns() or _WIDEST_HELP, _WIDEST_HELP)
        below = self._subcommands()
        choices = below._choices_actions if below else []
        commands = [(choice.dest, (choice.help or "").rstrip(".")) for choice in choices]
        examples = [line for comment, command in self.examples for line in (f"  # {comment}", f"  {command}")]
        sections = [
            wrap(self.description or "", width),
            [f"Usage: {self._synopsis()}"],
            _section("Commands:", commands, width),
            _section("Arguments:", [_entry(action) for action in self._shown(options=False)], width),
            _section("Options:", [_entry(action) for action in self._shown(options=True)], width),
            examples and ["Examples:", *examples],
            wrap(self.epilog, width) if self.epilog else [],
        ]
        return "\n\n".join("\n".join(lines) for lines in sections if lines) + "\n"

    def error(self, message: str) -> NoReturn:
        command = self._chosen
        names = command._command_names()
        if names and message.endswith("required: COMMAND"):
            message = f"expected a command: {', '.join(names)}"
        elif found := re.search(r"COMMAND: invalid choice: '(.*?)' \(choose", message):
            message = f"unknown command '{found[1]}'{_hint(found[1], names) or '.'} Valid: {', '.join(names)}"
        elif found := re.search(r"invalid choice: '(.*?)' \(choose from (.*)\)", message):
            message += _hint(found[1], re.findall(r"[\w-]+", found[2]))
        elif found := re.search(r"unrecognized arguments:.*? (--[\w-]+)", message):
            flags = [name for action in command._shown(options=True) for name in action.option_strings]
            message += f": put it after `{command.prog}`" if found[1] in flags else _hint(found[1], flags)
        said = fit_to_standard_error(f"{self.prog.split()[0]}: {message}")
        self.exit(2, f"{said}\nusage: {command._synopsis()} (see --help)\n")

    def parse(self, words: Sequence[str]) -> argparse.Namespace:
        """Parses a command line, or answers a completion script and exits."""
        if words[1:] and words[0] == _COMPLETE:
            print(*self._completions(words[1:-1], words[-1]), sep="\n")
            self.exit()
        self._chosen = self._command_of(words)
        return self.parse_args(words)

    def _command_of(self, words: Sequence[str]) -> Parser:
        below = self._subcommands()
        return next((below.choices[word] for word in words if word in below.choices), self) if below else self

    def _completions(self, before: Sequence[str], word: str) -> list[str]:
        command, prefix = self._command_of(before), ""
        flags = {name: action for action in command._shown(options=True) for name in action.option_strings}
        option = flags.get(before[-1]) if before else None
        if word.startswith("--") and "=" in word:
            prefix = word[: word.index("=") + 1]
            option = flags.get(prefix[:-1])
        takes_value = (
            option is not None
            and option.nargs != 0
            and (option.nargs != "?" or bool(prefix) or not word.startswith("-"))
        )
        if not takes_value and word.startswith("-"):
            return [name for name in flags if name.startswith(word)]
        if not takes_value and (names := command._command_names()):
            return [name for name in names if name.startswith(word)]
        action = option if takes_value else next(iter(command._shown(options=False)), None)
        if action is None or action.metavar in _NOT_FILES:
            return []
        values = [f"{prefix}{choice}" for choice in action.choices or ()]
        return [value for value in values if value.startswith(word)] if values else [_FILES]
