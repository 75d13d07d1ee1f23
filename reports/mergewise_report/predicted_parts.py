# SPDX-License-Identifier: Apache-2.0
"""Reads how much of a case's communication is predicted to be exposed, and how much it slows compute down."""

from dataclasses import dataclass

from mergewise_report.document import Node
from mergewise_report.spans import PASSES, Span, covered_time, time_of


@dataclass(frozen=True)
class PredictedParts:
    busy_ns: float
    exposed_ns: float
    slowdown_ns: float


def predicted_parts(case: Node, spans: tuple[Span, ...]) -> PredictedParts | None:
    """A result without the key has the same in its predicted `spans`, unless it is too large to have any."""
    stored = case.get("predicted_parts")
    if not stored.is_null():
        return PredictedParts(*(stored[key].number() or 0.0 for key in ("busy_ns", "exposed_ns", "slowdown_ns")))
    if not spans:
        return None
    exposed = covered_time(spans) - covered_time(span for span in spans if span.lane == "compute")
    alone, passes = case["compute_alone_ns"].number(), time_of(spans, PASSES)
    # Under checkpointing, the spans do not tell a slowdown from the repeated forward pass.
    is_known = alone is not None and case["options"].as_given().get("checkpointing") != "true"
    return PredictedParts(time_of(spans, ("transfer",)), max(exposed, 0), max(passes - alone, 0) if is_known else 0)
