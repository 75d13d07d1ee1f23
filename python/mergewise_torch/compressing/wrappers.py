# SPDX-License-Identifier: Apache-2.0
"""Finds the DDP that runs the hook, and its process group. PyTorch tells a hook neither."""

from __future__ import annotations

import gc
import weakref
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, output
from mergewise_torch.compressing.parameters import Parameters
from mergewise_torch.errors import CompressionError
from mergewise_torch.heap import live_objects

PYTHON_REDUCER = (
    "the DDP uses the Python reducer of torch.compile, which has no buckets to compress: leave "
    "torch._dynamo.config.optimize_ddp at its default before you create the DDP"
)
DIVIDES_BY_ALL = (
    "the hook of compression() divides by the initial number of ranks, as PyTorch's hooks do, and "
    "ignores join(divide_by_initial_world_size=False): call compress_gradients() instead."
)


class Wrappers:
    """The DDPs around a model. `group` is the argument process_group, or None."""

    def __init__(self, model: torch.nn.Module, parameters: Parameters, group: dist.ProcessGroup | None) -> None:
        ddp = internals.without_compiler(model)[0]
        self.later_caps: list[float] | None = None
        self._given: Callable[[], DistributedDataParallel | None] = (
            weakref.ref(ddp) if isinstance(ddp, DistributedDataParallel) else lambda: None
        )
        self._parameters, self._group = parameters, group
        self._is_certain = False
        self._running: list[weakref.ref[DistributedDataParallel]] | None = None

    def pin(self, ddp: DistributedDataParallel, later_caps: list[float] | None = None) -> None:
        """Names the DDP that runs the hook, and the caps of its next reducer if one is due.

        The caller then takes care of join().
        """
        self._given, self._group, self.later_caps = weakref.ref(ddp), ddp.process_group, later_caps
        self._is_certain, self._running = True, []

    def warn_of_join(self) -> None:
        if self._running is None:
            self._running = list(map(weakref.ref, self.that_may_run()))
        for reference in self._running:
            if (ddp := reference()) is not None and internals.divides_by_active_ranks(ddp):
                self._running = []
                return output.warn(DIVIDES_BY_ALL)

    def have_left(self, group: dist.ProcessGroup) -> bool:
        """Returns whether the DDPs that have run the hook have another process group now."""
        if self._group is not None:
            return False
        groups = [ddp.process_group for reference in self._running or () if (ddp := reference()) is not None]
        if not groups or group in groups:
            return False
        self._running = None
        return True

    def that_may_run(self, state: object = None) -> list[DistributedDataParallel]:
        """Returns the DDPs for which there is the best evidence that they have the hook with this state."""
        given = self._given()
        if self._is_certain:
            return [] if given is None else [given]
        every = dict.fromkeys([*live_objects(DistributedDataParallel), *([] if given is None else [given])])
        ddps = [
            ddp for ddp in every if vars(ddp).get("reducer") is not None and self._parameters.has_any(ddp.parameters())
        ]
        # PyTorch 1.13 does not list a DDP's hooks, and a hook of the user's own may be calling this one.
        own = [
            ddp for ddp in ddps if state is not None and any(its is state for _, its in internals.comm_hooks_of(ddp))
        ]
        # DDP's logging data would tell more, but reading them inside the hook waits forever for the reducer's lock.
        return own or ([given] if given in ddps else [ddp for ddp in ddps if internals.comm_hooks_of(ddp)] or ddps)

    def use_python_reducer(self) -> bool:
        """Whether that is certain already. The DDP may also be created later."""
        if (given := self._given()) is not None:
            return internals.has_python_reducer(given)
        ddps = self.that_may_run() if internals.uses_python_reducer([]) else []
        return bool(ddps) and all(map(internals.has_python_reducer, ddps))

    def likely_group(self, state: object = None) -> dist.ProcessGroup:
        """Returns the group to assume before the first step, when the DDP need not exist yet."""
        if self._group is not None:
            return self._group
        if (given := self._given()) is not None:
            return given.process_group
        groups = self._groups(state) if len(internals.process_groups()) > 1 else []
        return groups[0] if len(groups) == 1 else internals.default_group()

    def group(self, state: object) -> dist.ProcessGroup:
        """Returns the group of the DDP that is calling the hook with this state."""
        if self._group is not None:
            return self._group
        if len(groups := self._groups(state)) > 1:
            gc.collect()  # An earlier wrapper may only be waiting for the collector.
            groups = self._groups(state)
        if len(groups) == 1:
            return groups[0]
        if not groups and all(group.size() == dist.get_world_size() for group in internals.process_groups()):
            return internals.default_group()
        cause = "the model is in DDPs with different process groups" if groups else "the model's DDP was not found"
        raise CompressionError(
            f"the compression hook cannot tell over which ranks to average, since {cause}: pass "
            "process_group=ddp.process_group to compression()"
        )

    def _groups(self, state: object) -> list[dist.ProcessGroup]:
        return list(dict.fromkeys(ddp.process_group for ddp in self.that_may_run(state)))
