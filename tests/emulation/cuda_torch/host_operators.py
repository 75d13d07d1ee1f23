# SPDX-License-Identifier: Apache-2.0
"""On the stand-in, "cuda" tensors lie in host memory, so the CPU's operators can take the place of kernels."""

import torch
from torch.distributed.tensor import DTensor
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves, tree_map

CPU = torch.device("cpu")
# These launch no kernel, and must reach CUDA's allocator or wait for a stream.
WITHOUT_KERNEL = {
    "empty",
    "empty_strided",
    "empty_like",
    "new_empty",
    "new_empty_strided",
    "resize_",
    "set_",
    "record_stream",
    "_local_scalar_dense",
    "is_pinned",
    "_pin_memory",
}
LOADED = set()


def on_gpu(value):
    return isinstance(value, torch.Tensor) and value.is_cuda


def on_host(value):
    """A CPU tensor on the same memory."""
    if isinstance(value, torch.device):
        return CPU
    if isinstance(value, torch.Generator) and value.device != CPU:
        return torch.Generator().manual_seed(value.initial_seed())
    if not on_gpu(value):
        return value
    held = value.untyped_storage()
    storage = torch._C._construct_storage_from_data_pointer(held.data_ptr(), CPU, held.nbytes())
    return torch.empty(0, dtype=value.dtype).set_(storage, value.storage_offset(), value.shape, value.stride())


def copied_to(device, value):
    if not isinstance(value, torch.Tensor) or device.type == "cpu":
        return value
    made = torch.empty_strided(value.shape, value.stride(), dtype=value.dtype, device=device)
    on_host(made).copy_(value)
    return made


class HostOperators(TorchDispatchMode):
    """Autograd and Gloo pass this mode on to their own threads."""

    loads_lazily = False

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        kwargs = kwargs or {}
        if DTensor in types:  # It comes back here with its local tensors.
            return NotImplemented
        name = func.overloadpacket.__name__
        given = [value for value in tree_leaves((args, kwargs)) if on_gpu(value)]
        device = kwargs.get("device") or (given[0].device if given else CPU)
        has_kernel = func.namespace in ("aten", "fsdp") and not func.is_view and name not in WITHOUT_KERNEL
        if not has_kernel or not (given or device.type == "cuda"):
            return func(*args, **kwargs)
        crosses = device.type == "cpu" or (name == "copy_" and args[0].is_cuda != args[1].is_cuda)
        if given and (crosses or (self.loads_lazily and func not in LOADED)):
            torch.cuda.current_stream(given[0].device).synchronize()
        LOADED.add(func)
        result = func(*tree_map(on_host, args), **tree_map(on_host, kwargs))
        if result is None:
            return None
        if "out" in kwargs:
            return kwargs["out"]
        if name.endswith("_") and func._schema.is_mutable:  # __and__ is not in place.
            return args[0]
        return tree_map(lambda value: copied_to(device, value), result)
