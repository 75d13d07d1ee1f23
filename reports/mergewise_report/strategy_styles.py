# SPDX-License-Identifier: Apache-2.0
"""Assigns each strategy a colour and a marker, which are the same in all reports."""

import zlib
from collections.abc import Mapping

from mergewise_report.figures.canvas import SERIES

# The position is the colour in report.css, so a new strategy goes to the end.
KNOWN = (
    "wfbp",
    "single",
    "ddp",
    "horovod",
    "mg_wfbp",
    "bytescheduler",
    "dear",
    "mergecomp",
    "tuned",
    "optimal",
    "omgs",
    "plan",
    "megatron",
    "deepspeed",
    "xla",
    "saturation",
    "fsdp",
    "robust",
    "priority",
    "deferred_gather",
)
# In the order of KNOWN. Each can be filled, half filled and hollow.
_MARKERS = "vsohD<>^*Xp8dHP"


def marker(index: int) -> str:
    """Takes a colour index. A marker tells the strategies apart in a print without colours."""
    return _MARKERS[index % len(_MARKERS)]


def of(strategies: Mapping[str, str]) -> dict[str, int]:
    """Maps each display name to its colour index. `strategies` has the id of each name.

    The indexes of a strategy's variants differ by multiples of SERIES, which gives them the same hue with different
    dash patterns.
    """
    variants: dict[str, list[str]] = {}
    for name in sorted(strategies):
        variants.setdefault(strategies[name], []).append(name)
    return {
        name: _colour(strategy) + SERIES * index for strategy, own in variants.items() for index, name in enumerate(own)
    }


def _colour(strategy: str) -> int:
    return KNOWN.index(strategy) if strategy in KNOWN else zlib.crc32(strategy.encode()) % SERIES
