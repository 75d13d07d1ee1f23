# SPDX-License-Identifier: Apache-2.0
"""One of the four ranks of test_compression_replicas.py: train_replicas.py DIRECTORY SCENARIO"""

import contextlib
import functools
import gc
import hashlib
import weakref
from functools import partial
from unittest import mock

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from mergewise_torch import compress_gradients, fsdp_internals, quantized, tune
from mergewise_torch.ranks import agreement
from torch import nn
from torch.distributed._composable.replicate_with_fsdp import replicate
from torch.distributed.checkpoint.state_dict import get_state_dict
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import FSDPModule, FullyShardedDataParallel, MixedPrecisionPolicy, fully_shard
from torch.distributed.tensor import Replicate
from torch.distributed.tensor.parallel import ColwiseParallel, parallelize_module
from tuned_job import RANK, main

SHAPES = {
    "hsdp": {"replicate": 2, "shard": 2},
    "wide": {"replicate": 4, "shard": 1},
    "flat": {"shard": 4},
    "one replica": {"replicate": 1, "shard": 4},
    "tensor": {"replicate": 2, "shard": 1, "tensor": 2},
}


@functools.cache
def mesh_of(name):
    return init_device_mesh("cpu", tuple(SHAPES[name].values()), mesh_dim_names=tuple(SHAPES[name]))


class Net(nn.Module):
    """No size is a multiple of a block or of the shards. The gradient of `faint` is lost in a block that it shares."""

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.blocks = nn.ModuleList(nn.Sequential(nn.Linear(33, 33), nn.Tanh()) for _ in range(3))
        self.faint, self.unused = nn.Parameter(torch.zeros(33)), nn.Parameter(torch.zeros(5))
        self.head = nn.Linear(33, 6)

    def forward(self, x):
        for block in self.blocks:
            x = block(x)
        return self.head(x + 1e-5 * self.faint).square().mean()


def shard(model, mesh="hsdp", how=fully_shard, **options):
    for module in (*model.blocks, model):
        how(module, mesh=mesh_of(mesh), **options)
    return model


def units_of(model):
    return [module for module in model.modules() if isinstance(module, FSDPModule)]


def whole(tensor):
    return (tensor.full_tensor() if hasattr(tensor, "full_tensor") else tensor).detach()


def digest(tensors):
    return hashlib.sha256(b"".join(whole(tensor).numpy().tobytes() for tensor in tensors)).hexdigest()


def batch(number, rank=RANK):
    return torch.randn(8, 33, generator=torch.Generator().manual_seed(4 * number + rank))


def gradients(model, passes=1, setter="set_requires_all_reduce", rank=RANK):
    model.zero_grad()
    for number in range(passes):
        getattr(model, setter, lambda _: None)(number == passes - 1)
        model(batch(number, rank)).backward()
    return [whole(parameter.grad) for parameter in model.parameters() if parameter.grad is not None]


def train(model, steps):
    optimizer = torch.optim.SGD(model.parameters(), lr=0.5)
    for step in steps:
        model(batch(step)).backward()
        optimizer.step()
        optimizer.zero_grad()
    return digest(model.parameters())


def report(tuning, **more):
    return {**vars(tuning), "steps": [tuning.steps, tuning.lossy_steps], "bytes": tuning.bytes_sent, **more}


def compared(_, prepare=shard, spec="int8", when="after", **how):
    """Compares one step's gradients with those of the same FSDP without compression."""
    plain, model = prepare(Net()), Net()
    if when == "before":
        tuning = compress_gradients(model, spec)
    prepare(model)
    if when == "late":
        gradients(model)
    if when != "before":
        tuning = compress_gradients(model, spec)
    exact = gradients(plain, **how)
    with mock.patch.object(
        quantized.QuantizedAllReduce, "start", autospec=True, side_effect=quantized.QuantizedAllReduce.start
    ) as start:
        found = gradients(model, **how)
    errors = [
        float((ours - theirs).norm() / theirs.norm()) for ours, theirs in zip(found, exact, strict=True) if theirs.any()
    ]
    return report(
        tuning,
        errors=errors,
        bits=digest(found),
        rounds=start.call_count,
        sent=sum(call.args[0].message_bytes for call in start.call_args_list),
        again=digest(gradients(model, **how)),
        compressed=tuning.compressed,
    )


def with_each_unit(action, **options):
    def prepare(model):
        for unit in units_of(shard(model, **options)):
            action(unit)
        return model

    return prepare


def summed(unit):
    unit.set_force_sum_reduction_for_comms(True)
    unit.set_gradient_divide_factor(3.0)


def compiled_blocks(model):
    for index, block in enumerate(model.blocks):
        model.blocks[index] = torch.compile(block, backend="eager")
    return shard(model)


def without_root(model):
    for module in (*model.blocks, model.head):
        fully_shard(module, mesh=mesh_of("hsdp"))
    model.faint.requires_grad_(False)
    return model


def in_pairs(model):
    fully_shard(list(model.blocks[:2]), mesh=mesh_of("hsdp"))
    return fully_shard(model, mesh=mesh_of("hsdp"))


def tensor_parallel(model):
    mesh = mesh_of("tensor")
    parallelize_module(model.head, mesh["tensor"], ColwiseParallel(output_layouts=Replicate()))
    for module in (*model.blocks, model):
        fully_shard(module, mesh=mesh["replicate", "shard"])
    return model


class OwnScatter:
    def __init__(self):
        self.types = []

    def allocate(self, size, *, dtype, device):
        return torch.empty(*size, dtype=dtype, device=device)

    def __call__(self, output_tensor, input_tensor, group, op, async_op=False):
        self.types.append(type(output_tensor).__name__)
        return dist.reduce_scatter_tensor(output_tensor, 2 * input_tensor, op, group, async_op)


def own_code(directory):
    """The reduce-scatter doubles the gradients. The hook makes an all-reduce of its own, which has to stay exact."""
    scatter, sums = OwnScatter(), []

    def hook(buffer):
        numbers = torch.tensor([1000.0, 1.0])
        dist.all_reduce(numbers, group=mesh_of("hsdp").get_group("replicate"))
        sums.append(numbers.tolist())
        buffer.mul_(3)

    def customize(unit):
        unit.set_custom_reduce_scatter(scatter)
        unit.set_all_reduce_hook(hook)

    return {**compared(directory, with_each_unit(customize), when="before"), "types": scatter.types, "sums": sums}


def own_all_reduce(directory):
    if not hasattr(FSDPModule, "set_custom_all_reduce"):
        return {"unsupported": True}
    return compared(
        directory,
        with_each_unit(
            lambda unit: unit.set_custom_all_reduce(lambda tensor, group, op: dist.all_reduce(tensor, op, group))
        ),
    )


def goes_around(directory):
    with mock.patch.object(fsdp_internals.Unit, "all_reduce_replaced", lambda *_: contextlib.nullcontext()):
        return compared(directory)


def overflows(_):
    model = shard(Net())
    compress_gradients(model, "int8")
    (model(batch(0)) * (torch.inf if RANK == 3 else 1)).backward()
    return {"is_finite": bool(whole(model.head.weight.grad).isfinite().any())}


def starts_late(_):
    plain, model = shard(Net()), shard(Net())
    tuning = compress_gradients(model, "int8", start=2)
    history = [(train(model, [step]) == train(plain, [step]), tuning.compressed) for step in range(3)]
    return report(tuning, history=history)


def calls_again(_):
    model = shard(Net())
    tuning, sizes = compress_gradients(model, "int8"), []
    for step, spec in enumerate(("int8", "int8", "int4", "topk", "none")):
        latest, before = compress_gradients(model, spec), tuning.bytes_sent
        bits = train(model, [step])
        sizes.append((latest is tuning, tuning.compressed, tuning.bytes_sent - before))
    return report(tuning, sizes=sizes, bits=bits)


def resumes(directory):
    model = shard(Net())
    tuning = compress_gradients(model, "int8")
    train(model, range(2))
    weights = {name: whole(tensor).clone() for name, tensor in model.state_dict().items()}
    if RANK == 0:
        tuning.save(directory / "saved")
    dcp.save({"compression": tuning}, checkpoint_id=directory / "dcp")
    found = {"whole": [train(model, range(2, 4)), report(tuning)["steps"]]}
    for way in ("saved", "dcp", "other mesh", "anew", "missing"):
        model = Net()
        model.load_state_dict(weights)
        resume = {"saved": "saved", "other mesh": "saved", "missing": "missing"}.get(way)
        tuning = compress_gradients(model, "int8", resume=resume and directory / resume)
        shard(model, "wide" if way == "other mesh" else "hsdp")
        if way == "dcp":
            get_state_dict(model, torch.optim.SGD(model.parameters(), lr=0.5))  # It makes an optimizer step.
            dcp.load({"compression": tuning}, checkpoint_id=directory / "dcp")
        found[way] = [train(model, range(2, 4)), report(tuning)["steps"]]
    return found


def leaves_alone(_, prepare=shard, call=lambda model: compress_gradients(model, "int8"), callers=range(4)):
    model = Net()
    tuning = call(model) if RANK in callers else None
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.2 if len(callers) < 4 else 100):
        is_plain = train(prepare(model), [0]) == train(prepare(Net()), [0])
    return {"is_plain": is_plain, **(report(tuning) if tuning else {})}


def fsdp1(_):
    model = Net()
    tuning = compress_gradients(model, "int8")
    FullyShardedDataParallel(model, device_id=torch.device("cpu"))
    return report(tuning)


def after_ddp(_):
    model = Net()
    tuning = compress_gradients(model, "int8")
    train(nn.parallel.DistributedDataParallel(model, find_unused_parameters=True), [0])
    return report(tuning, bits=train(shard(model), [1, 2]))


def freed(_):
    model = shard(Net())
    tuning = compress_gradients(model, "int8")
    train(model, [0])
    parts = [weakref.ref(model), weakref.ref(model.head.weight)]
    del model
    gc.collect()
    return report(tuning, alive=[part() is not None for part in parts])


def one_group_fails(directory):
    """Ranks 1 and 3 are the replicas of the second shard."""
    connect = quantized.Peers.__init__

    def with_problem(peers, *arguments, **options):
        connect(peers, *arguments, **options | {"problem": "this host has no kernels" * (RANK == 3)})

    with mock.patch.object(quantized.Peers, "__init__", with_problem):
        return compared(directory)


def layers_move(_):
    model = Net()
    tuning = compress_gradients(model, "int8")
    blocks, model = model.blocks, Net()
    model.blocks = blocks
    gc.collect()
    train(shard(model), [0, 1])
    return report(tuning)


BF16, FP16 = (MixedPrecisionPolicy(dtype, dtype) for dtype in (torch.bfloat16, torch.float16))
SCENARIOS = {
    "hsdp": compared,
    "int4": partial(compared, spec="int4"),
    "called before": partial(compared, when="before"),
    "called late": partial(compared, when="late"),
    "no shards": partial(compared, prepare=partial(shard, mesh="wide")),
    "replicate": partial(compared, prepare=partial(shard, mesh="flat", how=replicate), when="before"),
    "accumulates shards": partial(compared, passes=3),
    "accumulates": partial(compared, passes=3, setter="set_requires_gradient_sync"),
    "bf16": partial(compared, prepare=partial(shard, mp_policy=BF16)),
    "fp16": partial(
        compared, prepare=with_each_unit(lambda unit: unit.set_gradient_divide_factor(1e-3), mp_policy=FP16)
    ),
    "sum and factor": partial(compared, prepare=with_each_unit(summed)),
    "zeros for unused": partial(
        compared, prepare=with_each_unit(lambda unit: unit.set_reduce_scatter_unused_params(True))
    ),
    "compiled blocks": partial(compared, prepare=compiled_blocks),
    "no root": partial(compared, prepare=without_root),
    "pairs": partial(compared, prepare=in_pairs),
    "tensor parallel": partial(compared, prepare=tensor_parallel, rank=RANK // 2),
    "own code": own_code,
    "own all-reduce": own_all_reduce,
    "goes around": goes_around,
    "overflows": overflows,
    "starts late": starts_late,
    "one group fails": one_group_fails,
    "layers move": layers_move,
    "calls again": calls_again,
    "resumes": resumes,
    "fsdp1": fsdp1,
    "after ddp": after_ddp,
    "freed": freed,
    "no replicas": partial(leaves_alone, prepare=partial(shard, mesh="flat")),
    "one replica": partial(leaves_alone, prepare=partial(shard, mesh="one replica")),
    "topk": partial(leaves_alone, call=lambda model: compress_gradients(model, "topk")),
    "ranks differ": partial(leaves_alone, call=lambda model: compress_gradients(model, "int4" if RANK else "int8")),
    "fp64": partial(leaves_alone, prepare=partial(shard, mp_policy=MixedPrecisionPolicy(reduce_dtype=torch.float64))),
    "one rank calls": partial(leaves_alone, callers=[2]),
    "tune": partial(leaves_alone, call=tune),
}

if __name__ == "__main__":
    main(lambda name, directory: SCENARIOS[name](directory), ends_like_a_script=["hsdp"])
