# SPDX-License-Identifier: Apache-2.0
"""Converts the results of `mergewise run` and the records of `mergewise calibrate` to measurements."""

import hashlib
from collections.abc import Sequence
from dataclasses import replace
from statistics import median
from typing import Any

import msgspec
from mergewise_report import bare_results, facts, result_types
from mergewise_report.result_types import Case, Result
from mergewise_report.stored_labels import Communicator, communicator_from
from msgspec import Struct, structs

from mergewise_track import fitted_jobs, problems, stalls
from mergewise_track.cases import (
    NETWORK_COSTS,
    RUNNING_RANKS,
    USUAL_DTYPE,
    Fields,
    LegacyKey,
    Measurement,
    MessageSize,
    name_of,
    nonempty_fields,
    option_key,
    samples_of,
    size_text,
)
from mergewise_track.causes import GRADIENTS
from mergewise_track.details import Details, amounts, margin_between, quotient, share
from mergewise_track.readers import methods
from mergewise_track.readers.case_identity import dtype_field, fields_of, has_named_network, ranks_of
from mergewise_track.readers.config import Config
from mergewise_track.readers.mergewise_details import Profile, costs_of, hidden_share, link_ns, network_id, plan_id
from mergewise_track.readers.mergewise_software import rule_of, software_of

RESULT = "mergewise/result/1"
CALIBRATION = "mergewise/calibration/1"
_JOB_FIELDS = ("workload", "batch", "comm_ratio", "ratio_of", "grad_dtype", "compressor", "sweep", "ranks")


class Environment(Struct):
    mergewise: dict[str, Any] | None = None
    host: dict[str, Any] | None = None
    processor: dict[str, Any] | None = None
    gpu: dict[str, Any] | None = None
    settings: dict[str, Any] | None = None
    nccl_transport: dict[str, Any] | None = None


class Link(Struct):
    a_us: float
    gbps: float
    ranks: int | None = None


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
    method: int = 1


def has_schema(document: dict[str, object], schema: str) -> bool:
    """Whether the document has this schema. Raises ValueError if it has another version of the schema."""
    given = str(document.get("schema"))
    if given != schema and given.rpartition("/")[0] == schema.rpartition("/")[0]:
        raise ValueError(f"its schema is {given}, expected {schema}: read it with the Mergewise that wrote it")
    return given == schema


def from_document(document: dict[str, object]) -> list[Measurement] | None:
    if has_schema(document, RESULT):
        return measurements(bare_results.from_document(document))
    return _points(msgspec.convert(document, Record)) if has_schema(document, CALIBRATION) else None


def gpu_model(name: object) -> str:
    """Removes the prefix "NVIDIA", which only some drivers report."""
    return str(name or "").strip().removeprefix("NVIDIA ")


def _machine(
    environment: Environment, ranks: int | None, link: Link | result_types.Link | None, communicator: Communicator
) -> Fields:
    network = "loopback" if communicator.is_loopback else "real"
    if link:
        network = f"emulated {link.a_us or 0:g} us {link.gbps or 0:g} Gbit/s"
        network += f" for {link.ranks}" if link.ranks not in (None, ranks) else ""
    return nonempty_fields(
        {
            "processor": (environment.processor or {}).get("model"),
            "ranks": ranks,
            "network": network,
            "gpu": gpu_model((environment.gpu or {}).get("name")),
            "clock": "virtual" if (environment.gpu or {}).get("virtual_clock") else None,
        }
    )


def _machine_of(case: Case, config: Config, environment: Environment, profile: Profile | None) -> Fields:
    # The waits of a slowed link belong to the job, and the machine has the link of the config.
    link = case.link and replace(
        case.link,
        **{key: config.link[key] for key in ("a_us", "gbps") if case.workload.slowed_link and key in config.link},
    )
    machine = _machine(environment, ranks_of(case), link, case.communicator)
    if has_named_network(case):
        machine |= nonempty_fields(
            {"network": "modeled", RUNNING_RANKS: case.running_ranks, NETWORK_COSTS: profile and network_id(profile)}
        )
    return machine


def _arithmetic(case: Case, config: Config, environment: Environment) -> Fields:
    """Returns how a GPU ran the layers. Older results have only the config's precision, and never used cuDNN."""
    precision = case.precision or str(config.compute.get("precision", "fp32"))
    convolutions = case.cudnn_convolutions + (case.gemm_convolutions or 0)
    if precision == "fp32" and not convolutions and not (environment.gpu and config.has_real_gemms):
        return {}
    cudnn = f"{case.cudnn_convolutions} of {convolutions}"
    pace = {"eager_host": "/".join(f"{ns / 1e3:g}" for ns in case.pace) + " us"} if case.pace else {}
    return {"precision": precision} | pace | ({"cudnn_convolutions": cudnn} if case.cudnn_convolutions else {})


def _priority(config: Config, on_gpus: bool) -> Fields:
    """Returns the priority of the communication stream. Older results lack the key, and had "normal"."""
    priority = str(config.compute.get("priority", "normal"))
    return {"priority": priority} if on_gpus or priority != "normal" else {}


def _measured(case: Case) -> tuple[float | None, problems.Problem | None]:
    if case.status != "ok":
        return None, problems.of_status(case.status, case.reason)
    if untimed := {"pretended", "shared_gpu"}.intersection(case.flags):
        return None, problems.Problem("untimed", f"its times are no speeds ({min(untimed)})")
    if case.samples_ns:
        return median(case.samples_ns), None
    value = case.summary.median_ns if case.summary else None
    return value, problems.Problem("untimed", "it has no samples") if value is None else None


def _with_relative_steps(cases: Sequence[Case], found: list[Measurement]) -> list[Measurement]:
    """Adds to each case with a ratio its step against the DDP of its job, and against its prediction."""

    def job_of(run: Measurement) -> str:
        return name_of({key: value for key, value in run.fields.items() if key in _JOB_FIELDS})

    def is_default(run: Measurement) -> bool:
        return run.fields.keys() <= {"strategy", *_JOB_FIELDS}

    def divided(time: float | None, by: dict[str, float | None]) -> dict[str, float]:
        return amounts({name: time / other for name, other in by.items() if time and other})

    ddps: dict[str, tuple[Case, Measurement]] = {}
    for case, run in sorted(zip(cases, found, strict=True), key=lambda pair: not is_default(pair[1])):
        if case.strategy == "ddp":
            ddps.setdefault(job_of(run), (case, run))
    related = []
    for case, run in zip(cases, found, strict=True):
        details, (base, ddp) = run.details, ddps.get(job_of(run), (case, run))
        if case.workload.requested_comm_ratio:
            details = structs.replace(details, relative=divided(run.value, {fitted_jobs.PREDICTION: case.predicted_ns}))
        if case.workload.requested_comm_ratio and ddp is not run:
            name = name_of({key: own for key, own in ddp.fields.items() if key not in _JOB_FIELDS})
            details = structs.replace(
                details,
                relative=details.relative | divided(run.value, {name: ddp.value}),
                predicted=divided(case.predicted_ns, {name: base.predicted_ns}),
            )
        related.append(replace(run, details=details))
    return related


def _compressing_ns(case: Case, config: Config) -> float | None:
    """Returns the time of a real compressor in the recorded step. A simulated one takes what its costs say."""
    is_real = case.compressor != "none" and config.compute.get("compressors") != "simulated"
    return case.breakdown.labels_ns.get("pack") if is_real and case.breakdown else None


def _overlap_cost(case: Case) -> float:
    if not case.predicted_parts or not case.predicted_ns:
        return 0
    return quotient(case.predicted_ns, case.predicted_ns - case.predicted_parts.slowdown_ns)


def _details(case: Case, result: Result, config: Config, profile: Profile | None, value: float | None) -> Details:
    workload, plan = case.workload, case.plan
    costs = costs_of(profile, plan, case.compressor_id, workload.bytes or 0) if profile and plan else {}
    calibrated = any(calibration.profile == case.profile for calibration in result.calibrations)
    beside_compute = calibrated and config.has_real_gemms
    # Any calibration can give a table, so the planner must not depend on the form that this one gave.
    has_table = calibrated or bool(profile and profile.has_table())
    planner = methods.planner_of(case, result.method, has_table, beside_compute)
    if beside_compute and result.environment.get("gpu"):
        planner = max(planner, methods.planner_beside_real_layers(case, result.method))
    sent = f"{plan_id(plan)}, {workload.bytes} B, {case.compressor}, {ranks_of(case)} ranks" if plan else ""
    link, is_fitted = workload.slowed_link, workload.requested_comm_ratio and not result.repeats
    passes_ns = (workload.forward_ns or 0) + (workload.backward_ns or 0)
    ratio_batch = (workload.batch or 0) if workload.requested_comm_ratio else 0
    return Details(
        runs={result.run_id: value or 0} if result.run_id else {},
        collectives=amounts({sent: case.collectives_ns}) if sent else {},
        unslowed=amounts({sent: (case.collectives_ns or 0) - case.slowed_by_ns}) if sent and case.slowed_by_ns else {},
        label="" if case.row.label == case.strategy else case.row.label,
        planner=planner,
        work=methods.work_of(case, result, config, profile),
        predictor=methods.predictor_of(case, result, config),
        timeline=methods.timeline_of(result.method),
        hidden=share(hidden_share(case)),
        machine_bound=has_named_network(case) and "machine_bound" in case.flags,
        min_latency=methods.min_latency_of(case, result),
        ratio_batch=ratio_batch,
        sample_ns=0 if workload.time_scale else quotient(passes_ns, ratio_batch),
        unscaled_ns=quotient(passes_ns, workload.time_scale),
        against_optimal=quotient(case.predicted_ns, case.optimal_ns) if ratio_batch else 0,
        compressing=amounts({sent: _compressing_ns(case, config)}) if sent else {},
        mean_step=stalls.mean_against_median(case.samples_ns),
        stalling=stalls.mean_against_median(stalls.without_single_stall(case.samples_ns)),
        overlap_cost=_overlap_cost(case) if ratio_batch else 0,
        waits=f"{link.latency_ns / 1e3:.6g} us + {link.ns_per_byte:.6g} ns/B" if link else "",
        link_ns=link_ns(profile, workload, profile.ranks or ranks_of(case) or 1) if profile and is_fitted else 0,
        scaled=workload.time_scale is not None,
        plans={plan_id(plan): 1} if plan else {},
        buckets={plan_id(plan): len(plan.groups)} if plan else {},
        layers=amounts({"forward": workload.forward_ns, "backward": workload.backward_ns, GRADIENTS: workload.bytes}),
        costs=costs,
        modeled=workload.times == "modelled" and not config.has_real_gemms,
        pinned=bool(costs) and not calibrated,
        compute_ns=amounts({"compute": case.compute_alone_ns}).get("compute"),
        unpaced_ns=amounts({"compute": case.unpaced_ns}).get("compute", 0),
        distrust=tuple(sorted(case.distrust)),
        margin=margin_between(case.summary.low_ns, case.summary.high_ns) if case.summary else None,
    )


def measurements(result: Result) -> list[Measurement]:
    if result.simulated:
        raise ValueError("this is a simulation, expected a measurement: give it to `mergewise compare --exact`")
    config, environment = msgspec.convert(result.config, Config), msgspec.convert(result.environment, Environment)
    profiles, found = msgspec.convert(result.profiles, dict[str, Profile]), []
    software = {
        communicator: software_of(result.facts, result.environment, communicator)
        for communicator in {case.communicator for case in result.cases}
    }
    for case, (fields, earlier) in zip(result.cases, fields_of(result.cases, config), strict=True):
        value, problem = _measured(case)
        profile = profiles.get(case.profile)
        machine = _machine_of(case, config, environment, profile) | _arithmetic(case, config, environment)
        if config.compute.get("compressors") == "simulated" and case.compressor != "none":
            machine["compressors"] = "simulated"
        options = nonempty_fields(
            {option_key(case.strategy, key): seen for key, seen in case.options.items() if key not in fields}
        )
        options |= rule_of(result.facts, case.strategy)
        if len(hosts := sorted(set(case.host_records.hosts))) > 1:  # The key "host" names only the host of rank 0.
            options["hosts"] = " ".join(hosts)
        if "throttled" in case.flags:
            options["throttling"] = "yes"
        options |= nonempty_fields({"exchange": case.topology})  # It follows the hosts, unless an option sets it.
        options |= nonempty_fields({"launch of convolutions": case.convolution_launch})
        found.append(
            Measurement(
                fields,
                value,
                "ns",
                machine | _priority(config, on_gpus="gpu" in machine),
                software[case.communicator] | options,
                problem,
                legacy=LegacyKey(earlier, machine, until=3) if earlier != fields else None,
                details=_details(case, result, config, profile, value),
                samples=samples_of(result.run_id or result.started, case.samples_ns or [value]),
            )
        )
    return _with_relative_steps(result.cases, found)


def _points(record: Record) -> list[Measurement]:
    communicator = communicator_from(record.communicator or "")
    machine = _machine(record.environment, record.ranks, record.link, communicator)
    environment = structs.asdict(record.environment)
    software = software_of(facts.of_environment(environment), environment, communicator)
    if len(hosts := sorted(set(record.hosts or []))) > 1:
        software["hosts"] = " ".join(hosts)
    # A calibration cannot be resumed, so its start and its times identify it.
    digest = hashlib.sha256(msgspec.json.encode([record.started, record.calibrations])).hexdigest()[:16]
    # The sizes between the powers of two are there for the fit, and would only repeat their neighbours' verdicts.
    return [
        Measurement(
            {
                "name": f"{curve.collective} of {size_text(point.bytes)}, {curve.variant}",
                "ranks": str(record.ranks),
                **dtype_field(record.grad_dtype),
            },
            point.ns,
            "ns",
            machine,
            software,
            details=Details(
                margin=margin_between(point.low_ns, point.high_ns),
                work=methods.work_of_calibration(
                    record.method,
                    beside_compute=curve.variant == "beside_compute",
                    on_gpus=bool(record.environment.gpu),
                    has_emulated_link=record.link is not None,
                ),
                runs={digest: point.ns} if record.started else {},
            ),
            size=MessageSize((curve.collective, curve.variant), point.bytes),
            samples=samples_of(record.started, [point.ns]),
        )
        for curve in record.calibrations
        for point in curve.points
        if point.bytes.bit_count() == 1
    ]
