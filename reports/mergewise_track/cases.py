# SPDX-License-Identifier: Apache-2.0
"""Defines the records that every input format is read into: one Measurement for each case and run.

A case is one benchmark with its parameters, and is identified by its fields. A run is one execution of the benchmark
program. JSON keys and `--launches` call a run a "launch", and so do the attributes that hold one.
"""

import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from statistics import median
from typing import Literal, NamedTuple

from mergewise_report import units

from mergewise_track.details import NO_DETAILS, Details
from mergewise_track.problems import Problem

Fields = dict[str, str]

# The fields of a case that are not strategy options, each with its format in the case's name.
PARTS = {
    "name": "{}",
    "strategy": "{}",
    "workload": " on {}",
    "batch": ", batch {}",
    "grad_dtype": ", {} gradients",
    "comm_ratio": ", comm_ratio {}",
    "compressor": ", {}",
    "accelerator": ", {}",
    "cluster": ", {}",
    "gbps": " at {} Gbit/s",
    "network_latency_us": ", latency {} us",
    "network_kind": " ({})",
    "sweep": ", {}",
    "file": " ({})",
    "ranks": ", {} ranks",
}
# The machine of a case on a named network has these keys: the processes that ran, and a digest of the network's costs.
RUNNING_RANKS, NETWORK_COSTS = "running_ranks", "network_costs"
# This dtype is omitted from a case's fields, so that the case pairs with files that have no dtype.
USUAL_DTYPE = "fp32"
GPU_NUMBERS = "GPU numbers"  # The key of the software that lists the devices of an NVBench file, in its order.
# Some logs and the history entries of earlier builds lack these keys, which does not mean that they changed.
NOT_ALWAYS_RECORDED = ("hosts", "CUDA driver", "NCCL's network", GPU_NUMBERS)
COMMAND, SCRIPT = "command", "script"  # They are stored like the options of a user's strategy.
RUN = "the run"  # It owns the facts that earlier builds did not list, and that older results may lack.
_OWNS = "'s "
_UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff\ufffe\uffff]")


@dataclass(frozen=True)
class Run:
    """Identifies one run of a benchmark by the place where its output is stored."""

    file: str = ""
    line: int = 0  # The first line, if the file contains several runs.
    hosts: tuple[str, ...] = ()  # Sorted, and empty if the file names no host.
    date: str = ""  # When it started, as the file writes it.
    commit: str = ""  # The commit of the code that was measured, if the file has it.

    def __str__(self) -> str:
        return printable(f"{self.file}:{self.line}" if self.line else self.file)


@dataclass(frozen=True)
class ExcludedRun:
    """A run or a file that produced no measurements, with the reason."""

    launch: Run
    # "died": it began and did not finish. "duplicate": another file has the same run. "unknown": a file of no known
    # kind. "older": an earlier `run --launches` left it behind. "other": a later launch of another benchmark.
    kind: Literal["died", "duplicate", "unknown", "older", "other"]
    cause: str  # The text that follows the file's name in a message.
    error: str = ""  # The benchmark's own line about the failure, if it printed one.
    test: str = ""  # The collective that the run was measuring, if known.

    def __str__(self) -> str:
        return printable(f"{self.launch}: {self.cause}" + (f": {self.error}" if self.error else ""))


@dataclass(frozen=True)
class LegacyKey:
    """The fields and machine that earlier builds gave a case. Their histories store its series under this key."""

    fields: Fields
    machine: Fields
    until: int = 2  # The version of the naming rules that replaced it.


class TablePlace(NamedTuple):
    """The place of a table of nccl-tests in its log."""

    test: str  # The collective, with the settings that tell it from other tests of the log.
    position: int  # It counts from 1, among the log's tables with this case on the same hosts.


@dataclass(frozen=True)
class MessageSize:
    """Places a case of nccl-tests or `mergewise calibrate` on the curve of its test."""

    test: tuple[str, ...]  # The collective, followed by the settings that all sizes of the test share.
    bytes: int


class Samples(NamedTuple):
    """Identifies what one run of Mergewise measured for a case, so that a copy of its file is recognized."""

    run: str  # The run's id, or else its start.
    digest: int


def samples_of(run: str, times: Iterable[float | None]) -> Samples | None:
    """Returns None for a file that does not say which run it is."""
    return Samples(run, hash(tuple(times))) if run else None


@dataclass(frozen=True)
class Measurement:
    """The value of one case in one run."""

    fields: Fields  # What was measured.
    value: float | None  # The run's median, above 0. If it is None, `problem` gives the reason.
    unit: str = "ns"  # A unit that ends in "/s" is a rate, of which more is better.
    machine: Fields = field(default_factory=dict)  # Sides that differ here are not comparable.
    software: Fields = field(default_factory=dict)  # Differences here are reported with the verdict.
    problem: Problem | None = None
    runs: tuple[float, ...] = ()  # The individual values, if `value` pools several processes, as in hyperfine.
    launch: Run = Run()
    legacy: LegacyKey | None = None  # None if earlier builds used the same name and machine.
    legacy_run: str = ""  # The id that earlier builds gave its run, if that was another.
    details: Details = NO_DETAILS
    table: TablePlace | None = None
    size: MessageSize | None = None
    # The relative standard deviation of single samples, where it may stand in for the noise between runs.
    sample_noise: float | None = None
    samples: Samples | None = None  # The files of other programs have none.

    @property
    def failed(self) -> bool:
        """Whether the result was wrong. Other runs can replace an incomplete run, but not a failed one."""
        return self.problem is not None and self.problem.kind == "failed"


def printable(text: str) -> str:
    """Escapes control characters, so that untrusted text is one line that terminals, XML and SQLite accept."""
    return _UNPRINTABLE.sub(lambda found: ascii(found[0])[1:-1], text)


def escape_ci_commands(text: str) -> str:
    """Escapes ##[error] and ##vso[...], which GitHub and Azure execute anywhere in a job's log.

    The escape is valid JSON, so a JSON reader still gets the original text.
    """
    return re.sub(r"(?i)(?<=#)#(?=(vso)?\[)", r"\\u0023", text)


def name_of(fields: Fields) -> str:
    options = "".join(f" {key}={value}" for key, value in sorted(fields.items()) if key not in PARTS)
    parts = [form.format(fields[key]) for key, form in PARTS.items() if key in fields]
    return printable(parts[0] + options + "".join(parts[1:])).replace(", 1 ranks", ", 1 rank")


def option_key(strategy: str, option: str) -> str:
    """Returns the key under which a strategy's option is stored among the software."""
    return f"{strategy}{_OWNS}{option}"


def is_of_run(key: str) -> bool:
    return key.startswith(RUN + _OWNS)


def may_be_unrecorded(key: str) -> bool:
    """Whether the absence of a key says nothing. A repetition, for example, has a rule's plan without its command."""
    return key in NOT_ALWAYS_RECORDED or key.endswith((_OWNS + COMMAND, _OWNS + SCRIPT)) or is_of_run(key)


def lacks_strategy_of(key: str, software: Fields) -> bool:
    """Whether the key is an option of a strategy of which the software has no option."""
    owner, owns, _ = key.partition(_OWNS)
    return bool(owns) and key not in software and not any(other.startswith(owner + owns) for other in software)


def nonempty_fields(values: Mapping[str, object]) -> Fields:
    """Converts the values to strings, and drops those that are None or empty."""
    return {key: str(value) for key, value in values.items() if value not in (None, "")}


def median_of(name: str, samples: list[float]) -> float:
    """Returns the median. Raises ValueError for a negative or non-finite sample, since a NaN breaks the sorting."""
    if min(samples) < 0 or not math.isfinite(sum(samples)):
        wrong = next((sample for sample in samples if not 0 <= sample < math.inf), max(samples))
        raise ValueError(f"{name} has a sample of {wrong}, expected a measured value")
    return median(samples)


def direction(unit: str) -> int:
    """Returns 1 if a larger value in this unit is slower, and -1 if it is faster."""
    return -1 if unit.endswith("/s") else 1


def merge_fields(all_fields: Iterable[Fields]) -> Fields:
    """Merges several sets of fields. The different values of a key are joined with " and "."""
    values: dict[str, set[str]] = {}
    for key, value in {item for fields in all_fields for item in fields.items()}:
        values.setdefault(key, set()).add(value)
    return {printable(key): printable(" and ".join(sorted(values[key]))) for key in sorted(values)}


def size_text(count: int) -> str:
    """Formats a size without rounding, because it is part of a case's name: 1 MiB, 1048580 B."""
    text = str(units.binary_size(count)).replace(units.NBSP, " ")
    return text if text.endswith("iB") else f"{count} B"


def value_text(value: float | None, unit: str) -> str:
    if value is None:
        return "-"
    if not unit:
        return f"{value:.3f}"
    if unit == "ns":
        return str(units.duration(value, 4)).replace(units.NBSP, " ").replace("µ", "u")
    prefix, size = next((pair for pair in (("G", 1e9), ("M", 1e6), ("k", 1e3)) if value >= pair[1]), ("", 1))
    return f"{units.number(value / size, 4)} {prefix}{unit}"
