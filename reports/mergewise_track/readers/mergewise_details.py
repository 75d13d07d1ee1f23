# SPDX-License-Identifier: Apache-2.0
"""Extracts from a result of `mergewise run` what explains a change of a case: its plan, layer times and costs."""

import hashlib
import json
from bisect import bisect_left
from itertools import accumulate

import msgspec
from mergewise_report.result_types import Case, Plan, Workload
from msgspec import Struct

from mergewise_track.details import amounts

_MIB = 1 << 20
_TOKEN_EMBEDDINGS = ("bert.embeddings.word_embeddings.weight", "transformer.wte.weight", "model.embed_tokens.weight")


class Cost(Struct):
    """A cost model of docs/reference/formats.md. A line of `lines` has the same form."""

    a_ns: float = 0
    b_ns_per_byte: float = 0
    points: list[tuple[float, float]] = []
    lines: list["Cost"] = []
    variants: dict[str, "Cost"] = {}

    def is_table(self) -> bool:
        return bool(self.points) or any(variant.is_table() for variant in self.variants.values())

    def time_of(self, size: float) -> float:
        for variant in ("beside_compute", "back_to_back", "isolated"):  # The planners prefer them in this order.
            if variant in self.variants:
                return self.variants[variant].time_of(size)
        if self.lines:
            return min(line.time_of(size) for line in self.lines)
        if not self.points:
            return self.a_ns + self.b_ns_per_byte * size
        sizes, times = [point[0] for point in self.points], list(accumulate((point[1] for point in self.points), max))
        at = min(bisect_left(sizes, size), len(sizes) - 1)
        if at == 0 or sizes[at] <= sizes[at - 1]:
            return times[at]
        return times[at - 1] + (times[at] - times[at - 1]) * (size - sizes[at - 1]) / (sizes[at] - sizes[at - 1])


class Compressor(Struct):
    compress: Cost | None = None
    decompress: Cost | None = None
    reduce: Cost | None = None
    rounds: Cost | None = None


class Tensor(Struct):
    name: str = ""
    unused: bool = False


class Profile(Struct):
    ranks: int | None = None
    tensors: list[Tensor] = []
    param_dtype: str | None = None
    segments: list[object] = []
    all_reduce: Cost | None = None
    all_gather: Cost | None = None
    reduce_scatter: Cost | None = None
    all_to_all: Cost | None = None
    pack: Cost | None = None
    unpack: Cost | None = None
    compressors: dict[str, Compressor] = {}

    def is_language_model(self) -> bool:
        """Whether it has the token embedding of BERT, GPT-2 or Llama, which is among the last tensors to be ready."""
        return any(tensor.name in _TOKEN_EMBEDDINGS for tensor in self.tensors[-4:])

    def describes_fsdp2(self) -> bool:
        """Whether it has anything that only FSDP2's schedule models."""
        return bool(self.param_dtype or self.segments) or any(tensor.unused for tensor in self.tensors)

    def has_table(self) -> bool:
        return any(cost and cost.is_table() for cost in (self.all_reduce, self.all_gather, self.all_to_all))


def plan_id(plan: Plan) -> str:
    """Identifies a plan by what it sends. Histories store the id, so its form must not change.

    Release times are left out, because they follow every change of the costs.
    """
    sends = [[send.get(key) for key in ("begin", "end", "collective")] for send in plan.sends]
    digest = hashlib.sha256(msgspec.json.encode([plan.groups, plan.collective, sends, plan.chunking])).hexdigest()
    return f"{len(plan.groups)} bucket{'s' * (len(plan.groups) != 1)} #{digest[:8]}"


def network_id(profile: Profile) -> str:
    """Identifies a named network by the costs of its collectives. Histories store the id, so its form must not change.

    Six digits count, because compilers round the last ones differently.
    """
    costs = msgspec.json.encode([profile.all_reduce, profile.all_gather, profile.reduce_scatter, profile.all_to_all])
    rounded = json.loads(costs, parse_float=lambda text: f"{float(text):.6g}")
    return hashlib.sha256(msgspec.json.encode(rounded)).hexdigest()[:8]


def hidden_share(case: Case) -> float | None:
    """Returns the share of the communication that overlapped with compute, or None if nothing was sent or recorded."""
    parts = case.breakdown
    if not parts or not parts.busy_ns or parts.hidden_ns is None or (case.ranks or 1) == 1:
        return None
    return parts.hidden_ns / parts.busy_ns


def costs_of(profile: Profile, plan: Plan, compressor_id: str, size: int) -> dict[str, float]:
    """Returns the latency of each operation that the plan uses, and its time per MiB for `size` bytes of gradients."""
    used = {*plan.collectives, "pack", "unpack"}
    own = profile.compressors.get(compressor_id)
    if own and own.rounds:  # They replace both collectives of int8 and int4, and the kernel between them.
        used.discard("all_to_all")
    elif "all_to_all" in used:
        used.add("all_gather")
    models = {name: getattr(profile, name) for name in Profile.__struct_fields__ if name in used - {"compressors"}}
    if own:
        models |= {"compress": own.compress, "decompress": own.decompress}
        models |= {"rounds": own.rounds} if own.rounds else {"reduce": own.reduce}
    found: dict[str, float | None] = {}
    for name, model in models.items():
        if model:
            found[f"{name} latency"] = latency = model.time_of(1)
            found[f"{name} per MiB"] = (model.time_of(size) - latency) * _MIB / (size - 1) if size > 1 else None
    return amounts(found)


def link_ns(profile: Profile, workload: Workload, ranks: int) -> float:
    """Returns the time of one all-reduce of all gradients, without the waits of a slowed link, or 0 if unknown."""
    if not profile.all_reduce or not workload.bytes or ranks < 2:
        return 0
    time = profile.all_reduce.time_of(workload.bytes)
    if waits := workload.slowed_link:
        time -= waits.latency_ns + 2 * (ranks - 1) / ranks * workload.bytes * waits.ns_per_byte
    return amounts({"link": time}).get("link", 0)
