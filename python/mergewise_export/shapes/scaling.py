# SPDX-License-Identifier: Apache-2.0
"""Derives the work of one sample from the layers of a small batch and of twice that batch."""

from __future__ import annotations

import math
from typing import Any

from mergewise_export.shapes.layers import Gemm, Layer

# A batch of 1 is special to broadcasting and to batch norm.
SMALL_BATCH = 2
# This share of the work may follow another rule, as the products between all pairs of samples in CLIP do.
_TOLERANCE = 0.02


def grows(layer: Layer, doubled: Layer) -> bool:
    return doubled.macs > layer.macs if layer.gemms else doubled.moved > 1.1 * layer.moved


def _share(size: int) -> int:
    return max(round(size / SMALL_BATCH), 1)


def product_of(gemm: Gemm, doubled: Gemm | None = None) -> dict[str, Any]:
    """Returns a model file's product. With `doubled` it is that of one sample, and the batch is in m or in count."""
    m, n, k, count = gemm
    in_count = doubled is not None and doubled.repeats > count
    if in_count:
        count = _share(count)
    elif doubled is not None:
        # The three GEMMs of a product's two passes are permutations of each other, so the work stays the same.
        if doubled.m == m:
            m, n, k = (n, math.ceil(m), k) if doubled.n > n else (k, n, math.ceil(m))
        m /= SMALL_BATCH
    # If the tokens do not divide among the experts, fewer experts get whole numbers of them.
    rows = math.ceil(m)
    product = {"m": rows, "n": n, "k": k, "count": max(round(count * m / rows), 1), "batch_in_count": in_count}
    if product["count"] == 1:
        del product["count"]
    return {key: value for key, value in product.items() if value}


def sample_shape(shape: tuple[int, ...], doubled: tuple[int, ...]) -> list[int]:
    axes = [axis for axis, (size, larger) in enumerate(zip(shape, doubled, strict=False)) if size != larger]
    if len(shape) != len(doubled) or not axes:
        return [_share(math.prod(shape))]
    axis = axes[0]
    return [*shape[:axis], *([] if shape[axis] == SMALL_BATCH else [_share(shape[axis])]), *shape[axis + 1 :]]


def follows_the_batch(layers: list[Layer], doubled: list[Layer]) -> bool:
    """Returns whether the work of one sample predicts that of the larger batch."""
    if [(one.name, len(one.gemms)) for one in layers] != [(one.name, len(one.gemms)) for one in doubled]:
        return False
    macs_error = excess = 0.0
    for small, large in zip(layers, doubled, strict=False):
        if grows(small, large):
            sample = sum(math.prod(product_of(*pair).values()) for pair in zip(small.gemms, large.gemms, strict=False))
            macs_error += 2 * SMALL_BATCH * sample - large.macs
            excess += max(large.moved - 2 * small.moved, 0)
    macs, moved = sum(one.macs for one in doubled), sum(one.moved for one in doubled)
    return abs(macs_error) <= _TOLERANCE * macs and excess <= _TOLERANCE * moved
