# SPDX-License-Identifier: Apache-2.0
"""Detects the wrappers and settings that are not supported. Each check raises Unsupported with the reason."""

from __future__ import annotations

import re

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals, reduced
from mergewise_torch.attachment.setup import Compress
from mergewise_torch.errors import BucketError
from mergewise_torch.kernels.arguments import COMPRESSED_TYPES
from mergewise_torch.ranks.failure import backends_of

SINGLE_RANK = "a single rank reduces nothing"
FROZEN = "parameters were frozen or unfrozen after DDP was made"
NEW_GROUP = "DDP got another process group"
NESTED = (
    "the model is in a DistributedDataParallel inside another one, so its gradients are sent twice: remove your "
    "own DDP if a framework such as Accelerate, Trainer or Lightning makes one."
)
THAWED = (
    "parameters that were frozen when DDP was made are being trained, and DDP does not average their gradients: "
    "wrap the model in a new DDP after you unfreeze them."
)
FSDP2 = (
    "FSDP reduces this model's gradients, and has no buckets to tune: if it has replicas (HSDP), "
    'mergewise.compress_gradients(model, "int8") compresses the all-reduce between them'
)
REPLICATE = (
    "torch.distributed._composable.replicate reduces this model's gradients, and is not supported: use "
    "DistributedDataParallel, or the replicate() of torch.distributed._composable.replicate_with_fsdp"
)
# These wrappers are recognized by their class names, so that no library has to be imported.
OTHER_WRAPPERS = {
    "FullyShardedDataParallel": "FullyShardedDataParallel (FSDP1) reduces this model's gradients: use "
    "DistributedDataParallel, or fully_shard() on a mesh with replicas (HSDP), where "
    'mergewise.compress_gradients(model, "int8") works',
    "FSDPModule": FSDP2,
    "torch.distributed._composable.replicate.DDP": REPLICATE,
    "DataParallel": "torch.nn.DataParallel has no all-reduce: use DistributedDataParallel",
    "DeepSpeedEngine": "DeepSpeed reduces this model's gradients, and is not supported",
}
COMPILED = "under torch.compile, a graph needs all its weights before it begins"
NO_REPLICAS = (
    "FSDP has no replicas here, and only the all-reduce between replicas is compressed: pass fully_shard() "
    'a mesh of two dimensions, such as init_device_mesh("cuda", (hosts, gpus_per_host), '
    'mesh_dim_names=("replicate", "shard"))'
)
# These update each tensor by itself and in place, and draw no random numbers. A subclass may do otherwise.
OPTIMIZERS = (
    "SGD",
    "Adam",
    "AdamW",
    "Adadelta",
    "Adafactor",
    "Adagrad",
    "Adamax",
    "ASGD",
    "Muon",
    "NAdam",
    "RAdam",
    "RMSprop",
    "Rprop",
)
# These hooks have no state, and their result does not depend on the buckets. The value is the dtype that they send.
STATELESS_HOOKS = {"allreduce_hook": None, "fp16_compress_hook": torch.float16, "bf16_compress_hook": torch.bfloat16}


class Unsupported(BucketError):
    """The training uses something that we leave alone. It is no failure of ours."""


def is_alone() -> bool:
    return not dist.is_available() or not dist.is_initialized() or dist.get_world_size() == 1


def check_torch() -> None:
    release = tuple(int(number) for number in re.findall(r"\d+", str(torch.__version__))[:2])
    if release < (2, 11):
        raise Unsupported(f"it needs PyTorch 2.11 or later, and this is {torch.__version__}")
    if not dist.is_available() or (dist.is_initialized() and is_alone()):
        raise Unsupported(SINGLE_RANK)


def check_wrapper(module: nn.Module, takes_fsdp2: bool) -> None:
    # This is known before DDP's constructor ends. Any hook of ours would break the one graph that this mode needs.
    if isinstance(module, DistributedDataParallel) and internals.uses_python_reducer([module]):
        raise Unsupported(
            "the Python reducer of torch.compile has no buckets: leave torch._dynamo.config.optimize_ddp at its default"
        )
    for kind in type(module).__mro__:
        reason = OTHER_WRAPPERS.get(kind.__name__) or OTHER_WRAPPERS.get(f"{kind.__module__}.{kind.__name__}")
        if reason and not (reason == FSDP2 and takes_fsdp2):
            raise Unsupported(reason)


def check_ddp(ddp: DistributedDataParallel, compress: Compress | None, has_our_hook: bool = False) -> None:
    """Checks whether the DDP can get another reducer, with a compression hook if `compress` is given."""
    trained = [parameter for parameter in ddp.module.parameters() if parameter.requires_grad]
    devices, types = {parameter.device for parameter in trained}, {parameter.dtype for parameter in trained}
    if compress is not None and compress.is_fixed and types.isdisjoint(COMPRESSED_TYPES):
        raise Unsupported(f"the gradients are {' and '.join(sorted(map(str, types)))}, expected fp32, bf16 or fp16")
    if compress is not None and not has_our_hook and (name := internals.comm_hook_name(ddp)):
        raise Unsupported(f"DDP has the communication hook {name}, and takes no second one for compression")
    if compress is not None and compress.group not in (None, ddp.process_group):
        raise Unsupported("process_group is not that of the DDP: leave it out")
    if dist.get_world_size(ddp.process_group) == 1:
        raise Unsupported(SINGLE_RANK)
    if setting := internals.bypasses_buckets(ddp):
        raise Unsupported(f"DDP runs with {setting}")
    if getattr(ddp, "skip_all_reduce_unused_params", False):
        raise Unsupported("with skip_all_reduce_unused_params the buckets decide which gradients are reduced")
    # A search needs a clock for the device, and most compressors need kernels.
    takes_any_device = compress is not None and compress.is_fixed and compress.has_two_rounds
    if len(devices) > 1 or not (takes_any_device or all(device.type in ("cpu", "cuda") for device in devices)):
        raise Unsupported(
            f"the model is on {' and '.join(sorted(map(str, devices)))}, expected the CPU or one CUDA device"
        )
    if not reduced.is_unchanged(ddp):
        raise Unsupported(FROZEN)
    _check_hooks(ddp, has_our_hook)


def check_deferring(
    ddp: DistributedDataParallel,
    weights: list[nn.Parameter],
    optimizers: list[torch.optim.Optimizer] | None,
    has_our_hook: bool,
) -> None:
    """Checks what defer_updates() needs besides check_ddp(). Without `optimizers` it only sets the buckets."""
    if not has_our_hook and (name := internals.comm_hook_name(ddp)):
        raise Unsupported(f"DDP has the communication hook {name}")
    if ddp.find_unused_parameters or ddp.static_graph:
        raise Unsupported(
            "DDP runs with static_graph: leave that out"
            if ddp.static_graph
            else "DDP runs with find_unused_parameters: freeze unused parameters, and set that to False"
        )
    if optimizers is None:
        return
    check_step(ddp, has_our_hook)
    for kind in map(type, optimizers):
        if kind.__name__ not in OPTIMIZERS or kind is not getattr(torch.optim, kind.__name__, None):
            raise Unsupported(
                f"the optimizer {kind.__module__}.{kind.__name__} is not known to update tensor by "
                f"tensor, expected one of torch.optim's {', '.join(OPTIMIZERS)}"
            )
    if not any(set(weights) & set(group["params"]) for one in optimizers for group in one.param_groups):
        raise Unsupported("the optimizer has no parameter of this model")
    kinds = {getattr(kind, "plain", kind) for kind in map(type, weights)}  # An earlier call's update may be due.
    if (
        kinds != {nn.Parameter}
        or any(weight.is_complex() for weight in weights)
        or any(isinstance(module, nn.Embedding | nn.EmbeddingBag) and module.sparse for module in ddp.modules())
    ):
        raise Unsupported("a parameter is complex, has sparse gradients, or is of a subclass of Parameter")
    if weights[0].is_cuda and "cuda:gloo" in backends_of(ddp.process_group):
        raise Unsupported("the gradients of a GPU go through Gloo, expected NCCL")


def nested_in(ddp: DistributedDataParallel) -> list[DistributedDataParallel]:
    """Returns the DDPs inside this one that reduce some of its gradients too."""
    return [
        inner
        for inner in ddp.module.modules()
        if isinstance(inner, DistributedDataParallel)
        and set(reduced.parameters_of(inner)) & set(reduced.parameters_of(ddp))
    ]


def check_replicas(groups: list[dist.ProcessGroup | None], compress: Compress | None) -> None:
    """Checks FSDP2's units, given the process group of each one's replicas or None."""
    if not any(group is not None for group in groups):
        raise Unsupported(SINGLE_RANK if is_alone() else NO_REPLICAS)
    if compress is not None and not compress.has_two_rounds:
        raise Unsupported(
            f"'{compress.settings.id}' works only with DistributedDataParallel: use 'int8' or 'int4' with FSDP"
        )
    if compress is not None and compress.group is not None and compress.group not in groups:
        raise Unsupported("process_group is not that of FSDP's replicas: leave it out")


def check_step(ddp: DistributedDataParallel, has_our_hook: bool = False) -> None:
    """Checks the settings that rule out a search, and that a training loop can turn on at any step."""
    if internals.is_joining(ddp):
        raise Unsupported("under ddp.join() a rank that has run out of batches could not take part")
    if internals.uses_compiled_autograd():
        raise Unsupported("compiled autograd would compile the hooks that time the backward pass")
    _check_hooks(ddp, has_our_hook)


def _check_hooks(ddp: DistributedDataParallel, has_our_hook: bool) -> None:
    from torch.distributed.algorithms.ddp_comm_hooks import default_hooks

    if getattr(ddp, "require_manual_backward_finalization", False):
        raise Unsupported("DDP runs with require_manual_backward_finalization")
    name = "" if has_our_hook else internals.comm_hook_name(ddp)
    hooks = {hook for hook, _ in internals.comm_hooks_of(ddp)}
    if (name or hooks) and not (hooks and hooks <= {getattr(default_hooks, known) for known in STATELESS_HOOKS}):
        raise Unsupported(f"the communication hook {name} would not carry over to other buckets")
