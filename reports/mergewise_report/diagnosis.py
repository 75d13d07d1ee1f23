# SPDX-License-Identifier: Apache-2.0
"""Reads and validates the file that `mergewise diagnose` writes for profiler traces (mergewise/diagnosis/1)."""

import time
from dataclasses import dataclass
from pathlib import Path

from mergewise_report.causes import Mark, time_of
from mergewise_report.document import Node

SCHEMA = "mergewise/diagnosis/1"

PARTS = ("compute", "data loader", "other idle time", "waiting for a rank")

Interval = tuple[float, float]


@dataclass(frozen=True)
class Finding:
    cause: str
    ns: float
    text: str


@dataclass(frozen=True)
class Bucket:
    """The size of one bucket, and its median times over all steps."""

    bytes: int | None
    ready_ns: float | None
    queued_ns: float | None
    waiting_ns: float | None
    transfer_ns: float | None


@dataclass(frozen=True)
class Rank:
    """The median times of one rank over all steps, or the totals of a recording without steps."""

    rank: int | None
    step_ns: float | None
    busy_ns: float | None
    exposed_ns: float | None
    late_wait_ns: float | None
    idle_ns: float | None


@dataclass(frozen=True)
class BucketTimes:
    ready_ns: float
    start_ns: float
    transfer_start_ns: float
    end_ns: float


@dataclass(frozen=True)
class RankStep:
    """One training step of one rank. The times of all ranks are on a common clock."""

    rank: int | None
    end_ns: float
    compute: tuple[Interval, ...]
    buckets: tuple[BucketTimes, ...]
    other: tuple[Interval, ...]
    marks: tuple[Mark, ...]


@dataclass(frozen=True)
class StepParts:
    """Where each rank spent one step. `parts` has, for each rank, the times of PARTS."""

    number: int | None
    ns: float
    parts: tuple[tuple[float, ...], ...]


@dataclass(frozen=True)
class Bandwidth:
    collective: str
    ranks: int | None
    bytes: int | None
    transfer_ns: float | None
    reached: float | None  # These are bus bandwidths in GB/s.
    on_cluster: float | None
    basis: str


@dataclass(frozen=True)
class Traffic:
    """One kind of collective in one process group."""

    collective: str
    parallelism: str
    group: str
    transfer_ns: float
    exposed_ns: float


@dataclass(frozen=True)
class Setting:
    """A combination of FSDP's switches."""

    label: str
    remarks: tuple[str, ...]
    step_ns: float
    added_bytes: int | None


@dataclass(frozen=True)
class TraceDiagnosis:
    summary: str
    step_ns: float
    late_ranks: tuple[int, ...]
    reference_rank: int | None
    findings: tuple[Finding, ...]  # the most important first
    advice: tuple[str, ...]
    unsure: tuple[str, ...]
    notes: tuple[str, ...]
    buckets: tuple[Bucket, ...]
    ranks: tuple[Rank, ...]
    steps: tuple[RankStep, ...]
    by_step: tuple[StepParts, ...]
    bandwidths: tuple[Bandwidth, ...]
    cluster: str
    traffic: tuple[Traffic, ...]
    settings: tuple[Setting, ...]
    pipeline: bool
    code: str  # It has the lines to paste, or is "".
    code_after: int  # It is the index of the advice that they belong to.
    files: tuple[str, ...]
    written: str  # A diagnosis stores no date, so this is the date of its file.


def diagnosis_from(root: Node) -> TraceDiagnosis:
    """Reads a diagnosis. Raises ResultError if it is damaged, or if it is of a result file instead of traces."""
    if not root.get("cases").is_null():
        root.fail("diagnoses a result, whose report shows the same; give the result.json instead")
    timeline = root["timeline"]
    late = [root["late_rank"].whole(), *(n.whole() for n in root.get("late_ranks").items())]
    ranks = tuple(_rank(n) for n in root["ranks"].items())
    caps = [n.number() or 0.0 for n in root["bucket_cap_mb_list"].items()]
    return TraceDiagnosis(
        summary=root["summary"].text(),
        step_ns=time_of(root, "step_ns"),
        late_ranks=tuple(dict.fromkeys(rank for rank in late if rank is not None)),
        reference_rank=root["reference_rank"].whole(),
        findings=tuple(Finding(n["cause"].text(), time_of(n, "ns"), n["text"].text()) for n in root["causes"].items()),
        advice=tuple(n.text() for n in root["advice"].items()),
        unsure=tuple(n["text"].text() for n in root["unsure"].items()),
        notes=tuple(n.text() for n in root["notes"].items()),
        buckets=tuple(_bucket(n) for n in root["buckets"].items()),
        ranks=ranks,
        steps=() if timeline.is_null() else tuple(_step(n) for n in timeline["ranks"].items()),
        by_step=tuple(_step_parts(n, len(ranks)) for n in root.get("by_step").items()),
        bandwidths=tuple(_bandwidth(n) for n in root.get("bandwidths").items()),
        cluster=root.get("cluster").text(),
        traffic=tuple(_traffic(n) for n in root.get("traffic").items()),
        settings=tuple(_setting(n, i == 0) for i, n in enumerate(root.get("sharded_settings").items())),
        pipeline=bool(list(root.get("stages").items())),
        code_after=root.get("code_after").whole() or 0,
        code=root.get("code").text(f"bucket_cap_mb_list={caps}" if caps else ""),
        files=tuple(dict.fromkeys(name for n in root["ranks"].items() if (name := n.get("file").text()))),
        written=_date_of(Path(root.file)),
    )


def _date_of(file: Path) -> str:
    return time.strftime("%Y-%m-%d", time.gmtime(file.stat().st_mtime)) if file.is_file() else ""


def _step_parts(node: Node, ranks: int) -> StepParts:
    keys = ("compute_ns", "data_loader_ns", "idle_ns", "late_wait_ns")
    lists = [[max(n.number() or 0.0, 0.0) for n in node[key].items()] for key in keys]
    if any(len(times) != ranks for times in lists):
        node.fail(f"does not have the times of {ranks} ranks; make the file again")
    parts = tuple((work, load, max(idle - load, 0.0), wait) for work, load, idle, wait in zip(*lists, strict=True))
    return StepParts(node["step"].whole(), time_of(node, "ns"), parts)


def _bandwidth(node: Node) -> Bandwidth:
    name = node["collective"].text() + " of buckets" * node["buckets"].flag()
    figures = (node[key].number() for key in ("transfer_ns", "busbw_gb_per_s", "cluster_busbw_gb_per_s"))
    transfer_ns, reached, on_cluster = figures
    return Bandwidth(
        name,
        node["ranks"].whole(),
        node["bytes"].whole(),
        transfer_ns,
        reached,
        on_cluster,
        node["cluster_basis"].text(),
    )


def _traffic(node: Node) -> Traffic:
    return Traffic(
        node["collective"].text(),
        node["parallelism"].text(),
        node["group"].text(),
        time_of(node, "transfer_ns"),
        time_of(node, "exposed_ns"),
    )


def _setting(node: Node, traced: bool) -> Setting:
    remarks = {
        "traced": traced,
        "advised": node["advised"].flag(),
        "lossy": node["lossy"].flag(),
        "too large": not node["fits"].flag(),
    }
    return Setting(
        node["label"].text(),
        tuple(word for word, applies in remarks.items() if applies),
        time_of(node, "predicted_step_ns"),
        node["added_bytes"].whole(),
    )


def _bucket(node: Node) -> Bucket:
    times = (node[key].number() for key in ("ready_ns", "queued_ns", "waiting_ns", "transfer_ns"))
    return Bucket(node["bytes"].whole(), *times)


def _rank(node: Node) -> Rank:
    if node.get("step_ns").is_null() and not (whole := node.get("whole_file")).is_null():
        span, busy, exposed = (whole.get(key).number() for key in ("span_ns", "busy_ns", "exposed_ns"))
        return Rank(node["rank"].whole(), span, busy, exposed, None, None)
    times = (node.get(key).number() for key in ("step_ns", "busy_ns", "exposed_ns", "late_wait_ns", "idle_ns"))
    return Rank(node["rank"].whole(), *times)


def _pair(node: Node) -> Interval:
    times = [n.number() or 0.0 for n in node.items()]
    if len(times) != 2:
        node.fail(f"has {len(times)} numbers, expected a start and an end; make the file again")
    return times[0], times[1]


def _interval(node: Node) -> Interval:
    return time_of(node, "start_ns"), time_of(node, "end_ns")


def _step(node: Node) -> RankStep:
    instants = ("ready_ns", "start_ns", "transfer_start_ns", "end_ns")
    return RankStep(
        rank=node["rank"].whole(),
        end_ns=time_of(node, "end_ns"),
        compute=tuple(_pair(n) for n in node["compute"].items()),
        buckets=tuple(BucketTimes(*(time_of(n, key) for key in instants)) for n in node["buckets"].items()),
        other=tuple(_interval(n) for n in node["other"].items()),
        marks=tuple(Mark(n["cause"].text(), *_interval(n)) for n in node["causes"].items()),
    )
