# SPDX-License-Identifier: Apache-2.0
"""Represents one run of nccl-tests or rccl-tests in any file format, and infers which collective it measured."""

import re
from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from mergewise_track.cases import Fields
from mergewise_track.readers.mergewise_json import gpu_model

# The table of an older log does not always tell these collectives apart.
ALL_GATHER_OR_ALLTOALL, GATHER_OR_SCATTER = AMBIGUOUS = ("all_gather or alltoall", "gather or scatter")
# A name that is part of another comes after it.
COLLECTIVES = (
    "all_reduce",
    "all_gather",
    "reduce_scatter",
    "alltoallv",
    "alltoall",
    "broadcast",
    "sendrecv",
    "hypercube",
    "reduce",
    "gather",
    "scatter",
)
OUT_OF_PLACE, IN_PLACE = "out of place", "in place"
_EVERYDAY_WORDS = ("reduce", "gather", "scatter")
_WITHOUT_IN_PLACE = ("sendrecv", "alltoall", "alltoallv")  # These do not check their in-place results.
_TYPE_BYTES = {
    "half": 2,
    "bfloat16": 2,
    "float": 4,
    "double": 8,
    "char": 1,
    "int": 4,
    "int8": 1,
    "uint8": 1,
    "int32": 4,
    "uint32": 4,
    "int64": 8,
    "uint64": 8,
}


class Timing(NamedTuple):
    us: float
    rounding: float = 0  # How far the true time may be from the printed one.
    wrong: float | None = None  # How many elements were wrong, if they were counted.
    bus_factor: float | None = None  # busbw / algbw, where both have enough digits.
    on_cpu: bool = False


@dataclass
class Row:
    size: int  # The bytes of a rank's larger buffer. For an all-gather, that is the sum over all ranks.
    count: int | None
    type: str
    redop: str = "none"
    root: int = -1
    timings: dict[str, Timing] = field(default_factory=dict)  # By OUT_OF_PLACE and IN_PLACE.


class Device(NamedTuple):
    rank: int
    host: str
    name: str = ""
    group: int = 0
    pid: int | None = None
    number: int | None = None  # The device's index on its host.
    bus: str = ""  # Its PCI address.


@dataclass
class NcclRun:
    line: int = 0  # Where it begins in its file.
    last_line: int = 0
    program: str = ""  # The test's name, if the run prints it.
    started: str = ""  # Only the JSON has the time.
    commands: list[str] = field(default_factory=list)  # Earlier lines of the log that name a test.
    devices: list[Device] = field(default_factory=list)  # People shorten this list before they pass a log on.
    ranks: int | None = None  # Of all groups together.
    ranks_per_process: int = 1
    host_count: int | None = None
    versions: Fields = field(default_factory=dict)
    settings: Fields = field(default_factory=dict)  # Of the test's command line.
    environment: Fields | None = None  # NCCL's variables, if the file tells them.
    preamble: Fields = field(default_factory=dict)  # The variables and the driver that the job printed before the run.
    rows: list[Row] = field(default_factory=list)
    death: str = ""  # Why the run counts as unfinished.
    error: str = ""  # The run's own error message.
    failure: str = ""  # What a finished run found wrong with all of its results.
    # The title, GPUs and ranks as earlier builds parsed them, which their histories need.
    legacy_title: str | None = None
    legacy_devices: list[Device] = field(default_factory=list)
    legacy_ranks: int = 0
    legacy_place: str | None = None

    @property
    def hosts(self) -> tuple[str, ...]:
        return tuple(sorted({device.host for device in self.devices if device.host}))

    @property
    def gpu(self) -> str:
        return " and ".join(sorted({gpu_model(device.name) for device in self.devices} - {""}))

    @property
    def groups(self) -> list[list[Device]]:
        """NCCL_TESTS_SPLIT divides the ranks into groups, each of which runs the collective by itself."""
        found = defaultdict(list)
        for device in self.devices:
            found[device.group].append(device)
        return list(found.values())


def count_hosts(devices: list[Device]) -> int | None:
    """Returns None if the names do not tell, as in containers that all have one name.

    A task that sees only its own GPU calls it device 0, so that number may repeat on one host.
    """
    names = {device.host for device in devices if device.host}
    numbered = [device for device in devices if device.number is not None]
    has_numbers = any(device.number for device in numbered)
    slots = [device.number if has_numbers else device.bus for device in numbered]
    return None if len(names) == 1 and len(set(slots)) < len(slots) else len(names) or None


def version_text(code: int) -> str:
    """Before 2.9 the minor version had one digit."""
    major, rest = divmod(code, 10000 if code >= 10000 else 1000)
    return f"{major}.{rest // 100}.{rest % 100}"


def named_in(text: str) -> list[str]:
    """Returns the collectives that a file name or a command mentions. A word such as "reduced" does not count."""
    text = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text).lower()
    found = []
    for name in COLLECTIVES:
        letters = "[^a-z]?".join(name.replace("_", ""))
        pattern = rf"(?<![a-z])(?:[nr]ccl)?{name}(?![a-z])" if name in _EVERYDAY_WORDS else letters
        text, count = re.subn(pattern + "(?![a-z])" * (name == "alltoallv"), " ", text)
        found += [name] * bool(count)
    return found


def _fitting(row: Row, ranks: int | None) -> list[str]:
    """Returns the collectives that could have printed this row, the most common first."""
    width = _TYPE_BYTES.get(row.type, 1 if re.match("(f|fp|bf)8", row.type) else None)
    if row.redop != "none":
        whole, parted = (["reduce"], ["reduce"]) if row.root >= 0 else (["all_reduce", "sendrecv"], ["reduce_scatter"])
    elif row.root >= 0:
        whole, parted = ["broadcast"], ["gather", "scatter"]
    else:
        whole, parted = ["sendrecv"], ["all_gather", "alltoall", "alltoallv", "hypercube"]
    if ranks == 1 or width is None or row.count is None:
        return parted + whole if whole == ["sendrecv"] else whole + parted
    return whole if row.size == row.count * width else parted


def collective_of(run: NcclRun, path: list[str]) -> str:
    """Infers the collective. Older versions do not print it, so the answer may be ambiguous: "gather or scatter".

    `path` is the file's name, followed by the names of its parent directories.
    """
    program = run.program.replace("\\", "/").rpartition("/")[2]
    if stated := re.fullmatch(rf"((?:{'|'.join(COLLECTIVES)})(?:_[a-z]+)?)_perf.*", program):
        return stated[1]
    if len(named := named_in(program)) == 1:
        return named[0]
    hints = [named_in(text) for text in (*reversed(run.commands), *path)]
    if not any(row.size for row in run.rows):
        return next((names[0] for names in hints if len(names) == 1), "")
    row = max(run.rows, key=lambda row: row.size)
    fitting = _fitting(row, run.ranks)
    checked = [place for place, timing in row.timings.items() if timing.wrong is not None]
    factor = next((timing.bus_factor for timing in row.timings.values() if timing.bus_factor), None)
    if checked == [OUT_OF_PLACE] and IN_PLACE in row.timings:
        fitting = [name for name in fitting if name in _WITHOUT_IN_PLACE] or fitting
    elif fitting == ["all_reduce", "sendrecv"] and factor:
        # The bus bandwidth of an all-reduce is 2 (n - 1) / n times the algorithm's, and that of sendrecv is equal.
        if factor > 1.2:
            fitting = ["all_reduce"]
        elif not checked and (run.ranks or 0) > 2 and len(run.groups) == 1:
            fitting = ["sendrecv"]
    for names in hints:
        if len(both := [name for name in fitting if name in names]) == 1:
            return both[0]
    if fitting[:2] == ["all_gather", "alltoall"]:
        return "all_gather" if IN_PLACE in checked else ALL_GATHER_OR_ALLTOALL
    return GATHER_OR_SCATTER if fitting[0] == "gather" else fitting[0]
