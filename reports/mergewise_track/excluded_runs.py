# SPDX-License-Identifier: Apache-2.0
"""Explains every run that a verdict does not use, and finds hosts that are much slower than the others."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from statistics import median

from mergewise_report.lists import listed

from mergewise_track import inference
from mergewise_track.cases import ExcludedRun, Measurement, Run, direction, name_of, printable

FAR_SLOWER = math.log(1.5)
SLOW_HOSTS = "slow hosts"
NO_RESULT = "no result"  # The kind of a note that stands for a whole job of a history.
# The singular and plural words with which the headline counts each kind.
_COUNTED = {
    "died": ("run that died", "runs that died"),
    "incomplete": ("incomplete run", "incomplete runs"),
    "outlier": ("run with outliers", "runs with outliers"),
    "duplicate": ("duplicate", "duplicates"),
    "unknown": ("file of no known kind", "files of no known kind"),
    "older": ("older run", "older runs"),
    "other": ("run of another benchmark", "runs of another benchmark"),
}
_MIN_RUNS_FOR_NOISE = 4  # With fewer runs, only a run that is far slower can be identified.
_MIN_CONSECUTIVE_SLOW_CASES = 6  # These are three sizes of nccl-tests. Healthy hosts have spikes in one or two.

Hosts = tuple[str, ...]


@dataclass(frozen=True)
class Note:
    """A remark about one run. The fields are the keys of an element of `left_out` in the JSON output."""

    side: str
    kind: str
    launch: str
    hosts: Hosts
    why: str

    @property
    def fails(self) -> bool:
        return (self.side, self.kind) == ("new", "died")

    def __str__(self) -> str:
        return printable(f"{self.launch}{f' ({listed(self.hosts)})' * bool(self.hosts)}: {self.why}")


def counted(notes: Iterable[Note]) -> str:
    """Returns the headline's sentence that counts the excluded runs by kind, or "" if there are none."""
    counts = Counter(note.kind for note in notes)
    parts = [f"{counts[kind]} {words[counts[kind] > 1]}" for kind, words in _COUNTED.items() if counts[kind]]
    return f"Left out: {', '.join(parts)}." if parts else ""


def note_on(launch: Run, side: str, kind: str, why: str) -> Note:
    return Note(side, kind, str(launch), tuple(map(printable, launch.hosts)), printable(why))


def _incomplete(cases: list[list[Measurement]], side: str) -> list[Note]:
    """Finds the runs that have no value for a case that similar runs measured."""
    seen: dict[Run, set[int]] = {}
    gaps: dict[Run, tuple[list[int], str]] = {}
    for index, case in enumerate(cases):
        for run in case:
            seen.setdefault(run.launch, set()).add(index)
        if any(run.value for run in case) and not any(run.failed for run in case):
            for run in case:
                if not run.value:
                    gaps.setdefault(run.launch, ([], str(run.problem)))[0].append(index)
    # A side may contain several benchmarks, so a run is only compared with runs that have all of its cases.
    kinds = set(map(frozenset, seen.values()))
    wholes = {kind: max((other for other in kinds if other >= kind), key=len) for kind in kinds}
    for launch, own in seen.items():
        if lacking := sorted(wholes[frozenset(own)] - own):
            gaps.setdefault(launch, ([], "other runs have it"))[0].extend(lacking)
    return [
        note_on(
            launch,
            side,
            "incomplete",
            f"no value for {listed([name_of(cases[index][0].fields) for index in lacking], 1)} ({why})",
        )
        for launch, (lacking, why) in gaps.items()
    ]


def _logs(case: list[Measurement]) -> list[float]:
    return [direction(run.unit) * math.log(run.value) for run in case if run.value]


def _slow_from(logs: list[float], other_side: list[float]) -> float:
    """Returns the log time above which a run counts as far slower. `other_side` only helps to estimate the noise."""
    ordered = sorted(logs)
    # A wide gap also reveals slow runs that are too many to count as outliers.
    limit = next(
        (low for low, high in zip(ordered[1:], ordered[2:], strict=False) if high - low >= FAR_SLOWER), math.inf
    )
    if len(logs) >= _MIN_RUNS_FOR_NOISE:
        limit = min(limit, median(logs) + inference.outlier_distance(logs, other_side))
    return limit


def _slow_hosts(cases: list[tuple[list[Measurement], list[Measurement]]], side: str) -> list[Note]:
    """Finds the runs on slow hosts. Each case is a pair of its measurements on this side and on the other side.

    A host is slow if all its runs are far slower in a quarter of the cases, or in several consecutive cases, such as
    the largest sizes of a collective. A single spike or a cold first run is therefore only an outlier.
    """
    # For each set of hosts and each of its cases: how much slower it was, or 0 if it was not far slower.
    slowdowns: dict[Hosts, list[float]] = {}
    launches: dict[Hosts, dict[Run, None]] = {}
    for case, other_side in cases:
        measured, logs = [run.launch for run in case if run.value], _logs(case)
        if len({launch.hosts for launch in measured}) < 2:
            continue
        limit = _slow_from(logs, _logs(other_side))
        usual = median(log for log in logs if log <= limit)
        by_hosts: dict[Hosts, list[float]] = {}
        for launch, log in zip(measured, logs, strict=True):
            by_hosts.setdefault(launch.hosts, []).append(log)
            launches.setdefault(launch.hosts, {})[launch] = None
        for hosts, own in by_hosts.items():
            # Hosts that also produced a normal run are not the cause.
            slowdowns.setdefault(hosts, []).append(median(own) - usual if min(own) > limit else 0)
    notes = []
    for hosts, all_cases in slowdowns.items():
        slow = [slowdown for slowdown in all_cases if slowdown]
        runs = [len(list(run)) for far, run in groupby(all_cases, lambda slowdown: slowdown >= FAR_SLOWER) if far]
        if hosts and (4 * len(slow) >= len(all_cases) or max(runs, default=0) >= _MIN_CONSECUTIVE_SLOW_CASES):
            why = (
                f"{math.exp(median(slow)):.2f} times as slow as the other hosts, in {len(slow)} of "
                f"{len(all_cases)} case{'s' * (len(all_cases) > 1)}"
            )
            notes += [note_on(launch, side, SLOW_HOSTS, why) for launch in launches[hosts]]
    return notes


def _cases(measurements: Sequence[Measurement]) -> dict[object, list[Measurement]]:
    cases: dict[object, list[Measurement]] = {}
    for run in measurements:
        cases.setdefault((frozenset(run.fields.items()), run.unit, frozenset(run.machine.items())), []).append(run)
    return cases


def notes_of(
    side: str,
    measurements: Sequence[Measurement],
    left_out: Sequence[ExcludedRun],
    other_side: Sequence[Measurement] = (),
) -> list[Note]:
    """Returns the notes on one side's excluded runs and slow hosts. Outliers are found later, by the comparison."""
    cases, others = _cases(measurements), _cases(other_side)
    notes = [note_on(run.launch, side, run.kind, run.cause + f": {run.error}" * bool(run.error)) for run in left_out]
    return (
        notes
        + _incomplete(list(cases.values()), side)
        + _slow_hosts([(case, others.get(key, [])) for key, case in cases.items()], side)
    )
