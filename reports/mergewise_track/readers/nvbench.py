# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON of NVBench, whose times are in seconds. Its samples share one process, so a file counts as one run."""

import re
from collections import Counter
from typing import Any

import msgspec
from msgspec import Struct

from mergewise_track import problems
from mergewise_track.cases import GPU_NUMBERS, Measurement, median_of, nonempty_fields
from mergewise_track.readers.mergewise_json import gpu_model

# The summaries that become cases, each with the suffix of its name. Means are used because every version has them.
_TIMES = {"nv/cold/time/gpu/mean": "", "nv/batch/time/gpu/mean": ", batch", "nv/cpu_only/time/cpu/mean": ", CPU only"}
_NOISES = ("nv/cold/time/gpu/stdev/relative", "nv/cpu_only/time/cpu/stdev/relative")
DEVICE_NUMBER = re.compile(r"(?<=\bDevice=)\d+")


class Value(Struct):
    name: str
    value: str | float | None = None


class Summary(Struct):
    tag: str
    data: list[Value] | None = None


class State(Struct):
    name: str
    device: int | None = None
    summaries: list[Summary] | None = None
    is_skipped: bool = False
    skip_reason: str = ""


class Benchmark(Struct):
    name: str
    states: list[State] | None = None


class Device(Struct):
    id: int
    name: str
    ptx_version: int | None = None
    ecc_state: bool | None = None


class Meta(Struct):
    argv: list[str] | None = None
    version: dict[str, dict[str, Any]] = {}


class Document(Struct):
    benchmarks: list[Benchmark] | None = None
    devices: list[Device] | None = None


def wrote(raw: dict[str, object]) -> bool:
    """Whether NVBench wrote the document. Google Benchmark also has a list called "benchmarks"."""
    benchmarks = raw.get("benchmarks")
    first = benchmarks[0] if isinstance(benchmarks, list) and benchmarks else None
    return "devices" in raw or (isinstance(first, dict) and "states" in first)


def _meta(raw: dict[str, object]) -> Meta:
    return msgspec.convert(raw.get("meta") or {}, Meta)


def program_of(raw: dict[str, object]) -> str:
    return (_meta(raw).argv or [""])[0]


def _nanoseconds(name: str, summary: Summary) -> float:
    value = next((datum.value for datum in summary.data or [] if datum.name == "value"), None)
    try:
        seconds = float("" if value is None else value)
    except ValueError:
        raise ValueError(f"{name} has the {summary.tag} {value!r}, expected a time in seconds") from None
    return 1e9 * median_of(name, [seconds])


def _sample_noise(state: State) -> float | None:
    """Returns the relative standard deviation of the cold samples. NVBench records none for a batch."""
    values = [
        datum.value for summary in state.summaries or [] if summary.tag in _NOISES for datum in summary.data or []
    ]
    # It is "inf" if there were too few samples.
    return next((float(str(value)) for value in values if re.fullmatch(r"\d(\.\d+)?(e-\d+)?", str(value))), None)


def _times(name: str, state: State) -> list[tuple[str, float | None, problems.Problem | None]]:
    """Returns (name, time, problem) for each case of a state."""
    if state.is_skipped:
        # NVBench catches a benchmark's exception and records the state as skipped.
        problem = problems.failed if state.skip_reason.startswith("Unexpected error") else problems.skipped
        return [(name, None, problem(state.skip_reason))]
    return [
        (name + _TIMES[summary.tag], _nanoseconds(name, summary), None)
        for summary in state.summaries or []
        if summary.tag in _TIMES
    ] or [(name, None, problems.Problem("untimed", "it has no time"))]


def renumbered(name: str, numbers: dict[str, str]) -> str:
    """Replaces the device's number in the name of a state or case."""
    return DEVICE_NUMBER.sub(lambda found: numbers.get(found[0], found[0]), name, count=1)


def _positions(document: Document) -> dict[str, str]:
    """Maps the number of each device that was used to its position, since a runner may get any GPU of its host."""
    used = dict.fromkeys(
        state.device
        for benchmark in document.benchmarks or []
        for state in benchmark.states or []
        if state.device is not None
    )
    return {str(number): str(position) for position, number in enumerate(used)}


def measurements(raw: dict[str, object]) -> list[Measurement]:
    versions = _meta(raw).version
    if (major := str(versions.get("json", {}).get("major", 0))) not in ("1", "1.0"):
        remedy = "run an NVBench from 2022 or later" if major == "0" else "update Mergewise"
        raise ValueError(f"this is version {major} of NVBench's JSON, expected version 1: {remedy}")
    document, own = msgspec.convert(raw, Document, strict=False), versions.get("nvbench", {})
    devices = {device.id: device for device in document.devices or []}
    seen: Counter[str] = Counter()
    positions = _positions(document)
    found = []
    for benchmark in document.benchmarks or []:
        for state in benchmark.states or []:
            name = f"{benchmark.name} {renumbered(state.name, positions)}".strip()
            seen[name] += 1
            device = None if state.device is None else devices.get(state.device)
            machine = nonempty_fields({"gpu": device and gpu_model(device.name)})
            software = nonempty_fields(
                {
                    "NVBench": own.get("git_version") or own.get("string"),
                    GPU_NUMBERS: " ".join(positions),
                    "PTX": device and device.ptx_version,
                    "ECC": device and device.ecc_state,
                }
            )
            found += [
                Measurement({"name": case}, time, "ns", machine, software, problem, sample_noise=_sample_noise(state))
                for case, time, problem in _times(name + f" ({seen[name]})" * (seen[name] > 1), state)
            ]
    return found
