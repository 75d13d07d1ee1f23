# SPDX-License-Identifier: Apache-2.0
"""Summarizes where the runs of one side of a comparison come from: their commits, dates and machines."""

from collections.abc import Sequence
from dataclasses import dataclass

from mergewise_track.cases import NETWORK_COSTS, RUNNING_RANKS, Fields, Measurement, printable


@dataclass(frozen=True)
class Side:
    """The fields are the keys of an element of `sides` in the JSON output. A list is empty if no file records it."""

    commits: list[str]
    dates: list[str]  # The first and the last start, or only one if they are equal.
    machines: list[str]
    hosts: list[str]


def machine_text(machine: Fields) -> str:
    """Describes a machine without its number of ranks or the costs of a named network, which differ by case."""
    words = {
        "network": "network: {}",
        "groups": "groups: {}",
        "priority": "priority: {}",
        RUNNING_RANKS: "running ranks: {}",
    }
    shared = {key: value for key, value in machine.items() if key not in ("ranks", NETWORK_COSTS)}
    return printable(", ".join(words.get(key, "{}").format(value) for key, value in shared.items()))


def side_of(measurements: Sequence[Measurement]) -> Side:
    runs = {one.launch for one in measurements}
    commits = {run.commit for run in runs} | {
        f"Mergewise {one.software['revision']}" for one in measurements if "revision" in one.software
    }
    dates = sorted({printable(run.date) for run in runs} - {""})
    machines = {machine_text(dict(items)) for items in {tuple(one.machine.items()) for one in measurements}}
    hosts = {host for run in runs for host in run.hosts} | {
        host for text in {one.software.get("hosts", "") for one in measurements} for host in text.split()
    }
    return Side(
        sorted(map(printable, commits - {""})),
        list(dict.fromkeys(dates[:1] + dates[-1:])),
        sorted(machines - {""}),
        sorted(map(printable, hosts)),
    )
