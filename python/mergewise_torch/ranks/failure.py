# SPDX-License-Identifier: Apache-2.0
"""Propagates one rank's failure to the other ranks, and wakes those that are blocked in a collective.

It uses the job's key-value store, because after a failure the ranks may be in different collectives.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator
from datetime import timedelta
from typing import cast

import torch
import torch.distributed as dist

from mergewise_torch.errors import BucketError
from mergewise_torch.internals import compares_collectives, default_store, process_groups, store_for_thread

# The wait for the end of an action is this many grace periods, since a first step is much slower on some ranks.
TIMEOUT_FACTOR = 2
WATCH_SECONDS = 0.5
UNUSED_TAG = 0x4D57


class FailureChannel:
    """The failure status of a process group, which is kept in the store under the prefix `key`.

    A rank that has not reported after `grace` seconds is assumed to be stuck in a collective.
    """

    def __init__(self, key: str, group: dist.ProcessGroup, size: int, grace: float) -> None:
        self._key, self._group, self._size, self._grace = key, group, size, grace
        self._store = default_store()
        self._actions = 0
        self._closed: set[tuple[int, str]] = set()
        self._aborting: list[threading.Thread] = []
        self._closing = threading.Lock()

    def report_end(self, reason: str) -> None:
        """Reports that this rank has ended an action, with the reason if that failed."""
        self._actions += 1
        if reason:
            self._store.compare_set(f"{self._key}/cause", "", reason)
        self._count(f"ended {self._actions}", 1)

    def all_end(self) -> bool:
        """Waits for the other ranks to end the same action. False if one of them seems to be stuck."""
        return self._all_counted(f"ended {self._actions}", TIMEOUT_FACTOR * self._grace)

    def agree_on(self, reason: str, is_ours: bool) -> str:
        """Returns the reason that all ranks report, after waking those that wait for this one."""
        # If the store is unreachable, as when its host failed, each rank reports its own error.
        with contextlib.suppress(RuntimeError):
            if not is_ours:  # It may be a mere consequence, such as a connection that the failed rank closed.
                reason = self._store.compare_set(f"{self._key}/cause", "", reason).decode()
            reason = self._store.compare_set(f"{self._key}/reason", "", reason).decode()
            self._count("failed", 1)
            # First DDP's group is closed. A rank that is still missing then waits in another group of the user's.
            for stage in ("closed own", "closed all"):
                if self._all_counted("failed", self._grace):
                    break
                self._count(stage, 1)
            self._all_counted("failed", self._grace)
            self._close_what_is_due(self._store, with_gloo=True)
            for thread in self._aborting:
                thread.join(self._grace)
        return reason

    def check(self) -> None:
        """Raises BucketError if this rank's communicator was aborted for another rank's failure."""
        if self._closed:
            raise BucketError(self._store.get(f"{self._key}/reason").decode())

    @contextlib.contextmanager
    def watched(self) -> Iterator[None]:
        """Runs a thread that aborts this rank's NCCL communicators on request, as a peer's abort does not wake it."""
        over = threading.Event()

        def watch() -> None:
            with contextlib.suppress(RuntimeError):
                store = store_for_thread(self._store)
                while not over.wait(WATCH_SECONDS):
                    self._close_what_is_due(store, with_gloo=False)

        if any("nccl" in backends_of(group) for group in process_groups()):
            threading.Thread(target=watch, name="mergewise", daemon=True).start()
        try:
            yield
        finally:
            over.set()

    def _count(self, name: str, more: int = 0) -> int:
        return int(self._store.add(f"{self._key}/{name}", more))

    def _all_counted(self, name: str, seconds: float) -> bool:
        end = time.monotonic() + seconds
        while self._count(name) < self._size:
            if time.monotonic() > end:
                return False
            # A rank that was just woken closes its groups too, which wakes the ranks that wait for it in turn.
            self._close_what_is_due(self._store, with_gloo=True)
            time.sleep(0.02)
        return True

    def _close_what_is_due(self, store: dist.Store, with_gloo: bool) -> None:
        if not store.add(f"{self._key}/closed own", 0):
            return
        for group in process_groups() if store.add(f"{self._key}/closed all", 0) else [self._group]:
            for backend, close in (("nccl", self._abort), ("gloo", close_gloo_connections)):
                if backend in backends_of(group) and (with_gloo or backend != "gloo"):
                    with self._closing:
                        is_new = (id(group), backend) not in self._closed
                        self._closed.add((id(group), backend))
                    if is_new:
                        close(group)

    def _abort(self, group: dist.ProcessGroup) -> None:
        """Aborts the group in a new thread, since the call may wait for a kernel of a group that is aborted next."""
        if hasattr(group, "abort"):
            thread = threading.Thread(target=group.abort, name="mergewise", daemon=True)
            thread.start()
            self._aborting.append(thread)


def backends_of(group: dist.ProcessGroup) -> str:
    """Returns the group's backends as text. get_backend() alone says "undefined" for a group with default backends."""
    try:
        return str(getattr(dist, "get_backend_config", dist.get_backend)(group))
    except (RuntimeError, ValueError):  # It has been destroyed.
        return ""


def is_gloo_on_cpus(group: dist.ProcessGroup, device: torch.device) -> bool:
    return device.type == "cpu" and "cpu:gloo" in backends_of(group)


def close_gloo_connections(group: dist.ProcessGroup | dist.ProcessGroupGloo) -> None:
    """Closes this rank's Gloo connections. Gloo has no call for that, but does it when a receive times out."""
    # A peer that has already disconnected causes no timeout, so all peers are tried.
    for peer in set(range(group.size())) - {group.rank()}:
        with contextlib.suppress(RuntimeError):
            cast(dist.ProcessGroup, group).recv([torch.zeros(1)], peer, UNUSED_TAG).wait(timedelta(milliseconds=1))


def wake_others(group: dist.ProcessGroup) -> None:
    """Closes the group, since this rank cannot take part. Only with Gloo do the others' collectives fail at once."""
    if "gloo" in backends_of(group):
        close_gloo_connections(group)
    if "nccl" in backends_of(group) and hasattr(group, "abort"):
        threading.Thread(target=group.abort, name="mergewise", daemon=True).start()


def check_connections(group: dist.ProcessGroup) -> None:
    """Raises the error that a collective would get if a rank has ended. Only Gloo notices that."""
    # A receive raises the group's sequence number on this rank alone, which PyTorch's debug mode takes for a mismatch.
    if backends_of(group).startswith("cpu:gloo") and not compares_collectives(group):
        for peer in set(range(group.size())) - {group.rank()}:
            group.recv([torch.zeros(1)], peer, UNUSED_TAG)
