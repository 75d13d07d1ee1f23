# SPDX-License-Identifier: Apache-2.0
"""Writes the plans of `deferred_gather` as their files have them."""


def plan_with_norm(ends, deferred):
    """`deferred` has the indices of the buckets that are sent in two halves."""
    buckets = [{"begin": begin, "end": end} for begin, end in zip([0, *ends], ends, strict=False)]
    return {
        "groups": ends,
        "sends": [
            *(
                bucket
                | {"collective": "reduce_scatter" if index in deferred else "all_reduce", "release": "when_ready"}
                for index, bucket in enumerate(buckets)
            ),
            {"begin": ends[-1], "end": ends[-1], "collective": "all_reduce", "release": "when_ready", "norm": True},
            *(
                buckets[index] | {"collective": "all_gather", "release": "before_forward"}
                for index in sorted(deferred, reverse=True)
            ),
        ],
    }
