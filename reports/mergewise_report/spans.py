# SPDX-License-Identifier: Apache-2.0
"""Reads the spans of a timeline, which both the cases and the advice of a result have."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace

from mergewise_report.document import Node

LANES = ("compute", "communication", "replicas")  # Only HSDP has the last one.
PASSES = ("forward", "backward")
PACKING = ("pack", "unpack")


@dataclass(frozen=True)
class Span:
    lane: str
    activity: str
    group: int
    begin_ns: float
    end_ns: float
    stages: tuple["Span", ...] = ()  # They are the parts of a transfer of int8 or int4.


def spans_from(node: Node) -> tuple[Span, ...]:
    """Returns the spans in the order of the file. One without a beginning or an end is left out."""
    spans = []
    for n in node.items():
        lane, begin, end = n["lane"], n["begin_ns"].number(), n["end_ns"].number()
        if lane.value not in LANES:
            lane.fail(f"is {lane.value!r}, which is none of {', '.join(LANES)}")
        if begin is not None and end is not None:
            group = n["group"].whole() or 0
            stages = _stages(n["stages"], lane.value, group) if "stages" in n.value else ()
            spans.append(Span(lane.value, n["activity"].text(), group, begin, end, stages))
    return tuple(spans)


def time_of(spans: tuple[Span, ...], activities: tuple[str, ...]) -> float:
    return sum(span.end_ns - span.begin_ns for span in spans if span.activity in activities)


def covered_time(spans: Iterable[Span]) -> float:
    """Returns the time in which any of the spans runs."""
    total, reached = 0.0, -math.inf
    for span in sorted(spans, key=lambda span: span.begin_ns):
        total += max(span.end_ns - max(span.begin_ns, reached), 0)
        reached = max(reached, span.end_ns)
    return total


def with_gathers(spans: tuple[Span, ...], buckets: int) -> tuple[Span, ...]:
    """Marks the all-gathers of an FSDP step. Its plan lists them after the reductions of its `buckets`."""
    return tuple(
        replace(span, activity="all_gather") if span.lane == "communication" and span.group >= buckets else span
        for span in spans
    )


def _stages(node: Node, lane: str, group: int) -> tuple[Span, ...]:
    found = ((n["name"].text(), n["begin_ns"].number(), n["end_ns"].number()) for n in node.items())
    return tuple(Span(lane, name, group, begin, end) for name, begin, end in found if None not in (begin, end))
