# SPDX-License-Identifier: Apache-2.0
"""Defines the content of a file of `mergewise reproduce`: the papers with their claims and tables."""

from dataclasses import dataclass

# Programs read the columns by their names, so the file keeps them and only the page has the field's words.
_HEADINGS = {
    "network": "model",
    "box": "node",
    "groups": "buckets",
    "authors' groups": "authors' buckets",
    "fitted groups": "fitted buckets",
    "one group": "one bucket",
    "over WFBP": "speedup over WFBP",
    "over SyncEASGD": "speedup over SyncEASGD",
    "over the better": "speedup over both",
    "less than layer-wise": "saved against layer-wise",
    "less than at once": "saved against all at once",
}


@dataclass
class Column:
    name: str
    unit: str
    digits: int
    is_number: bool  # All of its cells are numbers or missing.

    @property
    def heading(self) -> str:
        return _HEADINGS.get(self.name, self.name)


@dataclass
class Table:
    title: str
    columns: list[Column]
    rows: list[list[str]]
    notes: list[str]
    is_long: bool
    values: list[list[str | float | None]]


@dataclass
class Claim:
    what: str
    claimed: str
    ours: str
    difference: str
    cause: str
    fitted: str = ""  # Older files have neither of these.
    verdict: str = ""


@dataclass
class Paper:
    ident: str
    title: str
    source: str
    assumptions: list[str]
    claims: list[Claim]
    tables: list[Table]
    not_run: list[str]
