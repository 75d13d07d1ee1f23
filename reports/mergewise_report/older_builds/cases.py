# SPDX-License-Identifier: Apache-2.0
"""Fills in the figures of a case that its build did not store, or defined in another way."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from mergewise_report.document import Node
from mergewise_report.predicted_parts import PredictedParts
from mergewise_report.result_types import Breakdown, Case
from mergewise_report.sent_bytes import all_reduce_bytes
from mergewise_report.spans import PASSES, covered_time, spans_from, time_of

# What these send may end in the next forward pass, which results from before `within_optimal` do not say.
_NEXT_FORWARD = ("dear", "bytescheduler")
_LONGEST_NS = 1e15


def completed_case(case: Case, node: Node, simulated: bool, profiles: Mapping[str, Any]) -> Case:
    """Takes a case with only what `node` stores."""
    found: dict[str, Any] = {}
    if case.running_ranks is None and not simulated:  # `ranks` counted the processes, even if one stood for more.
        found |= {"running_ranks": case.ranks, "ranks": (case.link and case.link.ranks) or case.ranks}
    if case.strategy in _NEXT_FORWARD:
        found["updates_by_bucket"] = True
    if node.get("within_optimal").is_null():
        found["within_optimal"] = case.strategy not in _NEXT_FORWARD
    if case.sent_bytes is None:
        found["sent_bytes"] = _sent_bytes(node)
    if case.predicted_parts is None:
        found["predicted_parts"] = _predicted_parts(node)
    if case.bucket_latency_ns and node.get("overlapped_latency_ns").is_null():
        found["bucket_latency_ns"] = max(case.bucket_latency_ns, _beside_compute(case, profiles.get(case.profile)))
    if case.breakdown:
        found["breakdown"] = _by_labels(case.breakdown)
    changed = {name: value for name, value in found.items() if value is not getattr(case, name)}
    return replace(case, **changed) if changed else case


def _beside_compute(case: Case, profile: object) -> float:
    """Returns the ns of the smallest collective beside real layers, or 0. Only the profile had it."""
    collective = next(iter(case.plan.collectives), "") if case.plan else ""
    cost = profile
    for key in (collective, "variants", "beside_compute"):
        cost = cost.get(key) if isinstance(cost, dict) else None
    match cost:
        case {"points": [[_, int() | float() as ns], *_]} | {"a_ns": int() | float() as ns}:
            return float(ns) if 0 < ns < _LONGEST_NS else 0
    return 0


def _sent_bytes(case: Node) -> float | None:
    """Without compression, a case gets a count only if it sent nothing but whole gradients."""
    if not (compression := case.get("compression")).is_null():
        counted: float | None = compression["sent_bytes"].number()
        return counted
    ranks = (not case["link"].is_null() and case["link"].get("ranks").whole()) or case["ranks"].whole()
    size = case["workload"]["bytes"].whole()
    is_timed_uncompressed = case["status"].value in ("ok", "partial") and case["compressor"].value == "none"
    if not ranks or size is None or not is_timed_uncompressed or not _sends_only_gradients(case):
        return None
    return all_reduce_bytes(size, ranks)  # A reduce-scatter and an all-gather send as much.


def _sends_only_gradients(case: Node) -> bool:
    """False for a plan that gathers another type, shards its parameters, or follows ZeRO."""
    plan = case["plan"]
    has_other_messages = not plan.is_null() and any(plan.get(key).value for key in ("gather_dtype", "zero_waits"))
    return case["strategy"].value != "fsdp" and not has_other_messages


def _predicted_parts(case: Node) -> PredictedParts | None:
    """The predicted spans have the same figures, unless the result is too large to have any."""
    spans = spans_from(case["predicted_spans"])
    if not spans:
        return None
    exposed = covered_time(spans) - covered_time(span for span in spans if span.lane == "compute")
    alone, passes = case["compute_alone_ns"].number(), time_of(spans, PASSES)
    # Under checkpointing, the spans do not tell a slowdown from the repeated forward pass.
    is_known = alone is not None and case["options"].as_given().get("checkpointing") != "true"
    return PredictedParts(time_of(spans, ("transfer",)), max(exposed, 0), max(passes - alone, 0) if is_known else 0)


def _by_labels(breakdown: Breakdown) -> Breakdown:
    """Method 1 counted communication during compression as exposed. The labels never did."""
    pack, transfer, wait = map(breakdown.labels_ns.get, ("pack", "transfer", "wait"))
    if not pack or breakdown.busy_ns is None or transfer is None or wait is None:
        return breakdown
    exposed = min(transfer + wait, breakdown.busy_ns)
    return replace(breakdown, exposed_ns=exposed, hidden_ns=breakdown.busy_ns - exposed)
