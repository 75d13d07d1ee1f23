# SPDX-License-Identifier: Apache-2.0
"""Arranges the cases of nccl-tests and `mergewise calibrate` as curves over the message size."""

import math
from dataclasses import dataclass

from mergewise_track import texts
from mergewise_track.cases import size_text, value_text
from mergewise_track.scales import Scale
from mergewise_track.verdicts import Row


@dataclass(frozen=True)
class Point:
    """One size. `x` is in percent of the width, and the other numbers are heights, or None for a missing value."""

    x: float
    size: str
    row: Row
    tip: str
    base: int | None
    new: int | None
    ratio: int | None
    interval: list[int]  # Empty if the ratio has none.


@dataclass(frozen=True)
class Curve:
    name: str
    points: list[Point]
    bandwidth_ticks: list[tuple[int, str]]
    ratio_ticks: list[tuple[int, str]]
    band: list[int]  # The heights of the threshold's upper end, of the ratio 1, and of the lower end.


def _bandwidth(size: int, value: float | None, unit: str) -> float | None:
    return (1e9 * size / value if unit == "ns" else value) if value else None


def _time_ratios(row: Row, *ratios: float | None) -> list[float]:
    return [ratio if row.unit == "ns" else 1 / ratio for ratio in ratios if ratio]


def _curve(name: str, cases: list[tuple[int, str, Row]], threshold: float) -> Curve:
    sides = [[_bandwidth(size, value, row.unit) for value in (row.base, row.new)] for size, _, row in cases]
    bandwidths = Scale(0, 1.05 * max(value or 0 for side in sides for value in side), logarithmic=False)
    ends = [1 + threshold, 1.0, 1 / (1 + threshold)]
    # A wide interval is cut off, because it would flatten the curve.
    all_ratios = ends + [ratio for _, _, row in cases for ratio in _time_ratios(row, row.ratio)]
    ratios = Scale(min(all_ratios) / 1.06, max(all_ratios) * 1.06)
    first, last = math.log(cases[0][0]), math.log(cases[-1][0])
    points = []
    for (size, words, row), side in zip(cases, sides, strict=True):
        _, _, base_text, new_text, *_ = texts.cells(row)
        tip = [f"{words}: {row.verdict}", f"{base_text} -> {new_text}"]
        tip += [" -> ".join(value_text(value, "B/s") for value in side)] * (row.unit == "ns")
        tip += [f"time, new / base: {ratio:.3f}" for ratio in _time_ratios(row, row.ratio)]
        base, new = (bandwidths.heights([value])[0] if value else None for value in side)
        points.append(
            Point(
                round(100 * (math.log(size) - first) / (last - first), 2),
                words,
                row,
                "\n".join(tip),
                base,
                new,
                next(iter(ratios.heights(_time_ratios(row, row.ratio))), None),
                ratios.heights(_time_ratios(row, row.low, row.high)),
            )
        )
    return Curve(name, points, bandwidths.ticks("B/s"), ratios.ticks(""), ratios.heights(ends))


def curves_of(rows: list[Row], threshold: float) -> list[Curve]:
    """Returns a curve for each test with several sizes, in the order of their first rows."""
    tests: dict[str, dict[int, tuple[int, str, Row]]] = {}
    for row in rows:
        if row.size and row.size.bytes > 0 and (row.base or row.new):
            size = row.size.bytes
            tests.setdefault(", ".join(row.size.test), {})[size] = size, size_text(size), row
    return [
        _curve(name, [cases[size] for size in sorted(cases)], threshold)
        for name, cases in tests.items()
        if max(cases) > 1.001 * min(cases)
    ]
