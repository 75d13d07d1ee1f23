# SPDX-License-Identifier: Apache-2.0
"""Reads a result for regression tracking: its cases and their times, without timelines, rankings or advice.

A comparison reads dozens of large files, so those parts are not decoded. Scripts also write results with only a few
keys, so a missing key counts as null here.
"""

import math
from dataclasses import replace
from typing import Any

import msgspec

from mergewise_report import results
from mergewise_report.document import Node, ResultError
from mergewise_report.result_types import Case, Result
from mergewise_report.rows import CaseRow

_RESULT_KEYS = (
    "schema",
    "name",
    "started",
    "run_id",
    "method",
    "simulated",
    "complete",
    "environment",
    "config",
    "setup",
    "facts",
)
_CASE_KEYS = (
    "workload",
    "strategy",
    "options",
    "named_options",
    "compressor",
    "compression",
    "ranks",
    "running_ranks",
    "status",
    "reason",
    "accelerator",
    "cluster",
    "gbps",
    "latency_us",
    "sweep",
    "topology",
    "communicator",
    "link",
    "flags",
    "summary",
    "probes",
    "compute",
    "hosts",
    "profile",
    "plan",
    "compute_alone_ns",
    "collectives_ns",
    "slowed_by_ns",
    "trust",
    "predicted_ns",
    "predicted_parts",
    "optimal_ns",
    "breakdown",
)
_Case: Any = msgspec.defstruct("Case", [*((key, Any, None) for key in _CASE_KEYS), ("samples_ns", list[float], [])])
_Calibration: Any = msgspec.defstruct("Calibration", [("profile", Any, None)])
_Row: Any = msgspec.defstruct("Row", [("label", str, "")])
_Verdict: Any = msgspec.defstruct("Verdict", [("rows", list[_Row], [])])
_Document: Any = msgspec.defstruct(
    "Document",
    [
        ("cases", list[_Case]),
        *((key, Any, None) for key in _RESULT_KEYS),
        ("profiles", dict[str, dict[str, Any]], {}),
        ("calibrations", list[_Calibration], []),
        ("verdict", _Verdict | None, None),
    ],
)


class _Lenient(Node):
    def __getitem__(self, key: str) -> Node:
        if not isinstance(self.value, dict):
            self.fail("must be an object")
        return _Lenient(self.value.get(key), f"{self.path}.{key}" if self.path else key, self.file)

    def get(self, key: str) -> Node:
        return self[key]

    def items(self) -> list[Node]:
        return [_Lenient(item.value, item.path, self.file) for item in super().items()]

    def fail(self, message: str) -> None:
        raise ResultError(f"{self.path or 'the document'} {message}")


def _check_samples(strategy: object, samples: list[float]) -> None:
    if samples and (min(samples) < 0 or not math.isfinite(sum(samples))):
        wrong = next((sample for sample in samples if not 0 <= sample < math.inf), max(samples))
        raise ValueError(f"{strategy} has a sample of {wrong}, expected a measured value")


def _with_stored_trust(case: Case, trust: Node) -> Case:
    """Takes the causes of distrust from the stored `trust`, if there is one, instead of from the flags."""
    if trust.is_null():
        return case
    level = trust["level"].text()
    causes = () if level == "trusted" else tuple(cause.text() for cause in trust["causes"].items()) or (level,)
    return case if causes == case.distrust else replace(case, distrust=causes)


def _with_labels(cases: tuple[Case, ...], verdict: Any) -> tuple[Case, ...]:
    """Older results have no rows, and a script that removes cases leaves rows that belong to others."""
    if not verdict or len(verdict.rows) != len(cases):
        return cases
    return tuple(replace(case, row=CaseRow(row.label)) for case, row in zip(cases, verdict.rows, strict=True))


def _result(decoded: Any) -> Result:
    for case in decoded.cases:
        _check_samples(case.strategy, case.samples_ns)
    document = msgspec.structs.asdict(decoded)
    for key in ("cases", "calibrations"):
        document[key] = list(map(msgspec.structs.asdict, document[key]))
    root = _Lenient(document, "", "")
    try:
        result = results.unranked_from(root, profiles=decoded.profiles)
        trusts = (node["trust"] for node in root["cases"].items())
        cases = tuple(map(_with_stored_trust, result.cases, trusts))
        return replace(
            result,
            cases=_with_labels(cases, decoded.verdict),
            repeats="" if root["setup"].is_null() else root["setup"]["repeats"].text(),
        )
    except ResultError as error:
        raise ValueError(str(error)) from None


def from_bytes(content: bytes) -> Result | None:
    """Returns None unless the content is strict JSON of a result. Raises ValueError for a wrong value in it."""
    try:
        decoded = msgspec.json.decode(content, type=_Document)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None
    return _result(decoded) if decoded.schema == results.SCHEMA else None


def from_document(document: dict[str, object]) -> Result:
    """Raises ValueError or msgspec.DecodeError with the place of a wrong value."""
    return _result(msgspec.convert(document, _Document))
