# SPDX-License-Identifier: Apache-2.0
"""Finds the software, settings and hosts that separate the slow runs of a case from its fast ones."""

import math
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import pairwise

from mergewise_report.lists import listed
from mergewise_report.secret_variables import without_secrets

from mergewise_track.cases import GPU_NUMBERS, NOT_ALWAYS_RECORDED, Fields, is_of_run, lacks_strategy_of
from mergewise_track.differences import Difference

_HOSTS, _NCCL_SETTINGS, _OPTIONS = "hosts", "NCCL_* settings", "the test's options"
_TEST_OPTION = re.compile(r"nThread x nGpus|(\w+ )?iters|validation|graph|unalign|blocking|parallel init|per-iteration")
# A scheduler may give these a new value for every job, which then differs between any two sides.
_ASSIGNED = re.compile(rf"hosts?|{GPU_NUMBERS}|[A-Z]+_\w+")
_ALPHA = 0.05  # The probability that a host is in exactly the slow runs by chance.


@dataclass
class SoftwareChanges:
    changed: list[Difference | str] = field(default_factory=list)  # A string describes a change of hosts.
    unchanged: list[str] = field(default_factory=list)
    varying: list[str] = field(default_factory=list)
    not_recorded: list[str] = field(default_factory=list)


@lru_cache(maxsize=1024)
def host_set(text: str) -> frozenset[str]:
    """Splits the value of "host" or "hosts". A name may be followed by its address in parentheses."""
    return frozenset(re.findall(r"\S+(?: \([^ )]*\))?", text)) - {"and"}


def _rotates(*sides: list[str]) -> bool:
    steps = [earlier != later for side in sides for earlier, later in pairwise(side)]
    return sum(steps) > max(1, len(steps) / 4)


def _among_rotating_hosts(old: list[str], new: list[str]) -> Difference | str:
    """Describes a host that only the new runs have, or a move to another pool of hosts. Returns "" otherwise."""
    before, after = (Counter(host for text in side for host in host_set(text)) for side in (old, new))
    as_frequent = [host for host, count in (before + after).items() if count == len(new)]
    only_new = sorted(host for host in as_frequent if host not in before)
    if only_new and len(as_frequent) / math.comb(len(old) + len(new), len(new)) <= _ALPHA:
        return f"{listed(only_new)} took part in all {len(new)} new runs, and in none of the {len(old)} before"
    if before.keys().isdisjoint(after) and all(side.total() >= 2 * len(side) for side in (before, after)):
        return Difference(_HOSTS, " ".join(sorted(before)), " ".join(sorted(after)))
    return ""


def _change(key: str, old: list[str], new: list[str], in_order: bool) -> Difference | str:
    if not set(old).isdisjoint(new):
        return ""
    if _ASSIGNED.fullmatch(key) and _rotates(old, new):
        return _among_rotating_hosts(old, new) if key in ("host", _HOSTS) else ""
    before, after = (old[-1], new[0]) if in_order else (" and ".join(sorted(set(side))) for side in (old, new))
    return Difference(key, before, after)


def _topic(key: str) -> str:
    if key.startswith(("NCCL_", "RCCL_")):
        return _NCCL_SETTINGS
    return _OPTIONS if _TEST_OPTION.fullmatch(key) else {"host": _HOSTS, "NCCL": "NCCL's version"}.get(key, key)


def software_changes(old: Sequence[Fields], new: Sequence[Fields], in_order: bool = False) -> SoftwareChanges:
    """Sorts the keys that the runs of two sides record. A key changed only if no value of it occurs on both sides.

    If the runs are `in_order` of time, a change is described by the last old value and the first new one. They
    are then the entries of a history, whose strategies may come and go.
    """
    old, new = ([without_secrets(run) for run in side] for side in (old, new))
    found = SoftwareChanges()
    keys = {key for run in (*old, *new) for key in run}
    # The key "host" names only the host of rank 0 if "hosts" exists.
    keys.discard("host" if all(any(_HOSTS in run for run in side) for side in (old, new)) else _HOSTS)
    differing = set()
    for key in sorted(keys):
        is_optional = key in (*NOT_ALWAYS_RECORDED, "driver", "host", "NCCL")
        sides = [
            [run for run in side if is_optional or not (in_order and lacks_strategy_of(key, run))]
            for side in (old, new)
        ]
        if is_of_run(key):
            sides = [[run for run in side if key in run] for side in sides]
        if old and new and not all(sides):
            continue
        before, after = (
            [run.get(key, "none") for run in side if key in run or (run and not is_optional)] for side in sides
        )
        if not before or not after:
            found.not_recorded.append(_topic(key))
        elif len({*before, *after}) == 1:
            found.unchanged.append(_topic(key))
        else:
            differing.add(_topic(key))
            if change := _change(key, before, after, in_order):
                found.changed.append(change)
            else:
                found.varying.append(_HOSTS if key == "host" else key)
    topics = set(map(_topic, keys))
    if _OPTIONS in topics:  # A log of nccl-tests has these only with NCCL_DEBUG=INFO.
        found.not_recorded += ["driver"] * keys.isdisjoint({"driver", "CUDA driver"})
        found.not_recorded += [_NCCL_SETTINGS] * (_NCCL_SETTINGS not in topics)
    found.unchanged = [topic for topic in dict.fromkeys(found.unchanged) if topic not in differing]
    found.not_recorded = list(dict.fromkeys(found.not_recorded))
    return found
