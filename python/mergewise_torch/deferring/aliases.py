# SPDX-License-Identifier: Apache-2.0
"""Finds the weights whose memory can be read under another name, which would not wait for their update."""

import torch
from torch import nn


def sharing_memory(weights: list[nn.Parameter]) -> set[int]:
    """Returns the ids of the weights that overlap another of these, or that other processes can reach."""
    found = {id(weight) for weight in weights if weight.is_cpu and weight.is_shared()}
    spans = sorted((weight.data_ptr(), _extent(weight), id(weight)) for weight in weights)
    furthest_end = 0
    furthest_key = 0
    for begin, extent, key in spans:
        if begin < furthest_end:
            found.update((key, furthest_key))
        if begin + extent > furthest_end:
            furthest_end = begin + extent
            furthest_key = key
    return found


def _extent(tensor: torch.Tensor) -> int:
    """Returns the bytes from the start of a tensor's first element to the end of its last."""
    if tensor.is_contiguous():
        return tensor.nbytes
    last = sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride(), strict=True))
    return (last + 1) * tensor.element_size()
