# SPDX-License-Identifier: Apache-2.0
"""Recovers the fields that earlier builds stored only within a name or within other figures.

The stored records stay as they are, so that an export of an older history remains the same.
"""

import re

from msgspec import structs

from mergewise_track.causes import GRADIENTS
from mergewise_track.details import Details


def completed(details: Details) -> Details:
    """Returns the details with the fields that their build did not have yet."""
    if details.plans and not details.buckets:
        counts = {plan: int(found[0]) for plan in details.plans if (found := re.match(r"[0-9]{1,9}", plan))}
        details = structs.replace(details, buckets=counts)
    if "fitted" in details.distrust:
        others = tuple(flag for flag in details.distrust if flag != "fitted")
        details = structs.replace(details, fitted_step=True, distrust=others)
    if details.ratio_batch and not (details.link_ns or details.pinned or details.waits):
        latency, per_mib = (details.costs.get(f"all_reduce {part}", 0) for part in ("latency", "per MiB"))
        details = structs.replace(details, link_ns=latency + per_mib * details.layers.get(GRADIENTS, 0) / 2**20)
    if details.ratio_batch and not (details.scaled or details.sample_ns):
        details = structs.replace(details, sample_ns=details.passes_ns / details.ratio_batch)
    return details
