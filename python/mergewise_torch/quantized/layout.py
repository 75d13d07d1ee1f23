# SPDX-License-Identifier: Apache-2.0
"""Cuts the tensors of a bucket into blocks, and deals the blocks into one share for each rank.

A share holds the codes of its blocks, then their bf16 steps, and then zeros up to a multiple of 16 bytes. A message is
all shares in order. A block ends with its tensor, so its content does not depend on the bucket that the tensor is in.
"""

import bisect
import itertools
from collections.abc import Sequence

BITS = {"int8": 8, "int4": 4}
BLOCK = 128  # elements
SHARE_ALIGNMENT = 16


class Layout:
    """`sizes` has the elements of each tensor. `ids` has their indices in the model, which seed the random draws."""

    def __init__(self, bits: int, sizes: Sequence[int], shares: int, ids: Sequence[int] | None = None) -> None:
        self.bits, self.sizes, self.shares = bits, tuple(sizes), shares
        self.ids = tuple(range(len(self.sizes)) if ids is None else ids)
        if bits not in BITS.values():
            raise ValueError(f"bits is {bits}, expected 8 or 4")
        if not 1 <= shares < 2**16:
            raise ValueError(f"the number of ranks is {shares}, expected 1 to {2**16 - 1}")
        if any(size < 0 for size in self.sizes):
            raise ValueError(f"a tensor has {min(self.sizes)} elements, expected 0 or more")
        if len(self.ids) != len(self.sizes) or not all(0 <= tensor_id < 2**32 for tensor_id in self.ids):
            raise ValueError(f"the ids are {list(self.ids)}, expected {len(self.sizes)} numbers from 0 to {2**32 - 1}")
        # Both lists have an entry for each tensor, and one more for the end.
        self.first_elements = [0, *itertools.accumulate(self.sizes)]
        self.first_blocks = [0, *itertools.accumulate(-(-size // BLOCK) for size in self.sizes)]
        self.elements, self.blocks = self.first_elements[-1], self.first_blocks[-1]
        self.share_blocks = -(-self.blocks // shares)
        self.level_bytes = BLOCK * bits // 8  # of one block
        self.share_bytes = -(-self.share_blocks * (self.level_bytes + 2) // SHARE_ALIGNMENT) * SHARE_ALIGNMENT
        self.message_bytes = shares * self.share_bytes

    def tensor_of(self, block: int) -> int:
        """Returns the index of the block's tensor, or the number of tensors if the block is padding."""
        return bisect.bisect_right(self.first_blocks, block) - 1

    def span(self, first_share: int, share_count: int) -> slice:
        """Returns the elements of these shares, which may be none."""
        return slice(
            self.first_element(first_share * self.share_blocks),
            self.first_element((first_share + share_count) * self.share_blocks),
        )

    def first_element(self, block: int) -> int:
        """Returns the index in the bucket of the block's first element, or `elements` if the block is padding."""
        block = min(block, self.blocks)
        tensor = self.tensor_of(block)
        return self.first_elements[tensor] + BLOCK * (block - self.first_blocks[tensor])
