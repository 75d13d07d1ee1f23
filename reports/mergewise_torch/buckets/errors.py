# SPDX-License-Identifier: Apache-2.0
"""The one error of find_buckets()."""


class BucketError(RuntimeError):
    """Raised on all ranks with the same message, which is one sentence for the user."""


def reason_of(error: Exception, rank: int) -> str:
    if isinstance(error, BucketError):
        return str(error)
    return f"find_buckets failed on rank {rank} with {type(error).__name__}: {error}"
