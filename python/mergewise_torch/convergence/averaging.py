# SPDX-License-Identifier: Apache-2.0
"""Simulates how each variant averages the ranks' gradients, in one process and without torch.distributed.

tests/torch/test_convergence.py compares every class here with the hook that it simulates, on real ranks.
"""

from abc import ABC, abstractmethod
from itertools import accumulate

import numpy as np
import torch

from mergewise_torch import quantized
from mergewise_torch.compressing.codec import Codec
from mergewise_torch.compressing.settings import settings_of
from mergewise_torch.convergence import variants
from mergewise_torch.convergence.ranks import views
from mergewise_torch.convergence.variants import Variant


class Averaging(ABC):
    # A linear method gives the same result from the mean gradient alone, which is cheaper to compute.
    linear = False

    @abstractmethod
    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        """Writes the optimizer's gradient to `mean`. It may overwrite `gradients`, which has a row for each rank."""


class _Dense(Averaging):
    linear = True

    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        mean.copy_(gradients[0])


class _Fp16(Averaging):
    def __init__(self, elements: int) -> None:
        self.total, self.part = torch.empty(2, elements, dtype=torch.float16)

    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        self.total.zero_()
        for gradient in gradients:
            self.total.add_(self.part.copy_(gradient).div_(len(gradients)))
        mean.copy_(self.total)


class _PowerSgd(Averaging):
    """Simulates PyTorch's powerSGD_hook with error feedback and warm start.

    Both of its matrix multiplications are linear in the ranks' gradients, so only the mean of their residuals matters.
    """

    linear = True

    def __init__(self, shapes: list[torch.Size], seed: int) -> None:
        self.shapes = [torch.Size((shape[0], shape[1:].numel())) for shape in shapes]
        self.residual = torch.zeros(sum(shape.numel() for shape in shapes))
        generator = torch.Generator().manual_seed(int(np.random.RandomState(seed).randint(1_000_000_000)))
        self.right = {}
        # The hook draws for all tensors of one shape before it comes to the next shape.
        for index, (rows, columns) in sorted(enumerate(self.shapes), key=lambda pair: self.shapes.index(pair[1])):
            rank = min(rows, columns, variants.POWER_RANK)
            # The hook sends a tensor uncompressed unless the two factors take less than half of its size.
            if 2 * (rows + columns) * rank < rows * columns:
                self.right[index] = torch.randn(columns, rank, generator=generator)

    @staticmethod
    def _orthogonalized(matrix: torch.Tensor) -> torch.Tensor:
        for index in range(matrix.shape[1]):
            column, rest = matrix[:, index : index + 1], matrix[:, index + 1 :]
            column /= column.norm()
            rest -= (column * rest).sum(0) * column
        return matrix

    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        if step < variants.POWER_START:
            mean.copy_(gradients[0])
            return
        self.residual.add_(gradients[0])
        pairs = zip(views(self.residual, self.shapes), views(mean, self.shapes), strict=True)
        for index, (matrix, result) in enumerate(pairs):
            if index in self.right:
                left = self._orthogonalized(matrix @ self._orthogonalized(self.right[index]))
                self.right[index] = (left.T @ matrix).T
                torch.mm(left, self.right[index].T, out=result)
            else:
                result.copy_(matrix)
        self.residual.sub_(mean)


class _MergewiseHook(Averaging):
    """Simulates Mergewise's compression hook with a single bucket."""

    def __init__(self, variant: Variant, shapes: list[torch.Size], ranks: int, seed: int) -> None:
        self.codec = Codec(settings_of(variant.spec(seed), apart=variant.apart), shapes, ranks)
        self.states = [self.codec.new_memory() for _ in range(ranks)]
        self.messages = torch.stack([self.codec.new_message() for _ in range(ranks)])

    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        for rank, state in enumerate(self.states):
            self.codec.compress(gradients[rank], state, self.messages[rank], rank=rank, iteration=step)
        if self.codec.summed_as is None:
            self.codec.decompress(self.messages, mean, iteration=step)
            return
        total, *others = self.messages.view(self.codec.summed_as)
        for other in others:
            total.add_(other)
        self.codec.decompress(self.messages[0], mean, iteration=step)


class _InBuckets(Averaging):
    """Simulates that hook with several buckets, each of which is compressed by itself."""

    def __init__(self, variant: Variant, shapes: list[torch.Size], ranks: int, seed: int) -> None:
        ends = list(accumulate(variant.buckets))
        buckets = [shapes[end - count : end] for end, count in zip(ends, variant.buckets, strict=True)]
        self.sizes = [sum(shape.numel() for shape in bucket) for bucket in buckets]
        self.hooks = [_MergewiseHook(variant, bucket, ranks, seed) for bucket in buckets]

    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        for hook, own, own_mean in zip(self.hooks, gradients.split(self.sizes, 1), mean.split(self.sizes), strict=True):
            hook.average(step, own, own_mean)


class _TwoRounds(Averaging):
    """Simulates the flat all-reduce of int8 or int4, whose result does not depend on the buckets."""

    def __init__(self, bits: int, weights: list[torch.nn.Parameter], ranks: int, seed: int) -> None:
        layout = quantized.Layout(bits, [weight.numel() for weight in weights], ranks)
        self.kernels = quantized.kernels_for(layout, "cpu")
        self.seed = quantized.seed_of(str(seed), quantized.checksum_of(weights))

    def average(self, step: int, gradients: torch.Tensor, mean: torch.Tensor) -> None:
        mean.copy_(quantized.simulated_all_reduce(self.kernels, gradients.unbind(), seed=self.seed, step=step))


def averaging(variant: Variant, weights: list[torch.nn.Parameter], ranks: int, seed: int) -> Averaging:
    """`weights` are the model's parameters before the first step."""
    shapes = [weight.shape for weight in weights]
    if variant.bits:
        return _TwoRounds(variant.bits, weights, ranks, seed)
    if variant.buckets:
        return _InBuckets(variant, shapes, ranks, seed)
    if variant.compressor:
        return _MergewiseHook(variant, shapes, ranks, seed)
    if variant == variants.POWER_SGD:
        return _PowerSgd(shapes, seed)
    return _Fp16(sum(shape.numel() for shape in shapes)) if variant == variants.FP16 else _Dense()
