# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON of Google Benchmark. Its repetitions share one process, so a file counts as one run."""

import hashlib
import json
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

import msgspec
from msgspec import Struct, structs

from mergewise_track import problems
from mergewise_track.cases import Fields, LegacyKey, Measurement, median_of, nonempty_fields, samples_of
from mergewise_track.readers import mergewise_steps

NANOSECONDS = {"ns": 1.0, "us": 1e3, "ms": 1e6, "s": 1e9}
_RATES = {"bytes_per_second": "B/s", "items_per_second": "items/s"}


class Cache(Struct):
    size: int


class Context(mergewise_steps.Context):
    json_schema_version: int = 1
    date: str = ""
    host_name: str | None = None
    num_cpus: int | None = None
    caches: list[Cache] = []
    library_version: str | None = None
    library_build_type: str | None = None


class Entry(mergewise_steps.Counters):
    name: str
    label: str = ""
    run_name: str = ""
    aggregate_name: str = ""
    family_index: int | None = None
    per_family_instance_index: int = 0
    repetition_index: int | None = None
    real_time: float | None = None
    time_unit: str = "ns"
    bytes_per_second: float | None = None
    items_per_second: float | None = None
    error_occurred: bool = False
    error_message: str = ""
    skipped: bool = False
    skip_message: str = ""


class Document(Struct):
    benchmarks: list[Entry]
    context: Context = msgspec.field(default_factory=Context)
    # The cases of mergewise_steps that failed have no row, but a reason here.
    mergewise_failed: dict[str, str] = {}
    mergewise_cases: dict[str, mergewise_steps.Case] = {}


def _by_benchmark(runs: list[Entry]) -> Iterator[tuple[str, int, list[Entry]]]:
    """Yields (name, number among the benchmarks with that name, repetitions) for each benchmark.

    If the file has only aggregates, the median or else the mean replaces the repetitions.
    """
    found: dict[str, dict[tuple[int, int], dict[str, list[Entry]]]] = {}
    seen: Counter[tuple[str, str, int | None]] = Counter()
    for run in runs:
        name, kind = run.run_name or run.name, run.aggregate_name
        # Before version 1.5, only the suffix of its name marked an aggregate.
        if not run.run_name and name.endswith(("_mean", "_median", "_stddev", "_cv", "_BigO", "_RMS")):
            name, _, kind = name.rpartition("_")
        if kind not in ("", "median", "mean"):
            continue
        if run.family_index is not None:
            identity = (run.family_index, run.per_family_instance_index)
        elif kind or run.repetition_index is not None:
            # Before version 1.5.4, a second benchmark with the same name shows only in a restarted repetition index.
            identity = (seen[name, kind, run.repetition_index], 0)
            seen[name, kind, run.repetition_index] += 1
        else:
            identity = (seen[name, "mean", None], 0)
        found.setdefault(name, {}).setdefault(identity, {}).setdefault(kind, []).append(run)
    for name, same_name in found.items():
        for number, (_, kinds) in enumerate(sorted(same_name.items()), 1):
            yield name, number, kinds.get("") or kinds.get("median") or kinds["mean"]


def _nanoseconds(run: Entry) -> float:
    if run.real_time is None or run.time_unit not in NANOSECONDS:
        raise ValueError(f"{run.name} took {run.real_time} {run.time_unit}, expected a real_time in ns, us, ms or s")
    return run.real_time * NANOSECONDS[run.time_unit]


def _of_benchmark(name: str, runs: list[Entry], machine: Fields, software: Fields) -> list[Measurement]:
    for run in runs:
        if run.error_occurred or run.skipped:
            problem = problems.failed(run.error_message) if run.error_occurred else problems.skipped(run.skip_message)
            return [Measurement({"name": name}, None, "ns", machine, software, problem)]
    found = [Measurement({"name": name}, median_of(name, [_nanoseconds(run) for run in runs]), "ns", machine, software)]
    for key, unit in _RATES.items():
        if rates := [getattr(run, key) for run in runs if getattr(run, key)]:
            found.append(Measurement({"name": f"{name}, {key}"}, median_of(name, rates), unit, machine, software))
    return found


def _machine(context: Context) -> Fields:
    """Returns what two files must share to be compared. A scheduler may give a job other hosts of the same kind."""
    # The library omits the CPU model, and the clock rate varies between runs, so the caches identify the CPU.
    caches = "/".join(str(cache.size >> 10) for cache in context.caches) or "unknown"
    return nonempty_fields(
        {
            "processor": f"{context.num_cpus} CPUs, caches of {caches} KiB" if context.num_cpus else None,
            "device": context.mergewise_device,
            "compute": context.mergewise_compute,
            "priority": context.mergewise_priority,
            "hosts": context.mergewise_hosts,
            "network": context.mergewise_link,
        }
    )


def _software(context: Context) -> Fields:
    return nonempty_fields(
        {
            "host": context.host_name,
            "Google Benchmark": context.library_version,
            "build": context.library_build_type,
            "host names": context.mergewise_host_names if context.mergewise_host_names != context.host_name else None,
            **mergewise_steps.software_of(context),
        }
    )


def _with_run_id(cases: list[Measurement], context: Context) -> list[Measurement]:
    """A history must not take an old file for a new night. Runs that began in one second differ in their values."""
    if not context.date:
        return cases
    digest = hashlib.sha256(msgspec.json.encode([(case.fields, case.value) for case in cases])).hexdigest()[:12]
    start = f"{context.host_name} {context.date}"
    return [
        replace(
            case,
            details=structs.replace(case.details, runs={f"{start} {digest}": case.value or 0}),
            samples=samples_of(start, [case.value]) if context.mergewise_version else None,
            legacy_run=start,
        )
        for case in cases
    ]


def measurements(raw: dict[str, object]) -> list[Measurement]:
    document = msgspec.convert(raw, Document)
    context = document.context
    if context.json_schema_version != 1:
        raise ValueError(f"its json_schema_version is {context.json_schema_version}, expected 1: update Mergewise")
    machine, software = _machine(context), _software(context)
    found = [
        Measurement({"name": name}, None, "ns", machine, software, problems.failed(why))
        for name, why in document.mergewise_failed.items()
    ]
    for name, number, runs in _by_benchmark(document.benchmarks):
        for case in _of_benchmark(name, runs, machine, software):
            if context.mergewise_version:
                words = {word for run in runs for word in run.label.split()}
                case = mergewise_steps.with_details(case, context, document.mergewise_cases.get(name), words, runs[0])
            numbered = {"name": f"{name} ({number}){case.fields['name'].removeprefix(name)}"}
            found.append(
                case if number == 1 else replace(case, fields=numbered, legacy=LegacyKey(case.fields, machine))
            )
    return _with_run_id(found, context)


def died(text: str) -> bool:
    """Whether invalid JSON ends exactly between two benchmarks, as it does when the program crashes."""
    if not re.match(r'\s*\{\s*"context"', text):
        return False
    try:
        return "benchmarks" in json.loads(text + "]}")
    except json.JSONDecodeError:
        return False
