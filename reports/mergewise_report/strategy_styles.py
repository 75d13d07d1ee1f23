# SPDX-License-Identifier: Apache-2.0
"""Assigns each strategy a colour and a marker. Those of a built-in one are the same in all reports."""

from collections.abc import Collection, Mapping
from itertools import count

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
# A user's strategies take the first of these that their figure lacks. Their colours and markers are far from those of
# the papers' strategies, so that one strategy keeps its look from figure to figure.
_SPARE = (14, 12, 9, 13, 11, 8)


def marker(index: int) -> str:
    """Takes a colour index. A marker tells the strategies apart in a print without colours."""
    return _MARKERS[index % len(_MARKERS)]


def least_size(shape: str) -> float:
    """A small cross or star looks like a diamond."""
    return 7 if shape in ("P", "X", "*") else 0


def of(strategies: Mapping[str, str]) -> dict[str, int]:
    """Maps each display name to its colour index. `strategies` has the id of each name.

    The indexes of a strategy's variants differ by multiples of SERIES, which gives them the same hue with different
    dash patterns.
    """
    variants: dict[str, list[str]] = {}
    for name in sorted(strategies):
        variants.setdefault(strategies[name], []).append(name)
    colours = {strategy: KNOWN.index(strategy) for strategy in variants if strategy in KNOWN}
    for strategy in sorted(variants.keys() - colours.keys()):
        taken = {colour + SERIES * index for own, colour in colours.items() for index in range(len(variants[own]))}
        colours[strategy] = _spare(taken)
    return {
        name: colours[strategy] + SERIES * index for strategy, own in variants.items() for index, name in enumerate(own)
    }


def _spare(taken: Collection[int]) -> int:
    """Returns an index with a new colour and a new marker, or else with a new colour, or else with new dashes."""
    free = [index for index in (*_SPARE, *range(SERIES)) if index not in taken]
    markers = set(map(marker, taken))
    dashed = (index for index in count(SERIES) if index not in taken)
    return next((index for index in free if marker(index) not in markers), free[0] if free else next(dashed))
