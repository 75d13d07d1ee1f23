# SPDX-License-Identifier: Apache-2.0
"""The table that nccl-tests prints, and the JSON of its option -J. Both become the same cases."""

import re
from collections.abc import Iterator

import msgspec
from msgspec import Struct

from mergewise_track.cases import Reading, known
from mergewise_track.readers.google_benchmark import NANOSECONDS
from mergewise_track.readers.ours import gpu_model, size_text

_LEAST_FOR_BANDWIDTH = 1 << 20  # Below it people speak of latency.
# A name that is part of another comes after it.
_COLLECTIVES = ("all_reduce", "all_gather", "reduce_scatter", "alltoallv", "alltoall", "broadcast", "sendrecv",
                "hypercube", "reduce", "gather", "scatter")
# Colours, and what CI logs, mpirun, srun and pdsh put before each line.
_DECORATION = re.compile(r"\x1b\[[\d;]*m|^(\d{4}-\S+T\S+ )?(\[[^]]*\](<stdout>:)?| *[\w.-]+:(?= |$))? ?")
_NCCL_LOG = re.compile(r":\d+:\d+ \[\d+\] .*NCCL (INFO|WARN|TRACE).*")
_DEVICE = re.compile(r"#?\s*Rank\s+\d+ .*?on\s+(\S+)\s+device\s+\d+\s+\[[^]]*\]\s+(.+)")
_TYPE_BYTES = {"half": 2, "bfloat16": 2, "double": 8, "int64": 8, "uint64": 8, "int8": 1, "uint8": 1}


class Timing(Struct):
    time: float | None = None  # In microseconds.
    cpu_time: float | None = None
    nwrong: float | None = None


class Line(Struct):
    size: int
    count: int
    type: str
    redop: str = "none"
    root: str | int = "-1"
    out_of_place: Timing | None = None
    in_place: Timing | None = None


class Device(Struct):
    hostname: str = ""
    device_info: str = ""


class Setup(Struct):
    devices: list[Device] = []
    ngpus: int = 1
    nthreads: int = 1


class Test(Struct):
    results: list[Line] = []
    args: list[str] = []
    env: list[str] = []
    nccl_version: int | str | None = None
    config: Setup = msgspec.field(default_factory=Setup)
    out_of_bounds: dict[str, object] = {}


def _collective(test: Test, line: Line) -> str:
    letters = re.sub("[^a-z]", "", test.args[0].rpartition("/")[2].lower() if test.args else "")
    for name in _COLLECTIVES:
        if name.replace("_", "") in letters:
            return name
    # Older versions do not say which test they are.
    whole, rooted = line.size == line.count * _TYPE_BYTES.get(line.type, 4), int(line.root) >= 0
    if line.redop != "none":
        return "reduce" if rooted else "all_reduce" if whole else "reduce_scatter"
    return "broadcast" if rooted and whole else "gather or scatter" if rooted else "all_gather or alltoall"


def _version(code: int | str | None) -> str | None:
    return f"{code // 10000}.{code // 100 % 100}.{code % 100}" if isinstance(code, int) else code


def _readings(test: Test) -> Iterator[Reading]:
    devices = test.config.devices
    ranks = len(devices) * test.config.ngpus * test.config.nthreads or None
    hosts = sorted({device.hostname for device in devices})
    machine = known({"gpu": " and ".join(sorted({gpu_model(device.device_info) for device in devices})), "ranks": ranks,
                     "network": f"{len(hosts)} hosts" if len(hosts) > 1 else None})
    # The file holds the whole environment, with whatever secrets.
    settings = dict(entry.partition("=")[::2] for entry in test.env if entry.startswith("NCCL_"))
    software = known({**settings, "NCCL": _version(test.nccl_version), "host": " ".join(hosts)})
    # Sizes below one element a rank are rounded down, to nothing or to the row before.
    for line in {(one.size, one.type, one.redop, one.root): one for one in test.results if one.size > 0}.values():
        what = f"{_collective(test, line)} of {size_text(line.size)}, {line.type} {line.redop}".removesuffix(" none")
        what += f", root {int(line.root)}" if int(line.root) > 0 else ""
        for place, timing in (("out of place", line.out_of_place), ("in place", line.in_place)):
            if timing is None:
                continue
            value, unit, remark = _value(line, timing)
            wrong = timing.nwrong or test.out_of_bounds.get("count")
            yield Reading(known({"name": f"{what}, {place}{remark}", "ranks": ranks}), None if wrong else value, unit,
                          machine, software, "failed: the test found wrong values" if wrong else "")


def _value(line: Line, timing: Timing) -> tuple[float, str, str]:
    """The value, its unit, and what the case's name says of it."""
    if timing.cpu_time is not None:
        return timing.cpu_time * 1e3, "ns", ", cputime"
    if timing.time is None:
        raise ValueError(f"the result of {line.size} bytes has no time, expected the JSON of nccl-tests 2")
    if line.size < _LEAST_FOR_BANDWIDTH:
        return timing.time * 1e3, "ns", ""
    # The table's own bandwidths have two decimals, which on a slow link are steps of 10 %.
    return timing.time and line.size / timing.time * 1e6, "B/s", ", algbw"


def from_json(raw: dict[str, object]) -> list[Reading]:
    return list(_readings(msgspec.convert(raw, Test)))


def is_table(text: str) -> bool:
    return bool(re.search(r"nThread \d+ nGpus|# nccl-tests version|time\s+algbw\s+busbw", text))


def _lines(text: str) -> Iterator[tuple[int, str]]:
    """With their numbers, and without the prefixes of launchers and NCCL's log, which breaks into rows."""
    begun = ""
    # A host's name may begin with digits, which only the list of devices tells from those of the row before it.
    hosts = "".join(f"{re.escape(host)}|" for host in set(re.findall(r" on +(\S+) device ", text)))
    sender = re.compile(rf"(\[\d{{4}}-[^]]*\] )?({hosts}^[\w.-]+|[A-Za-z][\w.-]*)$")
    for number, raw in enumerate(text.splitlines(), 1):
        line = _DECORATION.sub("", raw[:1000])
        if logged := _NCCL_LOG.search(line):
            begun += sender.sub("", line[:logged.start()]) + " "
        else:
            yield number, (begun + line).strip()
            begun = ""


def _row(words: list[str], columns: list[str], units: list[str]) -> Line:
    if "redop" in columns and len(words) == len(columns) - 1 and not words[3].isalpha():
        words.insert(3, "none")  # Some versions leave it blank.
    times = [index for index, column in enumerate(columns) if column in ("time", "cputime")]
    if len(words) < len(columns) or len(units) != len(times):
        raise ValueError
    timings = []
    for index, unit in zip(times, units, strict=True):
        time = float(words[index]) * NANOSECONDS[unit] / 1e3
        wrong = words[columns.index("#wrong", index)] if "#wrong" in columns else "N/A"
        timing = Timing(time) if columns[index] == "time" else Timing(cpu_time=time)
        timing.nwrong = None if wrong == "N/A" else float(wrong)
        timings.append(timing)
    cells = dict(zip(columns, words, strict=False))
    return Line(int(words[0]), int(words[1]), words[2], cells.get("redop", "none"), int(cells.get("root", -1)),
                *timings[:2])


def _note(test: Test, line: str) -> None:
    """Takes what a line outside the table says about the test."""
    if found := _DEVICE.match(line):
        test.config.devices.append(Device(found[1], found[2]))
    elif found := re.search(r"nccl-library=(\d+)|NCCL version ([\d.]+)", line):
        test.nccl_version = found[2] or int(found[1])
    elif found := re.search(r"Out of bounds values\s*:\s*(\d+)", line):
        test.out_of_bounds["count"] = int(found[1])
    elif "concluded" not in line and (found := re.search(f"({'|'.join(_COLLECTIVES)})_perf", line)):
        test.args = [found[1]]


def from_table(text: str, file_name: str) -> list[Reading]:
    """Each table of the text is a launch."""
    found: list[Reading] = []
    columns: list[str] = []
    units: list[str] = []
    test, unfinished = Test(args=[file_name]), False
    for number, line in _lines(text):
        if "algbw" in line and "busbw" in line:
            if columns:
                break
            columns, units, unfinished = line.lstrip("#").split(), [], True
        elif "(B)" in line:
            units = re.findall(r"\(([num]?s)\)", line)
        elif columns and re.match(r"\d+\s+\d+\s+[a-z]", line):
            try:
                test.results.append(_row(line.split(), columns, units))
            except (ValueError, IndexError):
                raise ValueError(f"line {number} is cut off or does not fit the head, expected {' '.join(columns)} "
                                 "under a line of units such as (us); run nccl-tests 2 again") from None
        elif columns and re.search(r"\d +\d+ +(float|half|bfloat16|double|u?int\d+) ", line):
            raise ValueError(f"line {number} has other text before its row, expected the size first; remove that")
        elif "Avg bus bandwidth" in line:
            found += _readings(test)
            test, columns, unfinished = Test(args=[file_name]), [], False
        else:
            unfinished = unfinished or is_table(line)
            _note(test, line)
    if unfinished:
        raise ValueError("the table of nccl-tests is cut off before its line 'Avg bus bandwidth'; run the test again")
    return found
