# SPDX-License-Identifier: Apache-2.0
"""A strategy for --strategy-command: each bucket takes half of the bytes that are left."""

import json
import sys

SMALLEST_BYTES = 2 * 2**20

tensors = json.load(sys.stdin)["tensors"]  # They are in the order in which they become ready.
left = sum(tensor["bytes"] for tensor in tensors)
ends, filled = [], 0
for count, tensor in enumerate(tensors, 1):
    filled += tensor["bytes"]
    left -= tensor["bytes"]
    # The last bucket cannot overlap with the backward pass, so the buckets shrink towards it.
    if filled >= left >= SMALLEST_BYTES or count == len(tensors):
        ends.append(count)
        filled = 0
json.dump({"schema": "mergewise/plan/1", "groups": ends}, sys.stdout)
