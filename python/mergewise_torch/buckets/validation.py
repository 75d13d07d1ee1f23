# SPDX-License-Identifier: Apache-2.0
"""Rejects the arguments and models that find_buckets() does not support, before it touches the model."""

import torch

from mergewise_torch import internals
from mergewise_torch.buckets.job import Job
from mergewise_torch.errors import BucketError
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.model_info import SIGNATURE

# With these arguments, DDP adds hooks to the model that cannot be removed.
IRREVERSIBLE_DDP_ARGS = ("mixed_precision", "delay_all_reduce_named_params")


def check_call(model: object, step: object, arguments: Arguments) -> None:
    """Raises BucketError for invalid arguments. All ranks run the same script, so this needs no communication."""
    if not isinstance(model, torch.nn.Module) or not callable(step):
        raise BucketError(
            f"find_buckets(model, step) got a {type(model).__name__} and a {type(step).__name__}, "
            "expected a torch.nn.Module and a function that takes it"
        )
    for name, value in arguments.items():
        if name not in SIGNATURE:
            raise BucketError(
                f"find_buckets: DistributedDataParallel of PyTorch {torch.__version__} has no argument "
                f"'{name}': correct it or leave it out"
            )
        if name in IRREVERSIBLE_DDP_ARGS and value is not None:
            raise BucketError(
                f"find_buckets: '{name}' would change the model for good: give it to DistributedDataParallel alone"
            )
        if name == "device_mesh" and value is not None and getattr(value, "ndim", 0) != 1:
            raise BucketError(f"find_buckets: device_mesh is {value!r}, expected a DeviceMesh of one dimension")


def check_model(job: Job) -> None:
    """Raises BucketError for an unsupported model. The outcome can differ between ranks."""
    _check_other_reducers(job)
    for name, tensor in (*job.module.named_parameters(), *job.module.named_buffers()):
        if type(tensor).__name__ == "DTensor":
            raise BucketError(
                f"find_buckets: '{name}' is a DTensor, which DDP would replace for good: use "
                "DistributedDataParallel alone with tensor parallelism, and neither with FSDP"
            )
        if torch.nn.parameter.is_lazy(tensor):
            raise BucketError(f"find_buckets: '{name}' is not initialized yet: run one forward pass first")
    if not job.parameters:
        raise BucketError("find_buckets: no parameter of the model requires a gradient, so nothing is reduced")
    for device in job.devices:
        if device.type not in ("cpu", "cuda"):
            raise BucketError(f"find_buckets: the model lies on {device}, expected the CPU or CUDA devices")
    devices = dict.fromkeys(str(parameter.device) for parameter in job.module.parameters() if parameter.is_cuda)
    if len(devices) > 1:
        raise BucketError(
            f"find_buckets: the model lies on {' and '.join(devices)}, expected one GPU for each "
            "process: use DistributedDataParallel alone for a model that spans several"
        )


def _check_other_reducers(job: Job) -> None:
    if internals.uses_python_reducer(job.others):
        raise BucketError(
            "find_buckets: with optimize_ddp = 'python_reducer' DDP has no buckets and leaves hooks in "
            "the model: leave out the call, or that setting of torch._dynamo.config"
        )
    meshes = [job.arguments.get("device_mesh"), *(getattr(ddp, "device_mesh", None) for ddp in job.others)]
    if any(mesh is not None and internals.is_part_of_a_mesh(mesh) for mesh in meshes):
        raise BucketError(
            "find_buckets: device_mesh is a part of another mesh, with which DDP changes the model for "
            "good: without tensor parallelism, pass process_group=mesh.get_group() instead"
        )
    for ddp in job.others:
        used = getattr(ddp, "mixed_precision", None), internals.delays_all_reduce(ddp)
        for name, is_used in zip(IRREVERSIBLE_DDP_ARGS, used, strict=True):
            if is_used:
                raise BucketError(
                    f"find_buckets: the model is inside a DDP with '{name}', whose hooks would run in "
                    "every step: call find_buckets before you make that DDP"
                )
