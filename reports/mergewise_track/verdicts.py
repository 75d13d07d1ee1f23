# SPDX-License-Identifier: Apache-2.0
"""The outcome of any comparison: a row for each case, the first line, and the exit code."""

import math
from collections import Counter
from dataclasses import dataclass, field

from mergewise_track.cases import direction
from mergewise_track.inference import Finding

ORDER = ("slower", "differs", "missing", "not comparable", "unclear", "faster", "same")
_DECIDED = ("slower", "differs", "faster", "same")


@dataclass
class Row:
    """docs/tracking.md explains the fields, which are those of the JSON."""

    name: str
    verdict: str
    advice: str = ""
    fails: bool = False
    unit: str = "ns"
    base: float | None = None
    new: float | None = None
    ratio: float | None = None
    low: float | None = None
    high: float | None = None
    threshold: float | None = None
    more_launches: int | None = None
    began: str | None = None
    base_launches: list[float] = field(default_factory=list)
    new_launches: list[float] = field(default_factory=list)
    changed: list[str] = field(default_factory=list)

    @property
    def slowdown(self) -> float:
        """The logarithm of the ratio, turned so that above 0 is slower for rates too."""
        return direction(self.unit) * math.log(self.ratio or 1)

    def take(self, finding: Finding) -> None:
        sign = direction(self.unit)
        self.verdict, self.fails = finding.verdict, finding.verdict == "slower"
        self.ratio, self.threshold = math.exp(sign * finding.change), math.expm1(finding.threshold)
        self.low, self.high = sorted(math.exp(sign * end) for end in (finding.low, finding.high))
        self.more_launches = finding.more_launches


@dataclass
class Comparison:
    base: str
    new: str
    rows: list[Row]
    threshold: float | None  # None in an exact comparison.
    obstacle: str = ""  # Why it cannot end well, whatever the rows say.

    def __post_init__(self) -> None:
        self.rows.sort(key=lambda row: (not row.fails, ORDER.index(row.verdict), -abs(row.slowdown)))

    @property
    def counts(self) -> Counter[str]:
        return Counter(row.verdict for row in self.rows)

    @property
    def exit_code(self) -> int:
        if any(row.fails for row in self.rows):
            return 1
        return 0 if any(row.verdict in _DECIDED for row in self.rows) and not self.obstacle else 3

    @property
    def headline(self) -> str:
        words = ("No regression", "Regression") if self.threshold is not None else ("No difference", "Difference")
        first = "Nothing decided" if self.exit_code == 3 else words[self.exit_code]
        counts = ", ".join(f"{count} {verdict}" for verdict, count in self.counts.items())
        return f"{first}: {counts or 'no case'}. {self.obstacle}".strip()

    @property
    def changed(self) -> list[str]:
        """The software that differs between the sides."""
        return sorted({change for row in self.rows for change in row.changed})
