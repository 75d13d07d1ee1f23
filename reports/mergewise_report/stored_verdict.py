# SPDX-License-Identifier: Apache-2.0
"""Reads the key `verdict` of a result or of launches.json, and checks that it fits the cases."""

from collections import Counter
from collections.abc import Container, Iterable, Sequence
from dataclasses import is_dataclass
from typing import Any, TypeVar

import msgspec

from mergewise_report import metrics
from mergewise_report.document import Node
from mergewise_report.older_builds.rows import completed_rows, derived_rows
from mergewise_report.older_builds.verdicts import upgraded
from mergewise_report.result_types import Case
from mergewise_report.rows import CaseRow
from mergewise_report.verdict import Needs, Verdict

T = TypeVar("T")

_REMEDY = "if you edited the cases, remove the key `verdict` to have them ranked again"


def verdict_from(stored: Node, cases: Sequence[Case], simulated: bool) -> Verdict:
    """Raises ResultError with the place of a wrong value, or of an index that names no suitable case."""
    node = upgraded(stored, cases)
    for key in ("rankings", "scores", "clusters"):
        for table in node.get(key).items():
            for row in table["rows"].items():
                row.value["needs"] = _needs(row["needs"])
    verdict = _converted(node, node.value, Verdict)
    # Other launches may have timed a case that the first one did not.
    is_pooled = verdict.basis == "launches"
    timed = {case.index for case in cases if is_pooled or metrics.time_of(case, simulated) is not None}
    with_row = [_ranked_cases(ranking, len(cases), timed) for ranking in node["rankings"].items()]
    counts = Counter(index for ranking in verdict.rankings for index in ranking.cases)
    for index in range(len(cases)):
        if counts[index] != 1:
            node["rankings"].fail(f"has case {index} {counts[index]} times, expected once; {_REMEDY}")
    for score in node["scores"].items():
        _check_score(score, with_row)
    for headline in node["headlines"].items():
        named = [*headline["leaders"].items(), *map(headline.get, ("for_ddp", "for_clipping", "for_fp32"))]
        _check_indices(named, set().union(*with_row), "a ranked case")
        _check_indices(headline.get("machine_bound").items(), range(len(cases)), "a case")
    for setting in [] if node.get("answer").is_null() else node["answer"].get("settings").items():
        _check_indices([setting["baseline"], setting["best"]], set().union(*with_row), "a ranked case")
    for rival in node.get("rivals").items():
        _check_indices([rival["own"], rival["rival"]], range(len(cases)), "a case")
    for cluster in node.get("clusters").items():
        _check_cluster(cluster, len(cases), timed)
    return verdict


def rows_from(verdict: Node, launches: Sequence[Sequence[Case]], simulated: bool) -> tuple[CaseRow, ...]:
    """Returns the row of each case. What an earlier build has not stored follows from the cases of each launch."""
    count = len(launches[0])
    if verdict.is_null() or (rows := verdict.get("rows")).is_null():
        return derived_rows(launches, simulated)
    if len(rows.items()) != count:
        rows.fail(f"has {len(rows.items())} rows, expected one for each of the {count} cases; {_REMEDY}")
    stored = tuple(map(_case_row, rows.items()))
    is_older = any(row.get("beyond_label").is_null() for row in rows.items())
    return completed_rows(stored, launches, simulated) if is_older else stored


def _case_row(node: Node) -> CaseRow:
    # The defaults of CaseRow would pass a row that lacks one of these for a sound one.
    required = {key: node[key].value for key in ("label", "status", "flags", "distrust", "swept", "tuned", "buckets")}
    typed = {"is_default": node["default"].flag(), "needs": _needs(node["needs"])}
    return _converted(node, node.value | required | typed, CaseRow)


def _needs(node: Node) -> Needs | None:
    keys = [needs.key for needs in Needs]
    if node.value not in (None, *keys):
        node.fail(f"is {node.value!r}, which is none of {', '.join(keys)}")
    return None if node.is_null() else Needs[node.value.upper()]


def _converted(node: Node, value: object, kind: type[T]) -> T:
    try:
        converted = msgspec.convert(value, kind)
    except msgspec.ValidationError as error:
        problem, _, place = str(error).partition(" - at `$")
        Node(None, node.path + place.removesuffix("`"), node.file).fail(f"is wrong ({problem}); {_REMEDY}")
    _check_ranges(node, converted)
    return converted


def _check_ranges(node: Node, converted: Any) -> None:
    """Applies the limits of the document's numbers to those that were read."""
    if is_dataclass(converted):
        for key, member in vars(converted).items():
            _check_ranges(node.get(key), member)
    elif isinstance(converted, tuple):
        for item, member in zip(node.items(), converted, strict=True):
            _check_ranges(item, member)
    elif isinstance(converted, dict):
        node.as_given()
    elif type(converted) in (int, float):
        node.number()


def _check_indices(indices: Iterable[Node], allowed: Container[int], expected: str) -> None:
    for index in indices:
        if not index.is_null() and index.value not in allowed:
            index.fail(f"is {index.value}, expected the index of {expected}; {_REMEDY}")


def _ranked_cases(ranking: Node, count: int, timed: set[int]) -> set[int]:
    """Checks a ranking, and returns the cases that have a row in it."""
    cases, rows = ranking["cases"], ranking["rows"].items()
    if not cases.value:
        cases.fail(f"is empty, expected the cases of a job; {_REMEDY}")
    _check_indices(cases.items(), range(count), "a case")
    _check_indices((row["case"] for row in rows), timed.intersection(cases.value), "a timed case of this ranking")
    ranked = {row["case"].value for row in rows}
    if len(ranked) < len(rows):
        ranking["rows"].fail(f"has a case twice, expected each once; {_REMEDY}")
    _check_indices([ranking["baseline"], *(row["same_plan_as"] for row in rows)], ranked, "a ranked case")
    _check_indices([ranking["job_baseline"], ranking.get("versus_baseline")], timed, "a ranked case")
    own = [ranking.get("leader"), *ranking.get("machine_bound").items()]
    _check_indices(own, timed.intersection(cases.value), "a timed case of this ranking")
    return ranked


def _check_score(score: Node, with_row: Sequence[set[int]]) -> None:
    rankings = score["rankings"]
    _check_indices([*rankings.items(), *score["left_out_rankings"].items()], range(len(with_row)), "a ranking")
    for row in score["rows"].items():
        cases = row["cases"].items()
        if len(cases) != len(rankings.value) or not cases:
            row["cases"].fail(f"has {len(cases)} cases, expected one for each of the score's rankings; {_REMEDY}")
        for case, ranking in zip(cases, rankings.value, strict=True):
            _check_indices([case], with_row[ranking], "a ranked case of its job")


def _check_cluster(cluster: Node, count: int, timed: set[int]) -> None:
    jobs, rows = len(cluster["baselines"].value), cluster["rows"].items()
    _check_indices(cluster["baselines"].items(), timed, "a timed case")
    for group in cluster["groups"].items():
        _check_indices(group["rows"].items(), range(len(rows)), "a row")
    for row in rows:
        _check_indices(row["cases"].items(), range(count), "a case")
        if (changes := len(row["changes"].value)) != jobs:
            row["changes"].fail(f"has {changes} changes, expected one for each of the {jobs} jobs; {_REMEDY}")
