# SPDX-License-Identifier: Apache-2.0
"""Scenarios of train_buckets.py in which find_buckets could change the training, or mislead its user."""

import collections
import dataclasses
import os
import random
import tempfile
from functools import partial
from unittest import mock

import numpy
import torch
import torch.distributed as dist
from bucket_models import build, layers
from bucket_search import EACH_ALONE, RANK, SIZE, rejection, search
from mergewise_torch.buckets import tensor_backup
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.nn.parallel import DistributedDataParallel as DDP


class Rotary(nn.Module):
    """Replaces a buffer, and notes its length in a plain attribute."""

    def __init__(self):
        super().__init__()
        self.grow(1)

    def grow(self, length):
        self.length = length
        self.register_buffer("cos", torch.arange(length).cos()[:, None], persistent=False)

    def forward(self, x):
        if len(x) > self.length:
            self.grow(len(x))
        return x * self.cos[: len(x)]


class FromFirstBatch(nn.Module):
    """Sets its weight in a hook that removes itself, and makes an attribute on the way."""

    def __init__(self):
        super().__init__()
        self.scale = nn.Parameter(torch.ones(64))
        self.handle = self.register_forward_pre_hook(self.initialize)

    def initialize(self, _, inputs):
        assert not hasattr(self, "shift")
        self.scale.data = 1 / (1 + inputs[0].detach().std(0))
        self.shift = inputs[0].detach().mean()
        self.handle.remove()

    def forward(self, x):
        return (x - self.shift) * self.scale


@dataclasses.dataclass(slots=True)
class Schedule:
    calls: int = 0


class Remembering(nn.Module):
    """Changes what its attributes hold, not the attributes."""

    def __init__(self):
        super().__init__()
        self.history, self.window, self.counts = [], collections.deque(maxlen=50), collections.Counter()
        self.nested = {"schedule": (Schedule(), torch.zeros(()), numpy.zeros(1))}
        self.generators = torch.Generator().manual_seed(1), random.Random(1), numpy.random.default_rng(1)
        self.ones = torch.ones(1).expand(64)

    def forward(self, x):
        schedule, tensor, array = self.nested["schedule"]
        schedule.calls += 1
        tensor += 1
        array += 1
        self.history.append(1)
        self.window.append(1)
        self.counts["calls"] += 1
        noise = torch.rand((), generator=self.generators[0]) + self.generators[1].random() + self.generators[2].random()
        seen = schedule.calls + tensor + array[0] + len(self.history) + len(self.window) + self.counts["calls"]
        return x * self.ones + 0.01 * (seen + noise)


class Counting(nn.Module):
    def __init__(self):
        super().__init__()
        self.calls, self.layer = 0, nn.Linear(64, 64)

    def forward(self, x):
        self.calls += 1
        return self.layer(x) + self.calls


class Teacher(nn.Module):
    """A frozen table that is too large to be copied in advance. `update` is called with it in each pass."""

    def __init__(self, update):
        super().__init__()
        self.table = nn.Parameter(torch.randn(1 << 13, 64), requires_grad=False)
        self.update = update

    def forward(self, x):
        with torch.no_grad():
            self.update(self.table)
        return x + self.table[:2]


def training_of(make, wrap=None, pass_ddp=True, before=lambda ddp, step: None, after=lambda pending: None):
    """Whether three steps give the same gradients, to the bit, with a search before them and without.

    With `wrap` the DDP exists before the search, and goes on training after it.
    """
    runs = []
    for searches in (False, True):
        model, step = build(make)
        ddp = wrap and wrap(model)
        pending = before(ddp, step)
        if searches:
            search(ddp if wrap and pass_ddp else model, step, bucket_cap_mb=EACH_ALONE)
        after(pending)
        ddp = ddp or DDP(model)
        seen = []
        for _ in range(3):
            seen += [None if p.grad is None else p.grad.tolist() for p in model.parameters()]
            ddp.zero_grad()
            step(ddp)
        runs.append([*seen, *(p.detach().sum().item() for p in model.parameters())])
    return runs[0] == runs[1]


def behind(*makers):
    return lambda: nn.Sequential(nn.Linear(64, 64), *(make() for make in makers))


def attributes():
    script = getattr(torch.jit, "script", None)
    return {
        "rotary": training_of(behind(Rotary)),
        "first batch": training_of(behind(FromFirstBatch)),
        "containers": training_of(behind(Remembering)),
        "script": training_of(behind(lambda: script(Counting()))) if script else None,
    }


def frozen():
    updates = {
        "in place": lambda table: table.data[:2].mul_(0.9),
        "out": lambda table: torch.neg(table, out=table),
        "assigned": lambda table: setattr(table, "data", table.data * 0.9),
    }
    outcome = {"teachers": training_of(behind(*(partial(Teacher, update) for update in updates.values())))}

    model, step = build(behind(partial(Teacher, lambda _: None)))
    own, copied, real = model[1].table.clone(), [], tensor_backup._SavedTensor.copy
    with mock.patch.object(tensor_backup._SavedTensor, "copy", lambda kept: (copied.append(kept.name), real(kept))):
        search(model, step)
    outcome["copied"], outcome["still each rank's own"] = sorted(copied), torch.equal(own, model[1].table)

    calls = iter(range(1000))
    model[1].update = lambda table: table.add_(1) if next(calls) == 3 and RANK == 1 else None
    try:
        search(model, step)
    except RuntimeError as error:
        outcome["written later"] = str(error)
    return outcome


def other_ddps():
    static = partial(DDP, static_graph=True)
    views = partial(DDP, find_unused_parameters=True, gradient_as_bucket_view=True)
    outcome = {
        "static": training_of(layers, static),
        "static, bare module": training_of(layers, static, pass_ddp=False),
        "static, after one step": training_of(layers, static, before=lambda ddp, step: step(ddp)),
        "bucket views": training_of(layers, views, before=lambda ddp, step: step(ddp)),
        "between forward and backward": training_of(
            layers, DDP, after=lambda loss: loss.backward(), before=lambda ddp, _: ddp(torch.randn(64)).sum()
        ),
    }
    model, step = build(layers)
    ddp = static(model)
    outcome["told"] = rejection(ddp, lambda _: step(ddp))
    for _ in range(3):
        ddp.zero_grad()
        step(ddp)
    gradients = [None] * SIZE
    dist.all_gather_object(gradients, model[0].weight.grad.tolist())
    outcome["step calls the user's DDP"] = gradients[0] == gradients[1]
    return outcome


def given_arguments():
    model, step = build(layers)
    outcome = {}
    for name, arguments in {"cap": {"bucket_cap_mb": 2**-12, "gradient_as_bucket_view": True}, "none": {}}.items():
        outcome[name] = search(DDP(model, **arguments), step, handicap=0.5)
    return outcome


def given_buffers():
    def found(**arguments):
        model, step = build(behind(partial(nn.BatchNorm1d, 64)))
        model[1].running_mean += RANK
        return search(DDP(model, **arguments), step, handicap=0.5)["found"]

    return [found(forward_sync_buffers=False, bucket_cap_mb_list=[0.001, 3]), found(broadcast_buffers=False)]


def notes():
    def said(model, step):
        return search(model, step)["said"]

    model, step = build(layers)
    outcome = {"eval": said(model.eval(), step), "step trains": said(model, lambda m: step(m.train()))}
    outcome["still eval"] = not model.training
    model[0].train()
    outcome["partly eval"] = said(model, step)
    ddp = DDP(model.train(), bucket_cap_mb=3)
    ddp.register_comm_hook(None, fp16_compress_hook)
    outcome["bare module"] = said(model, step)
    ddp = DDP(layers())
    ddp._register_builtin_comm_hook(dist.BuiltinCommHookType.FP16_COMPRESS)
    outcome["built-in hook"] = said(ddp, step)
    if hasattr(torch.Tensor, "register_post_accumulate_grad_hook"):
        model, calls = layers(), []
        model[0].weight.register_post_accumulate_grad_hook(calls.append)
        outcome["optimizer in backward"], outcome["optimizer steps"] = said(model, step), len(calls)
    return outcome


def called_twice():
    """The variable names the cache of models."""
    model, step = build(layers)
    with tempfile.TemporaryDirectory() as directory, mock.patch.dict(os.environ, MERGEWISE_CACHE=directory):
        steps = [search(model, step, bucket_cap_mb=EACH_ALONE)["steps"] for _ in range(2)]
        return {"steps": steps, "files": os.listdir(directory)}


def lasting():
    """Each of these DDPs would leave hooks in the model, or replace its parameters."""
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.tensor.parallel import ColwiseParallel, parallelize_module

    model, step = build(layers)
    grid = init_device_mesh("cpu", (SIZE, 1), mesh_dim_names=("dp", "tp"))
    told = {
        "part of a mesh": rejection(model, step, device_mesh=grid["dp"]),
        "whole mesh": rejection(model, step, device_mesh=init_device_mesh("cpu", (SIZE,))),
    }
    with mock.patch.object(torch._dynamo.config, "optimize_ddp", "python_reducer"):
        told["python_reducer"] = rejection(model, step)
    delayed = layers()
    ddp = DDP(
        delayed, delay_all_reduce_named_params=[("0.bias", delayed[0].bias)], param_to_hook_all_reduce=delayed[1].bias
    )
    told["delayed"] = rejection(ddp, step)
    split = parallelize_module(layers(), grid["tp"], {"0": ColwiseParallel()})
    with mock.patch("bucket_search.state_of", lambda model: [type(p) for p in model.parameters()]):
        told["DTensor"] = rejection(split, step)
        told["lazy"] = rejection(nn.LazyLinear(3), step)
    told["hooks"] = sum(len(module._forward_pre_hooks) for module in (model, split)) + sum(
        len(p._post_accumulate_grad_hooks or ()) for p in model.parameters()
    )
    return told


SCENARIOS = {
    action.__name__: action
    for action in (attributes, frozen, other_ddps, given_arguments, given_buffers, notes, called_twice, lasting)
}
