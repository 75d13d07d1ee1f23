# SPDX-License-Identifier: Apache-2.0
"""Reads what the binary decided about a result: whom to trust, which plan is faster, and what does not fit.

The page only presents these decisions. docs/schema/result.schema.json defines them.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from mergewise_report.document import Node

DISTRUST = "Do not trust these times:"
# The binary distrusts a case with one of these flags. A later release may store further causes in `trust`.
CAUSES = {
    "drift": "drifted during the measurement",
    "few_samples": "got fewer than 10 samples",
    "host_bound": "measured the host instead of the GPU",
    "machine_bound": "measured this machine instead of the emulated link",
    "unstable": "did not settle during warm-up",
}
# Maps each verdict on a pair of plans to the verdict on the swapped pair.
_SWAPPED = {
    "faster": "slower",
    "slower": "faster",
    "no_difference": "no_difference",
    "inconclusive": "inconclusive",
    "too_few_samples": "too_few_samples",
}


@dataclass(frozen=True)
class OtherPlan:
    """The plan that a strategy makes with other costs that lie within the uncertainty of the calibration."""

    costs: str
    buckets: int
    predicted_ns: float | None


@dataclass(frozen=True)
class Shortfall:
    needed_bytes: float | None
    available_bytes: float | None


def distrust(case: Node) -> tuple[str, ...]:
    """Returns the causes for which the case's times are not trusted, or () if they are."""
    flagged = tuple(flag for node in case["flags"].items() if (flag := node.text()) in CAUSES)
    trust = case.get("trust")
    if trust.is_null() or trust["level"].text() == "trusted":
        return flagged
    stored = [node.text() for node in trust["causes"].items()] or ["unknown"]
    return (*flagged, *(cause for cause in stored if cause not in CAUSES))


def distrust_text(root: Node) -> str:
    """Returns the stored warning without its opening words, which a page sets as the title."""
    trust = root.get("trust")
    return "" if trust.is_null() else str(trust["text"].text()).removeprefix(DISTRUST).strip()


def distrust_remedy(root: Node) -> str:
    trust = root.get("trust")
    return "" if trust.is_null() else str(trust.get("remedy").text())


def verdicts(comparisons: Node, count: int) -> Sequence[dict[int, str]]:
    """Returns, for each of `count` cases, its verdict against other cases by their index.

    A case has no entry for the cases with its own plan.
    """
    found: list[dict[int, str]] = [{} for _ in range(count)]
    for node in comparisons.items():
        verdict = node["verdict"].text()
        if verdict not in _SWAPPED:
            node["verdict"].fail(f"is {verdict!r}, which is none of {', '.join(_SWAPPED)}")
        others = _indices(node["against"], count)
        for index in _indices(node["cases"], count):
            for other in others:
                found[index][other], found[other][index] = verdict, _SWAPPED[verdict]
    return found


def _indices(node: Node, count: int) -> list[int]:
    return [item.index(count, "cases") for item in node.items()]


def pairs(comparisons: Node) -> tuple[tuple[int, str], ...]:
    return tuple(
        (first.whole(), node["verdict"].text()) for node in comparisons.items() for first in node["cases"].items()[:1]
    )


def other_plan(node: Node) -> OtherPlan:
    return OtherPlan(node["costs"].text(), len(node["groups"].items()), node["predicted_ns"].number())


def shortfall(node: Node) -> Shortfall:
    return Shortfall(node["needed_bytes"].number(), node["available_bytes"].number())
