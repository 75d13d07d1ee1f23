# SPDX-License-Identifier: Apache-2.0
"""Google Benchmark's JSON. Its repetitions share a process, so a file is one launch."""

import msgspec
from msgspec import Struct

from mergewise_track.cases import Fields, Reading, known, median_of

NANOSECONDS = {"ns": 1.0, "us": 1e3, "ms": 1e6, "s": 1e9}
_RATES = {"bytes_per_second": "B/s", "items_per_second": "items/s"}


class Cache(Struct):
    size: int


class Context(Struct):
    json_schema_version: int = 1
    host_name: str | None = None
    num_cpus: int | None = None
    caches: list[Cache] = []
    library_version: str | None = None
    library_build_type: str | None = None


class Run(Struct):
    name: str
    run_name: str = ""
    aggregate_name: str = ""
    real_time: float | None = None
    time_unit: str = "ns"
    bytes_per_second: float | None = None
    items_per_second: float | None = None
    error_occurred: bool = False
    error_message: str = ""
    skipped: bool = False
    skip_message: str = ""


class Document(Struct):
    benchmarks: list[Run]
    context: Context = msgspec.field(default_factory=Context)


def _by_benchmark(runs: list[Run]) -> dict[str, list[Run]]:
    """The repetitions of each, or their median or mean where only aggregates were written."""
    found: dict[str, dict[str, list[Run]]] = {}
    for run in runs:
        name, kind = run.run_name or run.name, run.aggregate_name
        # Before version 1.5 only the end of its name told an aggregate.
        if not run.run_name and name.endswith(("_mean", "_median", "_stddev", "_cv", "_BigO", "_RMS")):
            name, _, kind = name.rpartition("_")
        if kind in ("", "median", "mean"):
            found.setdefault(name, {}).setdefault(kind, []).append(run)
    return {name: kinds.get("") or kinds.get("median") or kinds["mean"] for name, kinds in found.items()}


def _nanoseconds(run: Run) -> float:
    if run.real_time is None or run.time_unit not in NANOSECONDS:
        raise ValueError(f"{run.name} took {run.real_time} {run.time_unit}, expected a real_time in ns, us, ms or s")
    return run.real_time * NANOSECONDS[run.time_unit]


def _of_benchmark(name: str, runs: list[Run], machine: Fields, software: Fields) -> list[Reading]:
    for run in runs:
        if run.error_occurred or run.skipped:
            problem = f"failed: {run.error_message}" if run.error_occurred else f"skipped: {run.skip_message}"
            return [Reading({"name": name}, None, "ns", machine, software, problem)]
    found = [Reading({"name": name}, median_of(name, [_nanoseconds(run) for run in runs]), "ns", machine, software)]
    for key, unit in _RATES.items():
        if rates := [getattr(run, key) for run in runs if getattr(run, key)]:
            found.append(Reading({"name": f"{name}, {key}"}, median_of(name, rates), unit, machine, software))
    return found


def readings(raw: dict[str, object]) -> list[Reading]:
    document = msgspec.convert(raw, Document)
    context = document.context
    if context.json_schema_version != 1:
        raise ValueError(f"its json_schema_version is {context.json_schema_version}, expected 1: update Mergewise")
    # The file has no processor's name, and its clock rate changes from launch to launch.
    caches = "/".join(str(cache.size >> 10) for cache in context.caches) or "unknown"
    machine = {"processor": f"{context.num_cpus} CPUs, caches of {caches} KiB"} if context.num_cpus else {}
    software = known({"host": context.host_name, "Google Benchmark": context.library_version,
                      "build": context.library_build_type})
    return [reading for name, runs in _by_benchmark(document.benchmarks).items()
            for reading in _of_benchmark(name, runs, machine, software)]
