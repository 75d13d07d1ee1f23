# SPDX-License-Identifier: Apache-2.0
"""Builds the table of a section's buckets, with the throughput and the bus bandwidth that each plan reaches."""

from dataclasses import dataclass

from mergewise_report import metrics
from mergewise_report.conditions import has_real_compute
from mergewise_report.results import Case, Result
from mergewise_report.units import DASH, number, plural, ratio, size

MAX_DRAWN = 64  # More buckets would be narrower than the gaps between them.
MAX_LISTED = 8


@dataclass(frozen=True)
class BucketRow:
    name: str
    count: int
    parts: list[tuple[str, str]]  # Each bucket has its percentage of the bytes and a tooltip. Too many have none.
    sizes: str
    samples_per_s: str
    bus_gbps: str


def rows(section: metrics.Section, result: Result) -> list[BucketRow]:
    return [of_row(row, result) for row in section.rows if row.case.plan and row.case.plan.groups]


def of_row(row: metrics.Row, result: Result) -> BucketRow:
    case = row.case
    assert case.plan
    ends = case.plan.groups
    # A plan that sends each bucket in two phases lists its size twice.
    sizes = [count or 0 for count in case.plan.group_bytes[: len(ends)]]
    total = sum(sizes)
    parts = (
        [
            (f"{100 * count / total:.3f}", f"bucket {index}: {size(count)}, {plural(end - begin, 'tensor')}")
            for index, (count, begin, end) in enumerate(zip(sizes, (0, *ends), ends, strict=False), 1)
        ]
        if total and len(sizes) <= MAX_DRAWN
        else []
    )
    listed = ", ".join(map(size, sizes)) if len(sizes) <= MAX_LISTED else f"{size(min(sizes))} to {size(max(sizes))}"
    return BucketRow(
        name=row.name,
        count=next(iter(case.row.buckets), len(ends)),
        parts=parts,
        sizes=listed or DASH,
        samples_per_s=number(samples_per_s(case, result)),
        bus_gbps=number(bus_gbps(case)),
    )


def samples_per_s(case: Case, result: Result) -> float | None:
    """Returns the throughput of all ranks together, or None without a time or a batch size."""
    time, work = metrics.time_of(case, result.simulated), case.workload
    # A file that states no batch size counts as batch 1, which must not be taken for a real one.
    if not time or not work.batch or (work.batch == 1 and result.has_given_times) or "machine_bound" in case.flags:
        return None
    if work.requested_comm_ratio and not has_real_compute(result):  # Scaled layer times belong to no batch.
        return None
    if case.row.corrected and case.row.samples_per_s:
        return case.row.samples_per_s.value
    profile = result.profiles.get(case.profile)
    steps = profile.get("accumulation") if isinstance(profile, dict) else None
    return float(1e9 * work.batch * (case.ranks or 1) * (steps if isinstance(steps, int) else 1) / time)


def bus_gbps(case: Case) -> float | None:
    """Returns the bits that a rank sends in a ring per nanosecond of its collectives, or None if not measured."""
    ranks = case.ranks or 1
    if not metrics.is_timed(case) or case.breakdown is None or ranks < 2:
        return None
    compression = case.compression
    sent = (compression.sent_bytes or compression.planned_sent_bytes) if compression else case.sent_bytes
    return ratio(8 * sent, case.breakdown.busy_ns) if sent else None
