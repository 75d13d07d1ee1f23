# SPDX-License-Identifier: Apache-2.0
"""All uses of PyTorch's private names, so that a release which changes one has a single file to fix."""

import contextlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

import torch
import torch.distributed as dist


def built_buckets(ddp: Any) -> list[int]:
    """The bytes of each bucket that the DDP uses now, by its own logging data."""
    logged = ddp._get_ddp_logging_data()
    return [int(size) for size in str(logged.get("rebuilt_bucket_sizes") or logged["bucket_sizes"]).split(",")]


def default_store() -> Any:
    return dist.distributed_c10d._get_default_store()


def process_groups() -> list[Any]:
    """All groups that this process is in."""
    c10d = dist.distributed_c10d
    return list(c10d._world.pg_map if hasattr(c10d, "_world") else c10d._pg_map)


def comm_hook_name(ddp: Any) -> str:
    """Empty without a hook. The logging data also know the built-in hooks, which leave no trace in Python."""
    return str(ddp._get_ddp_logging_data().get("comm_hook") or "")


def delays_all_reduce(ddp: Any) -> bool:
    return bool(getattr(ddp, "_delay_all_reduce_params", None))


def uses_python_reducer(ddps: list[Any]) -> bool:
    """Whether one of these DDPs does, or a new one would."""
    mode = getattr(sys.modules.get("torch._dynamo.config"), "optimize_ddp", "")
    return str(mode).startswith("python_reducer") or any(getattr(ddp, "_use_python_reducer", False) for ddp in ddps)


def is_part_of_a_mesh(mesh: Any) -> bool:
    if hasattr(mesh, "_get_root_mesh"):
        return bool(mesh._get_root_mesh() != mesh)
    resources = dist.device_mesh._mesh_resources
    if hasattr(resources, "get_root_mesh"):
        return bool(resources.get_root_mesh(mesh) != mesh)
    return resources.get_parent_mesh(mesh) is not None


def without_compiler(model: Any) -> tuple[Any, Callable[[Any], Any] | None]:
    """The module inside the result of torch.compile(), and what compiles another module alike."""
    return (model._orig_mod, model.dynamo_ctx) if hasattr(model, "_orig_mod") else (model, None)


def has_compiled_part(model: Any) -> bool:
    return any(hasattr(module, "_orig_mod") or getattr(module, "_compiled_call_impl", None)
               or hasattr(vars(module).get("forward"), "_torchdynamo_orig_callable") for module in model.modules())


def forget_compiled_graphs() -> None:
    torch._dynamo.reset()


@contextlib.contextmanager
def ignored_by_ddp(module: Any, names: list[str]) -> Iterator[None]:
    """A DDP that is made meanwhile does not overwrite these tensors with those of the first rank."""
    attribute = "_ddp_params_and_buffers_to_ignore"
    owner = without_compiler(module)[0]  # The compiler's wrapper hands all attributes through.
    before = {name: value for name, value in vars(owner).items() if name == attribute}
    vars(owner)[attribute] = [*getattr(module, attribute, ()), *names]
    try:
        yield
    finally:
        del vars(owner)[attribute]
        vars(owner).update(before)


def acts_on_gradient(parameter: Any) -> bool:
    """Whether something, such as an optimizer, runs inside the backward pass once this gradient is complete."""
    hooks = getattr(parameter, "_post_accumulate_grad_hooks", None)
    return bool(hooks) or hasattr(parameter, "_in_backward_optimizers")


def stand_in_for(parameter: Any) -> Any:
    """Another parameter on the same memory, with the same attributes and gradient hooks but with no optimizer."""
    stand_in = torch.nn.Parameter(parameter.data)
    stand_in.__class__ = type(parameter)
    vars(stand_in).update({name: value for name, value in vars(parameter).items() if name != "_in_backward_optimizers"})
    for hook in (parameter._backward_hooks or {}).values():
        stand_in.register_hook(hook)
    return stand_in


def script_attributes(module: Any) -> dict[str, Any]:
    """What a TorchScript module holds outside Python: parameters, buffers and plain attributes. Else nothing."""
    if not isinstance(module, torch.jit.ScriptModule):
        return {}
    found = torch._C._jit_debug_module_iterators(module._c)["named_attributes"]
    return {name: value for name, value in found if not isinstance(value, torch.ScriptModule)}


def set_script_attribute(module: Any, name: str, value: Any) -> None:
    module._c.setattr(name, value)
