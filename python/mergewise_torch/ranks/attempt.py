# SPDX-License-Identifier: Apache-2.0
"""Tells what this attempt of a job has written to the store from what earlier attempts have left there.

torchrun keeps its store when it restarts a job. The ranks share no number for the attempt, since each agent counts its
own restarts, and they cannot make one in a collective, since a rank may never call us. So each rank draws a ticket from
a counter, and signs what it writes. A later ticket than its own belongs to this attempt. An earlier one does if its
holder has seen ours, which a thread reports until all ranks have a ticket.
"""

from __future__ import annotations

import atexit
import contextlib
import threading
import time
import weakref
from collections import Counter

import torch.distributed as dist

from mergewise_torch import internals

ANSWER_SECONDS = 5.0  # A rank that is alive has seen a new ticket after this time.
LONGEST_PAUSE = 0.5  # seconds
_TICKETS = "mergewise/tickets"
_SPAN = "mergewise/span"  # the first and the last of a run of tickets that are known to belong to one attempt

_attempts: weakref.WeakKeyDictionary[dist.ProcessGroup, Attempt] = weakref.WeakKeyDictionary()


def current_attempt() -> Attempt:
    job = internals.default_group()
    if job not in _attempts:
        _attempts[job] = Attempt(job)
    return _attempts[job]


class Attempt:
    """This rank's part in the life of one default process group. Making it waits for no other rank."""

    def __init__(self, job: dist.ProcessGroup) -> None:
        self.ballots: Counter[str] = Counter()  # the number of this rank's next ballot on each topic
        self._job, self._ranks, store = weakref.ref(job), job.size(), internals.default_store()
        self._ticket = self._first = store.add(_TICKETS, 1)
        self._answered_by = time.monotonic() + ANSWER_SECONDS
        self._is_complete, self._exits = False, threading.Event()
        self._promises: weakref.WeakSet[object] = weakref.WeakSet()
        self._thread = threading.Thread(
            target=self._answer, args=(internals.store_for_thread(store),), name="mergewise-attempt", daemon=True
        )
        self._thread.start()
        atexit.register(self._stop)

    @property
    def is_running(self) -> bool:
        """It is not if the process group has been destroyed."""
        return (job := self._job()) is not None and job is dist.group.WORLD

    def signed(self, text: str) -> str:
        return f"{self._ticket} {text}"

    def has_written(self, entry: str, waits: bool) -> bool:
        """Returns whether a signed entry is of this attempt. Unless it `waits`, False may mean "not known yet"."""
        ticket = int(entry.partition(" ")[0])
        while ticket < self._first and not self._is_complete:
            self._update_span(internals.default_store())
            if not waits or time.monotonic() > self._answered_by:
                break
            time.sleep(0.01)
        return ticket >= self._first

    def promise(self, caller: object, is_open: bool) -> None:
        """Tells the others whether this rank has a vote that it cannot cast yet, because its topic is unknown."""
        if is_open != (caller in self._promises):
            (self._promises.add if is_open else self._promises.remove)(caller)
            internals.default_store().set(_promise_of(dist.get_rank()), self.signed(str(len(self._promises))))

    def has_promised(self, rank: int) -> bool:
        entry = internals.store_swap(internals.default_store(), _promise_of(rank), "", self.signed("0"))
        return text_of(entry) != "0" and self.has_written(entry, waits=True)

    def _update_span(self, store: dist.Store) -> None:
        """Learns from the span if it has this rank's ticket, and extends it to the latest ticket."""
        span = internals.store_swap(store, _SPAN, "", f"{self._ticket} {self._ticket}")
        first, last = map(int, span.split())
        if first <= self._ticket <= last:
            self._first = min(self._first, first)
            self._is_complete |= last - first + 1 >= self._ranks
        latest = int(store.get(_TICKETS))
        if (first, last) != (self._first, latest) and latest - self._first < self._ranks:
            internals.store_swap(store, _SPAN, span, f"{self._first} {latest}")

    def _answer(self, store: dist.Store) -> None:
        pause = 0.005
        with contextlib.suppress(RuntimeError):  # The store has ended with its host.
            while not self._is_complete and not self._exits.wait(pause) and self.is_running:
                self._update_span(store)
                pause = min(1.2 * pause, LONGEST_PAUSE)

    def _stop(self) -> None:
        """A thread that comes back from PyTorch while the interpreter shuts down aborts the process."""
        self._exits.set()
        self._thread.join(ANSWER_SECONDS)


def text_of(entry: str) -> str:
    return entry.partition(" ")[2]


def _promise_of(rank: int) -> str:
    return f"mergewise/promises/{rank}"
