# SPDX-License-Identifier: Apache-2.0
"""Finds the nodes that slow down a case whenever a scheduler picks them.

Such entries form no level, so the search for changepoints takes them for noise.
"""

import math
from bisect import bisect_left
from collections import Counter
from dataclasses import dataclass, replace
from statistics import median

from mergewise_report.lists import listed

MIN_SLOW_ENTRIES = 3
WINDOW = 90  # Only this many of the newest entries count.
_ALPHA = 0.03  # The probability that slow nights fall on one node by chance.
_LEAD = 20  # The entries before a node's first slow one that show the usual level.
_MIN_DEVIATIONS = 5
_DEVIATIONS_PER_MAD = 1.48

# By entry, in order: the logarithm of the value, of which more is slower, and the hosts.
Points = dict[int, tuple[float, frozenset[str]]]


@dataclass(frozen=True)
class SlowNode:
    names: tuple[str, ...]  # Several nodes cannot be told apart if they always ran together.
    entries: tuple[int, ...]  # The node's latest entries, all of which are slow.
    usual: float  # The logarithm of the value without the node.
    loss: float  # What the node adds to that logarithm.
    chance: float

    def __str__(self) -> str:
        return (
            f"the last {len(self.entries)} entries with {listed(self.names, 4, ' and ')} are "
            f"{100 * math.expm1(self.loss):.0f} % slower than those on other hosts"
        )


def _test(points: Points, name: str, own: list[int], others: list[int], least: float) -> SlowNode | None:
    """Tests whether the entries `own` are slow, while the `others` around them are not."""
    others = others[max(0, bisect_left(others, own[0]) - _LEAD) :]
    # Without a later entry on other hosts, the whole cluster may have become slower.
    if len(others) < MIN_SLOW_ENTRIES or others[-1] < own[0]:
        return None
    slow, rest = ([points[entry][0] for entry in side] for side in (own, others))
    usual = median(rest)
    loss = median(slow) - usual
    limit = usual + loss / 2
    if loss < least or min(slow) <= limit:
        return None
    noise = _DEVIATIONS_PER_MAD * median(abs(value - usual) for value in rest)
    meanwhile = rest[bisect_left(others, own[0]) : bisect_left(others, own[-1]) + 1]
    if loss < _MIN_DEVIATIONS * noise or 3 * sum(value > limit for value in meanwhile) > len(meanwhile):
        return None
    # This is Fisher's exact test: all entries of the node were drawn from the slow ones.
    count = len(own)
    chance = math.comb(count + sum(value > limit for value in rest), count) / math.comb(count + len(rest), count)
    return SlowNode((name,), tuple(own), usual, loss, chance)


def _likeliest(points: Points, least: float) -> SlowNode | None:
    entries_of: dict[str, list[int]] = {}
    for entry, (_, hosts) in points.items():
        for host in hosts:
            entries_of.setdefault(host, []).append(entry)
    suspects = {host: own for host, own in entries_of.items() if MIN_SLOW_ENTRIES <= len(own) < len(points)}
    floor = sorted(value for value, _ in points.values())[len(points) // 10] + least / 2
    found = []
    for host, own in sorted(suspects.items()):
        # A node may have been healthy at first, so each run of its latest entries is tried.
        latest = next((count for count, entry in enumerate(reversed(own)) if points[entry][0] < floor), len(own))
        others = sorted(points.keys() - own) if latest >= MIN_SLOW_ENTRIES else []
        found += [
            node
            for count in range(MIN_SLOW_ENTRIES, latest + 1)
            if (node := _test(points, host, own[-count:], others, least))
        ]
    if not found:
        return None
    best = min(found, key=lambda node: node.chance)
    alike = [node.names[0] for node in found if node.entries == best.entries]
    never_fast = [host for host in alike if len(suspects[host]) == len(best.entries)]
    return replace(best, names=tuple(never_fast or alike), chance=best.chance * len({*map(tuple, suspects.values())}))


def _of_case(points: Points, least: float) -> list[SlowNode]:
    found = []
    # The entries of a slow node are removed, so that its partners are not blamed for them.
    while points and (node := _likeliest(points, least)) and node.chance <= _ALPHA:
        found.append(node)
        points = {entry: point for entry, point in points.items() if entry not in node.entries}
    return found


def slow_nodes(cases: list[Points], threshold: float) -> list[list[SlowNode]]:
    """Returns the slow nodes of each case. `threshold` is the smallest relative loss that counts."""
    found = [_of_case(points, math.log1p(threshold)) for points in cases]
    # Each case is another chance for a false alarm, unless several name the same node.
    counts = Counter(node.names for nodes in found for node in nodes)
    return [[node for node in nodes if node.chance * len(cases) <= _ALPHA * counts[node.names] ** 2] for nodes in found]
