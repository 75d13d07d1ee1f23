# SPDX-License-Identifier: Apache-2.0
"""Runs chains of kernels and transfers over Gloo, on threads and connections of their own.

Gloo matches collectives by a counter. A second round that starts when its first one ends has another number on each
rank, and is then matched with another bucket's, or with a collective of the user. So the stages are point-to-point
messages. Each stage has a tag of its own, and its thread takes the chains in the order in which they were started.
"""

from __future__ import annotations

import atexit
import os
import queue
import threading
import time
import weakref
from collections.abc import Callable, Generator, Sequence
from datetime import timedelta

import torch
import torch.distributed as dist
from torch.futures import Future

from mergewise_torch import internals
from mergewise_torch.errors import CompressionError
from mergewise_torch.kernels.streams import new_future
from mergewise_torch.quantized.transfer import Pace, Transfer, round_trip_seconds
from mergewise_torch.quantized.transport import Kernel, Stage, on_own_stream
from mergewise_torch.ranks.failure import close_gloo_connections

MOST_STAGES = 4
EXIT_TIMEOUT = 5.0  # seconds

Chain = Generator[None, None, None]


class GlooMessages:
    """All ranks of the group must create it together, with the same `name`. Other ranks call nothing."""

    def __init__(self, group: dist.ProcessGroup, device: torch.device, name: str, spans_hosts: bool) -> None:
        self._device = device
        # new_group() would be a collective of the whole job, or else change the names of the user's later groups.
        store = dist.PrefixStore(f"mergewise/{name}", internals.default_store())
        self._gloo = dist.ProcessGroupGloo(
            store, group.rank(), group.size(), timedelta(seconds=internals.timeout_of(group, device))
        )
        latency = round_trip_seconds(self._gloo) if spans_hosts else None
        self._paces = [None if latency is None else Pace(latency) for _ in range(MOST_STAGES)]
        self._failure = ""
        self._unfinished: dict[int, Future[torch.Tensor]] = {}  # by id; the thread that removes one completes it
        self._threads = _Threads()
        weakref.finalize(self, self._threads.stop).atexit = False
        _transports.add(self)

    def prepare(self, stage: Stage) -> Transfer:
        return Transfer(stage, self._gloo.rank())

    def run(self, chain: Sequence[tuple[Kernel, Transfer]], finish: Callable[[], torch.Tensor]) -> Future[torch.Tensor]:
        outcome = new_future(self._device)
        self._unfinished[id(outcome)] = outcome
        # DDP would take an exception that was set from Python for the result. One from a callback is a real error.
        future = outcome.then(lambda done: done.wait())
        running = self._guarded(self._advance(chain, finish, outcome))
        next(running, None)
        self._threads.add(running)
        return future

    def _advance(
        self,
        chain: Sequence[tuple[Kernel, Transfer]],
        finish: Callable[[], torch.Tensor],
        outcome: Future[torch.Tensor],
    ) -> Chain:
        """Begins on the caller's thread. After each yield it continues on the next thread, which may block."""
        chain[0][0]()
        prepared = torch.cuda.current_stream(self._device).record_event() if self._device.type == "cuda" else None
        yield
        if prepared is not None:
            prepared.synchronize()
        sends = []
        for index, (kernel, transfer) in enumerate(chain):
            with on_own_stream(self._device):
                if index > 0:
                    kernel()
                sends += transfer.run(self._gloo, index, self._paces[index] if transfer.is_round else None)
            # Both rounds stay on one thread, or the next bucket's first round would compete for the link.
            if not (transfer.is_round and any(later.is_round for _, later in chain[index + 1 :])):
                yield
        for work in sends:
            work.wait()
        with on_own_stream(self._device):
            result = finish()
            if self._unfinished.pop(id(outcome), None) is not None:
                outcome.set_result(result)

    def _guarded(self, chain: Chain) -> Chain:
        try:
            yield from chain
        except Exception as error:
            self._failure = self._failure or str(error) or type(error).__name__
            close_gloo_connections(self._gloo)  # This wakes the ranks that wait for this one.
            # All chains fail, since Gloo does not wake one that is in the middle of a send.
            for key in list(self._unfinished):
                if (outcome := self._unfinished.pop(key, None)) is not None:
                    outcome.set_exception(
                        CompressionError(  # type: ignore[arg-type]
                            f"the quantized all-reduce failed, perhaps because another rank has ended: {self._failure}"
                        )
                    )

    def disconnect(self) -> None:
        close_gloo_connections(self._gloo)

    def close(self) -> None:
        """Ends the threads. A chain is unfinished only if its backward pass has failed, and nobody waits for it."""
        if not self._threads.join(EXIT_TIMEOUT / 5):
            close_gloo_connections(self._gloo)
            self._threads.join(EXIT_TIMEOUT)


class _Threads:
    """A pipeline: each thread advances the chains to their next yield, so work inside a host delays no round."""

    def __init__(self) -> None:
        count = MOST_STAGES  # The two rounds share a thread, and the kernel after the last stage has one.
        self._queues: list[queue.SimpleQueue[Chain | None]] = [queue.SimpleQueue() for _ in range(count + 1)]
        # Python would wait for other threads than daemons before it calls the function that ends them.
        self._threads = [
            threading.Thread(target=self._serve, args=(index,), name="mergewise-rounds", daemon=True)
            for index in range(count)
        ]
        for thread in self._threads:
            thread.start()
        _pipelines.add(self)

    def add(self, chain: Chain) -> None:
        self._queues[0].put(chain)

    def stop(self) -> None:
        self._queues[0].put(None)

    def join(self, timeout: float) -> bool:
        """Returns whether all threads have ended, which they do after the chains that they have."""
        self.stop()
        end = time.monotonic() + timeout
        for thread in self._threads:
            thread.join(max(end - time.monotonic(), 0))
        return not any(thread.is_alive() for thread in self._threads)

    def _serve(self, index: int) -> None:
        with torch.no_grad():
            while (chain := self._queues[index].get()) is not None:
                if next(chain, False) is None:
                    self._queues[index + 1].put(chain)
                del chain  # It refers to the transport, whose end stops this thread.
        self._queues[index + 1].put(None)


_transports: weakref.WeakSet[GlooMessages] = weakref.WeakSet()
_pipelines: weakref.WeakSet[_Threads] = weakref.WeakSet()
# A forked process, such as a worker of a DataLoader, lacks the threads for which Gloo's destructor would wait.
_inherited: list[GlooMessages] = []
os.register_at_fork(after_in_child=lambda: _inherited.extend(_transports))


@atexit.register
def _end_threads() -> None:
    """A thread that comes back from PyTorch while the interpreter shuts down aborts the process."""
    for transport in list(_transports):
        transport.close()
    for threads in list(_pipelines):  # One may still be destroying the transport that it has used last.
        threads.join(EXIT_TIMEOUT / 5)
