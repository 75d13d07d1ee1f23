# SPDX-License-Identifier: Apache-2.0
"""Defines the public functions. Each imports its implementation when it is called, so help() needs no PyTorch."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from mergewise_torch.deferred_updates import DeferredUpdates
from mergewise_torch.errors import TorchMissingError
from mergewise_torch.tuning_result import Tuning

if TYPE_CHECKING:
    import torch
    import torch.distributed as dist

    from mergewise_torch.compressing.state import CompressionState


def tune(
    model: torch.nn.Module,
    steps: int = 100,
    strategy: str | None = None,
    *,
    compress: str | None = None,
    resume: str | os.PathLike[str] | None = None,
    process_group: dist.ProcessGroup | None = None,
    scaler: torch.amp.GradScaler | None = None,
    start: int = 0,
    apart: bool = False,
    **options: Any,
) -> Tuning:
    """Finds the fastest buckets for the DistributedDataParallel (DDP) that trains a model, and continues with them.

        tuning = mergewise.tune(model)

    Call it on all ranks, anywhere before training. The search runs inside the first training steps, and rank 0 prints
    one line at its beginning and one paragraph at its end. Only the errors below are raised. If anything else fails,
    training continues with its own buckets and one warning. A rank that cannot send at all still stalls the others.

    Other buckets can crash a job whose backward pass has collectives of its own, if the ranks' gradients become ready
    in different orders. tune() keeps your buckets if it sees such orders in a model with SyncBatchNorm. Train a job
    with other such collectives without tune(), or with Gloo give them another process group.

    The result follows the model into each later DDP, as after a second fit() or the unfreezing of layers. That DDP gets
    the hook and the residuals in its first step, and the buckets in its second. An unfinished search begins again. The
    buckets are not planned anew if other parameters are trained, so call tune() with other arguments for that. If you
    register a hook of your own, tune() yields with a warning.

    A second call with equal arguments returns the same object, and searches again only if the first had declined or
    given up. Other arguments, or `resume`, take effect in the next forward pass. They start a new search, except for
    `scaler` and `process_group`. Make a second call on all ranks, between two optimizer steps. If the ranks' calls
    differ, the earlier call stays in effect. After compress_gradients(), a call without `compress` only warns.

    The search declines a single rank, and fewer than 20 steps (8 with a strategy, and 2 more with `static_graph`). It
    gives up if other parameters are frozen than when the DDP was made. Its times are corrected for each batch's length.

    Under torch.compile, only DDP's reducer is replaced, so nothing is compiled again. Steps that compile are discarded,
    and the search gives up after more than `steps` of them. The compiler cuts the graph by your `bucket_cap_mb`, and
    buckets that are smaller than those pieces start no earlier. Tuning.buckets stays empty, because DDP would cut the
    graph by a pinned list too. Use `resume` to skip the search.

    With `compress`, the search times six uncompressed steps, and six with each of up to four compressed plans. These do
    not alternate, so a change in the machine's load counts as a difference. If the compressor loses, its residuals are
    added to the next gradients. The strategies "omgs" and "mergecomp" always compress. Under fp16 autocast, only "int8"
    and "int4" work without `scaler`. Nothing is compressed if the hook's memory does not fit, or if the DDP has a hook.

    With `compress`, help(compress_gradients) says what happens under join() and when a rank fails.

    Give the logger "mergewise" a handler or a level to redirect or silence the messages. Warnings use `warnings`.

    Args:
        model: The bare module or its DDP. A DDP that wraps the module later is found too.
        steps: The largest number of optimizer steps that the search may use.
        strategy: A strategy such as "mg_wfbp", which must only send each bucket when it is ready. Training then uses
            that strategy's plan, even if it is slower.
        compress: A compressor such as "topk,density=0.01". The buckets are planned for it, and training uses it if
            that makes the steps faster.
        resume: A directory that Tuning.save() wrote.
        process_group: The group that the compression hook uses. The default is that of the DDP.
        scaler: The torch.amp.GradScaler of the training run, if it has one and `compress` is given.
        start: The number of uncompressed steps before the search begins. They do not count towards `steps`.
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
    return start_tuning(
        model, steps, strategy, compress, resume, process_group=process_group, scaler=scaler, start=start, **options
    )


def compress_gradients(
    model: torch.nn.Module,
    spec: str = "int8",
    *,
    resume: str | os.PathLike[str] | None = None,
    process_group: dist.ProcessGroup | None = None,
    scaler: torch.amp.GradScaler | None = None,
    start: int = 0,
    apart: bool = False,
    as_optimizer: bool = False,
    **options: object,
) -> Tuning:
    """Compresses a model's gradients under DistributedDataParallel (DDP), or between the replicas of FSDP2.

        mergewise.compress_gradients(model, "int8")

    Call it on all ranks, anywhere before training. It compresses from the first step, with no search. If it cannot,
    training continues uncompressed, and the first step gives a warning. Only the errors below are raised.

    The compressor follows the model into each later wrapper. A second call with equal arguments returns the same
    object. Other arguments, or `resume`, take effect in the next step, and "none" ends the compression. A call after
    tune() keeps the buckets that were found, and ends an unfinished search. A saved or copied model has no compressor.
    If DDP gets another process group, training continues uncompressed with a warning, until you make a new DDP.

    The hook never waits for another rank, so your own collectives in the backward pass keep working. A step with new
    buckets sends them after the backward pass, once all ranks have their memory. A DDP's first two steps therefore do
    not overlap. A call for a model without a wrapper concerns no other rank, so one rank can build a model for
    evaluation. With Lightning's ddp_spawn and ddp_fork, or torch.multiprocessing.spawn, you can make the call before
    the ranks start, but the object that it returns in the parent does not follow them.

    If a rank cannot allocate the hook's memory, all ranks continue uncompressed, with a warning. If a rank fails in the
    middle of a compressed step, it raises the error and closes the process group. With Gloo, that wakes the other
    ranks. With NCCL, they wait until the launcher ends them or the group times out.

    Under join(), compression starts only after every rank has processed a batch with the hook installed. While a rank
    has had no data, all ranks send uncompressed gradients. `divide_by_initial_world_size=False` works as it does
    without compression.

    Before the first exchange on GPUs, the call checks that its buffers and NCCL's fit on top of the step's peak memory
    use. The peak is torch.cuda.max_memory_allocated(), so call torch.cuda.reset_peak_memory_stats() if you tried larger
    batch sizes earlier. Memory on CPUs is not checked in advance.

    With Gloo, "int8" and "int4" open connections of their own, on the interface in GLOO_SOCKET_IFNAME. The check of GPU
    memory keeps a reserve of up to 10 % of the step's peak. In the first step it counts any optimizer with `betas` as
    two copies of the weights, which is too much for an 8-bit Adam. It cannot know of memory that you allocate later.
    DDP's second step checks again, but HSDP checks only once. If memory is tight, make the call after the second
    optimizer step. The first step after `resume` loads the residuals before the check, and can run out of memory.

    With TORCH_DISTRIBUTED_DEBUG=DETAIL, a rank that ends before its first step is noticed only at the group's timeout.

    Under FSDP2, accumulation, mixed precision, compiled blocks and tensor parallelism work, and only the all-reduce
    between replicas counts in `bytes_sent`. If a release of PyTorch changes the private names that this needs, the
    model stays uncompressed. FSDP overlaps nothing on CPUs, so its overlap with compression is untested.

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

    return start_compressing(
        model, spec, resume, process_group, scaler, start, as_optimizer, {"apart": apart, **options}
    )


def defer_updates(
    model: torch.nn.Module,
    optimizer: torch.optim.Optimizer | Sequence[torch.optim.Optimizer],
    plan: str | os.PathLike[str] | dict[str, Any] | None = None,
) -> DeferredUpdates:
    """Overlaps half of DistributedDataParallel's (DDP's) communication with the next forward pass. It is experimental.

        deferred = mergewise.defer_updates(model, optimizer, plan="plan.json")
        train(model, optimizer)
        deferred.finish()

    Call it on all ranks, anywhere before training, and train as before, also with clip_grad_norm_(). From the third
    step on, a deferred bucket is only reduce-scattered in the backward pass. Its all-gather follows, and its update
    runs when one of its weights is next used. Until then its tensors have classes of ours, which wait when PyTorch's
    Python API reads them. Other code, such as torch.tensor(weight) or torch.jit.script(model), needs finish() first.
    DDP gets one list of caps for all types, so a model of mixed types has other buckets than its plan.

    If the call cannot defer, the first step gives a warning and training continues as it is. If a loop makes it wait
    early in three steps in a row, rank 0 warns once. If any rank continues to lose the gain in at least 8 of every 10
    steps, all ranks return to DDP's own buckets and all-reduce within 30 steps. An occasional checkpoint or validation
    does not end the deferring. docs/pytorch-limits.md lists these cases, and help(BucketError) the errors during
    training. The call follows the model into each later DDP. Call it again for a new optimizer. A later tune() or
    compress_gradients() replaces it.

    Args:
        model: The bare module or its DDP. A DDP that wraps the module later is found too.
        optimizer: The model's optimizer, or a list of them.
        plan: The file or dict that `mergewise plan -o` wrote, for `deferred_gather` or a strategy that DDP can follow.
            Only Gloo works without it: there are then about 16 equal buckets, and all but the last are deferred.

    Returns:
        An object that counts the deferred steps, and has finish() and remove().

    Raises:
        TypeError: An argument has the wrong type.
        ValueError: The plan cannot be read, or needs another runtime.
        ImportError: PyTorch is not installed.
    """
    require_torch("defer_updates")
    from mergewise_torch.policies.defer import start_deferring

    return start_deferring(model, optimizer, plan)


def find_buckets(
    model: torch.nn.Module, step: Callable[[torch.nn.Module], object], budget: float = 60, **ddp_arguments: Any
) -> dict[str, Any]:
    """Measures a training step before training starts, and returns the fastest buckets for DistributedDataParallel.

        ddp = DistributedDataParallel(model, **mergewise.find_buckets(model, step))

    Call it on all ranks, after init_process_group(). Rank 0 prints what was found. The model, a DDP around it and the
    state of the random number generators stay as they were: weights, buffers, gradients, hooks, modes, the modules'
    attributes and the random states of PyTorch, Python and NumPy are restored bit for bit. A NumPy array above 64 MiB
    is not restored.

    If you pass a DDP, its arguments and caps are used, but not its communication hook. Wrap the module again to use the
    result, and register your hook again. `step` must call the DDP that it is given, and not yours. Unused parameters
    need `find_unused_parameters=True` or `static_graph=True`. With `static_graph`, PyTorch supports neither no_sync()
    nor a model that returns a dataclass. An optimizer inside the backward pass does not run during the call.

    A given `bucket_cap_mb` becomes the baseline. For accumulation, put all micro-batches into `step`, and run all but
    the last under no_sync().

    A large frozen weight is copied only if the first step visibly writes to it. If it changes in another way, as inside
    torch.compile, an error names it, and you must load it again. If the device has no room for a copy of the gradients,
    you get your arguments back. To wake ranks that are stuck in a collective after a failure, the process group is
    closed for good, and if necessary all other groups too.

    A compiled model is compiled at least 17 times, because its graph depends on the buckets, and the compiler's
    in-memory cache is emptied. If that would exceed the budget by 60 s, the call returns your arguments and prints the
    budget that it needs.

    The call rejects `mixed_precision`, `delay_all_reduce_named_params`, the Python reducer of torch.compile, DTensor
    parameters and a `device_mesh` that is part of another, because DDP would change the model permanently. It also
    rejects a model that spans several GPUs, and a lazy module before its first forward pass.

    Args:
        model: The bare module or its DDP.
        step: A function that runs one forward and backward pass through the DDP that it is given, and no optimizer
            step. It is called at least 20 times.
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


def compression(
    model: torch.nn.Module,
    spec: str,
    *,
    process_group: dist.ProcessGroup | None = None,
    scaler: torch.amp.GradScaler | None = None,
    start: int = 0,
    apart: bool = False,
    as_optimizer: bool = False,
    **options: object,
) -> tuple[CompressionState, Callable[..., Any]]:
    """Makes a communication hook for DistributedDataParallel (DDP) that compresses the gradients.

        ddp.register_comm_hook(*mergewise.compression(model, "topk", density=0.01))

    Call it with the same arguments on all ranks. It is no collective. The hook compares the ranks in its first step,
    and raises CompressionError on all of them if they do not fit together. It does so again after a state is loaded, so
    load one on all ranks. PyTorch 1.13 turns that error into a RuntimeError.

    Only the options `messages`, `momentum`, `clip`, `memory` and `seed` may differ between ranks. But `memory` must be
    equal for randk. `seed` must be equal for int8, int4, randk with shared indices, and signsgd and signum on an even
    number of ranks. With `scaler`, `clip` must be set on all ranks or on none. The default `seed` is 0, and
    `messages=2` has no effect, because the hook sends one message for each bucket.

    The hook works with no_sync(), join(), `static_graph` and `gradient_as_bucket_view`. Unlike PyTorch's hook, "bf16"
    works over Gloo too. For fp16, bf16 and randk with shared indices, the all-reduce chooses the order of additions, so
    the last bits can differ from the benchmark's. qsgd and the `clip` of dgc sum in fp64, which is slow on a T4 or a
    GeForce. The hook first checks that each GPU gives the CPU's bits, which briefly takes about 100 MB. With int8 and
    int4, it raises CompressionError if NCCL's buffers do not fit. It does not check the memory for its own buffers.

    Like PyTorch's hooks, it always divides by the initial number of ranks, and warns if join() asks otherwise. For a
    parameter that it did not use, a rank sends zeros, or a random sign with signsgd and signum. The hook cannot be
    captured in a CUDA graph, because a replay would repeat one step's random draws. Graphs of the model alone work.

    The warnings about error feedback miss an outlier in the first three steps, updates that write only to `.data`, and
    weights that are copied in directly, as by torch.distributed.checkpoint. With PyTorch 1.13 they also miss
    clip_grad_value_().

    `state.steps`, `state.lossy_steps` and `state.bytes_sent` count this rank's steps, compressed steps and bytes. The
    state counts each backward pass that exchanges gradients as a step. Random draws and the warm-up of dgc count from
    `start`. With int8 and int4, `state.topology` tells from the first step on whether the exchange is flat or
    hierarchical. In `bytes_sent`, a sparse gradient or one that a hook of your own sends counts with its dense size.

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
        raise TorchMissingError(
            f"{name} needs PyTorch, which is not installed in this environment: run "
            "`pip install torch`, or install Mergewise with its extra `torch`"
        ) from None
