# SPDX-License-Identifier: Apache-2.0
"""Parses the result table of nccl-tests.

The program prints each row in several pieces, and other processes may write between the pieces.
"""

import math
import re
from dataclasses import dataclass, field

from mergewise_track.readers.google_benchmark import NANOSECONDS
from mergewise_track.readers.nccl_run import IN_PLACE, OUT_OF_PLACE, Row, Timing

HEAD = re.compile(r"(?:#\s*)?\b(size\s.*\balgbw\s+busbw\b.*)")
_NUMBER = r"(?:-?\d+(?:\.\d+)?(?:e[+-]?\d+)?|-?nan|-?inf)"
_TYPES = r"bfloat16|float|double|half|u?int(?:8|32|64)?|char|(?:f|fp|bf)8_?e\dm\d"
_START = re.compile(rf"(?<![\w.])(\d+)\s+(\d+)\s+({_TYPES})(?![\d_])")
_START_OF_ANY_TYPE = re.compile(r"\s*(\d+)\s+(\d+)\s+([a-z]\w*)(?=\s.*\d\.\d+\s+\d+\.\d)")
_CELLS = {
    "redop": r"(?:\s+(?P<redop>none|sum|prod|max|min|avg|mulsum|[a-z]+(?=\s+-?\d)))?",
    "root": r"\s+(?P<root>-1|\d+)",
}
_BLANK_SIDE = 32  # So many spaces stand for out-of-place results that were not measured.


@dataclass
class _Piece:
    pattern: re.Pattern[str]
    columns: list[str] = field(default_factory=list)  # Empty for one that is only skipped.
    place: str = ""
    side: int = 0


def _rounding(number: str) -> float:
    digits, _, exponent = number.partition("e")
    return 0.5 * 10.0 ** (int(exponent or 0) - len(digits.partition(".")[2]))


class Table:
    """Collects the rows below one table header. `places` is the line above it, with "out-of-place" and "in-place"."""

    def __init__(self, head: str, places: str) -> None:
        self.columns = head.split()
        self.units: list[str] = []
        self.rows: list[Row] = []
        self._numbers: list[int] = []  # Of the rows' lines.
        self._damaged: list[int] = []
        times = [index for index, column in enumerate(self.columns) if column in ("time", "cputime")]
        only_in_place = len(times) == 1 and "in-place" in places and "out-of-place" not in places
        self.places = [IN_PLACE] if only_in_place else [OUT_OF_PLACE, IN_PLACE][: len(times)]
        self._start = re.compile(
            "".join(_CELLS.get(name, r"\s+\S+") for name in self.columns[3 : min(times, default=3)])
        )
        self._pieces: list[_Piece] = []
        for side, (place, begin, end) in enumerate(zip(self.places, times, [*times[1:], None], strict=False)):
            names = self.columns[begin:end]
            count = 1 + max((at for at, name in enumerate(names) if name in ("busbw", "#wrong", "error")), default=0)
            cells = rf"\s({_NUMBER})" + rf"\s+({_NUMBER}|N/A)" * (count - 1)
            self._pieces.append(_Piece(re.compile(cells + r"(?![\d.])"), names[:count], place, side))
            if end is not None and names[count:]:
                others = (
                    _NUMBER if name.startswith("i_") else r"\S+ \S+" if name == "timestamp" else r"\S+"
                    for name in names[count:]
                )
                self._pieces.append(_Piece(re.compile(r"\s" + r"\s+".join(others))))
        self._awaited: list[_Piece] = []

    def take(self, number: int, line: str) -> bool:
        """Parses a line, and returns whether it contained a row or a piece of one."""
        if "(B)" in line and not self.rows:
            self.units = re.findall(r"\((\w+)\)\s+\(\w+/s\)", line)
            return True
        if start := _START.search(line) or _START_OF_ANY_TYPE.match(line):
            rest = self._start.match(line, start.end())
            if not rest and line[: start.start()].strip():
                return False  # Someone's sentence happens to hold two numbers and a type.
            if not rest or len(self.units) < len(self.places) or not set(self.units) <= NANOSECONDS.keys():
                self._damaged.append(number)
                self._awaited = []
                return True
            cells = rest.groupdict()
            self.rows.append(
                Row(int(start[1]), int(start[2]), start[3], cells.get("redop") or "none", int(cells.get("root", -1)))
            )
            self._numbers.append(number)
            blank = line.startswith(" " * _BLANK_SIDE, rest.end())
            self._awaited = self._pieces[-1:] if blank else list(self._pieces)
            self._continue(line[rest.end() :])
            return True
        # Other programs print rows of numbers too, but hardly two neighbors with decimals.
        return bool(self._awaited and re.search(r"\d\.\d+\s+\d+\.\d", line)) and self._continue(" " + line)

    def _continue(self, text: str) -> bool:
        end = 0
        while self._awaited and (found := self._awaited[0].pattern.search(text, end)):
            piece, end = self._awaited.pop(0), found.end()
            if piece.columns:
                self.rows[-1].timings[piece.place] = self._timing(piece, found.groups())
        return end > 0

    def _timing(self, piece: _Piece, words: tuple[str, ...]) -> Timing:
        cells = {name: float(word) for name, word in zip(piece.columns, words, strict=True) if word != "N/A"}
        scale = NANOSECONDS[self.units[piece.side]] / 1e3
        factor = cells.get("busbw", 0) / cells["algbw"] if cells.get("algbw", 0) >= 0.2 else None
        us, rounding = float(words[0]) * scale, _rounding(words[0]) * scale
        # A time of 10 s or more has only two digits, so the bandwidth may tell it more exactly.
        if "e" in words[0] and 0 < cells.get("algbw", 0) < math.inf:
            derived = self.rows[-1].size / cells["algbw"] / 1e3
            closeness = derived * _rounding(words[piece.columns.index("algbw")]) / cells["algbw"]
            if closeness < rounding and abs(derived - us) <= rounding + closeness:
                us, rounding = derived, closeness
        return Timing(us, rounding, cells.get("#wrong"), factor, piece.columns[0] == "cputime")

    def check(self) -> None:
        """Raises ValueError if a row is incomplete. Some forks omit one half of every row, which is accepted."""
        sides = max((len(row.timings) for row in self.rows), default=0) or 1
        short = [number for number, row in zip(self._numbers, self.rows, strict=True) if len(row.timings) < sides]
        if damaged := self._damaged + short:
            raise ValueError(
                f"line {min(damaged)} is cut off or does not match the header, expected "
                f"{' '.join(self.columns)} under a line of units such as (us); repair or remove the line"
            )
