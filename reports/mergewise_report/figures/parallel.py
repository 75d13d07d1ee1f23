# SPDX-License-Identifier: Apache-2.0
"""Draws the figures of a large page on several CPUs, since matplotlib takes nearly all of that page's time."""

import multiprocessing
import os
import signal
import warnings
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection

_MAX_PROCESSES = 8
_FIGURES_PER_PROCESS = 8  # Fewer do not pay for starting one.


def draw_all(figures: Sequence[Callable[[], str]]) -> list[str]:
    """Returns what each figure draws, in their order. An error is raised as if this process had drawn them all."""
    cpus = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else 1
    count = max(1, min(cpus, _MAX_PROCESSES, len(figures) // _FIGURES_PER_PROCESS))
    # Neighbors are the wide and the narrow rendition of one figure, so each share gets as much work.
    shares = [figures[first::count] for first in range(count)]
    drawn = [""] * len(figures)
    with ExitStack() as stack:
        helpers = [None, *(_start(share, stack) for share in shares[1:])]
        for first, (share, helper) in enumerate(zip(shares, helpers, strict=True)):
            drawn[first::count] = _received(helper) or [draw() for draw in share]
    return drawn


def _start(share: Sequence[Callable[[], str]], stack: ExitStack) -> Connection | None:
    """Returns None if the system has no room for another process."""
    reader, writer = multiprocessing.Pipe(duplex=False)
    stack.enter_context(reader)
    process = multiprocessing.get_context("fork").Process(target=_help, args=(share, reader, writer))
    with writer, warnings.catch_warnings():
        # NumPy's idle threads hold no lock that drawing needs.
        warnings.simplefilter("ignore", DeprecationWarning)
        try:
            process.start()
        except (OSError, AssertionError):
            return None
    stack.callback(process.join)
    stack.callback(process.kill)
    return reader


def _help(share: Sequence[Callable[[], str]], reader: Connection, writer: Connection) -> None:
    """The parent draws the share itself if nothing arrives, and reports the error then."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    reader.close()  # Otherwise sending would block forever after the parent has died.
    with suppress(Exception):
        writer.send([draw() for draw in share])


def _received(helper: Connection | None) -> list[str]:
    try:
        drawn: list[str] = helper.recv() if helper else []
    except (EOFError, OSError):
        return []
    return drawn
