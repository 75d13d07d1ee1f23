# SPDX-License-Identifier: Apache-2.0
"""Writes and reads the Markdown of the generated figures."""

import re
import textwrap
from collections.abc import Iterable


def wrapped(text: str, indent: str = "") -> str:
    return textwrap.fill(text, 120, subsequent_indent=indent, break_on_hyphens=False)


def table(head: list[str], rows: Iterable[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in (head, ["---"] * len(head), *rows))


def tables_in(text: str) -> list[list[dict[str, str]]]:
    """Returns each table as its rows, which map the column heads to the cells."""
    found = []
    for block in re.findall(r"(?:^\|.*\n?)+", text, re.MULTILINE):
        head, _, *rows = ([cell.strip() for cell in line[1:-1].split("|")] for line in block.splitlines())
        found.append([dict(zip(head, row, strict=True)) for row in rows])
    return found


def console(command: str, printed: str) -> str:
    lines = (wrapped(line, "    ") if len(line) > 140 else line.rstrip() for line in printed.strip().splitlines())
    return "\n".join(["```console", f"$ {command}", *lines, "```"])
