# SPDX-License-Identifier: Apache-2.0
"""Wraps the private names of PyTorch with which we watch and replace the reducer of a DDP, also under join()."""

from __future__ import annotations

import contextlib
import functools
import weakref
from collections.abc import Callable, Iterator
from typing import Any, Protocol

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced

CommHook = tuple[object, Callable[..., Any]]  # the arguments of register_comm_hook()


def can_change_reducer(ddp: DistributedDataParallel) -> bool:
    """Returns False under no_sync() with a static graph, since a static reducer's first pass has to reduce."""
    return bool(ddp.require_backward_grad_sync or not ddp.static_graph)


def rebuild_buckets(ddp: DistributedDataParallel) -> bool:
    """Does between two steps what the next forward pass would do, and returns whether the buckets are final.

    It is a collective if the reducer has learned the ready order.
    """
    ddp._has_rebuilt_buckets |= ddp.reducer._rebuild_buckets()
    return ddp._has_rebuilt_buckets or (ddp.find_unused_parameters and not ddp.static_graph)


def bucket_settings(ddp: DistributedDataParallel) -> dict[str, Any]:
    """Returns the attributes from which a SpareReducer builds the buckets that this DDP has now."""
    return {name: value for name, value in vars(ddp).items() if name in SpareReducer.CAPS}


def register_unlisted_hook(ddp: DistributedDataParallel, state: object, hook: Callable[..., Any]) -> None:
    """Registers a communication hook, and takes it out of the list that is pickled and copied with the DDP."""
    ddp.register_comm_hook(state, hook)
    ddp._comm_hooks.pop()


def before_comm_hook(ddp: DistributedDataParallel, call: Callable[[], None] | None) -> None:
    """Runs `call` when the user registers a communication hook, in time to replace the reducer. None ends that."""
    owner = weakref.ref(ddp)

    class Hooks(list[Any]):
        def append(self, entry: Any) -> None:
            wrapper: Any = owner()
            wrapper._comm_hooks = list(self)
            if call is not None:
                call()
            wrapper._comm_hooks.append(entry)
            wrapper.logger._set_comm_hook_name(entry[0].__qualname__)

        def __reduce_ex__(self, _protocol: object) -> Any:
            return list, (list(self),)

    ddp._comm_hooks = (list if call is None else Hooks)(ddp._comm_hooks)


class ReductionWatch:
    """Tells whether the DDP's present reducer has reduced gradients since this object was made."""

    def __init__(self, ddp: DistributedDataParallel) -> None:
        # A reducer notes when each gradient was ready, in nanoseconds, except in a static graph's first pass.
        self._reducer, self._times = ddp.reducer, ddp.reducer.get_backward_stats()
        self._learner = weakref.ref(ddp) if internals.is_learning_graph(ddp) else None

    def has_reduced(self) -> bool:
        if self._learner is not None:
            return (ddp := self._learner()) is None or not internals.is_learning_graph(ddp)
        return bool(self._reducer.get_backward_stats() != self._times)


class SpareReducer:
    """A second reducer with other buckets for an existing DDP. Creating it sends nothing and does not change the DDP.

    Both reducers have hooks on the parameters, but only the one that the DDP held in its forward pass acts on them.
    """

    _SWAPPED = ("reducer", "logger", "_has_rebuilt_buckets", "_static_graph_delay_allreduce_enqueued")
    # `bucket_bytes_cap` stays the user's, because torch.compile splits its graphs by it.
    CAPS = ("_bucket_config", "bucket_bytes_cap_list", "bucket_bytes_cap_default")

    def __init__(
        self, ddp: DistributedDataParallel, caps_mb: list[float] | dict[str, Any], comm_hook: CommHook | None = None
    ) -> None:
        """`caps_mb` is a list of caps, or what bucket_settings() returned.

        `comm_hook` is a state and a hook for this reducer alone. Without it, the reducer uses the DDP's hooks.
        """
        twin: Any = object.__new__(type(ddp))
        self._twin = twin
        vars(twin).update(
            vars(ddp),
            reducer=None,
            logger=None,
            _comm_hooks=[],
            _has_rebuilt_buckets=False,
            _static_graph_delay_allreduce_enqueued=False,
            static_graph=False,
        )
        if isinstance(caps_mb, dict):
            vars(twin).update(caps_mb)
        else:
            twin.bucket_bytes_cap_list = [int(cap * 2**20) for cap in caps_mb]
            twin.bucket_bytes_cap, twin.bucket_bytes_cap_default = max(twin.bucket_bytes_cap_list), False
            if hasattr(ddp, "_bucket_config"):
                twin._bucket_config = twin._bucket_config.create(None, caps_mb, False)
        with reduced.as_constructed(ddp):
            self._parameters, sparse = twin._build_params_for_reducer()
            names = twin._build_debug_param_to_name_mapping(self._parameters)
            with self._gradients_hidden():
                twin._ddp_init_helper(self._parameters, sparse, names, ddp.static_graph)
        for state, hook in [comm_hook] if comm_hook else [(state, hook) for hook, state in ddp._comm_hooks]:
            twin.register_comm_hook(state, hook)
        self._is_to_be_static = bool(ddp.static_graph)
        self.is_in_use = False
        self.forget_used(ddp)

    def swap(self, ddp: DistributedDataParallel) -> None:
        """Puts this reducer into the DDP, or puts the DDP's own reducer back."""
        ours, theirs = vars(self._twin), vars(ddp)
        if self._is_to_be_static:
            # This must not happen earlier. A static reducer treats the next backward pass as its first, even one under
            # no_sync().
            self._twin.reducer._set_static_graph()
            self._twin.logger._set_static_graph()
            self._is_to_be_static = False
        for name in self._SWAPPED:
            if name in theirs:
                ours[name], theirs[name] = theirs[name], ours[name]
        self.is_in_use = not self.is_in_use

    def forget_used(self, ddp: DistributedDataParallel) -> None:
        """Resets the idle reducer, which with find_unused_parameters also records the other reducer's passes."""
        if ddp.find_unused_parameters and not ddp.static_graph:
            self._twin.reducer._reset_state()

    def rebuild(self) -> None:
        """Rebuilds the buckets in ready order, as DDP would in its next forward pass. All ranks must call this."""
        with self._gradients_hidden():
            self._twin._has_rebuilt_buckets = self._twin.reducer._rebuild_buckets()

    def actual_bucket_sizes(self) -> list[int]:
        return internals.built_buckets(self._twin)

    def keep(self, ddp: DistributedDataParallel) -> None:
        """Installs this reducer in the DDP permanently."""
        self.swap(ddp)
        vars(ddp).update({name: value for name, value in vars(self._twin).items() if name in self.CAPS})
        self.drop()

    def drop(self) -> None:
        """Destroys the reducer that is not in the DDP. Its hooks are removed even if a traceback still refers to it."""
        reducer, self._twin.reducer, self._twin.logger = self._twin.reducer, None, None
        with contextlib.suppress(Exception):
            reducer._remove_autograd_hooks()

    @contextlib.contextmanager
    def _gradients_hidden(self) -> Iterator[None]:
        """Hides the gradients, because with gradient_as_bucket_view a reducer would move them into its buckets."""
        gradients = [parameter.grad for parameter in self._parameters]
        try:
            for parameter in self._parameters:
                parameter.grad = None
            yield
        finally:
            for parameter, gradient in zip(self._parameters, gradients, strict=True):
                parameter.grad = gradient


class JoinObserver(Protocol):
    def before_joined_pass(self, ddp: DistributedDataParallel) -> None:
        """This rank has no more batches, and is about to answer the collectives of another rank's pass."""

    def after_joined_step(self, ddp: DistributedDataParallel) -> None:
        """That pass has reduced gradients."""


_join_observers: weakref.WeakKeyDictionary[DistributedDataParallel, JoinObserver] = weakref.WeakKeyDictionary()
_active_counts: weakref.WeakKeyDictionary[object, dist.Work | None] = weakref.WeakKeyDictionary()


def observe_join(ddp: DistributedDataParallel, observer: JoinObserver) -> None:
    _patch_join()
    _join_observers[ddp] = observer


def active_ranks(ddp: DistributedDataParallel) -> int:
    """Returns how many ranks have a batch in this step of an observed DDP, or 0 if this rank has none or cannot know.

    Under join() it waits until the others have begun the step.
    """
    if not internals.is_joining(ddp):
        return int(ddp.process_group.size())
    work = _active_counts.get(ddp)
    return 0 if work is None else int(work.get_future().wait()[0])


@functools.cache
def _patch_join() -> None:
    """A rank that has joined runs no forward hook, and DDP tells the count of the others only to its reducer."""
    from torch.distributed.algorithms.join import Join
    from torch.nn.parallel.distributed import _DDPJoinHook

    notify, shadow = Join.notify_join_context, _DDPJoinHook.main_hook

    @functools.wraps(notify)
    def notify_and_keep(joinable: Any) -> Any:
        work = notify(joinable)
        if work is not None and not torch.compiler.is_compiling() and joinable in _join_observers:
            _active_counts[joinable] = work
        return work

    @functools.wraps(shadow)
    def shadow_and_tell(hook: Any) -> None:
        ddp = hook.ddp
        if (observer := _join_observers.get(ddp)) is None:
            shadow(hook)
            return
        _active_counts[ddp] = None
        observer.before_joined_pass(ddp)
        rebuild_buckets(ddp)  # PyTorch's hook begins with this too, but does not note it as the other ranks do.
        shadow(hook)
        if ddp.require_forward_param_sync:
            observer.after_joined_step(ddp)

    Join.notify_join_context = staticmethod(notify_and_keep)  # type: ignore[method-assign]
    _DDPJoinHook.main_hook = shadow_and_tell  # type: ignore[method-assign]
