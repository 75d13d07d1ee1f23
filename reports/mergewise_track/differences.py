# SPDX-License-Identifier: Apache-2.0
"""Defines what differs between two sides: a version, a setting, the hosts, the machine or a plan."""

from mergewise_report.secret_variables import without_secrets
from msgspec import Struct

from mergewise_track.cases import Fields, lacks_strategy_of, may_be_unrecorded, printable

_LONGEST = 200


class Difference(Struct, frozen=True, order=True):
    """The JSON output has its text."""

    key: str
    old: str
    new: str
    is_plan: bool = False  # `key` is then the name of the case.

    def __str__(self) -> str:
        return printable(f"{'plan of ' * self.is_plan}{self.key}: {self.old} -> {self.new}")

    @property
    def short(self) -> str:
        """Replaces a long list of hosts with counts."""
        if self.key not in ("host", "hosts") or len(str(self)) < _LONGEST:
            return str(self)
        old, new = (set(side.split()) - {"and"} for side in (self.old, self.new))
        return f"{self.key}: {len(old)} -> {len(new)} hosts, of which {len(old & new)} are on both sides"


def changes(old: Fields, new: Fields) -> list[Difference]:
    old, new = without_secrets(old), without_secrets(new)
    return [
        Difference(key, old.get(key, "none"), new.get(key, "none"))
        for key in sorted(old | new)
        if old.get(key) != new.get(key) and (not may_be_unrecorded(key) or (key in old and key in new))
    ]


def entry_changes(old: Fields, new: Fields) -> list[Difference]:
    """An entry of a history has the options of all its strategies, and one that came or went changes no setting."""
    return [
        change
        for change in changes(old, new)
        if not (lacks_strategy_of(change.key, old) or lacks_strategy_of(change.key, new))
    ]
