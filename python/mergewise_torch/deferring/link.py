# SPDX-License-Identifier: Apache-2.0
"""Runs the collectives of the buckets one after another: on connections of their own for Gloo, and else in DDP's group.

In that group, any other collective waits behind all all-gathers. A second communicator would not help on NCCL, where
two are free of deadlocks only if their kernels start in one order.
"""

from __future__ import annotations

import os
import weakref
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any

import torch
import torch.distributed as dist

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.ranks import agreement, failure

THREAD = "mergewise-link"
# With whole rows, one direction of a connection holds back the other. With one segment at a time, the link is idle
# whenever this thread waits for a core.
SEGMENT_BYTES, IN_FLIGHT = 256 << 10, 4
PACKET_BYTES = 1024
Wait = Callable[[], object]


class Link:
    """Starts the collectives of the buckets, each of which returns a function that waits for it.

    A collective works in place, on a tensor with a row for each rank. On a GPU, only the current stream waits.
    """

    is_shared = True  # whether DDP's and the loop's collectives queue up behind these

    def __init__(self, group: Any) -> None:
        self.rank: int = group.rank()
        self.size: int = group.size()
        self._group = group

    def all_reduce(self, rows: torch.Tensor) -> Wait:
        return self._group.allreduce([rows]).wait  # type: ignore[no-any-return]

    def reduce_scatter(self, rows: torch.Tensor) -> Wait:
        reduce_scatter, _ = private.halves_of(self._group)
        return reduce_scatter(rows[self.rank], rows.view(-1)).wait

    def all_gather(self, rows: torch.Tensor) -> Wait:
        _, all_gather = private.halves_of(self._group)
        return all_gather(rows.view(-1), rows[self.rank]).wait

    def disconnect(self) -> None:
        """Wakes the ranks that wait for this one, which only Gloo can do."""


class GlooLink(Link):
    """Runs the collectives of CPUs on a thread and on connections of its own.

    Gloo's own halves each cost a whole all-reduce, so these are exchanges of segments.
    """

    is_shared = False

    def __init__(self, gloo: dist.ProcessGroupGloo) -> None:
        super().__init__(gloo)
        # Python lets this thread finish before it exits, so a rank that ends first still sends what the others need.
        self._thread = ThreadPoolExecutor(1, THREAD)

    def all_reduce(self, rows: torch.Tensor) -> Wait:
        return self._start(lambda: self._group.allreduce([rows]).wait())

    def reduce_scatter(self, rows: torch.Tensor) -> Wait:
        def run() -> None:
            received = torch.empty_like(rows)
            self._exchange(received, rows)
            received[self.rank] = rows[self.rank]
            torch.sum(received, 0, out=rows[self.rank])

        return self._start(run)

    def all_gather(self, rows: torch.Tensor) -> Wait:
        return self._start(lambda: self._exchange(rows, None))

    def disconnect(self) -> None:
        failure.close_gloo_connections(self._group)

    def _exchange(self, received: torch.Tensor, sent: torch.Tensor | None) -> None:
        """Receives a row from each rank, and sends it its row of `sent`, or else this rank's row of `received`."""
        in_flight: deque[list[dist.Work]] = deque()
        length = SEGMENT_BYTES // received.element_size()
        for turn in range(1, self.size):
            source = (self.rank - turn) % self.size
            target = (self.rank + turn) % self.size
            row = received[self.rank] if sent is None else sent[target]
            for incoming, outgoing in zip(received[source].split(length), row.split(length), strict=True):
                in_flight.append(self._start_segment(incoming, source, outgoing, target))
                if len(in_flight) == IN_FLIGHT:
                    for work in in_flight.popleft():
                        work.wait()
        for works in in_flight:
            for work in works:
                work.wait()

    def _start_segment(
        self, incoming: torch.Tensor, source: int, outgoing: torch.Tensor, target: int
    ) -> list[dist.Work]:
        """Starts the transfers of one segment, and returns them in the order in which to wait for them."""
        gloo = self._group
        segment = [gloo.recv([incoming], source, 0), gloo.send([outgoing], target, 0)]
        if outgoing.nbytes <= PACKET_BYTES:
            return segment
        # Gloo does not wake a receive whose sender dies in the middle of it, but one that has not begun.
        trailer = [gloo.recv([incoming.new_empty(1)], source, 0), gloo.send([outgoing[:1]], target, 0)]
        return trailer + segment

    def _start(self, run: Wait) -> Wait:
        def run_or_disconnect() -> None:
            try:
                run()
            except Exception:
                self.disconnect()
                raise

        return self._thread.submit(run_or_disconnect).result


# The models of a process group share its link, since closing a communicator is a collective too.
_links: weakref.WeakKeyDictionary[dist.ProcessGroup, GlooLink] = weakref.WeakKeyDictionary()
# A forked process, such as a worker of a DataLoader, lacks the threads for which Gloo's destructor would wait.
_inherited: list[object] = []
os.register_at_fork(after_in_child=lambda: _inherited.extend(_links.values()))


def link_for(group: dist.ProcessGroup, device: torch.device) -> Link:
    """Returns the link for a DDP of this group. It is a collective of the group's ranks, and of no others."""
    is_gloo = failure.is_gloo_on_cpus(group, device)
    vote = agreement.Vote(offer={"gloo": "1" * is_gloo, "has": "1" * (group in _links)})
    votes = agreement.agree(vote, group, device)
    if not all(one.offer["gloo"] for one in votes):
        return Link(group)
    if not all(one.offer["has"] for one in votes):
        # new_group() would be a collective of the whole job, or else change the names of the user's later groups.
        store = dist.PrefixStore(f"mergewise/{votes[0].name}", internals.default_store())
        timeout = timedelta(seconds=internals.timeout_of(group, device))
        _links[group] = GlooLink(dist.ProcessGroupGloo(store, group.rank(), group.size(), timeout))
    return _links[group]
