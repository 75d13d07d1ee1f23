# SPDX-License-Identifier: Apache-2.0
"""Reads the key `verdict` of a result or of launches.json, and checks that it fits the cases."""

from collections import Counter
from collections.abc import Iterable, Sequence

from mergewise_report import metrics
from mergewise_report.document import Node
from mergewise_report.older_builds.needs import derived_needs
from mergewise_report.older_builds.rows import completed_rows, derived_rows
from mergewise_report.result_types import Case
from mergewise_report.rows import STATUSES, CaseRow
from mergewise_report.verdict import (
    BASES,
    CAUSES,
    ENTRY_KINDS,
    HEADLINE_BASES,
    ORDERINGS,
    OUTCOMES,
    Change,
    ChangePair,
    ClusterEntry,
    ClusterRanking,
    EntryGroup,
    GainCause,
    Headline,
    Needs,
    RankedCase,
    Ranking,
    Score,
    ScoredStrategy,
    Verdict,
)

_REMEDY = "if you edited the cases, remove the key `verdict` to have them ranked again"


def verdict_from(node: Node, cases: Sequence[Case], simulated: bool) -> Verdict:
    """Raises ResultError with the place of a wrong type, or of an index that names no suitable case."""
    basis = _choice(node["basis"], BASES)
    # Other launches may have timed a case that the first one did not.
    timed = {case.index for case in cases if basis == "launches" or metrics.time_of(case, simulated) is not None}
    rankings = tuple(_ranking(item, cases, timed) for item in node["rankings"].items())
    counts = Counter(index for ranking in rankings for index in ranking.cases)
    for index in range(len(cases)):
        if counts[index] != 1:
            node["rankings"].fail(f"has case {index} {counts[index]} times, expected once; {_REMEDY}")
    ranked = {row.case for ranking in rankings for row in ranking.rows}
    return Verdict(
        basis,
        _count(node["launches"]),
        rankings,
        tuple(_score(item, rankings, cases) for item in node["scores"].items()),
        tuple(_headline(item, ranked) for item in node["headlines"].items()),
        tuple(_cluster(item, timed, len(cases)) for item in node.get("clusters").items()),
    )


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
    return CaseRow(
        label=node["label"].required_text(),
        is_default=node["default"].flag(),
        replaces_built_in=node["replaces_built_in"].flag(),
        swept=node["swept"].as_given(),
        tuned={name: tuple(item.value for item in values.items()) for name, values in node["tuned"].members()},
        buckets=tuple(map(_count, node["buckets"].items())),
        status=_choice(node["status"], STATUSES),
        reason=node["reason"].text(),
        flags=tuple(item.text() for item in node["flags"].items()),
        distrust=tuple(item.text() for item in node["distrust"].items()),
        needs=None if node["needs"].is_null() else _needs(node, ()),
        hidden=node["hidden"].number(),
        link_slowed_by=node["link_slowed_by"].number(),
        time_scale=node["time_scale"].number(),
        half_weights=node.get("half_weights").flag(),
        missed_ratio=node.get("missed_ratio").number(),
        beyond_label={} if node.get("beyond_label").is_null() else node["beyond_label"].as_given(),
        default_density=node.get("default_density").number(),
        compute_alone_ns=node.get("compute_alone_ns").number(),
        comm_ratio=node.get("comm_ratio").number(),
        compute_slowdown=node.get("compute_slowdown").number(),
    )


def _ranking(node: Node, all_cases: Sequence[Case], timed: set[int]) -> Ranking:
    count = len(all_cases)
    cases = tuple(item.index(count, "cases") for item in node["cases"].items())
    if not cases:
        node["cases"].fail(f"is empty, expected the cases of a job; {_REMEDY}")
    with_row = {
        _case(item["case"], timed.intersection(cases), "a timed case of this ranking") for item in node["rows"].items()
    }
    if len(with_row) < len(node["rows"].items()):
        node["rows"].fail(f"has a case twice, expected each once; {_REMEDY}")
    return Ranking(
        job=_count(node["job"]),
        compressor=node["compressor"].required_text(),
        cases=cases,
        outcome=_choice(node["outcome"], OUTCOMES),
        baseline=_optional_case(node["baseline"], with_row),
        job_baseline=_optional_case(node["job_baseline"], timed),
        bound_ns=node["bound_ns"].number(),
        bound_change=node["bound_change"].number(),
        rows=tuple(_row(item, with_row, all_cases) for item in node["rows"].items()),
    )


def _needs(node: Node, cases: Iterable[Case]) -> Needs:
    if node.get("needs").is_null():
        return derived_needs(node, cases)
    return Needs[_choice(node["needs"], tuple(needs.key for needs in Needs)).upper()]


def _row(node: Node, with_row: set[int], cases: Sequence[Case]) -> RankedCase:
    return RankedCase(
        case=_count(node["case"]),
        label=node["label"].required_text(),
        place=_count(node["place"]),
        leads=node["leads"].flag(),
        same_plan_as=_optional_case(node["same_plan_as"], with_row),
        needs=_needs(node, [cases[_count(node["case"])]]),
        step_ns=_number(node["step_ns"]),
        low_ns=node["low_ns"].number(),
        high_ns=node["high_ns"].number(),
        change=_change(node["change"]),
        job_change=_change(node.get("job_change")),
        causes=tuple(
            GainCause(_choice(item["cause"], CAUSES), _number(item["saved_ns"])) for item in node["causes"].items()
        ),
        noisy=node.get("noisy").flag(),
    )


def _score(node: Node, rankings: Sequence[Ranking], cases: Sequence[Case]) -> Score:
    covered, left_out = (
        tuple(item.index(len(rankings), "rankings") for item in node[key].items())
        for key in ("rankings", "left_out_rankings")
    )
    with_row = [{row.case for row in rankings[index].rows} for index in covered]
    return Score(
        compressor=node["compressor"].required_text(),
        comm_ratio=node["comm_ratio"].number(),
        rankings=covered,
        left_out_rankings=left_out,
        left_out_strategies=tuple(item.required_text() for item in node["left_out_strategies"].items()),
        outcome=_choice(node["outcome"], OUTCOMES),
        bound_change=node["bound_change"].number(),
        rows=tuple(_scored(item, with_row, cases) for item in node["rows"].items()),
        latency_ns=tuple(map(_number, node.get("latency_ns").items())),
    )


def _scored(node: Node, with_row: Sequence[set[int]], all_cases: Sequence[Case]) -> ScoredStrategy:
    cases = node["cases"].items()
    if len(cases) != len(with_row) or not cases:
        node["cases"].fail(f"has {len(cases)} cases, expected one for each of the score's rankings; {_REMEDY}")
    own = tuple(_case(item, allowed, "a ranked case of its job") for item, allowed in zip(cases, with_row, strict=True))
    return ScoredStrategy(
        label=node["label"].required_text(),
        cases=own,
        place=_count(node["place"]),
        leads=node["leads"].flag(),
        needs=_needs(node, (all_cases[index] for index in own)),
        change=_change(node["change"]),
        noisy=node.get("noisy").flag(),
        hidden=node.get("hidden").number(),
        compression_ns=node.get("compression_ns").number(),
        compute_slowdown=node.get("compute_slowdown").number(),
    )


def _headline(node: Node, ranked: set[int]) -> Headline:
    return Headline(
        compressor=node["compressor"].required_text(),
        outcome=_choice(node["outcome"], OUTCOMES),
        by=_choice(node["by"], HEADLINE_BASES),
        jobs=_count(node["jobs"]),
        jobs_led=_count(node["jobs_led"]),
        leaders=tuple(_case(item, ranked, "a ranked case") for item in node["leaders"].items()),
        change=_change(node["change"]),
        for_ddp=_optional_case(node["for_ddp"], ranked),
        for_ddp_change=_change(node["for_ddp_change"]),
        for_clipping=_optional_case(node.get("for_clipping"), ranked),
        for_clipping_change=_change(node.get("for_clipping_change")),
        for_fp32=_optional_case(node.get("for_fp32"), ranked),
        for_fp32_change=_change(node.get("for_fp32_change")),
    )


def _cluster(node: Node, timed: set[int], count: int) -> ClusterRanking:
    baselines = tuple(_case(item, timed, "a timed case") for item in node["baselines"].items())
    rows = tuple(_cluster_entry(item, len(baselines), count) for item in node["rows"].items())
    groups = tuple(_entry_group(item, len(rows)) for item in node.get("groups").items())
    return ClusterRanking(
        title=node["title"].required_text(),
        baselines=baselines,
        rows=rows,
        conclusion=tuple(item.required_text() for item in node["conclusion"].items()),
        notes=tuple(item.required_text() for item in node["notes"].items()),
        groups=groups or (EntryGroup(heading="", rows=tuple(range(len(rows)))),),
        baseline_name=node.get("baseline_name").text(),
        assumed=node.get("assumed").text(),
    )


def _entry_group(node: Node, rows: int) -> EntryGroup:
    return EntryGroup(
        heading=node["heading"].text(), rows=tuple(item.index(rows, "rows") for item in node["rows"].items())
    )


def _cluster_entry(node: Node, jobs: int, count: int) -> ClusterEntry:
    changes = node["changes"].items()
    if len(changes) != jobs:
        node["changes"].fail(f"has {len(changes)} changes, expected one for each of the {jobs} jobs; {_REMEDY}")
    return ClusterEntry(
        label=node["label"].required_text(),
        kind=_choice(node["kind"], ENTRY_KINDS),
        place=None if node["place"].is_null() else _count(node["place"]),
        needs=_needs(node, ()),
        cases=tuple(item.index(count, "cases") for item in node["cases"].items()),
        changes=tuple(map(_change_pair, changes)),
        score=_change_pair(node["score"]),
    )


def _change_pair(node: Node) -> ChangePair:
    return ChangePair(_fraction(node["with_slowdown"]), _fraction(node["without_slowdown"]))


def _change(node: Node) -> Change | None:
    if node.is_null():
        return None
    return Change(
        _fraction(node["value"]), node["low"].number(), node["high"].number(), _choice(node["verdict"], ORDERINGS)
    )


def _case(node: Node, allowed: set[int], expected: str) -> int:
    index = _count(node)
    if index not in allowed:
        node.fail(f"is {index}, expected the index of {expected}; {_REMEDY}")
    return index


def _optional_case(node: Node, allowed: set[int]) -> int | None:
    return None if node.is_null() else _case(node, allowed, "a ranked case")


def _number(node: Node) -> float:
    if node.is_null():
        node.fail("must be a number, but is null")
    return float(node.number())


def _fraction(node: Node) -> float:
    if (change := _number(node)) < -1:
        node.fail(f"is {change:g}, expected -1 or more, because no step takes less than no time")
    return change


def _count(node: Node) -> int:
    _number(node)
    return int(node.whole())


def _choice(node: Node, choices: Sequence[str]) -> str:
    if node.value not in choices:
        node.fail(f"is {node.value!r}, which is none of {', '.join(choices)}")
    return str(node.value)
