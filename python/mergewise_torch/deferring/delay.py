# SPDX-License-Identifier: Apache-2.0
"""Records when weights were late, so that a read in that time can be noticed afterwards."""

import threading

from torch import nn

from mergewise_torch import deferring_internals as private


class Delay:
    """One period in which some weights are late. Its clock is the numbering of one thread's nodes of autograd."""

    def __init__(self) -> None:
        self.weights: list[nn.Parameter] = []
        self._references: list[int] = []  # from C++ to each weight, when it became late
        self._threads: set[int] = set()  # that have begun or ended the period
        self._begin = 0
        self._end: int | None = None

    def add(self, weights: list[nn.Parameter]) -> None:
        self.weights += weights
        self._references += private.reference_counts(weights)
        self._threads.add(threading.get_ident())
        self._begin = private.next_node_number()

    def end(self) -> None:
        self._threads.add(threading.get_ident())
        self._end = private.next_node_number()

    def nodes(self) -> range:
        """Returns the numbers of the nodes that this thread has surely made while all the weights were late."""
        now = private.next_node_number()
        if self._threads != {threading.get_ident()}:
            return range(now, now)
        return range(self._begin, now if self._end is None else self._end)

    def newly_referenced(self) -> list[nn.Parameter]:
        """Returns the weights that a graph has saved, or that have got a view, since they became late."""
        counts = zip(self.weights, self._references, private.reference_counts(self.weights), strict=True)
        return [weight for weight, before, now in counts if now > before]
