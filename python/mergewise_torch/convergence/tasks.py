# SPDX-License-Identifier: Apache-2.0
"""Defines the experiment's two models and their batches. They are plain modules, so real DDP ranks can train them."""

import hashlib
from abc import ABC, abstractmethod
from pathlib import Path

import torch
from torch import nn
from torch.nn import functional

from mergewise_torch.convergence import data

RANKS = 4
STEPS = 300
Batch = tuple[torch.Tensor, torch.Tensor]


class Task(ABC):
    name: str
    title: str
    batch: int  # This many samples go to each rank in a step.
    first_rates: dict[str, float]  # The search for the dense learning rate starts here, by optimizer.
    held_out: Batch
    digest: str  # This identifies the data, so that runs on other data are not resumed.

    @abstractmethod
    def _model(self) -> nn.Module: ...

    @abstractmethod
    def draw(self, generator: torch.Generator, ranks: int) -> Batch:
        """Returns the samples of all ranks for one step, those of rank 0 first."""

    def model(self, seed: int) -> nn.Module:
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(seed)
            return self._model()

    def weights(self) -> int:
        return sum(parameter.numel() for parameter in self.model(0).parameters())


def loss_of(logits: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    return functional.cross_entropy(logits.flatten(0, -2), labels.flatten())


def _digest(*arrays: torch.Tensor) -> str:
    digest = hashlib.sha256()
    for array in arrays:
        digest.update(array.contiguous().numpy().data)
    return digest.hexdigest()[:16]


class Images(Task):
    name, title, batch = "images", "Perceptron on images", 16
    first_rates = {"adamw": 2.0**-10, "sgd": 2.0**-5}
    HELD_OUT, WIDTH = 2000, 672

    def __init__(self, directory: Path | None) -> None:
        self.pixels, self.labels = data.images(directory, "train")
        pixels, labels = (array[: self.HELD_OUT] for array in data.images(directory, "t10k"))
        self.held_out = self._scaled(pixels), labels.long()
        self.digest = _digest(self.pixels, self.labels, pixels, labels)

    @staticmethod
    def _scaled(pixels: torch.Tensor) -> torch.Tensor:
        # These are the mean and the standard deviation of Fashion-MNIST's pixels.
        return pixels.float().sub_(72.9).div_(90.0)

    def _model(self) -> nn.Module:
        return nn.Sequential(
            nn.Linear(data.SIDE**2, self.WIDTH),
            nn.ReLU(),
            nn.Linear(self.WIDTH, self.WIDTH),
            nn.ReLU(),
            nn.Linear(self.WIDTH, data.CLASSES),
        )

    def draw(self, generator: torch.Generator, ranks: int) -> Batch:
        chosen = torch.randint(len(self.pixels), (ranks * self.batch,), generator=generator)
        return self._scaled(self.pixels.index_select(0, chosen)), self.labels[chosen].long()


class ConvolvedImages(Images):
    """This model has enough tensors for the strategies' buckets to differ. It is tested on all test images."""

    name, title, batch = "convolved_images", "Convolutional network on images", 32
    HELD_OUT = 10_000

    def _model(self) -> nn.Module:
        layers: list[nn.Module] = [nn.Unflatten(1, (1, data.SIDE, data.SIDE))]
        for inputs, outputs in ((1, 16), (16, 16), (16, 32), (32, 32), (32, 64), (64, 64)):
            convolution = nn.Conv2d(inputs, outputs, 3, stride=1 if inputs == outputs else 2, padding=1)
            layers += [convolution, nn.GroupNorm(4, outputs), nn.ReLU()]
        return nn.Sequential(*layers, nn.AvgPool2d(2), nn.Flatten(), nn.Linear(64 * 2 * 2, data.CLASSES))


class _Block(nn.Module):
    HEADS = 2

    def __init__(self, width: int) -> None:
        super().__init__()
        self.norm, self.qkv, self.out = nn.LayerNorm(width), nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.mlp = nn.Sequential(
            nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.ReLU(), nn.Linear(4 * width, width)
        )

    def forward(self, hidden: torch.Tensor) -> torch.Tensor:
        samples, length, _ = hidden.shape
        query, key, value = self.qkv(self.norm(hidden)).view(samples, length, 3, self.HEADS, -1).permute(2, 0, 3, 1, 4)
        mask = torch.full((length, length), -torch.inf).triu_(1)
        mixed = (query @ key.transpose(2, 3) * key.shape[-1] ** -0.5 + mask).softmax(-1) @ value
        hidden = hidden + self.out(mixed.transpose(1, 2).reshape(hidden.shape))
        output: torch.Tensor = hidden + self.mlp(hidden)
        return output


class _Transformer(nn.Module):
    def __init__(self, alphabet: int, length: int, width: int) -> None:
        super().__init__()
        self.letters, self.places = nn.Embedding(alphabet, width), nn.Embedding(length, width)
        for table in (self.letters, self.places):
            nn.init.normal_(table.weight, std=width**-0.5)
        self.layers = nn.Sequential(_Block(width), _Block(width), nn.LayerNorm(width), nn.Linear(width, alphabet))

    def forward(self, codes: torch.Tensor) -> torch.Tensor:
        places = torch.arange(codes.shape[1]).expand_as(codes)
        logits: torch.Tensor = self.layers(self.letters(codes) + self.places(places))
        return logits


class Text(Task):
    name, title, batch = "text", "Transformer on characters", 2
    first_rates = {"adamw": 2.0**-7, "sgd": 2.0**-3}
    HELD_OUT, WIDTH, LENGTH, BLOCK = 128, 64, 32, 512

    def __init__(self, path: Path | None) -> None:
        codes = data.text(path)
        self.alphabet, self.digest = int(codes.max()) + 1, _digest(codes)
        # Every tenth block is held out, so that both parts come from all over the text.
        blocks = codes[: len(codes) // self.BLOCK * self.BLOCK].view(-1, self.BLOCK)
        held = torch.arange(len(blocks)) % 10 == 9
        self.blocks = blocks[~held]
        self.held_out = self._windows(blocks[held], self.HELD_OUT, torch.Generator().manual_seed(0))

    def _windows(self, blocks: torch.Tensor, count: int, generator: torch.Generator) -> Batch:
        rows = torch.randint(len(blocks), (count, 1), generator=generator)
        starts = torch.randint(self.BLOCK - self.LENGTH, (count, 1), generator=generator)
        windows = blocks[rows, starts + torch.arange(self.LENGTH + 1)].long()
        return windows[:, :-1], windows[:, 1:]

    def _model(self) -> nn.Module:
        return _Transformer(self.alphabet, self.LENGTH, self.WIDTH)

    def draw(self, generator: torch.Generator, ranks: int) -> Batch:
        return self._windows(self.blocks, ranks * self.batch, generator)


def load(name: str, images: Path | None, text: Path | None) -> Task:
    return Images(images) if name == Images.name else Text(text)
