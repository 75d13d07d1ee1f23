# SPDX-License-Identifier: Apache-2.0
"""Formats tables as LaTeX, which needs only the packages booktabs and graphicx."""

import re
import zlib
from collections import Counter
from collections.abc import Iterable, Sequence

from mergewise_report.figure_table import FigureTable

_PACKAGES = "% Needs \\usepackage{booktabs,graphicx}."
_COMMANDS = {
    **{character: "\\" + character for character in "#$%&_{}"},
    # These two would begin an argument of the line break before them.
    "[": "{[}",
    "*": "{*}",
    "\\": r"\textbackslash{}",
    "~": r"\textasciitilde{}",
    "^": r"\textasciicircum{}",
    "<": r"\textless{}",
    ">": r"\textgreater{}",
    "|": r"\textbar{}",
    '"': r"\texttt{\char34}",
    "`": r"\`{}",
    "\u00a0": "~",
    "−": "$-$",
    "–": r"\textendash{}",
    "“": "``",
    "”": "''",
    "±": r"$\pm$",
    "×": r"$\times$",
    "µ": r"$\mu$",
}
_LATIN_LETTER = re.compile("[À-ÏÑ-ÖØ-Ýß-ïñ-öø-ýÿ]")  # LaTeX's default fonts have these.


def latex_text(text: str) -> str:
    """A character that LaTeX's default fonts lack would stop it, and is written as its code point."""

    def written(character: str) -> str:
        if character in _COMMANDS:
            return _COMMANDS[character]
        if character.isspace():
            return " "
        return character if " " <= character <= "~" or _LATIN_LETTER.match(character) else f"(U+{ord(character):04X})"

    pairs = zip(text, text[1:] + " ", strict=False)  # A pair of these would become a ligature.
    return "".join(written(own) + "{}" * (own == following and own in "-'") for own, following in pairs)


def latex_tables(tables: Iterable[tuple[FigureTable, str]]) -> str:
    """Each table comes with the remarks that its caption must have. Its label is its name and a number from 1."""
    counts: Counter[str] = Counter()
    parts = []
    for table, remarks in tables:
        counts[table.name] += 1
        parts.append(_table(table, remarks, f"{table.name}-{counts[table.name]}"))
    body = "\n".join(parts)
    return _heading(body) + body


def is_unedited(text: str) -> bool:
    """Whether the text is still as an export wrote it. Without a checksum, nobody can tell."""
    heading, _, body = text.partition("\n")
    return f"{heading}\n" == _heading(body)


def _heading(body: str) -> str:
    return f"{_PACKAGES} Mergewise replaces this file unless you edit it ({zlib.crc32(body.encode()):08x}).\n"


def _line(cells: Sequence[str]) -> str:
    return " & ".join(cells) + r" \\"


def _table(table: FigureTable, remarks: str, label: str) -> str:
    count, first = len(table.headers[0]), table.text_columns
    headings = [
        _line([""] * first + [rf"\multicolumn{{{span}}}{{c}}{{{latex_text(own[line])}}}" for own, span in table.groups])
        for line in range(2)
        if any(own[line] for own, _ in table.groups)
    ]
    for _, span in table.groups:
        headings.append(rf"\cmidrule(lr){{{first + 1}-{first + span}}}")
        first += span
    lines = [
        r"\begin{table*}",
        r"\centering\small",
        rf"\caption{{{latex_text(f'{table.caption} {remarks}'.strip())}}}\label{{tab:{label}}}\smallskip",
        r"\resizebox{\ifdim\width>\linewidth\linewidth\else\width\fi}{!}{%",
        rf"\begin{{tabular}}{{{'l' * table.text_columns}{'r' * (count - table.text_columns)}}}",
        r"\toprule",
        *headings,
        *(_line(list(map(latex_text, header))) for header in table.headers),
        r"\midrule",
        *(_line(list(map(latex_text, row))) for row in table.rows),
        r"\bottomrule",
        r"\end{tabular}}",
        r"\end{table*}",
    ]
    return "\n".join(lines) + "\n"
