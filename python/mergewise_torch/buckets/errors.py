# SPDX-License-Identifier: Apache-2.0
"""The errors with which find_buckets() ends without a result."""

from mergewise_torch.errors import BucketError

# Older pickles look for BucketError in this module.
__all__ = ["BucketError", "TrialSkipped"]


class TrialSkipped(Exception):
    """All ranks raise this if time or memory is too short for a trial. find_buckets() then changes no argument."""
