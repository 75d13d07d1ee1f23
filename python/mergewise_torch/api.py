# SPDX-License-Identifier: Apache-2.0
"""Defines the public functions. Each imports its implementation when it is called, so help() needs no PyTorch."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from mergewise_torch.errors import TorchMissingError
from mergewise_torch.tuning_result import Tuning

if TYPE_CHECKING:
    import torch
    import torch.distributed as dist

    from mergewise_torch.compressing.state import CompressionState


def tune(model: torch.nn.Module, steps: int = 100, strategy: str | None = None, *, compress: str | None = None,
         resume: str | os.PathLike[str] | None = None, process_group: dist.ProcessGroup | None = None,
         scaler: torch.amp.GradScaler | None = None, start: int = 0, apart: bool = False,
         **options: Any) -> Tuning:
    """Finds the fastest buckets for the DistributedDataParallel (DDP) that trains a model, and continues with them.

        tuning = mergewise.tune(model)

    Call it on all ranks, anywhere before training. The search runs inside the first training steps, and rank 0 prints
    one line at its beginning and one paragraph at its end. Only the errors below are raised. If anything else fails,
    training continues with its own buckets and one warning.

    The result follows the model into each later DDP. A second call with equal arguments returns the same object. Other
    arguments, or `resume`, take effect in the next forward pass.

    Args:
        model: The bare module or its DDP. A DDP that wraps the module later is found too.
        steps: The largest number of optimizer steps that the search may use.
        strategy: A strategy such as "mg_wfbp". Training then uses that strategy's plan, even if it is slower.
        compress: A compressor such as "topk,density=0.01". The buckets are planned for it, and training uses it if
            that makes the steps faster.
        resume: A directory that Tuning.save() wrote.
        process_group: The group that the compression hook uses. The default is that of the DDP.
        scaler: The torch.amp.GradScaler of the training run, if it has one and `compress` is given.
        start: The number of uncompressed steps before compression may begin.
        apart: Whether each tensor is compressed separately, and not its whole bucket.
        **options: Options of the compressor, such as `density=0.01`.

    Returns:
        An object that reports what runs, and holds the summary once the search has ended.

    Raises:
        TypeError: An argument has the wrong type, or needs `compress`.
        ValueError: An argument has a wrong value.
        ImportError: PyTorch is not installed.
    """
    require_torch("tune")
    from mergewise_torch.policies.search import start_tuning

    if apart is not False:
        options["apart"] = apart
    return start_tuning(model, steps, strategy, compress, resume, process_group=process_group, scaler=scaler,
                        start=start, **options)


def compress_gradients(model: torch.nn.Module, spec: str = "int8", *, resume: str | os.PathLike[str] | None = None,
                       process_group: dist.ProcessGroup | None = None, scaler: torch.amp.GradScaler | None = None,
                       start: int = 0, apart: bool = False, as_optimizer: bool = False, **options: object) -> Tuning:
    """Compresses a model's gradients under DistributedDataParallel (DDP), or between the replicas of FSDP2.

        mergewise.compress_gradients(model, "int8")

    Call it on all ranks, anywhere before training. It compresses from the first step, with no search. If it cannot,
    training continues uncompressed, and the first step gives a warning. Only the errors below are raised.

    The compressor follows the model into each later wrapper. A second call with equal arguments returns the same
    object. Other arguments, or `resume`, take effect in the next step, and "none" ends the compression.

    Args:
        model: The bare module or its DDP. A DDP or a fully_shard() that comes later is found too.
        spec: An id from `mergewise list compressors`, optionally with options, as in "topk,density=0.01". FSDP2 takes
            "int8" and "int4", and needs replicas, as HSDP and replicate() have.
        resume: A directory that Tuning.save() wrote.
        process_group: The group of the DDP, or of FSDP's replicas. It is found without this argument.
        scaler: The torch.amp.GradScaler of the training run, if it has one. "int8" and "int4" do not need it.
        start: The number of uncompressed steps at the beginning.
        apart: Whether each tensor is compressed separately, and not its whole bucket.
        as_optimizer: Confirms that the optimizer is set up for signsgd or signum, which return only signs.
        **options: Options of the compressor, such as `density=0.01`.

    Returns:
        An object that reports what runs, counts steps and bytes, and saves the compressor's state.

    Raises:
        TypeError: An argument has the wrong type.
        ValueError: An argument has a wrong value.
        CompressionError: The library with the kernels is missing, which only "int8" and "int4" do not need.
        ImportError: PyTorch is not installed.
    """
    require_torch("compress_gradients")
    from mergewise_torch.policies.always import start_compressing

    return start_compressing(model, spec, resume, process_group, scaler, start, as_optimizer,
                             {"apart": apart, **options})


def find_buckets(model: torch.nn.Module, step: Callable[[torch.nn.Module], object], budget: float = 60,
                 **ddp_arguments: Any) -> dict[str, Any]:
    """Measures a training step before training starts, and returns the fastest buckets for DistributedDataParallel.

        ddp = DistributedDataParallel(model, **mergewise.find_buckets(model, step))

    Call it on all ranks, after init_process_group(). Rank 0 prints what was found. The model, a DDP around it and the
    state of the random number generators stay as they were.

    Args:
        model: The bare module or its DDP.
        step: A function that runs one forward and backward pass through the DDP that it is given, and no optimizer
            step. It is called at least 20 times, or 5 times if a cached result is still valid.
        budget: About how many seconds the search may take.
        **ddp_arguments: The other arguments of your DistributedDataParallel, such as `device_ids`.

    Returns:
        `ddp_arguments`, with the arguments that set the buckets if others are faster. All ranks get the same buckets.

    Raises:
        BucketError: An argument is wrong, the model is not supported, or a step failed. All ranks raise it.
        ImportError: PyTorch is not installed.
    """
    require_torch("find_buckets")
    from mergewise_torch.buckets.find import search_before_training
    from mergewise_torch.global_hooks import REGISTRATIONS

    with REGISTRATIONS.paused():  # Its own DDPs train nothing.
        return search_before_training(model, step, budget, ddp_arguments)


def compression(model: torch.nn.Module, spec: str, *, process_group: dist.ProcessGroup | None = None,
                scaler: torch.amp.GradScaler | None = None, start: int = 0, apart: bool = False,
                as_optimizer: bool = False, **options: object) -> tuple[CompressionState, Callable[..., Any]]:
    """Makes a communication hook for DistributedDataParallel (DDP) that compresses the gradients.

        ddp.register_comm_hook(*mergewise.compression(model, "topk", density=0.01))

    Call it with the same arguments on all ranks. It is no collective. The hook compares the ranks in its first step,
    and raises CompressionError on all of them if they do not fit together.

    Args:
        model: The DDP or the module in it.
        spec: An id from `mergewise list compressors`, optionally with options, as in "topk,density=0.01".
        process_group: The group that the hook uses. The default is that of the DDP.
        scaler: The torch.amp.GradScaler of the training run, if it has one.
        start: The number of uncompressed steps at the beginning.
        apart: Whether each tensor is compressed separately, and not its whole bucket.
        as_optimizer: Confirms that the optimizer is set up for signsgd or signum, which return only signs.
        **options: Options of the compressor, such as `density=0.01`.

    Returns:
        The state and the hook, which are the two arguments of `ddp.register_comm_hook()`.

    Raises:
        TypeError: An argument has the wrong type.
        ValueError: An argument has a wrong value, torch.distributed or the model is not initialized, or the DDP uses
            the Python reducer of torch.compile.
        CompressionError: The kernels are missing, or do not support the device.
        ImportError: PyTorch is not installed.
    """
    require_torch("compression")
    from mergewise_torch.compressing import call, compression_hook

    return call.make_hook(model, spec, process_group, scaler, start, apart, as_optimizer, options), compression_hook


def require_torch(name: str) -> None:
    """Raises an error that tells how to get PyTorch, unless it can be imported."""
    try:
        import torch  # noqa: F401
    except ModuleNotFoundError as error:
        if error.name != "torch":
            raise
        raise TorchMissingError(f"{name} needs PyTorch, which is not installed in this environment: run "
                                "`pip install torch`, or install Mergewise with its extra `torch`") from None
