# SPDX-License-Identifier: Apache-2.0
"""Reads the cases of a profiled run from diagnosis.json, and formats them for the terminal."""

import textwrap
from dataclasses import dataclass

from mergewise_report.causes import time_of
from mergewise_report.document import Node
from mergewise_report.spans import Span

DEFINITIONS = (
    "The times are means over the measured iterations of the recorded ranks. Communication is busy while a "
    "collective runs or waits for a rank. It is hidden during layers, compression and copies, and "
    "otherwise exposed. The profiler slows a run down, so rank the strategies by a run without it."
)


@dataclass(frozen=True)
class ProfiledCase:
    name: str
    ranks: int
    iterations: int
    times: tuple[float, ...]  # These are the step, and the busy, hidden and exposed communication.
    spans: tuple[Span, ...]

    @property
    def hidden_share(self) -> float | None:
        _, busy, hidden, _ = self.times
        return hidden / busy if busy else None


def cases_from(root: Node) -> list[ProfiledCase]:
    return [
        ProfiledCase(
            node["name"].text(),
            node["ranks"].whole() or 0,
            node["iterations"].whole() or 0,
            tuple(time_of(node, f"{key}_ns") for key in ("step", "busy", "hidden", "exposed")),
            tuple(_span(one) for one in node["timeline"].items()),
        )
        for node in root["cases"].items()
    ]


def _span(node: Node) -> Span:
    activity = node["activity"].text()
    return Span(
        "communication" if activity == "collective" else "compute",
        activity,
        node["group"].whole() or 0,
        time_of(node, "start_ns"),
        time_of(node, "end_ns"),
    )


def as_text(cases: list[ProfiledCase]) -> str:
    rows = [["case", "ranks", "iterations", "step, ms", "busy, ms", "hidden, ms", "exposed, ms", "hidden, %"]]
    rows += [
        [
            case.name,
            str(case.ranks),
            str(case.iterations),
            *(f"{ns / 1e6:.3f}" for ns in case.times),
            "-" if case.hidden_share is None else f"{100 * case.hidden_share:.1f}",
        ]
        for case in cases
    ]
    first, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
    lines = ["  ".join([name.ljust(first), *map(str.rjust, cells, widths)]) for name, *cells in rows]
    return "\n".join([*lines, "", textwrap.fill(DEFINITIONS, 100)])
