# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON files of `mergewise run` and `mergewise calibrate`.

Only the keys that the structs declare are decoded, which keeps large files fast.
"""

import hashlib
import re
from collections.abc import Mapping, Sequence
from itertools import cycle
from typing import Any

import msgspec
from msgspec import Struct

from mergewise_track import trust
from mergewise_track.cases import (
    USUAL_DTYPE,
    Fields,
    LegacyKey,
    Measurement,
    MessageSize,
    median_of,
    name_of,
    nonempty_fields,
    size_text,
)
from mergewise_track.causes import GRADIENTS
from mergewise_track.details import Details, amounts, margin_between
from mergewise_track.readers.mergewise_details import Plan, Profile, costs_of, plan_text

RESULT = "mergewise/result/1"
CALIBRATION = "mergewise/calibration/1"
# The batches of the config `cluster`, before and since method 3.
_CLUSTER_BATCHES = {"resnet50": (32, 256), "inception_v3": (32, 448), "densenet121": (32, 384), "bert_base": (16, 288),
                    "gpt2": (4, 56)}
_PLANNED_BY_COSTS = ("horovod", "mg_wfbp", "omgs", "mergecomp", "tuned", "optimal", "saturation")


class Environment(Struct):
    mergewise: dict[str, Any] | None = None
    host: dict[str, Any] | None = None
    processor: dict[str, Any] | None = None
    gpu: dict[str, Any] | None = None
    settings: dict[str, Any] | None = None
    nccl_transport: dict[str, Any] | None = None


class Workload(Struct):
    name: str
    batch: int | None = None
    grad_dtype: str | None = None
    bytes: int | None = None
    forward_ns: float | None = None
    backward_ns: float | None = None
    times: str = ""
    requested_comm_ratio: float | None = None
    time_scale: float | None = None


class Link(Struct):
    a_us: float
    gbps: float
    ranks: int | None = None


class Summary(Struct):
    median_ns: float
    low_ns: float | None = None
    high_ns: float | None = None


class Trust(Struct):
    level: str
    causes: list[str] = []


class Case(Struct):
    workload: Workload
    strategy: str
    ranks: int
    status: str
    reason: str | None = None
    options: dict[str, int | float | str] = {}
    named_options: dict[str, int | float | str] | None = None
    compressor: str = "none"
    accelerator: str | None = None
    cluster: str | None = None
    gbps: float | None = None
    sweep: str | None = None
    topology: str | None = None
    communicator: str | None = None
    link: Link | None = None
    flags: list[str] = []
    samples_ns: list[float] = []
    summary: Summary | None = None
    probes: list[Any] = []


class Compute(Struct):
    precision: str
    cudnn_convolutions: int = 0
    gemm_convolutions: int = 0


class TimedCase(Case):
    compute: Compute | None = None
    hosts: list[str] | None = None
    profile: str | None = None
    plan: Plan | None = None
    compute_alone_ns: float | None = None
    collectives_ns: float | None = None
    trust: Trust | None = None


class Calibrated(Struct):
    profile: str | None = None


class Config(Struct):
    name: str = ""
    strategies: list[str | dict[str, dict[str, Any]]] = []
    strategies_by_compressor: dict[str, list[str | dict[str, dict[str, Any]]]] = {}
    compute: dict[str, Any] = {}
    buffers: str | None = None
    accumulation: int | None = None
    grad_dtype: str = USUAL_DTYPE


class Result(Struct):
    schema: str
    cases: list[TimedCase]
    simulated: bool = False
    method: int = 1
    started: str = ""
    run_id: str = ""
    environment: Environment = msgspec.field(default_factory=Environment)
    config: Config = msgspec.field(default_factory=Config)
    profiles: dict[str, Profile] = {}
    calibrations: list[Calibrated] = []


class Point(Struct):
    bytes: int
    ns: float
    low_ns: float | None = None
    high_ns: float | None = None


class Calibration(Struct):
    collective: str
    variant: str
    points: list[Point]


class Record(Struct):
    ranks: int
    environment: Environment
    calibrations: list[Calibration]
    started: str = ""
    hosts: list[str] | None = None
    communicator: str | None = None
    link: Link | None = None
    grad_dtype: str = USUAL_DTYPE


def clean_result(content: bytes) -> Result | None:
    """Decodes a valid result quickly, and returns None for anything else. from_document() reports the errors."""
    try:
        result = msgspec.json.decode(content, type=Result)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None
    return result if result.schema == RESULT else None


def has_schema(document: dict[str, object], schema: str) -> bool:
    """Whether the document has this schema. Raises ValueError if it has another version of the schema."""
    given = str(document.get("schema"))
    if given != schema and given.rpartition("/")[0] == schema.rpartition("/")[0]:
        raise ValueError(f"its schema is {given}, expected {schema}: read it with the Mergewise that wrote it")
    return given == schema


def from_document(document: dict[str, object]) -> list[Measurement] | None:
    if has_schema(document, RESULT):
        return measurements(msgspec.convert(document, Result))
    return _points(msgspec.convert(document, Record)) if has_schema(document, CALIBRATION) else None


def _dtype_field(dtype: str) -> Fields:
    return {} if dtype == USUAL_DTYPE else {"grad_dtype": dtype}


def _fields(case: Case, config: Config, named: Mapping[str, object]) -> Fields:
    ratio = case.workload.requested_comm_ratio
    return nonempty_fields({**named, "file": case.options.get("file"), "strategy": case.strategy,
                  "workload": case.workload.name, "ranks": case.ranks,
                  **({"comm_ratio": f"{ratio:g}"} if ratio else {"batch": case.workload.batch}),
                  **_dtype_field(case.workload.grad_dtype or config.grad_dtype),
                  "compressor": None if case.compressor == "none" else case.compressor, "sweep": case.sweep,
                  "accelerator": case.accelerator, "cluster": case.cluster, "gbps": case.gbps and f"{case.gbps:g}"})


def _config_entries(case: Case, config: Config) -> list[dict[str, Any]]:
    """Returns the options of each entry that the config has for this case's strategy."""
    listed = config.strategies_by_compressor.get(case.compressor.partition(" ")[0], config.strategies)
    return [{} if isinstance(entry, str) else entry[case.strategy] for entry in listed
            if (entry == case.strategy if isinstance(entry, str) else case.strategy in entry)]


def _recorded(named: Mapping[str, Any], case: Case) -> dict[str, Any]:
    """Keeps the options that the case has. It has what "auto" was resolved to, and lacks some that are at defaults."""
    return {name: value for name, value in named.items() if value in ("auto", case.options.get(name))}


def _longest_fit(case: Case, config: Config) -> dict[str, Any]:
    return max((named for named in _config_entries(case, config) if _recorded(named, case) == named), key=len,
               default={})


def _named_options(cases: Sequence[Case], config: Config) -> list[dict[str, Any]]:
    """Returns the options that the config names for each case.

    Only those count, so that a release with a new option still finds its cases. Older results do not record them, but
    have the cases of a strategy in the config's order.
    """
    found = [_recorded(case.named_options or {}, case) for case in cases]
    older: dict[str, list[int]] = {}
    for index, case in enumerate(cases):
        if case.named_options is None and any(_config_entries(case, config)):
            older.setdefault(name_of(_fields(case, config, {})), []).append(index)
    for indices in older.values():
        entries = _config_entries(cases[indices[0]], config)
        in_order = len(indices) % len(entries) == 0 and all(
            entry.keys() & cases[index].options.keys() <= _recorded(entry, cases[index]).keys()
            for index, entry in zip(indices, cycle(entries)))
        for index, entry in zip(indices, cycle(entries)):
            found[index] = _recorded(entry, cases[index]) if in_order else _longest_fit(cases[index], config)
    return found


def _distinct(cases: Sequence[Case], config: Config, named: list[dict[str, Any]]) -> list[Fields]:
    found = [_fields(case, config, own) for case, own in zip(cases, named, strict=True)]
    same_name: dict[str, list[int]] = {}
    for index, fields in enumerate(found):
        same_name.setdefault(name_of(fields), []).append(index)
    for indices in same_name.values():
        shared = set.intersection(*(set(cases[index].options.items()) for index in indices))
        for index in indices:
            found[index] |= nonempty_fields(dict(cases[index].options.items() - shared))
        if len({cases[index].workload.batch for index in indices}) > 1:
            for index in indices:
                found[index] |= nonempty_fields({"batch": cases[index].workload.batch})
    return found


def fields_of(cases: Sequence[Case], config: Config) -> list[tuple[Fields, Fields]]:
    """Returns the fields that distinguish each case from all others in its result, and those of earlier releases."""
    named, guessed = _named_options(cases, config), [_longest_fit(case, config) for case in cases]
    fields = _distinct(cases, config, named)
    return list(zip(fields, fields if guessed == named else _distinct(cases, config, guessed), strict=True))


def gpu_model(name: object) -> str:
    """Removes the prefix "NVIDIA", which only some drivers report."""
    return str(name or "").strip().removeprefix("NVIDIA ")


def _machine(environment: Environment, ranks: int, link: Link | None, communicator: str | None) -> Fields:
    network = "loopback" if " on 127." in (communicator or "") else "real"
    if link:
        network = f"emulated {link.a_us:g} us {link.gbps:g} Gbit/s"
        network += f" for {link.ranks}" if link.ranks not in (None, ranks) else ""
    return nonempty_fields({"processor": (environment.processor or {}).get("model"), "ranks": ranks, "network": network,
                  "gpu": gpu_model((environment.gpu or {}).get("name"))})


def _arithmetic(case: TimedCase, result: Result) -> Fields:
    """Returns how a GPU ran the layers. Older results have only the config's precision, and never used cuDNN."""
    compute = case.compute or Compute(str(result.config.compute.get("precision", "fp32")))
    if compute == Compute("fp32") and not (result.environment.gpu and result.config.compute.get("mode") == "gemm"):
        return {}
    cudnn = f"{compute.cudnn_convolutions} of {compute.cudnn_convolutions + compute.gemm_convolutions}"
    return {"precision": compute.precision} | ({"cudnn_convolutions": cudnn} if compute.cudnn_convolutions else {})


def _software(environment: Environment, communicator: str | None) -> Fields:
    build, host, gpu = environment.mergewise or {}, environment.host or {}, environment.gpu or {}
    libraries = gpu["libraries"] if isinstance(gpu.get("libraries"), dict) else {}
    nccl = re.search(r"NCCL (\d[\d.]*)", communicator or "")
    return nonempty_fields({**(environment.settings or {}), "SLURM_JOB_ID": None, "host": host.get("name"),
                  "kernel": host.get("kernel"), "libc": host.get("libc"), "driver": gpu.get("driver"),
                  "cuBLAS": libraries.get("cublas"), "cuDNN": libraries.get("cudnn"),
                  "NCCL": nccl and nccl[1], "mergewise": build.get("version"), "compiler": build.get("compiler"),
                  "NCCL's network": (environment.nccl_transport or {}).get("network"),
                  "build": build.get("build_type"), "revision": str(build.get("git_revision") or "")[:10]})


def _measured(case: Case) -> tuple[float | None, str]:
    if case.status != "ok":
        return None, f"{case.status}: {case.reason}"
    if untimed := {"pretended", "shared_gpu"}.intersection(case.flags):
        return None, f"its times are no speeds ({min(untimed)})"
    if case.samples_ns:
        return median_of(case.strategy, case.samples_ns), ""
    return (case.summary.median_ns, "") if case.summary else (None, "it has no samples")


def _distrust(case: TimedCase) -> list[str]:
    if case.trust is None:
        return [flag for flag in case.flags if flag in trust.MEANINGS]
    return [] if case.trust.level == "trusted" else case.trust.causes or [case.trust.level]


def planner_of(case: Case, method: int, has_table: bool, beside_compute: bool = False) -> int:
    """Returns the latest method, up to the result's own, that changed how this case gets its plan."""
    changed = (case.strategy in ("mg_wfbp", "omgs") and has_table and case.options.get("costs") != "table"
               or case.strategy == "mergecomp" and bool(case.probes)
               or case.strategy in _PLANNED_BY_COSTS and beside_compute)
    return min(method, 2) if changed else 1


def _earlier_batch(case: TimedCase, result: Result) -> int:
    old, new = _CLUSTER_BATCHES.get(case.workload.name.partition(" ")[0].rstrip(","), (0, 0))
    return old if result.method >= 3 and result.config.name == "cluster" and case.workload.batch == new else 0


def _work_of(case: TimedCase, result: Result) -> int:
    """Method 3 brought a faster kernel for norms and activations, and aligned the compressed messages."""
    changed = result.config.compute.get("mode") == "gemm" or case.compressor not in (None, "none")
    return 3 if result.method >= 3 and result.environment.gpu and changed else 1


def _details(case: TimedCase, result: Result, value: float | None) -> Details:
    workload, profile, plan = case.workload, result.profiles.get(case.profile or ""), case.plan
    costs = costs_of(profile, plan, case.compressor, workload.bytes or 0) if profile and plan else {}
    calibrated = any(one.profile == case.profile for one in result.calibrations)
    sent = f"{plan_text(plan)}, {workload.bytes} B, {case.compressor}, {case.ranks} ranks" if plan else ""
    return Details(
        runs={result.run_id: value or 0} if result.run_id else {},
        collectives=amounts({sent: case.collectives_ns}) if sent else {},
        # Any calibration can give a table, so the planner must not depend on the form that this one gave.
        planner=planner_of(case, result.method, calibrated or bool(profile and profile.has_table()),
                           calibrated and result.config.compute.get("mode") == "gemm"),
        work=_work_of(case, result),
        earlier_batch=_earlier_batch(case, result),
        ratio_batch=(workload.batch or 0) if workload.requested_comm_ratio else 0,
        scaled=workload.time_scale is not None,
        plans={plan_text(plan): 1} if plan else {},
        layers=amounts({"forward": workload.forward_ns, "backward": workload.backward_ns, GRADIENTS: workload.bytes}),
        costs=costs,
        modeled=workload.times == "modelled" and result.config.compute.get("mode") != "gemm",
        pinned=bool(costs) and not calibrated,
        compute_ns=amounts({"compute": case.compute_alone_ns}).get("compute"),
        distrust=tuple(sorted(_distrust(case))),
        margin=margin_between(case.summary.low_ns, case.summary.high_ns) if case.summary else None)


def measurements(result: Result) -> list[Measurement]:
    if result.simulated:
        raise ValueError("this is a simulation, expected a measurement: give it to `mergewise compare --exact`")
    config, found = result.config, []
    settings = nonempty_fields({**config.compute, "buffers": config.buffers, "accumulation": config.accumulation})
    software = {text: _software(result.environment, text) | settings
                for text in {case.communicator for case in result.cases}}
    for case, (fields, earlier) in zip(result.cases, fields_of(result.cases, config), strict=True):
        value, problem = _measured(case)
        machine = _machine(result.environment, case.ranks, case.link, case.communicator) | _arithmetic(case, result)
        if config.compute.get("compressors") == "simulated" and case.compressor != "none":
            machine["compressors"] = "simulated"
        options = nonempty_fields(
            {f"{case.strategy}'s {key}": seen for key, seen in case.options.items() if key not in fields}
        )
        if len(hosts := sorted(set(case.hosts or []))) > 1:  # The key "host" names only the host of rank 0.
            options["hosts"] = " ".join(hosts)
        if "throttled" in case.flags:
            options["throttling"] = "yes"
        options |= nonempty_fields({"exchange": case.topology})  # It follows the hosts, unless an option sets it.
        found.append(Measurement(fields, value, "ns", machine, software[case.communicator] | options, problem,
                                 legacy=LegacyKey(earlier, machine, until=3) if earlier != fields else None,
                                 details=_details(case, result, value)))
    return found


def _points(record: Record) -> list[Measurement]:
    machine = _machine(record.environment, record.ranks, record.link, record.communicator)
    software = _software(record.environment, record.communicator)
    if len(hosts := sorted(set(record.hosts or []))) > 1:
        software["hosts"] = " ".join(hosts)
    # A calibration cannot be resumed, so its start and its times identify it.
    digest = hashlib.sha256(msgspec.json.encode([record.started, record.calibrations])).hexdigest()[:16]
    # The sizes between the powers of two are there for the fit, and would only repeat their neighbours' verdicts.
    return [Measurement({"name": f"{one.collective} of {size_text(point.bytes)}, {one.variant}",
                     "ranks": str(record.ranks), **_dtype_field(record.grad_dtype)}, point.ns, "ns", machine, software,
                        details=Details(margin=margin_between(point.low_ns, point.high_ns),
                                        runs={digest: point.ns} if record.started else {}),
                        size=MessageSize((one.collective, one.variant), point.bytes))
            for one in record.calibrations for point in one.points if point.bytes.bit_count() == 1]
