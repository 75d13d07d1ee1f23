# SPDX-License-Identifier: Apache-2.0
"""A small training that runs under plain DDP or with defer_updates(), and the parts that its cases share."""

from functools import partial

import mergewise
import torch
import torch.distributed as dist
from torch import nn

ADAMW = partial(torch.optim.AdamW, lr=0.01)
SGD = partial(torch.optim.SGD, lr=0.1, momentum=0.9, weight_decay=0.01)
STEPS = range(7)
CASES = {}
rank = dist.get_rank


def case(function):
    CASES[function.__name__] = function
    return function


def flat(values):
    return torch.cat([torch.as_tensor(value).detach().double().flatten() for value in values])


def batch():
    return torch.randn(8, 16)


def block():
    return nn.Sequential(nn.Linear(16, 16), nn.LayerNorm(16), nn.Tanh())


def mlp(*middle):
    return nn.Sequential(block(), block(), *middle, block(), block(), nn.Linear(16, 16))


def squared_error(net):
    return (net(batch()) - batch()).square().mean()


def plan_for(model, ends, deferred):
    """Returns a plan as `mergewise plan -o` writes it, for tensors that are ready in reverse order of definition."""
    named = [(name, weight) for name, weight in model.named_parameters() if weight.requires_grad][::-1]
    buckets = [{"begin": begin, "end": end} for begin, end in zip([0, *ends], ends, strict=False)]
    sends = [
        *(
            bucket | {"collective": "reduce_scatter" if index in deferred else "all_reduce"}
            for index, bucket in enumerate(buckets)
        ),
        {"begin": ends[-1], "end": ends[-1], "collective": "all_reduce", "norm": True},
        *(buckets[index] | {"collective": "all_gather"} for index in deferred[::-1]),
    ]
    return {
        "schema": "mergewise/plan/1",
        "groups": ends,
        "tensors": [name for name, _ in named],
        "shapes": [list(weight.shape) for _, weight in named],
        **({"sends": sends} if deferred else {}),
    }


class Net(nn.Module):
    def __init__(self, run, **members):
        super().__init__()
        self.run = run
        for name, member in members.items():
            setattr(self, name, member)

    def forward(self, x):
        return self.run(self, x)


class Training:
    """A case gets one without the call and one with it. Both must end with the same weights, and return the same."""

    def __init__(self, defers):
        self.defers, self.tolerance = defers, 1e-9
        self.models, self.first, self.results = [], [], []

    def watch(self, model):
        dist.broadcast(first := flat(model.parameters()), 0)
        self.models.append(model)
        self.first.append(first)
        return model

    def call(self, *arguments, **options):
        if self.defers:
            self.results.append(mergewise.defer_updates(*arguments, **options))

    def start(self, model, *makers, loss=squared_error, plan=None, **options):
        self.model, self.loss = self.watch(model), loss
        self.optimizers = [make([w for w in model.parameters() if w.requires_grad]) for make in makers or (SGD,)]
        self.optimizer = self.optimizers[0]
        self.net = nn.parallel.DistributedDataParallel(model, **options)
        self.call(self.net, self.optimizers, plan)
        torch.manual_seed(1 + rank())
        return model

    def backward(self):
        self.loss(self.net).backward()

    def step(self, max_norm=0.05):
        norm = max_norm and nn.utils.clip_grad_norm_(self.model.parameters(), max_norm)
        for optimizer in self.optimizers:
            optimizer.step()
        for optimizer in self.optimizers:
            optimizer.zero_grad()
        return norm

    def run(self, between=lambda: None, after=lambda: None, max_norm=0.05, steps=STEPS):
        """Returns the clipped norms, and the numbers that the two functions have returned."""
        found = [value for _ in steps for value in (self.backward(), between(), self.step(max_norm), after())]
        return [value for value in found if isinstance(value, torch.Tensor | float)]

    def evaluate(self):
        with torch.no_grad():
            outputs = self.net.eval()(torch.ones(2, 16))
        self.net.train()
        return outputs

    def in_float32(self, tolerance=1e-4):
        torch.set_default_dtype(torch.float32)
        self.tolerance = tolerance

    def weights(self):
        return flat(weight for model in self.models for weight in model.parameters())
