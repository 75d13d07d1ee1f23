# SPDX-License-Identifier: Apache-2.0
"""Decides which launches of a directory belong to the run that its launches.json describes."""

import re
from pathlib import Path
from typing import Any

import msgspec
from mergewise_report.facts import CHOOSING_CASES, CONFIG
from mergewise_report.older_builds.facts import facts_of
from msgspec import Struct, structs

from mergewise_track.cases import ExcludedRun, Run
from mergewise_track.readers.content import content_of

# `mergewise rank` pools launches that differ in these facts. A comparison checks the machines itself.
_MAY_DIFFER = (
    *CHOOSING_CASES,
    "config.activity",
    "config.iterations",
    "config.nvtx",
    "config.seed",
    "interfaces",
    "repeats",
    "machine.",
)
# A repetition's models have the fitted layer times, and it names only the commands that it ran.
_OWN_IN_A_REPETITION = ("models", "commands", "scripts")


class _Summary(Struct):
    median_ns: float | None = None


class _Case(Struct):
    strategy: str = ""
    summary: _Summary | None = None
    medians_ns: list[float | None] = []  # Only launches.json has them, one for each launch.


class _Header(Struct):
    """The parts of a result, or of launches.json, that identify a launch."""

    started: str = ""
    run_id: str = ""
    facts: dict[str, Any] | None = None
    method: int | None = None
    config: dict[str, Any] | None = None
    setup: dict[str, Any] | None = None
    environment: dict[str, Any] | None = None
    cases: list[_Case] = []
    launches: int = 0
    results: list[str] = []
    run_ids: list[str] = []


def _header_of(file: Path) -> _Header:
    """Errors are ignored here, and reported when the file is parsed."""
    try:
        with content_of(file) as content:
            return msgspec.json.decode(content.json_bytes(), type=_Header)
    except (OSError, ValueError, RecursionError, msgspec.DecodeError):
        return _Header()


def _is_listed(pooled: _Header, number: int, launch: _Header) -> bool:
    """Whether the launch is still the one that was pooled. Older lists have only its medians to show that."""
    if launch.run_id and any(pooled.run_ids):
        return launch.run_id in pooled.run_ids
    pairs = [
        (case.summary.median_ns, entry.medians_ns[number : number + 1])
        for case, entry in zip(launch.cases, pooled.cases, strict=False)
        if case.summary
    ]
    return any(median in stored for median, stored in pairs)


def _differs(first: _Header, launch: _Header) -> bool:
    """A fact that one launch does not record is no difference, but a key that only one config sets is one."""
    before, now = (facts_of(structs.asdict(own)) for own in (first, launch))
    allowed = _MAY_DIFFER + _OWN_IN_A_REPETITION * (before.get("repeats") != now.get("repeats"))
    return {case.strategy for case in first.cases} != {case.strategy for case in launch.cases} or any(
        before.get(name) != now.get(name)
        for name in before | now
        if not name.startswith(allowed) and (name.startswith(CONFIG) or (name in before and name in now))
    )


def _was_set_aside(launch: Path) -> bool:
    """A run with --launches begins by giving all results of its directory a timestamp."""
    return not (launch / "result.json").exists() and any(launch.glob("result-????????T??????Z.json"))


def strangers(directory: Path, below: list[str]) -> list[ExcludedRun]:
    """Returns the subdirectories among `below` that another run left there, such as an earlier and longer one."""
    names = [name for name in sorted(below) if re.fullmatch(r"launch-\d+", name)]
    found = [
        ExcludedRun(Run(str(directory / name)), "older", "a later run has taken its directory")
        for name in names
        if _was_set_aside(directory / name)
    ]
    if not (directory / "launches.json").exists():
        return found
    launches = {name: _header_of(directory / name / "result.json") for name in names}
    pooled = _header_of(directory / "launches.json")
    listed = [Path(result).parent.name for result in pooled.results]
    # A run that was stopped has overwritten some launches, and not yet their list.
    if not all(name in launches and _is_listed(pooled, number, launches[name]) for number, name in enumerate(listed)):
        listed = []
    first_name = min(listed, key=lambda name: launches[name].started, default="launch-1")
    first = launches.get(first_name, _Header())
    for name, launch in launches.items():
        if name in listed or not launch.started:
            continue
        run, is_surplus = Run(str(directory / name)), 0 < pooled.launches < int(name.removeprefix("launch-"))
        if launch.started < first.started or (launch.started == first.started and is_surplus):
            found.append(ExcludedRun(run, "older", f"it is older than {first_name}"))
        elif listed and _differs(first, launch):
            found.append(ExcludedRun(run, "other", "it measured another benchmark than launches.json lists"))
    return found
