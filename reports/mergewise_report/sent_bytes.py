# SPDX-License-Identifier: Apache-2.0
"""Reads how many bytes one rank sends in a step of a case, assuming ring algorithms."""

from mergewise_report.document import Node


def all_reduce_bytes(size: float, ranks: int) -> float:
    return 2 * (ranks - 1) / ranks * size


def sent_bytes(case: Node) -> float | None:
    """Returns the stored count. An older result has none, and gets one only if it sent nothing but whole gradients."""
    if (stored := case.get("sent_bytes").number()) is not None:
        return float(stored)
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
