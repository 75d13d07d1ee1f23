# SPDX-License-Identifier: Apache-2.0
"""Wraps the private names of PyTorch that we use, so that a release that changes one affects few files.

reducer_internals.py has those that change a DDP's reducer, reduced.py those that list its parameters, and
fsdp_internals.py those of FSDP2.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import importlib
import sys
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Protocol, TypeVar, cast

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.utils.hooks import RemovableHandle

Function = TypeVar("Function", bound=Callable[..., Any])


def built_buckets(ddp: DistributedDataParallel) -> list[int]:
    """Returns the size in bytes of each bucket that the DDP currently uses, according to its logging data."""
    logged = ddp._get_ddp_logging_data()
    return [int(size) for size in str(logged.get("rebuilt_bucket_sizes") or logged["bucket_sizes"]).split(",")]


def default_group() -> dist.ProcessGroup:
    return dist.distributed_c10d._get_default_group()


def default_store() -> dist.Store:
    return dist.distributed_c10d._get_default_store()


def members_of(group: dist.ProcessGroup) -> list[int]:
    """Returns the global ranks of a group. PyTorch 1.13 has no function for that which takes the default group."""
    return [rank if group is default_group() else dist.get_global_rank(group, rank) for rank in range(group.size())]


def store_has(store: dist.Store, keys: list[str]) -> bool:
    if hasattr(store, "check"):
        return store.check(keys)
    # In PyTorch 1.13 only this call never waits for a key. It returns the expected value if there is none.
    return all(store.compare_set(key, "?", "?") != b"?" for key in keys)


def store_values(store: dist.Store, keys: list[str]) -> list[str]:
    values = store.multi_get(keys) if hasattr(store, "multi_get") else map(store.get, keys)
    return [value.decode() for value in values]


def store_swap(store: dist.Store, key: str, expected: str, value: str) -> str:
    """Writes the value if the key has the expected one, where "" stands for none. Returns what it has then."""
    return bytes(store.compare_set(key, expected, value)).decode()


def store_for_thread(store: dist.Store) -> dist.Store:
    """The main thread holds its connection for as long as it waits for a key. Not every store can open another."""
    try:
        return cast(dist.Store, cast(Any, store).clone())
    except (AttributeError, RuntimeError):
        return store


def store_delete(store: dist.Store, keys: list[str]) -> None:
    with contextlib.suppress(RuntimeError):  # Not every store can delete.
        for key in keys:
            store.delete_key(key)


def timeout_of(group: dist.ProcessGroup, device: torch.device) -> float:
    """Returns the timeout of the process group's collectives, in seconds."""
    try:  # PyTorch 1.13 has no backends.
        backend: Any = group._get_backend(device) if hasattr(group, "_get_backend") else group
        return float(getattr(backend, "wrapped_pg", backend).options._timeout.total_seconds())
    except (AttributeError, RuntimeError):  # A group that is written in Python has none either.
        return dist.default_pg_timeout.total_seconds()


def compares_collectives(group: dist.ProcessGroup) -> bool:
    """Returns whether a group for CPUs was made under TORCH_DISTRIBUTED_DEBUG=DETAIL."""
    return hasattr(group._get_backend(torch.device("cpu")), "wrapped_pg")


def process_groups() -> list[dist.ProcessGroup]:
    """Returns all process groups that this process belongs to."""
    c10d = dist.distributed_c10d
    return list(c10d._world.pg_map if hasattr(c10d, "_world") else c10d._pg_map)


def comm_hook_name(ddp: DistributedDataParallel) -> str:
    """Returns the name of the DDP's communication hook, or "". This also finds the built-in C++ hooks."""
    return str(ddp._get_ddp_logging_data().get("comm_hook") or "")


def delays_all_reduce(ddp: DistributedDataParallel) -> bool:
    return bool(getattr(ddp, "_delay_all_reduce_params", None))


def uses_python_reducer(ddps: list[DistributedDataParallel]) -> bool:
    """Returns whether one of these DDPs uses the Python reducer of torch.compile, or a new DDP would."""
    mode = getattr(sys.modules.get("torch._dynamo.config"), "optimize_ddp", "")
    return str(mode).startswith("python_reducer") or any(map(has_python_reducer, ddps))


def has_python_reducer(ddp: DistributedDataParallel) -> bool:
    return bool(getattr(ddp, "_use_python_reducer", False))


def is_part_of_a_mesh(mesh: dist.device_mesh.DeviceMesh) -> bool:
    if hasattr(mesh, "_get_root_mesh"):
        return bool(mesh._get_root_mesh() != mesh)
    resources = dist.device_mesh._mesh_resources
    if hasattr(resources, "get_root_mesh"):
        return bool(resources.get_root_mesh(mesh) != mesh)
    return resources.get_parent_mesh(mesh) is not None


def without_compiler(model: nn.Module) -> tuple[nn.Module, Callable[[nn.Module], nn.Module] | None]:
    """Returns the module that torch.compile() wrapped, and a function that compiles another module the same way.

    For a model that is not compiled, it returns the model and None.
    """
    compiled: Any = model
    return (compiled._orig_mod, compiled.dynamo_ctx) if hasattr(model, "_orig_mod") else (model, None)


def unwrapped(model: nn.Module) -> nn.Module:
    """Returns the module inside DDP and torch.compile()."""
    model = without_compiler(model)[0]
    return without_compiler(model.module)[0] if isinstance(model, DistributedDataParallel) else model


def parameters_by_name(module: nn.Module) -> dict[str, nn.Parameter]:
    """Returns the parameters under their names without the parts that torch.compile() adds."""
    return {
        ".".join(part for part in name.split(".") if part != "_orig_mod"): parameter
        for name, parameter in module.named_parameters()
    }


def has_compiled_part(model: nn.Module) -> bool:
    return any(
        hasattr(module, "_orig_mod")
        or getattr(module, "_compiled_call_impl", None)
        or hasattr(vars(module).get("forward"), "_torchdynamo_orig_callable")
        for module in model.modules()
    )


def forget_compiled_graphs() -> None:
    torch._dynamo.reset()


@contextlib.contextmanager
def ignored_by_ddp(module: nn.Module, names: list[str]) -> Iterator[None]:
    """Keeps a DDP that is constructed inside the block from overwriting these tensors with those of rank 0."""
    attribute = "_ddp_params_and_buffers_to_ignore"
    owner = without_compiler(module)[0]  # The compiler's wrapper forwards all attributes.
    before = {name: value for name, value in vars(owner).items() if name == attribute}
    vars(owner)[attribute] = [*getattr(module, attribute, ()), *names]
    try:
        yield
    finally:
        del vars(owner)[attribute]
        vars(owner).update(before)


def acts_on_gradient(parameter: nn.Parameter) -> bool:
    """Returns whether a hook, such as an optimizer's, runs in the backward pass once this gradient is complete."""
    hooks = getattr(parameter, "_post_accumulate_grad_hooks", None)
    return bool(hooks) or hasattr(parameter, "_in_backward_optimizers")


def alias_parameter(parameter: nn.Parameter) -> nn.Parameter:
    """Returns a new parameter that shares this one's memory, attributes and gradient hooks, but not its optimizer."""
    alias = torch.nn.Parameter(parameter.data)
    alias.__class__ = type(parameter)
    vars(alias).update({name: value for name, value in vars(parameter).items() if name != "_in_backward_optimizers"})
    for hook in (parameter._backward_hooks or {}).values():
        alias.register_hook(hook)
    return alias


def script_attributes(module: nn.Module) -> dict[str, Any]:
    """Returns the parameters, buffers and attributes that a TorchScript module stores in C++, or {} for others."""
    if not isinstance(module, torch.jit.ScriptModule):
        return {}
    attributes = vars(torch._C)["_jit_debug_module_iterators"](module._c)["named_attributes"]
    return {name: value for name, value in attributes if not isinstance(value, torch.ScriptModule)}


def set_script_attribute(module: nn.Module, name: str, value: object) -> None:
    cast(Any, module._c).setattr(name, value)


def delay_stream() -> None:
    """Keeps the current CUDA stream busy for about a millisecond, so that the host can enqueue the work to be timed."""
    torch.cuda._sleep(2_000_000)


def uncompiled(function: Function) -> Function:
    """Hides a function from torch.compile, which traces all hooks of a backward() inside a compiled function."""
    # Unlike torch.compiler.disable(), this imports the compiler only in the first call. PyTorch 1.13 has neither.
    return cast(Function, torch._disable_dynamo(function)) if hasattr(torch, "_disable_dynamo") else function


def callback(call: Callable[[], None]) -> Callable[..., None]:
    """Returns an uncompiled function that ignores its arguments.

    uncompiled(call) would make a reference cycle, which keeps a callback's tensors until the next garbage collection.
    """
    return functools.partial(_run_uncompiled, call)


@uncompiled
def _run_uncompiled(call: Callable[[], None], *_: object) -> None:
    call()


def before_ddp_waits(call: Callable[[], None]) -> bool:
    """Runs `call` at the end of the backward pass, before DDP waits for its buckets. Use it in a communication hook.

    It returns False outside a backward pass.
    """
    try:
        torch.autograd.Variable._execution_engine.queue_callback(callback(call))
    except RuntimeError:
        return False
    return True


def after_backward(call: Callable[[], None]) -> None:
    """Runs `call` once the backward pass has ended and DDP has written its gradients. Use it in a backward hook."""
    queue = torch.autograd.Variable._execution_engine.queue_callback
    # DDP may queue its own callback later than this. One that is queued by a callback comes after all of those.
    queue(functools.partial(queue, callback(call)))


def hook_after_steps(call: Callable[..., None]) -> RemovableHandle:
    """Registers a hook for all optimizers. torch.optim hides the module that has this function."""
    handle: RemovableHandle = importlib.import_module("torch.optim.optimizer").register_optimizer_step_post_hook(call)
    return handle


def has_optimizer_hooks() -> bool:
    return hasattr(torch.optim.Optimizer, "register_step_post_hook")  # PyTorch 2.0 and later


def hook_first_after_steps(call: Callable[..., None]) -> RemovableHandle:
    """Registers a hook for all optimizers in front of the others, of which the last can then still remove itself."""
    handle = hook_after_steps(importlib.import_module("torch._dynamo").disable(call))
    cast(Any, handle.hooks_dict_ref()).move_to_end(handle.id, last=False)
    return handle


def version_of(tensor: torch.Tensor) -> int:
    """Returns how often a tensor was changed in place. Changes through `.data` and some fused kernels do not count."""
    return int(tensor._version)


def is_last_hook(handle: RemovableHandle) -> bool:
    return bool(next(reversed(cast(Any, handle.hooks_dict_ref()))) == handle.id)


def hook_forward(module: nn.Module, hook: Callable[..., None], after: bool = False) -> Callable[[], None]:
    """Registers a forward hook that pickle and deepcopy leave out, and returns a function that removes it."""
    hooks: Any = module._forward_hooks if after else module._forward_pre_hooks
    handle = module.register_forward_hook(hook) if after else module.register_forward_pre_hook(hook)
    # Both pickle and copy look for this method on the object before they look at its class.
    hooks.__reduce_ex__ = lambda _: (
        type(hooks),
        (),
        None,
        None,
        iter([item for item in hooks.items() if item[0] != handle.id]),
    )

    def remove() -> None:
        handle.remove()
        vars(hooks).pop("__reduce_ex__", None)

    return remove


class LoadWatcher(Protocol):
    def before_load(self, weights: Mapping[str, Any], prefix: str) -> None: ...


def tell_before_load(module: nn.Module, watcher: LoadWatcher) -> None:
    """Calls watcher.before_load() before the module's weights are loaded, for as long as the watcher lives."""
    hooks: Any = module._load_state_dict_pre_hooks
    if "mergewise" not in hooks:
        hooks["mergewise"] = _LoadWatchers()
        hooks.__reduce_ex__ = lambda _: (
            type(hooks),
            (),
            None,
            None,
            iter([item for item in hooks.items() if item[0] != "mergewise"]),
        )
    hooks["mergewise"].watchers.add(watcher)


class _LoadWatchers:
    def __init__(self) -> None:
        self.watchers: weakref.WeakSet[LoadWatcher] = weakref.WeakSet()

    def __call__(self, weights: Mapping[str, Any], prefix: str, *_: object) -> None:
        for watcher in list(self.watchers):
            watcher.before_load(weights, prefix)


def submodules_of(module: nn.Module) -> dict[str, nn.Module | None]:
    """Returns the children of a module by name. It also works if the module's constructor has failed."""
    return dict(vars(module).get("_modules", {}))


def is_in_forward(ddp: DistributedDataParallel) -> bool:
    return ddp._get_active_ddp_module() is ddp


def is_joining(ddp: DistributedDataParallel) -> bool:
    return bool(ddp._join_config.enable)


def divides_by_active_ranks(ddp: DistributedDataParallel) -> bool:
    return not vars(ddp).get("_divide_by_initial_world_size", True)


def comm_hooks_of(ddp: DistributedDataParallel) -> list[tuple[Callable[..., object], object]]:
    """Returns the DDP's Python communication hooks as pairs of a hook and its state."""
    return list(getattr(ddp, "_comm_hooks", []))  # PyTorch 1.13 keeps no such list.


def bypasses_buckets(ddp: DistributedDataParallel) -> str:
    """Returns the setting that makes this DDP reduce gradients outside its reducer's buckets, or ""."""
    found = {
        "mixed_precision": ddp.mixed_precision is not None,
        "delay_all_reduce_named_params": delays_all_reduce(ddp),
        "the Python reducer of torch.compile": ddp._use_python_reducer,
        "tensor parallelism": any(hasattr(parameter, "_st_info") for parameter in ddp._module_parameters),
    }
    return next((name for name, is_set in found.items() if is_set), "")


def live_caps(ddp: DistributedDataParallel) -> dict[str, Any]:
    """Returns the DDP arguments that reproduce this DDP's bucket sizes. They are empty for the default."""
    if getattr(ddp, "bucket_bytes_cap_list", None):
        return {"bucket_cap_mb_list": [cap / 2**20 for cap in ddp.bucket_bytes_cap_list]}
    is_default = getattr(ddp, "bucket_bytes_cap_default", ddp.bucket_bytes_cap == 25 * 2**20)
    return {} if is_default else {"bucket_cap_mb": ddp.bucket_bytes_cap / 2**20}


def is_learning_graph(ddp: DistributedDataParallel) -> bool:
    """Returns whether this is a static graph's first pass, which DDP reduces only at the very end of backward()."""
    return bool(ddp.static_graph) and not ddp._static_graph_delay_allreduce_enqueued


def tensors_in(output: object) -> list[torch.Tensor]:
    return [leaf for leaf in torch.utils._pytree.tree_flatten(output)[0] if isinstance(leaf, torch.Tensor)]


def graph_roots_in(output: object) -> list[torch.Tensor]:
    """Returns the tensors from which DDP looks for unused parameters. Unlike tensors_in(), it opens dataclasses."""
    return list(torch.nn.parallel.distributed._find_tensors(output))


def hides_tensors(output: object) -> str:
    """Returns why a static graph with this output of the model is never reduced, or ""."""
    if any(tensor.requires_grad for tensor in tensors_in(output)):
        return ""
    leaves = torch.utils._pytree.tree_flatten(output)[0]
    found = next((leaf for leaf in leaves if hasattr(leaf, "__dict__") or dataclasses.is_dataclass(leaf)), None)
    if found is None or isinstance(found, torch.Tensor):
        return ""
    kind = "dataclass" if dataclasses.is_dataclass(found) else "object"
    return (
        f"with static_graph=True DDP never reduces a model that returns the {kind} {type(found).__name__}, in "
        "which it finds no tensor: return a tuple or a dict, or leave out static_graph"
    )


def is_reducing(ddp: DistributedDataParallel) -> bool:
    """Returns whether the reducer has received some gradients of a pass but has not yet written all of them back."""
    # The check reports through an error, which must not get into the logging data of the user's DDP.
    scratch = dist.Logger(ddp.reducer)
    ddp.reducer.set_logger(scratch)
    try:
        ddp.reducer._check_reducer_finalized()
    except RuntimeError:
        return True
    finally:
        ddp.reducer.set_logger(cast(dist.Logger, ddp.logger))
    return False


def is_scaler(scaler: object) -> bool:
    return hasattr(scaler, "_get_scale_async")


def update_mark_of(scaler: torch.amp.GradScaler) -> object:
    """Returns an object that every update() of this enabled scaler replaces."""
    return scaler._per_optimizer_states


def scale_of(scaler: torch.amp.GradScaler) -> torch.Tensor | None:
    """Returns the loss scale as a tensor, without waiting for the GPU. It is None before the scaler's first use."""
    return scaler._get_scale_async()


def sparse_values(tensor: torch.Tensor) -> torch.Tensor:
    """Returns the values of a sparse tensor, even if it is not coalesced."""
    return tensor._values()


def bytes_of(tensor: torch.Tensor) -> int:
    """Returns the size of a tensor's elements, and of their indices if it is sparse."""
    parts = [tensor._indices(), tensor._values()] if tensor.is_sparse else [tensor]
    return sum(part.numel() * part.element_size() for part in parts)


def has_rebuilt_buckets(ddp: DistributedDataParallel) -> bool:
    return bool(ddp._has_rebuilt_buckets)


def buckets_after_rebuild(
    ddp: DistributedDataParallel, parameters: list[nn.Parameter], sparse: list[bool], caps_mb: list[float]
) -> list[list[int]]:
    """Predicts DDP's rebuilt buckets, as indices into `parameters`, if the gradients become ready in that order.

    `caps_mb` replaces the DDP's caps unless it is empty.
    """
    first = dist._DEFAULT_FIRST_BUCKET_BYTES if getattr(ddp, "bucket_bytes_cap_default", True) else ddp.bucket_bytes_cap
    limits = [int(cap * 2**20) for cap in caps_mb] or list(
        getattr(ddp, "bucket_bytes_cap_list", None) or [first, ddp.bucket_bytes_cap]
    )
    return list(dist._compute_bucket_assignment_by_size([*parameters], limits, sparse, [*range(len(sparse))])[0])


def compilations() -> int:
    """Returns a number that changes whenever torch.compile compiles, which it also does inside a backward pass."""
    times = getattr(sys.modules.get("torch._dynamo.utils"), "compilation_time_metrics", {})
    return sum(map(len, list(times.values())))


def uses_compiled_autograd() -> bool:
    return bool(
        getattr(sys.modules.get("torch._dynamo.config"), "compiled_autograd", False)
        or getattr(sys.modules.get("torch._dynamo.compiled_autograd"), "compiled_autograd_enabled", False)
    )


def has_hidden_forward_hook(module: nn.Module) -> bool:
    """Returns whether hook_forward() has given the module a hook before its forward pass."""
    return "__reduce_ex__" in vars(module._forward_pre_hooks)


def local_part(tensor: torch.Tensor) -> torch.Tensor:
    """Returns this rank's shard of a DTensor, and any other tensor as it is."""
    return cast(torch.Tensor, tensor.to_local()) if hasattr(tensor, "to_local") else tensor
