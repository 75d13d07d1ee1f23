# SPDX-License-Identifier: Apache-2.0
"""Holds a finished table, which the page and the LaTeX export both print."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class FigureTable:
    name: str  # It is part of its label in LaTeX.
    caption: str
    headers: list[list[str]]
    rows: list[list[str]]
    # Each has the lines of a heading over several columns, and their number.
    groups: list[tuple[list[str], int]] = field(default_factory=list)
    text_columns: int = 2
