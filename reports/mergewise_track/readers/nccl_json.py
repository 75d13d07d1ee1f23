# SPDX-License-Identifier: Apache-2.0
"""Parses the JSON that nccl-tests writes with -J, and that rccl-tests writes with `-Z json`."""

import json
import re
from typing import Any, Literal

import msgspec
from mergewise_report.secret_variables import without_secrets
from msgspec import Struct

from mergewise_track.cases import nonempty_fields
from mergewise_track.readers.nccl_run import (
    IN_PLACE,
    OUT_OF_PLACE,
    Device,
    NcclRun,
    Row,
    Timing,
    count_hosts,
    version_text,
)

Number = float | Literal["nan"]
# Maps the JSON's keys to the names in the text output.
_SETTINGS = {
    "warmup_iters": "warmup iters",
    "iterations": "iters",
    "aggregated_iterations": "agg iters",
    "validation": "validation",
    "graph": "graph",
    "unalign": "unalign",
}
_MODES = {"blocking_collectives": "blocking", "parallel_init": "parallel init", "per_iter_timing": "per-iteration"}
# nccl-tests takes the first of these.
_PROCESS_COUNTS = (
    "NCCL_TESTS_COMM_NRANKS",
    "SLURM_NTASKS",
    "SLURM_NPROCS",
    "PMI_SIZE",
    "PMIX_SIZE",
    "OMPI_COMM_WORLD_SIZE",
    "MV2_COMM_WORLD_SIZE",
    "WORLD_SIZE",
)
_BEGINNING = re.compile(r'\s*\{\s*"version"\s*:\s*\d+\s*,\s*"(start_time|args)"')
_RCCL = re.compile(r'^[ \t]*(\[\s*)?\{[^{}]{0,1000}"inPlace"\s*:', re.MULTILINE)


class _Side(Struct):
    time: Number | None = None  # In microseconds.
    cpu_time: Number | None = None
    nwrong: Number | None = None


class _Line(Struct):
    size: int
    count: int
    type: str
    redop: str = "none"
    root: str | int = "-1"
    out_of_place: _Side | None = None
    in_place: _Side | None = None


class _Process(Struct):
    hostname: str = ""
    device_info: str = ""
    group: int = 0
    pid: int | None = None
    device: int | None = None
    device_hex: str = ""


class _Setup(Struct):
    devices: list[_Process] = []
    ngpus: int = 1
    nthreads: int = 1


class _Test(Struct):
    results: list[Any] = []
    start_time: Any = None
    args: list[str] = []
    env: list[str] = []
    nccl_version: int | str | None = None
    config: dict[str, Any] = {}
    out_of_bounds: dict[str, object] | None = None
    average_bus_bandwidth: dict[str, object] = {}
    errors: list[str] = []


class _Configured(Struct):
    config: _Setup = msgspec.field(default_factory=_Setup)


class _Results(Struct):
    results: list[_Line]


class _RcclLine(Struct, rename="camel"):
    name: str
    size: int
    type: str
    in_place: int
    time: Number
    redop: str = "none"
    wrong: str | int = "N/A"
    nodes: int = 1
    ranks: int = 1  # It counts processes.
    gpus_per_rank: int = 1
    gpus: int = 1


def _row(line: _Line) -> Row:
    row = Row(line.size, line.count, line.type, line.redop.strip() or "none", int(line.root))
    for place, side in ((OUT_OF_PLACE, line.out_of_place), (IN_PLACE, line.in_place)):
        if side is None:
            continue
        if (time := side.time if side.cpu_time is None else side.cpu_time) is None:
            raise ValueError(f"the result of {line.size} bytes has no time, expected the JSON of nccl-tests 2")
        row.timings[place] = Timing(
            float(time), wrong=None if side.nwrong is None else float(side.nwrong), on_cpu=side.cpu_time is not None
        )
    return row


def _processes_without_mpi(entries: list[str]) -> int:
    """Without MPI, the file lists only the process that wrote it. Returns 1 for any other launch."""
    variables = dict(entry.partition("=")[::2] for entry in entries)
    counts = [variables[name] for name in _PROCESS_COUNTS if variables.get(name, "").isdecimal()]
    return int(counts[0]) if counts and "NCCL_COMM_ID" in variables else 1


def run_of(raw: dict[str, object]) -> NcclRun:
    test = msgspec.convert(raw, _Test)
    config, setup = test.config, msgspec.convert(raw, _Configured).config
    per_process = setup.ngpus * setup.nthreads
    run = NcclRun(program=test.args[0] if test.args else "", ranks=len(setup.devices) * per_process or None)
    run.devices = [
        Device(index * per_process, one.hostname, one.device_info, one.group, one.pid, one.device, one.device_hex)
        for index, one in enumerate(setup.devices)
    ]
    run.host_count, run.started = count_hosts(run.devices), str(test.start_time or "")
    run.legacy_title, run.legacy_devices, run.legacy_ranks = run.program, run.devices, run.ranks or 0
    if (processes := _processes_without_mpi(test.env)) > len(setup.devices):
        run.ranks, run.host_count = processes * per_process, None
    error = "; ".join(filter(None, map(str.strip, test.errors)))
    version = version_text(test.nccl_version) if isinstance(test.nccl_version, int) else test.nccl_version
    run.versions = nonempty_fields({"NCCL": version})
    run.settings = nonempty_fields({name: config.get(key) for key, name in _SETTINGS.items()})
    run.settings |= {name: "on" for key, name in _MODES.items() if config.get(key) in ("true", True)}
    if config.keys() >= {"nthreads", "ngpus"}:
        run.settings["nThread x nGpus"] = f"{setup.nthreads} x {setup.ngpus}"
    # The file contains the whole environment, which may include secrets, so only NCCL's variables are kept.
    run.environment = without_secrets(
        dict(entry.partition("=")[::2] for entry in test.env if entry.startswith(("NCCL_", "RCCL_")))
    )
    # The test closes the file properly after an error too, but then without its summary.
    if test.out_of_bounds is None:
        run.death, run.error = "the test stopped before the end of its results", error
        return run
    # In a finished run this is NCCL's last warning, which may be harmless.
    run.versions |= nonempty_fields({"NCCL's last warning": error})
    run.rows = [_row(line) for line in msgspec.convert({"results": test.results}, _Results).results]
    if test.out_of_bounds.get("count"):
        run.failure = "the test found wrong values"
    elif test.average_bus_bandwidth.get("okay") in ("false", False):
        run.failure = "the average bus bandwidth is below NCCL_TESTS_MIN_BW"
    return run


def _rccl_runs(raw: object) -> list[NcclRun]:
    runs: dict[tuple[str, int, int], NcclRun] = {}
    for line in msgspec.convert(raw, list[_RcclLine]):
        ranks = line.ranks * line.gpus_per_rank * line.gpus
        key = (line.name, ranks, line.nodes)
        run = runs.setdefault(key, NcclRun(program=line.name, ranks=ranks, host_count=line.nodes))
        timing = Timing(float(line.time), wrong=None if line.wrong == "N/A" else float(line.wrong))
        # The file has six significant digits.
        timing = timing._replace(rounding=5e-6 * timing.us)
        run.rows.append(
            Row(
                line.size,
                None,
                line.type,
                line.redop or "none",
                timings={IN_PLACE if line.in_place else OUT_OF_PLACE: timing},
            )
        )
    return list(runs.values())


def begins(head: str) -> bool:
    """Whether a file that starts with this text may have one of the two formats."""
    return bool(_BEGINNING.match(head) or _RCCL.search(head, 0, 1 << 14))


def runs_in(text: str) -> list[NcclRun] | None:
    """Returns the runs in the text, or None if it has neither format."""
    is_rccl = _RCCL.search(text, 0, 1 << 14) if '"inPlace"' in text else None
    if not is_rccl and not _BEGINNING.match(text):
        return None
    lines_before = text.count("\n", 0, is_rccl.start()) if is_rccl else 0
    text = text[is_rccl.start() :] if is_rccl else text
    # C prints these for a bandwidth over no time.
    text = re.sub(r'(?<=":)\s*-?(inf|nan)\b', '"nan"', text).strip()
    if is_rccl and not text.startswith("["):
        text = "[" + re.sub(r"\}\s*\{", "},{", text) + "]"  # Older versions write an object on each line.
    try:
        raw = json.JSONDecoder().raw_decode(text)[0] if is_rccl else json.loads(text)
    except json.JSONDecodeError as error:
        if re.search(r"[]}]", text[error.pos :]) and not error.msg.startswith("Unterminated"):
            if is_rccl:
                error.lineno += lines_before
                raise
            return None  # It is damaged in the middle, which the reader of any JSON reports.
        return [NcclRun(death="its JSON is cut off")]
    if is_rccl:
        return _rccl_runs(raw)
    return [run_of(raw)] if "nccl_version" in raw else None
