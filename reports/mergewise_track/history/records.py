# SPDX-License-Identifier: Apache-2.0
"""A history as data. `history export` writes just this."""

from itertools import count
from typing import Annotated

from msgspec import Meta, Struct

from mergewise_track.cases import Fields


class Series(Struct, frozen=True, order=True):
    """A case on one machine."""

    name: str
    unit: str
    machine: tuple[tuple[str, str], ...]


class Addition(Struct):
    """What one `history add` brought."""

    label: str
    added: str  # UTC, ISO 8601.
    software: Fields
    # By index into History.series: the value, or why there is none.
    values: dict[int, Annotated[float, Meta(ge=1e-30, le=1e30)] | str]


class Anchor(Struct):
    label: str
    moved: str


class History(Struct, tag_field="schema", tag="mergewise/history/1"):
    series: list[Series]
    additions: list[Addition]  # The oldest first.
    anchors: list[Anchor]  # The last one holds.

    @property
    def entries(self) -> dict[str, list[Addition]]:
        """Additions of one label are an entry, until one measures a case again: that begins "LABEL (2)"."""
        entries: dict[str, list[Addition]] = {}
        rounds: dict[str, int] = {}
        for addition in self.additions:
            label = addition.label
            for number in count(rounds.get(label, 1)):
                entry = entries.setdefault(label if number == 1 else f"{label} ({number})", [])
                if all(other.values.keys().isdisjoint(addition.values) for other in entry):
                    rounds[label] = number
                    entry.append(addition)
                    break
        return entries

    @property
    def labels(self) -> list[str]:
        return list(self.entries)

    @property
    def anchor(self) -> str | None:
        return self.anchors[-1].label if self.anchors else None
