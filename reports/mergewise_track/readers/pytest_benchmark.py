# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON of pytest-benchmark, whose times are in seconds.

Its rounds share one process, so a file counts as one run.
"""

from typing import Any

import msgspec
from msgspec import Struct

from mergewise_track.cases import Measurement, nonempty_fields


class Stats(Struct):
    median: float


class Benchmark(Struct):
    name: str
    stats: Stats
    fullname: str = ""


class Document(Struct):
    benchmarks: list[Benchmark]
    machine_info: dict[str, Any] = {}
    version: str | None = None


def wrote(raw: dict[str, object]) -> bool:
    """Whether pytest-benchmark wrote the document. Google Benchmark also has a list called "benchmarks"."""
    benchmarks = raw.get("benchmarks")
    first = benchmarks[0] if isinstance(benchmarks, list) and benchmarks else None
    return "machine_info" in raw or (isinstance(first, dict) and "stats" in first)


def measurements(raw: dict[str, object]) -> list[Measurement]:
    document = msgspec.convert(raw, Document)
    info, cpu = document.machine_info, document.machine_info.get("cpu")
    machine = nonempty_fields(
        {"processor": cpu.get("brand_raw") or cpu.get("brand") if isinstance(cpu, dict) else None}
    )
    software = nonempty_fields(
        {
            "host": info.get("node"),
            "kernel": info.get("release"),
            "Python": info.get("python_version"),
            "pytest-benchmark": document.version,
        }
    )
    return [
        Measurement({"name": one.fullname or one.name}, 1e9 * one.stats.median, "ns", machine, software)
        for one in document.benchmarks
    ]
