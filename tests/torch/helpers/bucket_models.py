# SPDX-License-Identifier: Apache-2.0
"""Models for the tests of find_buckets, each with a step on a batch that differs from rank to rank."""

import random
import time

import torch
import torch.distributed as dist
from torch import nn


class Gpt(nn.Module):
    """Its output layer has the weight of its embedding."""

    def __init__(self):
        super().__init__()
        self.tokens = nn.Embedding(2000, 128)
        self.register_buffer("positions", torch.arange(8))
        self.places = nn.Embedding(8, 128)
        self.blocks = nn.ModuleList(
            nn.TransformerEncoderLayer(128, 4, 512, batch_first=True, norm_first=True) for _ in range(3)
        )
        self.head = nn.Linear(128, 2000, bias=False)
        self.head.weight = self.tokens.weight

    def forward(self, tokens):
        x = self.tokens(tokens) + self.places(self.positions)
        for block in self.blocks:
            x = block(x, torch.full((8, 8), float("-inf")).triu(1))
        return self.head(x)


class Odd(nn.Module):
    """Has frozen and shared parameters, one that only some steps of a rank use, and one that none uses."""

    def __init__(self):
        super().__init__()
        self.last, self.sometimes, self.never, self.frozen, self.first, self.twin = (
            nn.Linear(64, 64) for _ in range(6)
        )
        self.twin.weight = self.first.weight
        self.frozen.requires_grad_(False)
        self.register_buffer("calls", torch.zeros(()))

    def forward(self, x):
        self.calls = self.calls + 1
        x = self.twin(self.frozen(self.first(x)).relu())
        return self.last(self.sometimes(x) if random.random() < 0.5 else x)


class Chain(nn.Module):
    """Parameters of these sizes and types, used in this order."""

    def __init__(self, sizes, dtypes, order):
        super().__init__()
        self.weights = nn.ParameterList(torch.ones(n, dtype=dtype) for n, dtype in zip(sizes, dtypes, strict=True))
        self.order = order

    def forward(self, x):
        for index in self.order:
            x = x * self.weights[index].float().mean()
        return x


class Waiting(nn.Module):
    """Each layer's gradient takes `seconds`, in which no processor is used."""

    seconds = 0.0

    def __init__(self, layers, elements):
        super().__init__()
        self.weights = nn.ParameterList(torch.ones(elements) for _ in range(layers))

    def forward(self, x):
        for weight in self.weights:
            x = x + weight.sum()
            x.register_hook(lambda _: time.sleep(self.seconds))
        return x


def resnet18():
    import torchvision

    # Without this start, five steps on so small a batch magnify a rounding error until it is all there is.
    return torchvision.models.resnet18(num_classes=10, zero_init_residual=True)


def layers():
    return nn.Sequential(*(nn.Linear(64, 64) for _ in range(4)))


def build(factory):
    """The model, whose weights and random numbers differ from rank to rank, and its step."""
    torch.manual_seed(dist.get_rank())
    random.seed(dist.get_rank())
    model = factory()
    batch = {Gpt: torch.randint(2000, (2, 8)), resnet18: torch.randn(8, 3, 16, 16)}.get(factory, torch.randn(2, 64))

    def step(m):
        m(batch).float().square().mean().backward()

    return model, step
