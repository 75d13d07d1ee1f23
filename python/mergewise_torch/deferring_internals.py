# SPDX-License-Identifier: Apache-2.0
"""Wraps the private names of PyTorch with which we defer an optimizer's update."""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import torch
import torch._dynamo
import torch.distributed as dist
from torch.utils import _foreach_utils, _python_dispatch

ignoring_classes = torch._C.DisableTorchFunctionSubclass
dispatch_modes = torch._C._len_torch_dispatch_stack
next_node_number = torch.autograd._get_sequence_nr  # Each thread numbers the nodes that it adds to a graph.
foreach_copy, foreach_norm, foreach_zero = torch._foreach_copy_, torch._foreach_norm, torch._foreach_zero_
foreach_scalings = torch._foreach_mul_, torch._foreach_div_


def allow_foreach(kind: type[torch.Tensor]) -> None:
    """Otherwise clip_grad_norm_() makes two calls for each tensor of this class."""
    _foreach_utils._foreach_supported_types.append(kind)


@contextlib.contextmanager
def outside_the_pass(modes: int) -> Iterator[None]:
    """Leaves the contexts of a forward pass, and all but so many dispatch modes: selective checkpointing has one."""
    with contextlib.ExitStack() as stack:
        if getattr(torch.jit, "is_tracing", bool)():  # The newest releases are removing TorchScript.
            stack.callback(set_state := vars(torch._C)["_set_tracing_state"], torch._C._get_tracing_state())
            set_state(None)
        while dispatch_modes() > modes:
            stack.enter_context(_python_dispatch._pop_mode_temporarily())
        with (
            torch._C.DisableTorchFunction(),
            torch._C._DisableFuncTorch(),
            torch.inference_mode(False),
            torch.no_grad(),
            torch._C._DisableAutocast(),
        ):
            yield


def viewed(tensors: Sequence[torch.Tensor], in_buckets: bool = False) -> set[int]:
    """Returns the ids of the tensors whose memory some other tensor than these refers to.

    Gradients are `in_buckets` with gradient_as_bucket_view, where DDP has the bucket and a second view of each.
    """
    storages = [tensor.untyped_storage()._cdata for tensor in tensors]
    shared = {
        storage
        for storage, ours in Counter(storages).items()  # Python's object of the storage counts too.
        if torch._C._storage_Use_Count(storage) > (1 + in_buckets) * (ours + 1)
    }
    return {id(tensor) for tensor, storage in zip(tensors, storages, strict=True) if storage in shared}


def reference_counts(tensors: Sequence[Any]) -> list[int]:
    """Returns how often C++ refers to each tensor, as a view of it does, or a graph that has saved it."""
    with ignoring_classes():
        return [tensor._use_count() for tensor in tensors]


def leaves_read(outputs: list[torch.Tensor], first_node: int) -> Iterator[tuple[torch.Tensor, int]]:
    """Yields each leaf that a node of the outputs' graph has read, with that node's number, from `first_node` on."""
    accumulator = vars(torch._C._functions)["AccumulateGrad"]
    seen: set[Any] = {output.grad_fn for output in outputs} - {None}
    unvisited = list(seen)
    while unvisited:
        node = unvisited.pop()
        number = node._sequence_nr()
        if number < first_node:
            continue
        for source, _ in node.next_functions:
            if type(source) is accumulator:
                yield source.variable, number
            elif source is not None and source not in seen:
                seen.add(source)
                unvisited.append(source)


def is_in_backward() -> bool:
    return torch._C._current_graph_task_id() != -1


def is_traced(weight: torch.Tensor) -> bool:
    """Returns whether torch.compile has seen this weight. Its graphs read the memory, and need not check the class."""
    return "_dynamo_static_input_type" in vars(weight)


def before_compiling(call: Callable[..., None]) -> None:
    if call not in (callbacks := torch._dynamo.callback_handler.start_callbacks):  # torch.compiler.reset() clears them.
        callbacks.append(call)


def step_without_hooks(optimizer: torch.optim.Optimizer) -> None:
    step: Any = type(optimizer).step
    while getattr(step, "hooked", False):
        step = step.__wrapped__
    step(optimizer)


def step_hooks_of(optimizer: torch.optim.Optimizer) -> tuple[Any, Any]:
    """Returns the ordered dictionaries of the hooks before and after a step, by the ids of their handles."""
    return optimizer._optimizer_step_pre_hooks, optimizer._optimizer_step_post_hooks


def forward_hooks_of(module: torch.nn.Module) -> dict[Any, Any]:
    return module._forward_pre_hooks


def collective_counter(group: Any, device: torch.device) -> Callable[[], int] | None:
    """Returns a function that counts the collectives that this rank has issued in a group, if the group counts them."""
    with contextlib.suppress(RuntimeError):  # A group that is written in Python has no backends.
        group = group._get_backend(device)  # The group itself would ask its default backend, which may be the CPU's.
    try:
        count: Callable[[], int] = group._get_sequence_number_for_group
        count()
    except (AttributeError, RuntimeError):
        return None
    return count


def halves_of(group: Any) -> tuple[Callable[..., dist.Work], Callable[..., dist.Work]]:
    """Returns the reduce-scatter and the all-gather of flat tensors, whose names depend on the release."""
    if hasattr(group, "all_gather_single"):
        return group.reduce_scatter_single, group.all_gather_single
    return group._reduce_scatter_base, group._allgather_base
