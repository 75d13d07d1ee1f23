# SPDX-License-Identifier: Apache-2.0
"""The errors with which find_buckets() ends without a result."""

from mergewise_torch.errors import BucketError

# Older pickles look for BucketError in this module.
__all__ = ["BucketError", "TrialSkipped"]


class TrialSkipped(Exception):
    """All ranks raise this if a trial is unsafe, or lacks time or memory. find_buckets() then changes no argument."""
