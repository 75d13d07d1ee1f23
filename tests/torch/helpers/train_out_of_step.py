# SPDX-License-Identifier: Apache-2.0
"""One of the two ranks of test_out_of_step.py: train_out_of_step.py DIRECTORY SCENARIO

The ranks are late, idle or unlike each other in ways that plain PyTorch accepts.
"""

import contextlib
import copy
import dataclasses
import gc
import io
import os
import sys
import threading
import time
from functools import partial
from multiprocessing.reduction import ForkingPickler
from unittest import mock

import torch
import torch.distributed as dist
from mergewise_torch import compress_gradients, compression, internals, tune
from mergewise_torch.quantized import QuantizedAllReduce
from mergewise_torch.ranks import agreement, failure
from quantized_support import announce, wait_for
from torch import nn
from torch.distributed._composable.replicate import replicate
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.distributed.device_mesh import DeviceMesh
from torch.distributed.fsdp import fully_shard
from torch.distributed.fsdp._fully_shard._fsdp_param_group import FSDPParamGroup
from torch.nn.parallel import DistributedDataParallel
from tuned_job import RANK, TOPK, main, on_all_ranks

UNUSED = {"find_unused_parameters": True}


class Between(torch.autograd.Function):
    @staticmethod
    def forward(context, x, action):
        context.action = action
        return x.clone()

    @staticmethod
    def backward(context, gradient):
        context.action()
        return gradient, None


class Net(nn.Module):
    """`action` runs in the backward pass, once the gradients of the head are ready."""

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.expert, self.head = nn.Linear(64, 64), nn.Linear(64, 64)

    def forward(self, x, uses_expert=True, action=lambda: None):
        return self.head(Between.apply(self.expert(x) if uses_expert else x.requires_grad_(), action))


def step(model, number=0, **options):
    """Returns this rank's gradients."""
    model.zero_grad()
    batch = torch.randn(4, 64, generator=torch.Generator().manual_seed(2 * number + RANK))
    model(batch, **options).square().sum().backward()
    gradients = [parameter.grad for parameter in model.parameters() if parameter.grad is not None]
    return torch.cat([(part.to_local() if hasattr(part, "to_local") else part).flatten() for part in gradients])


def trained(tuning, model, steps=3, **options):
    is_equal = all([torch.equal(*on_all_ranks(step(model, number, **options))) for number in range(steps)])
    return {**vars(tuning), "steps": [tuning.steps, tuning.lossy_steps], "replicas_equal": is_equal}


def two_replicas():
    groups = [dist.group.WORLD, [dist.new_group([rank]) for rank in range(2)][RANK]]
    return DeviceMesh.from_group(groups, "cpu", [[0], [1]], mesh_dim_names=("replicate", "shard"))


def is_late(directory, wrap=lambda: DistributedDataParallel, resumes=False):
    """The first rank comes long after the deadline for a rank that has made no call."""
    model, wrapper = Net(), wrap()
    if resumes:
        compress_gradients(Net(), "topk").save(directory)
        dist.barrier()
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.05):
        tuning = compress_gradients(model, "topk", resume=directory) if resumes else compress_gradients(model, "int8")
        dist.barrier()
        wrapped = wrapper(model)
        time.sleep(0.5 * (RANK == 0))
        return trained(tuning, wrapped)


def forward_alone(_, calls_again=False):
    model = Net()
    tuning, ddp = compress_gradients(model, "int4" if calls_again else "int8"), DistributedDataParallel(model)
    if RANK == 0:
        ddp(torch.ones(4, 64))
    dist.barrier()
    return trained(compress_gradients(model, "int8") if calls_again else tuning, ddp)


def forward_alone_in_another_ddp(_):
    model = Net()
    tuning, ddp, other = compress_gradients(model, "topk"), *(DistributedDataParallel(model) for _ in range(2))
    trained(tuning, ddp)
    if RANK == 0:
        with other.no_sync():
            other(torch.ones(4, 64))
    return trained(tuning, ddp)


def cannot_hook(_):
    model = Net()
    tuning = compress_gradients(model, "int8")
    with mock.patch.object(internals, "hook_forward", side_effect=MemoryError) if RANK else contextlib.nullcontext():
        ddp = DistributedDataParallel(model)
    return trained(tuning, ddp)


def never_waits(_, call, steps, **arguments):
    """The second rank begins each step only once the first is past the buckets of the head."""
    ddp = DistributedDataParallel(Net(), bucket_cap_mb=0.001, **arguments)
    tuning = call(ddp)
    dist.barrier()
    for number in range(steps):
        if RANK == 1 and number != 1:  # In its second forward pass, DDP itself waits.
            wait_for(f"step {number}")
        step(ddp, number, action=partial(announce, f"step {number}") if RANK == 0 else lambda: None)
    return trained(tuning, ddp, 1)


def own_collective(_, spec, second_group=True):
    """On the first rank all buckets are ready before the collective, and on the second none is."""
    group = dist.new_group() if second_group else None
    ddp = DistributedDataParallel(Net(), **UNUSED if second_group else {"bucket_cap_mb": 0.001})
    return trained(
        compress_gradients(ddp, spec, start=1),
        ddp,
        4,
        uses_expert=RANK == 1 or not second_group,
        action=lambda: dist.all_reduce(torch.ones(7), group=group),
    )


@dataclasses.dataclass
class Output:
    loss: torch.Tensor


class Routed(Net):
    def forward(self, x, action):
        before, after = (self.expert, nn.Identity()) if RANK else (nn.Identity(), self.head)
        return Output(after(Between.apply(before(x.requires_grad_()), action)).square().sum())


def collective_before_any_gradient(_):
    """The first rank has all its gradients before the collective, and the second has none."""
    group, ddp = dist.new_group(), DistributedDataParallel(Routed(), **UNUSED)
    tuning = compress_gradients(ddp, "int8")
    ddp(torch.ones(4, 64), lambda: dist.all_reduce(torch.ones(7), group=group)).loss.backward()
    is_equal = all([torch.equal(*on_all_ranks(parameter.grad)) for parameter in ddp.parameters()])
    return {**trained(tuning, ddp, 0), "replicas_equal": is_equal}


def joins(_, batches, spec="int8", divides_by_all=True, by_hand=False, **arguments):
    def last_gradient(model):
        gradient = torch.zeros(1)
        with model.join(divide_by_initial_world_size=divides_by_all):
            for number in range(batches[RANK]):
                gradient = step(model, number)
        return gradient

    plain, ddp = (DistributedDataParallel(Net(), **arguments) for _ in range(2))
    if by_hand:
        ddp.register_comm_hook(*compression(ddp, spec))
        return {"gradient": float(last_gradient(ddp).norm())}
    tuning = compress_gradients(ddp, spec)
    exact, gradient = last_gradient(plain), last_gradient(ddp)
    under_join = {"error": float((gradient - exact).norm() / exact.norm().clamp_min(1)), "lossy": tuning.lossy_steps}
    return {**trained(tuning, ddp, 2), **under_join}


def hook_on_one_rank(_, **arguments):
    plain, ddp = (DistributedDataParallel(Net(), **arguments) for _ in range(2))
    tuning = compress_gradients(ddp, "int8")
    if RANK == 1:
        ddp.register_comm_hook(None, default_hooks.allreduce_hook)
    return {"is_exact": torch.equal(step(ddp), step(plain)), **trained(tuning, ddp)}


def cannot_allocate(_, from_step, start=0):
    ddp = DistributedDataParallel(Net(), bucket_cap_mb=0.001)
    tuning = compress_gradients(ddp, "int8", start=start)
    trained(tuning, ddp, from_step)
    with (
        mock.patch.object(QuantizedAllReduce, "allocate", side_effect=MemoryError) if RANK else contextlib.nullcontext()
    ):
        return trained(tuning, ddp)


def drops_residuals_alone(_):
    ddp = DistributedDataParallel(Net())
    tuning = compress_gradients(ddp, "topk")
    trained(tuning, ddp)
    if RANK == 1:
        tuning.drop_residuals()
    return trained(tuning, ddp)


def raises(_, steps):
    """The second rank fails where no agreement is possible, and lives on. The group's timeout is far away."""
    ddp = DistributedDataParallel(Net(), process_group=dist.new_group())
    tuning = compress_gradients(ddp, "int8")
    trained(tuning, ddp, steps)
    if RANK == 1 and steps == 0:  # It has made the call, and then loses its connections as a dead rank does.
        failure.close_gloo_connections(ddp.process_group)
        return {"raised": "ended"}
    try:
        with (
            mock.patch.object(QuantizedAllReduce, "start", side_effect=MemoryError("injected"))
            if RANK
            else contextlib.nullcontext()
        ):
            step(ddp)
    except (RuntimeError, MemoryError) as error:
        return {"raised": str(error)}
    return {"raised": ""}


def frozen(_, passes_ddp):
    ddp = DistributedDataParallel(Net(), process_group=dist.new_group())
    gc.freeze()
    found = trained(compress_gradients(ddp if passes_ddp else ddp.module, "int8"), ddp)
    return {**found, "global_hooks": len(nn.modules.module._global_forward_pre_hooks)}


def replicated(_, calls_first):
    model = Net()
    tuning = compress_gradients(model, "int8") if calls_first else None
    replicate(model)
    return trained(tuning or compress_gradients(model, "int8"), model, 1)


def carries_nothing(_):
    model = Net()
    with mock.patch.object(dist, "is_initialized", return_value=False):
        compress_gradients(model, "int8")
        sent = bytes(ForkingPickler.dumps(model))
    ddp, saved = DistributedDataParallel(model), io.BytesIO()
    step(ddp)
    torch.save([copy.deepcopy(ddp), ddp], saved)
    return {"has_ours": [b"mergewise" in pickled for pickled in (sent, saved.getvalue())]}


def idle_expert(_):
    reduce = FSDPParamGroup.post_backward

    def with_zeros(group, *arguments):
        for entry in group.fsdp_params:
            if not group.is_sharded and entry.unsharded_param.grad is None:
                entry.unsharded_param.grad = torch.zeros_like(entry.unsharded_param)
        reduce(group, *arguments)

    model = fully_shard(Net(), mesh=two_replicas())
    tuning = compress_gradients(model, "int8")
    step(model)
    with mock.patch.object(FSDPParamGroup, "post_backward", with_zeros):
        return trained(tuning, model, uses_expert=RANK == 0)


class Chunked(Net):
    def forward(self, x):
        return torch.cat([self.head(chunk) for chunk in self.expert(x).chunk(4)])


def chunked_head(_):
    model, mesh = Chunked(), two_replicas()
    for module in (model.expert, model.head, model):
        fully_shard(module, mesh=mesh)
    return trained(compress_gradients(model, "int8", start=2), model)


def counts_calls(_):
    calls, counts = [], []

    def note(frame, event, _argument):
        if event == "call" and f"{os.sep}mergewise_torch{os.sep}" in frame.f_code.co_filename:
            calls.append(frame.f_code.co_name)

    threading.setprofile(note)
    for layers in (1, 40):
        model = nn.Sequential(*(nn.Linear(64, 64) for _ in range(layers)))
        ddp = DistributedDataParallel(model)
        trained(compress_gradients(model, "int8"), ddp, 4)
        gc.collect()
        calls.clear()
        sys.setprofile(note)
        step(ddp)
        sys.setprofile(None)
        counts.append(len(calls))
    return {"calls": counts, "hooks": sum(len(parameter._backward_hooks or ()) for parameter in model.parameters())}


SCENARIOS = {
    "late": is_late,
    "late to resume": partial(is_late, resumes=True),
    "late under hsdp": partial(is_late, wrap=lambda: partial(fully_shard, mesh=two_replicas())),
    "forward alone": forward_alone,
    "forward alone between calls": partial(forward_alone, calls_again=True),
    "forward alone in another ddp": forward_alone_in_another_ddp,
    "cannot hook": cannot_hook,
    "never waits": partial(never_waits, call=partial(compress_gradients, start=3), steps=5),
    "never waits for unused": partial(never_waits, call=compress_gradients, steps=3, **UNUSED),
    "never waits in a search": partial(never_waits, call=partial(tune, **TOPK), steps=12),
    "second group": partial(own_collective, spec="int8"),
    "second group, topk": partial(own_collective, spec="topk"),
    "same group": partial(own_collective, spec="topk", second_group=False),
    "second group, dataclass": collective_before_any_gradient,
    "no batch": partial(joins, batches=(3, 0)),
    "no batch, unused": partial(joins, batches=(3, 0), **UNUSED),
    "no batch, divisor": partial(joins, batches=(3, 0), divides_by_all=False),
    "one batch": partial(joins, batches=(4, 1), bucket_cap_mb=0.001),
    "one batch, unused": partial(joins, batches=(4, 1), **UNUSED),
    "divisor": partial(joins, batches=(3, 2), divides_by_all=False),
    "divisor, fp16": partial(joins, batches=(3, 2), spec="fp16", divides_by_all=False),
    "divisor by hand": partial(joins, batches=(3, 2), divides_by_all=False, by_hand=True),
    "hook on one rank": hook_on_one_rank,
    "hook on one rank, unused": partial(hook_on_one_rank, **UNUSED),
    "no memory for rebuilt buckets": partial(cannot_allocate, from_step=1),
    "no memory at the start": partial(cannot_allocate, from_step=3, start=3),
    "drops residuals alone": drops_residuals_alone,
    "raises": partial(raises, steps=3),
    "ends before its step": partial(raises, steps=0),
    "frozen ddp": partial(frozen, passes_ddp=True),
    "frozen, bare module": partial(frozen, passes_ddp=False),
    "replicate before": partial(replicated, calls_first=False),
    "replicate after": partial(replicated, calls_first=True),
    "carries nothing": carries_nothing,
    "idle expert": idle_expert,
    "chunked head": chunked_head,
    "calls": counts_calls,
}

if __name__ == "__main__":
    main(lambda name, directory: SCENARIOS[name](directory))
