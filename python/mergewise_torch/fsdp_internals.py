# SPDX-License-Identifier: Apache-2.0
"""Wraps every use of a private API of FSDP2, as internals.py does for the rest of PyTorch."""

from __future__ import annotations

import contextlib
import functools
import importlib
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Protocol, cast

import torch
import torch.distributed as dist
from torch import nn

AllReduce = Callable[[torch.Tensor, dist.ReduceOp.RedOpType], None]  # reduces the tensor in place
Layout = tuple[tuple[int, int], ...]  # for each parameter in a flat buffer, its index in the unit and its elements


class RootObserver(Protocol):
    def on_shard(self) -> None:
        """fully_shard() has sharded the parameters of some module."""

    def on_root(self, module: nn.Module, units: list[Unit]) -> None:
        """The outermost sharded module has begun its first forward pass, so it gets no further units."""


_observers: weakref.WeakSet[RootObserver] = weakref.WeakSet()
_running = threading.local()  # `note` gets the parameters that the unit in this thread's post_backward() reduces.


def watch_roots(observer: RootObserver, model: nn.Module) -> None:
    """Tells the observer, for as long as it lives, about the model's roots that have run and about all that will."""
    if observer not in _observers:
        _patch_fsdp()
        _observers.add(observer)
        states = [
            cast(Any, module)._get_fsdp_state() for module in model.modules() if hasattr(module, "_get_fsdp_state")
        ]
        for root in dict.fromkeys(other for state in states for other in state._state_ctx.all_states if other._is_root):
            _announce(root, observer)


@functools.cache
def _patch_fsdp() -> None:
    """fully_shard() changes a module in place, and calls none of PyTorch's global hooks."""
    groups, states = (
        importlib.import_module(f"torch.distributed.fsdp._fully_shard.{name}")
        for name in ("_fsdp_param_group", "_fsdp_state")
    )
    shard, initialize, reduce = (
        groups.FSDPParamGroup.__init__,
        states.FSDPState._init_shared_state,
        groups.foreach_reduce,
    )

    @functools.wraps(shard)
    def shard_and_tell(*arguments: Any, **named: Any) -> None:
        shard(*arguments, **named)
        for observer in list(_observers):
            observer.on_shard()

    @functools.wraps(initialize)
    def initialize_and_announce(state: Any) -> None:
        initialize(state)
        for observer in list(_observers):
            _announce(state, observer)

    @functools.wraps(reduce)
    def note_and_reduce(parameters: list[Any], *arguments: Any, **named: Any) -> Any:
        if (note := getattr(_running, "note", None)) is not None:
            note(parameters)
        return reduce(parameters, *arguments, **named)

    groups.FSDPParamGroup.__init__, states.FSDPState._init_shared_state = shard_and_tell, initialize_and_announce
    vars(groups)["foreach_reduce"] = note_and_reduce


def _announce(root: Any, observer: RootObserver) -> None:
    # If PyTorch has changed, the observer learns nothing, and the first optimizer step shows that to the user.
    with contextlib.suppress(AttributeError):
        groups = [group for state in root._state_ctx.all_states for group in _groups_of(state)]
        observer.on_root(root._modules[0], [Unit(group) for group in groups if "post_backward" not in vars(group)])


def _groups_of(state: Any) -> list[Any]:
    several = getattr(state, "_fsdp_param_groups", None)  # Older releases have at most one group.
    return list(filter(None, [state._fsdp_param_group] if several is None else several))


def meshes_of(parameters: Iterable[torch.Tensor]) -> list[tuple[int, ...]]:
    """Returns the ranks of each mesh that holds some of these parameters."""
    meshes = {parameter.device_mesh for parameter in parameters if hasattr(parameter, "device_mesh")}
    with torch.device("cpu"):  # A mesh computes its ranks, and a model may be sharded under torch.device("meta").
        return sorted(tuple(sorted(mesh.mesh.flatten().tolist())) for mesh in meshes)


class Unit:
    """The parameters whose gradients FSDP2 reduces together: first among the shards, and then among the replicas."""

    def __init__(self, group: Any) -> None:
        self._group = group
        replicas = getattr(group.mesh_info, "replicate_process_group", None)
        self.replicas: dist.ProcessGroup | None = replicas if replicas is not None and replicas.size() > 1 else None
        self.shard: int = getattr(group.mesh_info, "shard_mesh_rank", 0)
        self.device: torch.device = group.device

    def wrap_reduction(self, wrapper: Callable[[Callable[[], None]], None]) -> None:
        """Lets FSDP call wrapper(reduce) where it would call reduce(), after the unit's part of each backward pass."""
        group = self._group  # A framework may replace the method of its class at any time.
        group.post_backward = torch.compiler.disable(lambda *_: wrapper(lambda: type(group).post_backward(group)))

    @property
    def shards(self) -> list[torch.Tensor]:
        """This rank's parts of the parameters, as DTensors."""
        return [entry.sharded_param for entry in self._group.fsdp_params]

    @property
    def trained_shards(self) -> list[torch.Tensor]:
        return [shard for shard in self.shards if shard.requires_grad]

    @property
    def has_custom_all_reduce(self) -> bool:
        return hasattr(self._group, "_all_reduce_comm") and (
            type(self._group._all_reduce_comm).__name__ != "DefaultAllReduce"
        )

    @property
    def all_reduces(self) -> bool:
        """It does not while gradients are being accumulated."""
        return self.replicas is not None and self._group.reduce_grads and self._group.all_reduce_grads

    @contextlib.contextmanager
    def reporting_layout(self, report: Callable[[Layout], None]) -> Iterator[None]:
        """Reports what FSDP puts into the buffer of its reduction, just before it does."""
        indices = {id(entry): index for index, entry in enumerate(self._group.fsdp_params)}
        _running.note = lambda entries: report(
            tuple((indices[id(entry)], entry.padded_sharded_param_size.numel()) for entry in entries)
        )
        try:
            yield
        finally:
            _running.note = None

    @contextlib.contextmanager
    def all_reduce_replaced(self, all_reduce: AllReduce) -> Iterator[None]:
        """Only FSDP's own all-reduce changes. A custom reduce-scatter and an all-reduce hook run as they did."""
        holder, name = (
            (self._group, "_all_reduce_comm")
            if hasattr(self._group, "_all_reduce_comm")
            else (self._group.mesh_info, "replicate_process_group")
        )
        original = getattr(holder, name)
        setattr(holder, name, _StandIn(self.replicas, all_reduce))
        try:
            yield
        finally:
            setattr(holder, name, original)


class _StandIn:
    """It is the primitive of set_custom_all_reduce(), or the replicas' process group where that setter is missing.

    There FSDP calls dist.all_reduce(), which passes the tensor on to the allreduce() of any object.
    """

    def __init__(self, group: dist.ProcessGroup | None, all_reduce: AllReduce) -> None:
        self._group, self._all_reduce = group, all_reduce

    def __call__(
        self, tensor: torch.Tensor, group: object, op: dist.ReduceOp.RedOpType, async_op: bool = False
    ) -> None:
        self._all_reduce(tensor, op)

    def allreduce(self, tensors: list[torch.Tensor], options: Any) -> None:
        self._all_reduce(tensors[0], options.reduceOp)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._group, name)

    # PyTorch looks a group's ranks and backend up in dictionaries.
    def __hash__(self) -> int:
        return hash(self._group)

    def __eq__(self, other: object) -> bool:
        return other is self or other is self._group
