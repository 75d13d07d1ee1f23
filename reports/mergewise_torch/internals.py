# SPDX-License-Identifier: Apache-2.0
"""All uses of PyTorch's private names, so that a release which changes one has a single file to fix."""

from typing import Any


def built_buckets(ddp: Any) -> list[int]:
    """The bytes of each bucket that the DDP uses now, by its own logging data."""
    logged = ddp._get_ddp_logging_data()
    return [int(size) for size in str(logged.get("rebuilt_bucket_sizes") or logged["bucket_sizes"]).split(",")]
