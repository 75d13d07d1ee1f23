# SPDX-License-Identifier: Apache-2.0
"""Builds the table that shows each case's exposed communication time, its causes, and what would reduce it."""

from dataclasses import dataclass

from mergewise_report import causes, units
from mergewise_report.metrics import Section

_MAX_BUCKETS = 3
_MAX_PROPOSED_BUCKETS = 40
_MIN_FRACTION = 0.001  # Smaller parts of the step are added up as the rest.


@dataclass(frozen=True)
class Row:
    name: str
    exposed: str
    share: str
    causes: list[tuple[causes.Cause, str]]
    rest: str  # The total time of the smaller causes, or "" if it is negligible.
    buckets: list[str]
    remedy: str
    plan: str  # The proposed plan in the syntax of a plan file, or "" if there is none or it is too long.
    alternative: str


@dataclass(frozen=True)
class Table:
    rows: list[Row]
    causes: list[causes.Cause]  # those that its rows name
    measured: bool


def table(section: Section) -> Table | None:
    """Returns the table, or None if no case has a diagnosis."""
    found = [(row.name, row.case.diagnosis) for row in section.timed if row.case.diagnosis]
    if not found:
        return None
    named = [key for _, one in found for key in _named_causes(one)]
    return Table([_row(name, one) for name, one in found], causes.in_order(named), found[0][1].measured)


def _named_causes(one: causes.Diagnosis) -> list[str]:
    least = min(_MIN_FRACTION * one.step_ns, one.stalled_ns / 10)
    return [key for key, ns in one.causes_ns.items() if ns > least]


def _row(name: str, one: causes.Diagnosis) -> Row:
    named = _named_causes(one)
    rest = sum(ns for key, ns in one.causes_ns.items() if key not in named)
    buckets = list(one.buckets_ns.items())
    listed = [f"bucket {number}: {units.duration(ns)}" for number, ns in buckets[:_MAX_BUCKETS]]
    if more := buckets[_MAX_BUCKETS:]:
        listed.append(f"{len(more):,} more: {units.duration(sum(ns for _, ns in more))}")
    return Row(
        name=name,
        exposed=units.duration(one.exposed_ns),
        share=units.percent(units.ratio(one.exposed_ns, one.step_ns)),
        causes=[(causes.cause(key), units.duration(one.causes_ns[key])) for key in named],
        rest=units.duration(rest) if rest > _MIN_FRACTION * one.stalled_ns else "",
        buckets=listed,
        remedy=one.remedy,
        plan=f"groups: {list(one.groups)}" if 0 < len(one.groups) <= _MAX_PROPOSED_BUCKETS else "",
        alternative=one.alternative,
    )
