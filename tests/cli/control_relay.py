# SPDX-License-Identifier: Apache-2.0
"""Counts the bytes of a run's control connections, by relaying them between rank 0 and the other ranks on loopback."""

import contextlib
import socket
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass

from processes import wait_until

LOOPBACK = "127.0.0.1"


@dataclass
class Traffic:
    """Bytes at rank 0."""

    received: int
    sent: int


def forward(source: socket.socket, target: socket.socket) -> int:
    count = 0
    with contextlib.suppress(ConnectionError):
        while data := source.recv(1 << 16):
            count += len(data)
            target.sendall(data)
    with contextlib.suppress(OSError):  # The other side may have closed first.
        target.shutdown(socket.SHUT_WR)
    return count


def connect_when_listening(port: int) -> socket.socket:
    def attempt() -> socket.socket | None:
        with contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection((LOOPBACK, port))
        return None

    connection: socket.socket = wait_until(attempt, what="rank 0's port")
    return connection


def traffic_of(start_rank: Callable[[int, str], subprocess.Popen[str]], ranks: int, seconds: float = 120) -> Traffic:
    """Runs `start_rank(rank, rendezvous)` for each rank, and waits until all have succeeded."""
    with socket.create_server((LOOPBACK, 0)) as probe:
        port = probe.getsockname()[1]
    received: list[Future[int]] = []
    sent: list[Future[int]] = []
    with contextlib.ExitStack() as stack:
        relay = stack.enter_context(socket.create_server((LOOPBACK, 0), backlog=ranks))
        relay.settimeout(0.1)
        sockets = stack.enter_context(contextlib.ExitStack())
        pool = stack.enter_context(ThreadPoolExecutor(4 * ranks))
        processes = []
        for rank in range(ranks):
            processes.append(start_rank(rank, f"tcp:{LOOPBACK}:{relay.getsockname()[1] if rank else port}"))
            stack.callback(processes[-1].kill)
        deadline = time.monotonic() + seconds
        # A rank connects again if rank 0 answers late.
        while any(process.poll() is None for process in processes):
            assert time.monotonic() < deadline, f"the ranks did not end within {seconds} s"
            try:
                other = sockets.enter_context(relay.accept()[0])
            except TimeoutError:
                continue
            rank0 = sockets.enter_context(connect_when_listening(port))
            for end in (other, rank0):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            received.append(pool.submit(forward, other, rank0))
            sent.append(pool.submit(forward, rank0, other))
        outputs = [process.communicate() for process in processes]
        assert [process.returncode for process in processes] == [0] * ranks, outputs
    return Traffic(received=sum(one.result() for one in received), sent=sum(one.result() for one in sent))
