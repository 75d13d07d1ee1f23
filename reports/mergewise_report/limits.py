# SPDX-License-Identifier: Apache-2.0
"""Defines the valid range of the numbers in an input file.

The range is wide enough for any real measurement, and narrow enough that no later calculation overflows.
"""

import re

MAX_MAGNITUDE = 1e18  # This is 31 years in nanoseconds, and an exabyte.
MAX_UNITLESS = 1e40
_MIN_MAGNITUDE = 1e-30  # What rounding leaves of a difference is larger than this.

# Differences and instants may lie below zero, some of them only by rounding. So do the waits of a sped-up link.
_SIGNED = re.compile(
    r"\.(communication_cost|tax|observer|hidden|exposed|begin|end|saved)_ns$|\.labels_ns\."
    r"|\.(hidden|hidden_low|hidden_high|compute_slowdown)$|\.hidden_fractions\["
    r"|[._]range\.(least|greatest)$|(change|versus|[._]mean)(\.(value|low|high))?$"
    r"|\.slowed_link\.ns_per_byte$|\.with(out)?_slowdown$"
)
# These are neither times nor sizes, or come from a line that may fit badly.
_UNITLESS = re.compile(r"^seed$|\.saved_against_ddp\.|\.(gap|prediction_error)$|\.(fit|error)\.|^papers.*\.rows\[")


def expectation(path: str, value: float) -> str | None:
    """Returns None if the value is valid at this JSON path, and otherwise a description of the valid range."""
    if value == 0 or _MIN_MAGNITUDE <= value <= MAX_MAGNITUDE:
        return None
    is_free = _UNITLESS.search(path)
    if value < 0 and not (is_free or _SIGNED.search(path)):
        return "0 or more"
    largest = MAX_UNITLESS if is_free else MAX_MAGNITUDE
    return (
        None if _MIN_MAGNITUDE <= abs(value) <= largest else f"0 or a magnitude from {_MIN_MAGNITUDE:g} to {largest:g}"
    )
