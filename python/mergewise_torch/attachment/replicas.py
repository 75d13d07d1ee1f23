# SPDX-License-Identifier: Apache-2.0
"""Compresses the all-reduce between the replicas of FSDP2, as HSDP and replicate() have them.

FSDP's reduce-scatter among the shards stays exact. The all-reduce that follows it usually crosses the slower links.
"""

from __future__ import annotations

import contextlib
import functools
import weakref
import zlib
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import torch
import torch.distributed as dist
from torch import nn

from mergewise_torch import fsdp_internals, internals, output, quantized
from mergewise_torch.attachment import support
from mergewise_torch.attachment.checkpoint import Saved
from mergewise_torch.attachment.confirmation import Voters
from mergewise_torch.attachment.setup import Compress
from mergewise_torch.errors import CompressionError
from mergewise_torch.fsdp_internals import Layout, Unit
from mergewise_torch.kernels.arguments import COMPRESSED_TYPES
from mergewise_torch.ranks import agreement, failure

if TYPE_CHECKING:
    from mergewise_torch.attachment.attachment import Attachment

MOST_BYTES_PER_ELEMENT = 6  # in the buffers of a hierarchical all-reduce of fp32
_REPLICAS = "replicas "


@dataclass
class Progress:
    """All that has to be saved. It is the same on all ranks, whatever the mesh is."""

    weights: int  # a checksum of the starting weights
    steps: int = 0
    calls: int = 0  # the compressed all-reduces, of which each has its own random draws


class _Sender:
    """Runs the quantized all-reduces of one compressor."""

    def __init__(self, compress: Compress, progress: Progress, most_elements: int) -> None:
        self._buffer_bytes = MOST_BYTES_PER_ELEMENT * most_elements
        self._compress, self._progress = compress, progress
        self._bits, self._seed = compress.settings.bits, compress.settings.option("seed")
        self._peers: dict[dist.ProcessGroup, quantized.Peers | CompressionError] = {}
        self._latest: weakref.WeakKeyDictionary[Unit, tuple[object, quantized.QuantizedAllReduce]] = (
            weakref.WeakKeyDictionary()
        )

    @property
    def has_started(self) -> bool:
        return self._progress.steps > self._compress.start

    def connect(self, group: dist.ProcessGroup, device: torch.device) -> quantized.Peers:
        """Raises Unsupported on all replicas if they cannot compress. It is a collective of theirs the first time."""
        if group not in self._peers:
            problem = ""
            try:
                quantized.devices.check_kernels(self._bits, device)
            except Exception as error:  # The other replicas would wait for this one.
                problem = str(error) or type(error).__name__
            try:
                self._peers[group] = quantized.Peers(
                    group,
                    device,
                    self._compress.settings.option("topology"),
                    problem=problem,
                    buffer_bytes=self._buffer_bytes,
                )
            except CompressionError as error:
                self._peers[group] = error.with_traceback(None)
        if isinstance(peers := self._peers[group], CompressionError):
            raise support.Unsupported(str(peers))
        return peers

    def all_reduce(self, peers: quantized.Peers, unit: Unit, layout: Layout, buffer: torch.Tensor, mean: bool) -> int:
        """Returns the bytes of the message. On a GPU only FSDP's stream for all-reduces waits."""
        kind = layout, buffer.dtype
        if unit not in self._latest or self._latest[unit][0] != kind:
            ids, sizes = zip(*layout, strict=True)
            self._latest[unit] = kind, quantized.QuantizedAllReduce(peers, self._bits, sizes, ids, buffer.dtype)
        rounds = self._latest[unit][1]
        # The draws must not depend on the rank of tensor parallelism, whose copies of a parameter would drift apart.
        seed = quantized.seed_of(self._seed, zlib.crc32(f"{self._progress.weights} {unit.shard}".encode()))
        rounds.start(buffer, seed=seed, step=self._progress.calls % 2**32, mean=mean).wait()
        rounds.release()  # People use FSDP to save memory, so no unit keeps its messages.
        self._progress.calls += 1
        return rounds.message_bytes


class Replicas:
    """The units of a model under FSDP2. It keeps none of them alive."""

    def __init__(self, attachment: Attachment) -> None:
        self.compress: Compress | None = None
        self.progress: Progress | None = None  # It is None until use() is called.
        self.is_lossy = False  # whether the latest step is
        self.is_watching = self._has_replicas = False
        self._attachment, self._traffic = attachment, attachment.traffic
        self._units: list[Callable[[], Unit | None]] = []
        self._seen: dict[int, int] = {}  # the units that were all-reduced in this step, with their weights' version
        self._sender: _Sender | None = None
        self._warned: set[str] = set()

    def watch(self, model: nn.Module) -> None:
        self.is_watching = True
        with contextlib.suppress(ImportError, AttributeError):  # DDP needs none of FSDP's private names.
            fsdp_internals.watch_roots(self, model)
        self.on_shard()

    def on_shard(self) -> None:
        calls, model = self._attachment.calls, self._attachment.model()
        if calls.pending and model is not None:
            with contextlib.suppress(Exception):  # fully_shard() must not fail, and the first step signs in anyway.
                # While a unit is gathered, the model does not have its shards.
                calls.sign_in(*map(Voters, fsdp_internals.meshes_of([*model.parameters(), *self._shards()])))

    def _shards(self) -> list[torch.Tensor]:
        return [shard for unit in self.units for shard in unit.shards]

    def on_root(self, module: nn.Module, units: list[Unit]) -> None:
        if self._attachment.concerns(module):
            for unit in units:
                unit.wrap_reduction(functools.partial(self._reduce, unit))
                self._units.append(weakref.ref(unit))
                self._has_replicas |= unit.replicas is not None

    @property
    def units(self) -> list[Unit]:
        return [unit for reference in self._units if (unit := reference()) is not None]

    def _participants(self) -> tuple[tuple[int, ...], dist.ProcessGroup, torch.device]:
        """Returns the ranks of the largest mesh, which under tensor parallelism also hold copies of some parameters."""
        units = self.units
        unit = next((unit for unit in units if unit.replicas is not None), units[0])
        ranks = max(fsdp_internals.meshes_of(self._shards()), key=len, default=(dist.get_rank(),))
        return ranks, unit.replicas or internals.default_group(), unit.device

    def use(self, compress: Compress | None, saved: Saved | None) -> None:
        """All participants must call it before the same all-reduce. They raise Unsupported or a Disagreement alike."""
        members, group, device = self._participants()
        checksum, problem = 0, ""
        try:
            support.check_replicas([unit.replicas for unit in self.units], compress)
            # The sum changes with this rank's shards, whatever the order of the units is.
            checksum = sum(
                quantized.checksum_of(internals.local_part(shard.detach()) for shard in unit.trained_shards)
                for unit in self.units
            )
        except Exception as error:
            problem = agreement.problem_of(error)
        offer = {"sum": str(checksum), **self._checksums_by_replicas()}
        ballot = agreement.Ballot(("replicas", members), agreement.Vote(problem=problem, offer=offer))
        try:
            votes = ballot.count(members, internals.timeout_of(group, device), lambda: failure.check_connections(group))
        except agreement.RankFailed as error:
            raise support.Unsupported(str(error)) from None
        if self.progress is None and dist.get_rank() == members[0]:
            _warn_if_unequal(votes)
        progress = self.progress or Progress(int(votes[0].offer["sum"]))
        if saved is not None:
            progress = Progress(**saved.state.get("replicas") or {"weights": int(votes[0].offer["sum"])})
            self._traffic.restore(saved.counters)
        elif str(compress) != str(self.compress):
            progress = replace(progress, steps=0)
        self.compress, self.progress = compress, progress
        largest = max(
            sum(internals.local_part(shard.detach()).numel() for shard in unit.trained_shards) for unit in self.units
        )
        self._seen, self._sender = {}, _Sender(compress, progress, largest) if compress else None

    def _checksums_by_replicas(self) -> dict[str, str]:
        """Returns a checksum of this rank's shards, also the frozen ones, for each group that must have the same."""
        sums: Counter[str] = Counter()
        for unit in self.units:
            if unit.replicas is not None:
                name = f"{_REPLICAS}{zlib.crc32(repr(internals.members_of(unit.replicas)).encode())}"
                shards = [internals.local_part(shard.detach()) for shard in unit.shards]
                with contextlib.suppress(Exception):  # A quantized tensor class need not show its bits.
                    sums[name] += quantized.checksum_of(shards)
        return {name: str(total) for name, total in sums.items()}

    def _reduce(self, unit: Unit, reduce: Callable[[], None]) -> None:
        if not unit.all_reduces:
            if not self._has_replicas:
                self._take_calls()
            return reduce()
        layouts: list[Layout] = []  # It has the layout from when FSDP fills its buffer until it all-reduces that.

        def begin(layout: Layout) -> None:
            self._take_calls()
            self._count_step(unit)
            layouts.append(layout)

        with contextlib.ExitStack() as stack:
            stack.enter_context(unit.reporting_layout(begin))
            if not unit.has_custom_all_reduce:
                stack.enter_context(unit.all_reduce_replaced(functools.partial(self._all_reduce, unit, layouts)))
            reduce()
        if layouts:
            self._warn_of_dense(
                "a unit has a custom all-reduce of yours"
                if unit.has_custom_all_reduce
                else f"FSDP of PyTorch {torch.__version__} went around the compressor"
            )
        self._attachment.calls.refresh()

    def _take_calls(self) -> None:
        if self._attachment.calls.pending or (self.progress is None and self._attachment.installer.wanted):
            members, group, device = self._participants()
            self._attachment.before_all_reduce(Voters(members), group, device)

    def _count_step(self, unit: Unit) -> None:
        """A pipeline reduces outside any backward pass, so only a unit that comes again can show a new step.

        A head that runs in chunks comes again too. But then the model's first unit, which is reduced last, has not been
        reduced yet, and no optimizer has changed the head.
        """
        version = sum(map(internals.version_of, unit.trained_shards[:1]))
        if not self._seen or (
            id(unit) in self._seen
            and (
                self._seen[id(unit)] != version
                or id(next((first for first in self.units if first.replicas and first.trained_shards), unit))
                in self._seen
            )
        ):
            self._seen.clear()
            self._traffic.count(1, 0, 0)
            self.is_lossy = False
            if self.progress is not None:
                self.progress.steps += 1
        self._seen[id(unit)] = version

    def _all_reduce(self, unit: Unit, layouts: list[Layout], buffer: torch.Tensor, op: dist.ReduceOp.RedOpType) -> None:
        """Every reason for a dense all-reduce is one that all replicas share."""
        group, sender, layout = unit.replicas, self._sender, layouts.pop() if layouts else ()
        assert group is not None
        if not layout:  # A framework has its own copy of FSDP's reduction.
            self._take_calls()
        if sender is not None and (sender.has_started or not layout):
            is_connecting = False
            try:
                _check_buffer(buffer, op, layout)
                is_connecting = True
                peers = sender.connect(group, unit.device)
            except support.Unsupported as error:
                self._warn_of_dense(str(error), in_each_group=is_connecting)
            else:
                try:
                    sent = sender.all_reduce(peers, unit, layout, buffer, mean=bool(op == dist.ReduceOp.AVG))
                except Exception:  # The other replicas are in the exchange, so no agreement is possible.
                    peers.close()
                    failure.wake_others(group)
                    raise
                self._traffic.count(0, int(not self.is_lossy), sent)
                self.is_lossy = True
                return
        dist.all_reduce(buffer, op, group)
        self._traffic.count(0, 0, internals.bytes_of(buffer))

    def _warn_of_dense(self, reason: str, in_each_group: bool = False) -> None:
        """A failure to connect may concern one group of replicas alone, so the first rank of that group must warn."""
        if reason not in self._warned and (self.compress is not None or self.progress is None):
            self._warned.add(reason)
            if all(
                (in_each_group or unit.shard == 0) and (unit.replicas is None or unit.replicas.rank() == 0)
                for unit in self.units
            ):
                output.warn(f"FSDP all-reduces gradients without compression: {reason}.")


def _warn_if_unequal(votes: list[agreement.Vote]) -> None:
    firsts: dict[str, agreement.Vote] = {}
    for vote in votes:
        for name, checksum in vote.offer.items():
            if name.startswith(_REPLICAS) and (first := firsts.setdefault(name, vote)).offer[name] != checksum:
                return output.warn(
                    f"FSDP's replicas on ranks {first.rank} and {vote.rank} have different weights and will stay "
                    "unequal, since fully_shard() broadcasts nothing: build the model with the same seed on all ranks, "
                    "or broadcast its weights before you shard it."
                )


def _check_buffer(buffer: torch.Tensor, op: dist.ReduceOp.RedOpType, layout: Layout) -> None:
    if buffer.dtype not in COMPRESSED_TYPES:
        raise support.Unsupported(f"they are {buffer.dtype}, expected fp32, bf16 or fp16")
    if not (op == dist.ReduceOp.AVG or op == dist.ReduceOp.SUM):
        raise support.Unsupported("their reduce op is neither SUM nor AVG")
    # Blocks across the borders of tensors would give other bits to the copies that tensor parallelism keeps.
    if not layout or sum(size for _, size in layout) != buffer.numel():
        raise support.Unsupported(f"their layout in PyTorch {torch.__version__} is unknown")
