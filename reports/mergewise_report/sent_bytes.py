# SPDX-License-Identifier: Apache-2.0
"""Reads how many bytes one rank sends in a step of a case, assuming ring algorithms."""

from mergewise_report.document import Node


def all_reduce_bytes(size: float, ranks: int) -> float:
    return 2 * (ranks - 1) / ranks * size


def sent_bytes(case: Node) -> float | None:
    """Returns None for a case that sent nothing, and for a compressed or sharded one whose file lacks the count."""
    if (stored := case.get("sent_bytes").number()) is not None:
        return float(stored)
    if not (compression := case.get("compression")).is_null():
        counted: float | None = compression["sent_bytes"].number()
        return counted
    ranks = (not case["link"].is_null() and case["link"].get("ranks").whole()) or case["ranks"].whole()
    size = case["workload"]["bytes"].whole()
    if (
        not ranks
        or size is None
        or case["status"].value not in ("ok", "partial")
        or case["compressor"].value != "none"
        or case["strategy"].value == "fsdp"
        or not case["plan"].is_null()
        and case["plan"].get("zero_waits").value
    ):
        return None
    return all_reduce_bytes(size, ranks)  # A reduce-scatter and an all-gather send as much.
