# SPDX-License-Identifier: Apache-2.0
"""Extracts the noise-free values of a plan or result for `compare --exact`, and formats the file of `--save`."""

import hashlib
import json
from pathlib import Path
from typing import Any

import msgspec
from mergewise_report import bare_results, result_types
from mergewise_report.result_types import Result
from msgspec import Struct

from mergewise_track import problems
from mergewise_track.cases import Fields, nonempty_fields
from mergewise_track.readers import files, mergewise_json, methods
from mergewise_track.readers.case_identity import fields_of
from mergewise_track.readers.config import Config
from mergewise_track.readers.content import Content
from mergewise_track.readers.mergewise_details import Profile

FACTS = "mergewise/facts/1"
TIMES = ("predicted time", "compute time", "communication time", "exposed time", "optimal time")


class DeterministicFields(Struct, omit_defaults=True):
    fields: Fields
    workload: str = ""  # Set for a plan. It is only shown, because older plans lack it and must still pair.
    problem: str = ""  # Why there is no plan.
    problem_kind: problems.Kind | None = None
    unpinned: str = ""  # Why the next run's plan may differ.
    costs: str = ""  # For a measured result, a digest of its profile.
    ends: list[int] = []  # This and the next two lists are empty if the file lacks them.
    group_bytes: list[int] = []
    tensors: list[str] = []
    sending: str = ""  # The collective, or a digest of when and how each message is sent.
    numbers: dict[str, float] = {}  # Keyed by the name in messages. TIMES has those that are in nanoseconds.
    planner: int = 1  # The latest method that changed how this case gets its plan.
    follows_nccl: bool = False  # Horovod follows its rule for NCCL, although the case does not name it.
    model: int = 1  # The latest method that changed the times of a simulated cluster.
    method: int = 1  # That of its result. A file of --save has it only once, so that a new one changes one line.
    simple_schedule: bool = False  # A plan file has no method, but shows that its `fsdp` lacks FSDP2's schedule.
    earlier_fields: Fields = {}  # What a file of --save from an earlier build calls this case. It is not saved.


class Plan(Struct):
    """A file of `mergewise plan`."""

    groups: list[int]
    strategy: str = "plan"
    workload: str = ""
    group_bytes: list[int] | None = None
    collective: str = ""
    sends: list[dict[str, Any]] = []
    chunking: dict[str, int] | None = None
    sharded: bool = False
    sharding: dict[str, Any] | None = None
    tensors: list[str] = []
    iteration_ns: float | None = None
    compute_ns: float | None = None
    comm_busy_ns: float | None = None
    exposed_ns: float | None = None
    optimal_iteration_ns: float | None = None


class Tensor(Struct):
    name: str


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:16]


def _numbers(values: dict[str, float | None]) -> dict[str, float]:
    return {name: round(value, 2) for name, value in values.items() if value is not None}


def _of_plan(fields: Fields, plan: Plan) -> DeterministicFields:
    # Round the release times of the messages to nanoseconds, like all other times here.
    sends = json.loads(json.dumps(plan.sends), parse_float=lambda text: round(float(text)))
    numbers = _numbers(
        {
            "number of messages": len(sends or plan.groups),
            "predicted time": plan.iteration_ns,
            "compute time": plan.compute_ns,
            "communication time": plan.comm_busy_ns,
            "exposed time": plan.exposed_ns,
            "optimal time": plan.optimal_iteration_ns,
            **(plan.chunking or {}),
        }
    )
    return DeterministicFields(
        fields,
        ends=plan.groups,
        group_bytes=plan.group_bytes or [],
        tensors=plan.tensors,
        sending=_digest(sends) if sends else plan.collective,
        numbers=numbers,
    )


def _as_plan_file(plan: result_types.Plan) -> Plan:
    return Plan(
        list(plan.groups),
        group_bytes=[size or 0 for size in plan.group_bytes],
        collective=plan.collective,
        sends=list(plan.sends),
        chunking=plan.chunking,
    )


def _of_result(result: Result) -> list[DeterministicFields]:
    names = {
        key: [tensor.name for tensor in msgspec.convert(profile.get("tensors", []), list[Tensor])]
        for key, profile in result.profiles.items()
    }
    calibrated = {calibration.profile for calibration in result.calibrations}
    profiles = msgspec.convert(result.profiles, dict[str, Profile])
    tables = {key for key, profile in profiles.items() if profile.has_table()}
    found = []
    all_fields = fields_of(result.cases, msgspec.convert(result.config, Config))
    for case, (fields, earlier) in zip(result.cases, all_fields, strict=True):
        facts = _of_plan(fields, _as_plan_file(case.plan)) if case.plan else DeterministicFields(fields)
        facts.earlier_fields = earlier if earlier != fields else {}
        facts.tensors = names.get(case.profile, [])
        facts.planner = methods.planner_of(case, result.method, case.profile in tables)
        facts.follows_nccl = case.options.get("completion") == "async" and "completion" not in fields
        facts.model, facts.method = methods.model_of(case, result, profiles.get(case.profile)), result.method
        sent = case.compression.planned_bytes if case.compression else None
        facts.numbers |= _numbers(
            {"predicted time": case.predicted_ns, "optimal time": case.optimal_ns, "number of compressed bytes": sent}
        )
        if case.status in ("failed", "skipped") or not facts.numbers:
            problem = problems.of_status(case.status, case.reason)
            facts.problem, facts.problem_kind = problem.text, problem.kind
        if not result.simulated:
            facts.costs = _digest(result.profiles.get(case.profile))
            if case.profile in calibrated:
                facts.unpinned = "a run calibrated its own costs: pin them with `workloads: [{profile: FILE}]`"
            elif case.probes:
                facts.unpinned = "it searches for its plan by measuring: compare simulations of it"
        found.append(facts)
    return found


def _saved(document: dict[str, object]) -> list[DeterministicFields]:
    cases = msgspec.convert(document.get("cases"), list[DeterministicFields])
    for case in cases:
        case.method = msgspec.convert(document.get("method", 1), int)
        if case.problem and not case.problem_kind:
            case.problem_kind = problems.kind_of(case.problem)
    return cases


def read_side(side: Path, inputs: list[Path]) -> list[DeterministicFields]:
    def read(content: Content, file: Path) -> list[DeterministicFields] | None:
        document = content.document()
        if mergewise_json.has_schema(document, mergewise_json.RESULT):
            return _of_result(bare_results.from_document(document))
        if mergewise_json.has_schema(document, "mergewise/plan/1"):
            plan = msgspec.convert(document, Plan)
            # A plan file does not record all of its inputs, so in a directory its path identifies it.
            place = None if file == side else file.relative_to(side)
            facts = _of_plan(nonempty_fields({"strategy": plan.strategy, "file": place}), plan)
            facts.workload, facts.simple_schedule = plan.workload, plan.sharded and not plan.sharding
            return [facts]
        return _saved(document) if mergewise_json.has_schema(document, FACTS) else None

    return files.read_all(side, read, "a file of `mergewise plan`, `simulate` or `run`", inputs)


def as_file(cases: list[DeterministicFields]) -> str:
    """Formats one case per line, which keeps git diffs readable. Tensor names are omitted: the other side has them."""
    lines = (
        msgspec.json.encode(msgspec.structs.replace(case, tensors=[], earlier_fields={}, method=1)).decode()
        for case in cases
    )
    method = min(case.method for case in cases)
    return f'{{"schema": "{FACTS}", "method": {method}, "cases": [\n' + ",\n".join(lines) + "\n]}\n"
