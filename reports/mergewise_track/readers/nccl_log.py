# SPDX-License-Identifier: Apache-2.0
"""Parses the text output of nccl-tests and rccl-tests.

A log may contain any number of finished or unfinished runs, mixed with the output of other programs.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from enum import IntEnum

from mergewise_track.cases import Fields
from mergewise_track.older_builds import nccl_names
from mergewise_track.readers import log_lines, nccl_devices
from mergewise_track.readers.nccl_run import IN_PLACE, OUT_OF_PLACE, Device, NcclRun, version_text
from mergewise_track.readers.nccl_table import HEAD, Table

_SETTINGS_LINE = re.compile(r"(?:# )?nThread (\d+) nGpus (\d+)")
_SETTING = re.compile(r"(warmup iters|agg iters|iters|validation|graph|unalign): (\d+)")
_MODE = re.compile(r"# (Blocking|Parallel Init|Per-Iteration)(?: Enabled| Report): *(.*)")
_VERSION = re.compile(r"# ([nr]ccl-tests) version (\S+)")
_DEVICE = re.compile(
    r"Rank\s+(\d+)\s+(?:Group\s+(-?\d+)\s+)?(?:Pid\s+(\d+)\s+)?on\s+(\S+)\s+device\s+(\d+)"
    r"(?:\s+\[([^]]*)\])?(.*)"
)
_FAILURE = re.compile(
    r"(?:\b[\w.-]{1,255}(?: pid \d+)?: )?Test (?:\w+ )?(?:failure|timeout \(\d+s\)) \S+:\d+.*"
    r"|Invalid number of GPUs: .*"
)
_NCCL_LOG = re.compile(r":\d+:\d+ \[-?\d+\] .*?NCCL (INFO|WARN|TRACE) ?(.*)")
_OTHER_LOG = re.compile(r"\[\d{10}\.\d+\] \[.*|libfabric:\d+:.*")
_DRIVER = re.compile(r"(?i)(?<!CUDA )\bdriver[ _]version *[:=]? *(\d+(?:\.\d+)+)")
# An error message that says "run with NCCL_DEBUG=INFO" sets nothing.
_ASSIGNMENT = re.compile(r"""(?<!run with )\b([NR]CCL_[A-Z\d_]+)=("[^"]*"|'[^']*'|(?:(?!,\w+=)[^\s'"])+)""")
_CUT_OFF = "its output is cut off before the end of the table"


class _Stage(IntEnum):
    """The parts of a run's output in the order of printing. A repeated or earlier part starts the next run."""

    NOTHING = 0
    VERSION = 1
    NAME = 2
    SETTINGS = 3
    DEVICES = 4
    TABLE = 5
    DIED_WITHOUT_HEAD = 6


def is_log(text: str) -> bool:
    # Patterns that start with plain text are found much faster than their alternation.
    return any(
        re.search(mark, text)
        for mark in (
            r"nThread \d+ nGpus",
            "# [nr]ccl-tests version",
            "# Collective test starting",
            r"time\s+algbw\s+busbw",
        )
    )


def has_failure(text: str) -> bool:
    return ("Test " in text or "Invalid number" in text) and bool(_FAILURE.search(text))


def _add_value(fields: Fields, key: str, value: str) -> None:
    """Keeps all values of a key, because ranks write in any order and may differ."""
    fields[key] = " and ".join(sorted({value, *fields.get(key, value).split(" and ")}))


class _Reader:
    def __init__(self, hosts: set[str]) -> None:
        self.runs: list[NcclRun] = []
        self.strays: list[tuple[int, Device]] = []  # Devices outside a list, with their lines.
        self._number = 0
        # A host name may begin with digits. Only the list of devices separates them from the digits of a preceding row.
        self._hosts = sorted(hosts, key=len, reverse=True)
        self._legacy_title: str | None = None
        self._legacy_devices: list[Device] = []
        self._awaits_average = False
        self._begin()

    def _begin(self) -> None:
        self._run, self._stage = NcclRun(), _Stage.NOTHING
        self._table: Table | None = None
        self._prefix = log_lines.prefix_like("")
        self._places = self._warning = self._launcher_error = ""
        self._own_commands = 0
        self._ranks: set[int] = set()

    def _reach(self, stage: _Stage, number: int) -> None:
        if self._stage >= stage:
            # A command that precedes a header belongs to the next run.
            commands, places = self._run.commands[self._own_commands :], self._places
            del self._run.commands[self._own_commands :]
            self.end(_CUT_OFF)
            self._run.commands, self._places = commands, places
        self._stage, self._run.line = stage, self._run.line or number
        self._own_commands = len(self._run.commands)
        self._awaits_average = False

    def end(self, death: str) -> None:
        run = self._run
        if self._stage == _Stage.NOTHING:
            return
        if death or run.error:
            run.death = "the test failed" if run.error else death
            run.error = run.error or self._launcher_error or self._warning
        elif self._table:
            self._table.check()
        if self._table:
            run.rows = self._table.rows
            run.legacy_place = OUT_OF_PLACE if self._table.places == [IN_PLACE] else None
        run.last_line = self._number
        run.legacy_title, run.legacy_devices = self._legacy_title, list(self._legacy_devices)
        run.legacy_ranks = len(run.legacy_devices)
        if self._table:
            self._legacy_title, self._legacy_devices = None, []
        if self.runs and not run.preamble:  # A job prints its setup once for all of its tests.
            run.preamble = self.runs[-1].preamble
        self.runs.append(run)
        self._begin()

    def _without_logs(self, line: str) -> str:
        if "NCCL" in line and (logged := _NCCL_LOG.search(line)):
            self._take_log(logged[1], logged[2].strip())
            line = line[: logged.start()]
            if not self._table:
                return ""
            host = next((host for host in self._hosts if line.endswith(host)), None)
            line = line.removesuffix(host) if host else re.sub(r"[A-Za-z][\w.-]{0,255}$", "", line)
            return re.sub(r"\[\d{4}-[^]]*\] $", "", line)
        return _OTHER_LOG.sub("", line)

    def _take_log(self, level: str, message: str) -> None:
        run = self._run
        if level == "WARN":
            self._warning = f"NCCL WARN {message}"
        else:
            variables = run.preamble
            if self._stage != _Stage.NOTHING:
                variables = run.environment = run.environment or {}
            if "CCL_" in message and (found := re.search(r"\b([NR]CCL_\w+) set (?:by environment )?to (.*)", message)):
                _add_value(variables, found[1], re.sub(r"(?<=\d)\.$", "", found[2]))
            elif found := re.match(r"Using network (.+)", message):
                _add_value(run.versions, "NCCL's network", found[1])
            elif found := re.search(r"(?:cudaDriverVersion|CUDA driver version) (\d\d?)(\d\d)\d\b", message):
                _add_value(run.versions, "CUDA driver", f"{found[1]}.{int(found[2])}")
        self._take_version(message)

    def _take_preamble(self, line: str) -> None:
        """Reads what job scripts print: their commands, their environment and the output of nvidia-smi."""
        if found := _DRIVER.search(line):
            _add_value(self._run.preamble, "driver", found[1])
        if self._stage < _Stage.TABLE:
            self._run.preamble |= {
                name: value.strip("'\"") for name, value in _ASSIGNMENT.findall(line) if "$" not in value
            }

    def _take_version(self, line: str) -> None:
        if "version" not in line.lower() and "-library=" not in line:
            return
        if found := re.search(r"([nr]ccl)-library=(\d+)", line):
            self._run.versions[found[1].upper()] = version_text(int(found[2]))
        elif found := re.search(r"\b([NR]CCL|HIP|ROCm) version *:? (\d+(?:\.\d+)+)", line):
            self._run.versions[found[1]] = found[2]
        elif found := re.search(r"rccl-tests: Version (\S+)", line):
            self._run.versions["rccl-tests"] = found[1]

    def _take_head(self, number: int, line: str) -> bool:
        if found := _VERSION.search(line):
            self._reach(_Stage.VERSION, number)
            self._run.versions[found[1]] = found[2]
        elif found := re.search(r"Collective test starting: (\S+)", line):
            self._reach(_Stage.NAME, number)
            self._run.program = found[1]
        elif found := _SETTINGS_LINE.search(line):
            self._reach(_Stage.SETTINGS, number)
            self._run.ranks_per_process = max(1, int(found[1]) * int(found[2]))
            self._run.settings = {"nThread x nGpus": f"{found[1]} x {found[2]}", **dict(_SETTING.findall(line))}
        elif found := _MODE.search(line):
            self._run.settings[found[1].lower()] = found[2].strip() if found[1] == "Blocking" else "on"
        elif found := _DEVICE.search(line):
            device = Device(
                int(found[1]),
                found[4],
                found[7].strip(),
                int(found[2] or 0),
                int(found[3]) if found[3] else None,
                int(found[5]),
                found[6] or "",
            )
            self._legacy_devices += [device] * bool(device.name)
            if device.rank > 0 and self._stage not in (_Stage.SETTINGS, _Stage.DEVICES):
                self.strays.append((number, device))
                return True
            if self._stage != _Stage.DEVICES or device.rank in self._ranks:
                self._reach(_Stage.DEVICES, number)
            self._ranks.add(device.rank)
            self._run.devices.append(device)
        elif "algbw" in line and (found := HEAD.search(line)):
            self._reach(_Stage.TABLE, number)
            self._table, self._prefix = Table(found[1], self._places), log_lines.prefix_like(line[: found.start()])
        elif "-place" in line:
            self._places = line
        return bool(found)

    def _take_end(self, number: int, line: str) -> bool:
        wrong, average = re.search(r"Out of bounds values\s*:\s*(\d+)", line), "Avg bus bandwidth" in line
        if not wrong and not average:
            return False
        if self._stage == _Stage.NOTHING and not (average and self._awaits_average):
            if any(run.death == _CUT_OFF for run in self.runs):
                raise ValueError(
                    f"line {number} ends a second table, so the output of several tests is mixed; write "
                    "each to a file of its own, or label the lines, as `srun -l` does"
                )
            self._reach(_Stage.TABLE, number)
            self.end("the beginning of its output is cut off")
        self.end("")
        if wrong and int(wrong[1]):
            self.runs[-1].failure = "the test found wrong values"
        elif average and "FAILED" in line:
            self.runs[-1].failure = self.runs[-1].failure or "the average bus bandwidth is below NCCL_TESTS_MIN_BW"
        self._awaits_average = not average
        return True

    def take(self, number: int, line: str) -> None:
        self._number = number
        line = self._without_logs(line)
        if has_failure(line) and (failure := _FAILURE.search(line)):
            if self._stage == _Stage.NOTHING:
                self._reach(_Stage.DIED_WITHOUT_HEAD, number)
            sender, colon, words = failure[0].strip().partition(": ")
            # It may follow the beginning of a row without a space.
            sender = next((host for host in self._hosts if sender.endswith(host)), sender)
            self._run.error = self._run.error or sender + colon + words
            return
        if self._table and (prefix := self._prefix.match(line)) and self._table.take(number, line[prefix.end() :]):
            return
        if not line or self._take_end(number, line):
            return
        is_head = self._take_head(number, line)
        self._take_version(line)
        self._take_preamble(line)
        if "_perf" in line and "concluded" not in line and (titles := nccl_names.TITLE.findall(line)):
            self._legacy_title = titles[0]
            commands, command = self._run.commands, " ".join(titles)
            is_repeated = len(commands) > self._own_commands and commands[-1] == command
            commands += [command] * (not is_head and not is_repeated)
        elif not is_head and self._stage != _Stage.NOTHING:
            self._launcher_error = self._launcher_error or log_lines.launcher_error(line)


def runs_in(chunks: Iterable[str]) -> list[NcclRun]:
    """Returns the runs in a log, which is iterated repeatedly. Raises ValueError for a finished table's damaged row."""
    hosts = {host for chunk in chunks for host in re.findall(r" on +(\S+) device ", chunk)}
    readers: defaultdict[str, _Reader] = defaultdict(lambda: _Reader(hosts))
    for sender, line in log_lines.with_senders(chunks, _SETTINGS_LINE, "nThread"):
        readers[sender].take(*line)
    runs = []
    for reader in readers.values():
        reader.end(_CUT_OFF)
        runs += reader.runs
        nccl_devices.count_ranks(reader.runs, reader.strays)
    return sorted(runs, key=lambda run: run.line) or [NcclRun(death=_CUT_OFF)]
