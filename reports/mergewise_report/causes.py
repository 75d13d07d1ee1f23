# SPDX-License-Identifier: Apache-2.0
"""Names and colours the causes of exposed communication time, and reads the diagnosis of a case in a result."""

from collections.abc import Iterable
from dataclasses import dataclass

from mergewise_report.document import Node


@dataclass(frozen=True)
class Cause:
    words: str
    colour: str
    meaning: str


_CAUSES = {
    "late_rank": Cause("late rank", "bad", "This rank waits for another one to reach the collective."),
    "earlier_buckets": Cause("earlier buckets", "s7", "Buckets before the last one are still being sent."),
    "line_busy": Cause(
        "last bucket queued", "s7", "The last bucket waits for earlier buckets, other collectives or its launch."
    ),
    "other_collectives": Cause("other collectives", "s8", "A collective that is not a gradient bucket is running."),
    "last_transfer": Cause("last transfer", "ink", "The last bucket is being sent, so the backward pass is over."),
    "compression": Cause("compression", "s4", "Gradients are compressed or decompressed."),
    "packing": Cause("packing", "s5", "Gradients are copied into or out of their buckets."),
    "next_forward": Cause("next forward pass", "s6", "The next forward pass waits for a bucket."),
    "not_started": Cause("nothing running", "s9", "Nothing is computed or sent, for example until a cycle begins."),
    "idle_device": Cause("idle device", "s9", "The device waits for its host."),
    "collectives": Cause("exposed collectives", "s8", "Collectives run, and nothing is computed."),
    "buckets": Cause("buckets", "transfer", "The step waits for the all-reduces of its gradients."),
}


# During these stalls, the compute stream is busy or no collective runs. They are no exposed communication.
_OVERHEADS = ("compression", "packing", "not_started")


def cause(key: str) -> Cause:
    """Looks up a cause by its JSON key. An unknown key, which a later release may write, is shown as it is."""
    return _CAUSES.get(key) or Cause(key.replace("_", " "), "other", "")


def in_order(keys: Iterable[str]) -> list[Cause]:
    """Returns each of these causes once, in an order that is the same on every page."""
    found = dict.fromkeys(keys)
    return [cause(key) for key in {**_CAUSES, **found} if key in found]


@dataclass(frozen=True)
class Mark:
    cause: str
    begin_ns: float
    end_ns: float


@dataclass(frozen=True)
class Diagnosis:
    measured: bool
    step_ns: float
    exposed_ns: float
    stalled_ns: float  # The causes add up to it.
    causes_ns: dict[str, float]  # the largest first
    buckets_ns: dict[int, float]  # by the number of the bucket, from 1; the largest first
    marks: tuple[Mark, ...]
    remedy: str
    groups: tuple[int, ...]  # The bucket boundaries that the remedy proposes.
    alternative: str


def time_of(node: Node, key: str) -> float:
    return float(node[key].number() or 0.0)


def _stalled(node: Node) -> float:
    """Method 1 stored this time under `exposed_ns`."""
    return time_of(node, "exposed_ns" if node.get("stalled_ns").is_null() else "stalled_ns")


def diagnosis(node: Node) -> Diagnosis:
    causes = {key: value.number() or 0.0 for key, value in node["causes_ns"].members()}
    buckets = {(n["group"].whole() or 0) + 1: _stalled(n) for n in node["groups"].items()}
    alternative = node["alternative"]
    return Diagnosis(
        measured=node["measured"].flag(),
        step_ns=time_of(node, "step_ns"),
        exposed_ns=sum(ns for key, ns in causes.items() if key not in _OVERHEADS),
        stalled_ns=_stalled(node),
        causes_ns=dict(sorted(causes.items(), key=lambda item: -item[1])),
        buckets_ns=dict(sorted(buckets.items(), key=lambda item: -item[1])),
        marks=tuple(
            Mark(n["cause"].text(), time_of(n, "begin_ns"), time_of(n, "end_ns")) for n in node["marks"].items()
        ),
        remedy=f"{node['remedy'].get('reason').text()} {node['remedy']['text'].text()}".strip(),
        groups=tuple(n.whole() or 0 for n in node["remedy"].get("groups").items()),
        alternative="" if alternative.is_null() else alternative["text"].text(),
    )
