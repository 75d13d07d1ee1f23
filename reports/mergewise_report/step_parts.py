# SPDX-License-Identifier: Apache-2.0
"""Splits a step into the parts that its bar shows, in the same way for measured and predicted cases."""

from dataclasses import dataclass

from mergewise_report.result_types import Case
from mergewise_report.spans import PACKING, time_of


@dataclass(frozen=True)
class Parts:
    """The times add up to the step."""

    compute_ns: float = 0
    tax_ns: float = 0
    packing_ns: float = 0
    exposed_ns: float = 0
    other_ns: float = 0
    known: bool = False  # Without a timeline, nothing tells the exposed communication from `other_ns`.
    synthetic: bool = False  # The processes stood for more ranks, so the slowdown is that of an emulated link.


def parts(case: Case, simulated: bool = False) -> Parts:
    """With real compute, the difference between the recorded steps and the median counts as slowdown."""
    rest = (case.predicted_ns if simulated or case.summary is None else case.summary.median_ns) or 0.0

    def take(time_ns: float | None) -> float:
        nonlocal rest
        taken = min(max(time_ns or 0.0, 0.0), rest)
        rest -= taken
        return taken

    if simulated and case.predicted_parts:
        exposed, compute = take(case.predicted_parts.exposed_ns), take(case.compute_alone_ns)
        tax = take(case.predicted_parts.slowdown_ns)
        packing = take(time_of(case.predicted_spans, PACKING))
    elif not simulated and case.breakdown and case.compute_alone_ns is not None:
        labels = case.breakdown.labels_ns
        # A disturbed recording has more exposed time than the median leaves room for. It must not shorten the compute.
        compute = take(case.compute_alone_ns) if (case.breakdown.iteration_ns or 0) > 1.01 * rest else 0.0
        exposed, packing = take(case.breakdown.exposed_ns), take(labels.get("pack"))
        compute = compute or take(case.compute_alone_ns)
        tax = 0.0 if case.tax_ns is None else take(rest - (labels.get("idle") or 0))
    else:
        compute = take(case.compute_alone_ns)
        return Parts(compute, other_ns=rest)
    return Parts(compute, tax, packing, exposed, rest, True, case.has_stand_ins)
