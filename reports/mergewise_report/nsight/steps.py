# SPDX-License-Identifier: Apache-2.0
"""Finds the NVTX ranges that mark the steps of a training."""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from fnmatch import fnmatchcase
from itertools import pairwise

from mergewise_report.nsight.database import Range

_STEP = re.compile(r"step|iter|batch")
_PART_OR_NO_TRAINING = re.compile(r"optim|sched|load|forward|backward|fwd|bwd|warm|\b(e?val|test)|::")
_ADDED_BY_PYTORCH = re.compile(r", (seq|op_id|sizes|input_op_ids) = .*", re.DOTALL)


def plain_name(name: str) -> str:
    """Removes what emit_nvtx() appends."""
    return _ADDED_BY_PYTORCH.sub("", name)


def family_of(name: str) -> str:
    """Returns "train step" for "Train_step #12", and "N" for a bare number."""
    return " ".join(re.findall(r"(?:[^\W\d_]|::)+", plain_name(name).lower())) or "N"


def _outermost(ranges: list[Range]) -> list[Range]:
    kept: list[Range] = []
    for one in ranges:
        if not kept or one.start >= kept[-1].end:
            kept.append(one)
    return kept


def named_steps(ranges: list[Range], name: str) -> list[Range]:
    """Takes a name with any number or none, or a pattern with `*`."""
    if "*" in name:
        return _outermost([one for one in ranges if fnmatchcase(plain_name(one.name), name)])
    wanted = {family_of(name), family_of(name.removesuffix("N"))}
    return _outermost([one for one in ranges if family_of(one.name) in wanted])


def possible_steps(ranges: list[Range], launches: list[int]) -> dict[str, list[Range]]:
    """Returns the families of ranges that contain most launches of their time. Repeated and full ones come first."""

    def count(start: int, end: int) -> int:
        return bisect_right(launches, end) - bisect_left(launches, start)

    families = defaultdict(list)
    for one in ranges:
        families[family_of(one.name)].append(one)
    found = []
    for family, nested in families.items():
        members = _outermost(nested)
        inside = sum(count(one.start, one.end) for one in members)
        repeated = len(members) > 1
        if 2 * inside > (count(members[0].start, members[-1].end) if repeated else len(launches)):
            found.append((not repeated, -inside, len(members), family, members))
    return {family: members for *_, family, members in sorted(found)}


def is_step(family: str) -> bool:
    return bool(_STEP.search(family)) and not _PART_OR_NO_TRAINING.search(family)


def own_numbers(steps: list[Range]) -> list[int] | None:
    """Returns the numbers in the names, if these count upwards."""
    found = ([int(digits) for digits in re.findall("[0-9]{1,15}", plain_name(one.name))] for one in steps)
    return next((list(column) for column in zip(*found, strict=False) if all(a < b for a, b in pairwise(column))), None)
