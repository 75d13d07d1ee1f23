# SPDX-License-Identifier: Apache-2.0
"""Reads the `advice` of a result. The binary decides it and words it, and the page only withholds its code
if the times behind it are distrusted."""

from dataclasses import dataclass, replace

from mergewise_report.document import Node
from mergewise_report.spans import Span, spans_from, with_gathers
from mergewise_report.step_start import from_forward


@dataclass(frozen=True)
class Candidate:
    label: str
    compressor: str
    step_ns: float | None
    fits: bool  # It is false only if the candidate is known to need too much memory.
    caps: tuple[float, ...]  # It is the bucket_cap_mb_list, if the candidate needs one.
    case: int | None  # It is the index of a case with the same plan and compressor.
    predicted_spans: tuple[Span, ...]
    sharded: bool
    needed_bytes: float | None
    available_bytes: float | None
    lower_bound: bool  # It is true if needed_bytes leaves out the activations.
    doubts: tuple[str, ...] = ()  # They are the flags for which its time is distrusted.


@dataclass(frozen=True)
class Row:
    candidate: Candidate | None
    cells: tuple[str, ...]


@dataclass(frozen=True)
class SettingAdvice:
    """The advice for one model on one cluster with one number of ranks."""

    title: str
    cases: tuple[int, ...]
    assumptions: str
    outcome: str
    candidates: tuple[Candidate, ...]
    baseline: Candidate | None
    advised: Candidate | None
    header: tuple[str, ...]
    rows: tuple[Row, ...]
    headline: str
    notes: tuple[str, ...]
    doubt: str
    action: str
    code: str
    terms: tuple[tuple[str, str], ...] = ()  # Each is a switch of FSDP and its meaning.
    fsdp_settings: tuple[tuple[str, ...], ...] = ()  # The header comes first. Such a table replaces the code.
    fsdp_warnings: tuple[str, ...] = ()

    @property
    def saving(self) -> float:
        """The fraction of the step that is saved. A page prints it as a change, with a minus sign."""
        before, after = (candidate.step_ns if candidate else None for candidate in (self.baseline, self.advised))
        return 1 - after / before if before and after else 0.0

    @property
    def has_only_cases(self) -> bool:
        """Whether every row of the table is a case of the result, which the ranking has too."""
        return all(row.candidate.case is not None for row in self.rows if row.candidate)


@dataclass(frozen=True)
class Advice:
    headline: str
    settings: tuple[SettingAdvice, ...] = ()


NO_CODE = "There is no code, because these times cannot be trusted."
MISSING = "This result was written without advice."


def advice_from(node: Node, cases: int) -> Advice:
    """Reads the advice of a result that has so many cases, but not that for jobs which are nobody's training."""
    settings = tuple(
        _setting(setting, cases) for setting in node["settings"].items() if not setting.get("artificial").flag()
    )
    return Advice(node["headline"].text(), settings)


def _setting(node: Node, cases: int) -> SettingAdvice:
    candidates = [_candidate(candidate, cases) for candidate in node["candidates"].items()]

    def chosen(index: Node) -> Candidate | None:
        return None if index.is_null() else candidates[index.index(len(candidates), "candidates")]

    table = node.get("fsdp_settings")
    advice = SettingAdvice(
        title=node["title"].text(),
        cases=tuple(case.index(cases, "cases") for case in node["cases"].items()),
        assumptions=node["assumptions"].text(),
        outcome=node["outcome"].text(),
        candidates=tuple(candidates),
        baseline=chosen(node["baseline"]),
        advised=chosen(node["advised"]),
        header=_texts(node["header"]),
        rows=tuple(Row(chosen(row["candidate"]), _texts(row["cells"])) for row in node["rows"].items()),
        headline=node["headline"].text(),
        notes=_texts(node["notes"]),
        doubt=node["doubt"].text(),
        action=node["action"].text(),
        code=node["code"].text(),
        terms=tuple((term["name"].text(), term["meaning"].text()) for term in node.get("terms").items()),
        fsdp_settings=() if table.is_null() else tuple(map(_texts, [table["header"], *table["rows"].items()])),
        fsdp_warnings=() if table.is_null() else _texts(table["warnings"]),
    )
    is_distrusted = any(candidate and candidate.doubts for candidate in (advice.advised, advice.baseline))
    return _without_code(advice) if is_distrusted else advice


def _without_code(advice: SettingAdvice) -> SettingAdvice:
    """The notes and the rows' lists of caps are code too."""
    rows = tuple(Row(row.candidate and replace(row.candidate, caps=()), row.cells) for row in advice.rows)
    return replace(advice, action=NO_CODE if advice.code else advice.action, code="", notes=(), rows=rows)


def _candidate(node: Node, cases: int) -> Candidate:
    memory = node.get("memory")
    known = not memory.is_null()
    spans, sharded = spans_from(node.get("predicted_spans")), not node.get("sharding").is_null()
    return Candidate(
        label=node["label"].text(),
        compressor=node["compressor"].text(),
        step_ns=node["step_ns"].number(),
        fits=node["fits"].is_null() or node["fits"].flag(),
        caps=tuple(cap.number() or 0 for cap in node.get("bucket_cap_mb_list").items()),
        case=None if node["case"].is_null() else node["case"].index(cases, "cases"),
        predicted_spans=with_gathers(spans, node["buckets"].whole() or 0) if sharded else from_forward(spans),
        sharded=sharded,
        needed_bytes=memory["needed_bytes"].number() if known else None,
        available_bytes=memory["available_bytes"].number() if known else None,
        lower_bound=known and memory.get("lower_bound").flag(),
        doubts=_texts(node.get("doubts")),
    )


def _texts(node: Node) -> tuple[str, ...]:
    return tuple(item.text() for item in node.items())
