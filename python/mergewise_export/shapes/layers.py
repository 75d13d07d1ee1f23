# SPDX-License-Identifier: Apache-2.0
"""Describes the work of PyTorch's operators as the layers of a model file."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import torch


class Gemm(NamedTuple):
    """These are `repeats` products C[m x n] = A[m x k] B[k x n]. B is the weight, if there is one."""

    m: float  # An expert's share of the tokens need not be whole.
    n: int
    k: int
    repeats: int = 1


@dataclass
class Layer:
    """One product, or the neighboring other operators of a module. Sizes count the elements of the whole batch."""

    kind: str
    name: str = ""
    module: str = ""
    gemms: list[Gemm] = field(default_factory=list)
    convolution: dict[str, Any] | None = None
    axes: int = 0  # of a convolution's window
    output: tuple[int, ...] = ()
    inputs: int = 0
    moved: int = 0  # the activations that it reads and writes
    pooled: int = 0  # the outputs of its pooling times the area of their window
    weights: int = 0  # the trained and frozen weights that it reads
    parameters: list[str] = field(default_factory=list)
    input_gradient: bool = True
    weight_gradient: bool = True
    nodes: set[int] = field(default_factory=set)  # the sequence numbers of its autograd nodes
    backward: bool = False
    saved_bytes: int = 0
    masked: int = 0  # what attention saves only if it has a mask

    @property
    def macs(self) -> float:
        return sum(map(math.prod, self.gemms))


# This maps each product to the position of its first factor.
FIRST_FACTOR = {
    **dict.fromkeys(("mm", "bmm", "mv", "dot", "_int_mm", "_scaled_mm", "_grouped_mm", "convolution"), 0),
    **dict.fromkeys(("_convolution", "grouped_mm_fallback"), 0),
    **dict.fromkeys(("addmm", "addmm_", "baddbmm", "baddbmm_", "addbmm", "addmv", "_addmm_activation"), 1),
}
# These read only as much of their first operand as they write.
GATHERS = {"embedding", "index", "index_select", "gather", "nll_loss_forward", "nll_loss2d_forward", "_embedding_bag"}
# These do much arithmetic for each byte, but not as GEMMs.
UNCOUNTED = {"_trilinear", "_cdist_forward", "_euclidean_dist", "conv_tbc", "_fft_r2c", "_fft_c2c", "_fft_c2r"}
# A layer of several operators has the last of their kinds in this order.
KINDS = ("other", "add", "concat", "activation", "pool", "norm")


def kind_of(name: str, operator: Any) -> str:
    """Returns the kind of an operator that is no product."""
    if name == "embedding":
        return name
    for word, kind in (("_norm", "norm"), ("pool", "pool"), ("softmax", "activation"), ("dropout", "activation")):
        if word in name:
            return kind
    if name in ("add", "add_", "sub", "sub_"):
        return "add"
    if name in ("cat", "stack"):
        return "concat"
    return "activation" if torch.Tag.pointwise in operator.tags and name != "clone" else "other"


def pooled_elements(name: str, args: Any, output: torch.Tensor) -> int:
    """Returns the outputs of a pooling times the area of their window, or 0 for any other operator."""
    if "pool" not in name or "unpool" in name:
        return 0
    if "adaptive" in name:
        return max(args[0].numel(), output.numel())
    window = args[1] if len(args) > 1 and isinstance(args[1], (list, tuple)) else []
    axes = 3 if "3d" in name else 2
    return output.numel() * math.prod(window if len(window) > 1 else list(window) * axes) if window else 0


def distinct_elements(tensor: torch.Tensor) -> int:
    """Counts the elements without the repetitions of an expanded dimension."""
    if tensor.layout != torch.strided:
        return tensor._nnz()
    return math.prod(size for size, stride in zip(tensor.shape, tensor.stride(), strict=False) if stride or not size)


def matrix_product(left: torch.Tensor, right: torch.Tensor) -> Gemm:
    rows: float = left.shape[-2] if left.dim() > 1 else 1
    columns = right.shape[-1] if right.dim() > 1 else 1
    groups = max(math.prod(left.shape[:-2]), math.prod(right.shape[:-2]), 1)
    # The experts of a grouped product get equal shares of the tokens.
    if left.dim() < right.dim():
        rows /= groups
    elif left.dim() == 3 and right.dim() == 2:
        columns = max(round(columns / groups), 1)
    depth = left.shape[-1] if left.layout == torch.strided else math.ceil(left._nnz() / rows)
    return Gemm(rows, columns, depth, groups)


def convolution(args: Any, output: torch.Tensor) -> Layer:
    image, weight, _, stride, padding, dilation, transposed, output_padding, groups = args[:9]
    channels, window = weight.shape[0] // groups, math.prod(weight.shape[1:])
    if transposed:
        gemm = Gemm(image.numel() // image.shape[1], window, channels, groups)
    else:
        gemm = Gemm(output.numel() // output.shape[1], channels, window, groups)
    axes = weight.dim() - 2
    layer = Layer("conv", gemms=[gemm], axes=axes)
    # With that much padding, the layer is not the gradient of any convolution, and cuDNN cannot run it.
    if transposed and any(extra >= step for extra, step in zip(output_padding, stride, strict=False)):
        return layer
    if axes <= 2:

        def pair(sizes: Any, height: int = 1) -> list[int]:
            return [height if axes == 1 else sizes[0], sizes[-1]]

        layer.output = (*output.shape[:2], *pair(output.shape[2:]))
        layer.convolution = {
            "input": [image.shape[1], *pair(image.shape[2:])],
            "kernel": pair(weight.shape[2:]),
            "stride": pair(stride),
            "padding": pair(padding, 0),
            "dilation": pair(dilation),
            "groups": groups,
        } | ({"transposed": True} if transposed else {})
    return layer


def attention(query: torch.Tensor, value: torch.Tensor, causal: bool, window: int | None = None) -> Layer:
    heads, (positions, width) = math.prod(query.shape[:-2]), query.shape[-2:]
    # Under a causal mask a position sees half of the keys on average.
    keys = (value.shape[-2] + 1) // 2 if causal else value.shape[-2]
    keys = min(keys, window or keys)
    gemms = [Gemm(positions, keys, width, heads), Gemm(positions, value.shape[-1], keys, heads)]
    return Layer("attention", gemms=gemms)
