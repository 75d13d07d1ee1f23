# SPDX-License-Identifier: Apache-2.0
"""Which numbers of a file are within reason: so wide that nothing real is refused, so narrow that nothing overflows."""

import re

LARGEST = 1e18  # This is 31 years in nanoseconds, and an exabyte.
LARGEST_OF_ANY_KIND = 1e40
_SMALLEST = 1e-30  # What rounding leaves of a difference is larger than this.

# Differences and instants may lie below zero, some of them only by rounding.
_SIGNED = re.compile(r"\.(communication_cost|tax|observer|hidden|exposed|begin|end)_ns$|\.labels_ns\.")
# These are neither times nor sizes, or come from a line that may fit badly.
_ANY_KIND = re.compile(r"^seed$|\.saved_against_ddp\.|\.(gap|prediction_error)$|\.(fit|error)\.|\.rows\[")


def expectation(path: str, value: float) -> str | None:
    """What was expected at this place instead of the value, or None where it is within reason."""
    if value == 0 or _SMALLEST <= value <= LARGEST:
        return None
    is_free = _ANY_KIND.search(path)
    if value < 0 and not (is_free or _SIGNED.search(path)):
        return "0 or more"
    largest = LARGEST_OF_ANY_KIND if is_free else LARGEST
    return None if _SMALLEST <= abs(value) <= largest else f"0 or a magnitude from {_SMALLEST:g} to {largest:g}"
