# SPDX-License-Identifier: Apache-2.0
"""Times a step of a real framework under the virtual clock. Its scenario is a file with a request.

Each framework's function wraps the stand-in, and returns a step that clips by the global norm. Its arguments are the
options of our strategy of that name.
"""

import json
import os
import re
import sys
from pathlib import Path
from unittest import mock

import forked_ranks
import torch
import torch.distributed as dist
import virtual_clock
from stand_in import stand_in_for
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

# ci/setup.sh keeps the rivals apart, because Transformers and Lightning behave differently where they find DeepSpeed.
sys.path.append(str(Path(__file__).resolve().parents[3] / ".venv-torch/rivals"))
os.environ.update(DS_ACCELERATOR="cpu", OTEL_SDK_DISABLED="true")

DTYPES = {"fp32": torch.float32, "bf16": torch.bfloat16, "fp16": torch.float16}


def import_megatron():
    for needs_triton in ("transformer.moe.ops.paged_stash", "ssm.ops.common.causal_conv1d_varlen"):
        sys.modules[f"megatron.core.{needs_triton}"] = mock.MagicMock()
    import megatron.core.distributed

    return megatron.core


def warm_up():
    import deepspeed  # noqa: F401

    import_megatron()


def loss_of(model):
    return model(torch.zeros(1)).sum()


def plain_step(model):
    optimizer = torch.optim.SGD(model.parameters(), 0.0, foreach=True)

    def step():
        optimizer.zero_grad()
        loss_of(model).backward()
        if isinstance(model, torch.nn.parallel.DistributedDataParallel):
            virtual_clock.synchronize()  # Its reducer has waited for futures.
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()

    return step


def ddp(model, _profile, cap_bytes=None):
    cap = cap_bytes and cap_bytes / 2**20
    return plain_step(torch.nn.parallel.DistributedDataParallel(model, bucket_cap_mb=cap, gradient_as_bucket_view=True))


def blocks_of(model):
    names = [name for name, _ in model.named_parameters()]
    block = r"(.*?\.\d+)\." if any(re.search(r"\.\d+\.", name) for name in names) else r"(.*?\d[^.]*)\."
    found = filter(None, (re.match(block, name) for name in names))
    return [[model.get_submodule(name)] for name in dict.fromkeys(match[1] for match in found)]


def joined_layers(model, profile, unit_bytes):
    """Returns the units in forward order. The root takes the first one."""
    names = dict.fromkeys(tensor["name"].rpartition(".")[0] for tensor in reversed(profile["tensors"]))
    units = [[]]
    for layer in map(model.get_submodule, names):
        if units[-1] and sum(weight.nbytes for one in (*units[-1], layer) for weight in one.parameters()) > unit_bytes:
            units.append([])
        units[-1].append(layer)
    return units[1:]


def fsdp(
    model,
    profile,
    reshard_after_forward=True,
    unit_bytes=None,
    prefetch=1,
    reduce_scatter_buffers=1,
    param_dtype="fp32",
):
    policy = MixedPrecisionPolicy(param_dtype=DTYPES[param_dtype], reduce_dtype=torch.float32)
    units = joined_layers(model, profile, unit_bytes) if unit_bytes else blocks_of(model)
    for unit in units:
        fully_shard(unit if unit[1:] else unit[0], reshard_after_forward=reshard_after_forward, mp_policy=policy)
    fully_shard(model, mp_policy=policy)
    if prefetch == "all":
        model.set_modules_to_forward_prefetch([unit[0] for unit in units])
    if reduce_scatter_buffers != 1:
        count = len(units) + 1 if reduce_scatter_buffers == "all" else reduce_scatter_buffers
        model.set_reduce_scatter_max_input_buffers(count)
    return plain_step(model)


def megatron(
    model, _profile, bucket_size=None, distributed_optimizer=False, pad_for_high_bandwidth=False, param_dtype="fp32"
):
    """Megatron's optimizer needs CUDA, so the all-reduce of its norm stands for it."""
    core = import_megatron()
    torch.cuda.current_device = lambda: "cpu"
    torch.cuda.is_current_stream_capturing = lambda: False
    core.parallel_state.initialize_model_parallel(create_gloo_process_groups=False)
    settings = core.distributed.DistributedDataParallelConfig(
        bucket_size=bucket_size,
        overlap_grad_reduce=True,
        use_distributed_optimizer=distributed_optimizer,
        overlap_param_gather=distributed_optimizer,
        pad_buckets_for_high_nccl_busbw=pad_for_high_bandwidth,
        grad_reduce_in_fp32=True,
    )
    model = core.distributed.DistributedDataParallel(
        core.transformer.TransformerConfig(num_layers=1, num_attention_heads=1), settings, model.to(DTYPES[param_dtype])
    )

    def step():
        model.zero_grad_buffer()
        loss_of(model).backward()
        model.finish_grad_sync()
        if distributed_optimizer:
            dist.all_reduce(torch.zeros(1))

    return step


def deepspeed(model, profile, reduce_bucket_size=None):
    """This is the whole engine with ZeRO-2. Its accelerator for CPUs gets streams, and so takes the path for GPUs."""
    import deepspeed

    sys.modules["deepspeed.comm.torch"].build_shm_op = lambda: None  # It would compile a library.
    accelerator = type(deepspeed.get_accelerator())
    accelerator.is_synchronized_device = lambda _: False
    accelerator.use_host_timers = lambda _: True
    accelerator.Stream, accelerator.Event = virtual_clock.Stream, virtual_clock.Event
    accelerator.stream, accelerator.synchronize = staticmethod(virtual_clock.on_stream), virtual_clock.synchronize
    accelerator.current_stream = accelerator.default_stream = virtual_clock.current_stream
    torch.Tensor.record_stream = lambda *_: None
    size = {"reduce_bucket_size": reduce_bucket_size} if reduce_bucket_size else {}
    micro_batches = profile.get("accumulation", 1)
    engine, *_ = deepspeed.initialize(
        model=model,
        optimizer=torch.optim.SGD(model.parameters(), 0.0),
        config={
            "train_micro_batch_size_per_gpu": 1,
            "gradient_accumulation_steps": micro_batches,
            "gradient_clipping": 1.0,
            "zero_allow_untested_optimizer": True,
            "zero_optimization": {"stage": 2, "overlap_comm": True, **size},
        },
    )

    def step():
        for _ in range(micro_batches):
            engine.backward(loss_of(engine))
            engine.step()

    return step


if __name__ == "__main__":
    request = json.loads(Path(sys.argv[2]).read_text())
    profile = request["profile"]
    virtual_clock.install(profile)
    step = globals()[request["framework"]](stand_in_for(profile), profile, **request["options"])
    # DDP and Megatron learn the ready order in their first step, and DDP's ranks agree on it in the second.
    for _ in range(2 if request["framework"] == "ddp" else 1):
        step()
    forked_ranks.report(virtual_clock.timed(step))
