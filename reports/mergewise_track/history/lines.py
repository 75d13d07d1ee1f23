# SPDX-License-Identifier: Apache-2.0
"""Turns the entries of a history into one line of values for each case."""

import math
from bisect import bisect_right
from collections import Counter
from collections.abc import Container
from dataclasses import dataclass, field, replace
from statistics import median

from msgspec import structs

from mergewise_track import collectives, fitted_jobs, machine_bound, release_changes, step_parts
from mergewise_track.cases import RUNNING_RANKS, Fields, direction, merge_fields, printable
from mergewise_track.details import NO_DETAILS, Details
from mergewise_track.history import changepoints, known_runs, slow_nodes
from mergewise_track.history.records import History, Series
from mergewise_track.older_builds.details import completed
from mergewise_track.problems import Problem, kind_of
from mergewise_track.software_changes import SoftwareChanges, host_set, software_changes

WINDOW = 10  # A cause is taken from at most this many entries of each level.
_SOFTWARE_WINDOW = 30  # Software and hosts are taken from this many entries at each end of a level.


@dataclass
class Line:
    """The values of one series over time. An entry is identified by its index in History.labels."""

    series: Series
    name: str  # It includes the machine if the case ran on several.
    entries: list[int] = field(default_factory=list)
    values: list[float] = field(default_factory=list)
    problems: dict[int, Problem] = field(default_factory=dict)
    boundaries: list[int] = field(default_factory=list)  # The entries at which a new level begins.
    drift: int | None = None  # The boundary that is the beginning of a drift, and no step.
    details: dict[int, Details] = field(default_factory=dict)  # By entry.
    margin: float = 0  # Half the width of an entry's 95 % interval, from the noise between entries, if that is known.
    resolution: float = 0  # Smaller values are raised to this, because they cannot be told apart.
    software: dict[int, Fields] = field(default_factory=dict)  # By entry.
    bad_nodes: list[slow_nodes.SlowNode] = field(default_factory=list)
    repeated: set[int] = field(default_factory=set)  # The entries that only repeat a run which is counted already.
    own_baseline: int | None = None  # The entry that replaces the baseline of its case.
    step: Series | None = None  # A line of collectives belongs to this series of steps.
    figures: "dict[str, Line]" = field(default_factory=dict)  # What was judged besides the step, by the row's name.
    spared: list[int] = field(default_factory=list)  # The fast entries since a recurring loss began.
    bound: dict[int, float] = field(default_factory=dict)  # The values that without_machine_bound() took out.

    @property
    def timeline(self) -> int:
        """The method by which the newest value's steps were recorded."""
        return self.details.get(self.entries[-1], NO_DETAILS).timeline

    def software_between(self, old: range, new: range) -> SoftwareChanges:
        """Compares the software of two levels, which are given by the indices of their values."""
        sides = [sorted({*side[:_SOFTWARE_WINDOW], *side[-_SOFTWARE_WINDOW:]}) for side in (old, new)]
        levels = [median(self.values[at] for at in side) for side in sides]
        # An entry that lies between the levels may have been put on the wrong side of the step.
        clear = [
            [at for at in side if 2 * abs(self.values[at] - own) <= abs(self.values[at] - other)] or side
            for side, own, other in zip(sides, levels, reversed(levels), strict=True)
        ]
        before, after = ([self.software[self.entries[at]] for at in side] for side in clear)
        return software_changes(before, after, in_order=True)

    def hosts_and_values(self) -> slow_nodes.Points:
        recent = zip(self.entries[-slow_nodes.WINDOW :], self.values[-slow_nodes.WINDOW :], strict=True)
        return {
            entry: (direction(self.series.unit) * math.log(value), host_set(hosts))
            for entry, value in recent
            if (hosts := self.software[entry].get("hosts") or self.software[entry].get("host"))
        }

    def without_bad_nodes(self) -> "Line":
        """Leaves out the entries of slow nodes, which would hide other changes, if the rest can be judged."""
        slow = {entry for node in self.bad_nodes for entry in node.entries}
        if not slow or self.entries[-1] in slow or len(self.entries) - len(slow) < changepoints.MIN_ENTRIES:
            return self
        return self.without(slow)

    def without(self, entries: Container[int]) -> "Line":
        kept = {entry: value for entry, value in zip(self.entries, self.values, strict=True) if entry not in entries}
        return replace(self, entries=list(kept), values=list(kept.values()))

    def without_machine_bound(self) -> "Line":
        """Turns the entries in which the machine could not keep up with a named network into ones without a value."""
        values = zip(self.entries, self.values, strict=True)
        bound = {entry: value for entry, value in values if self.details.get(entry, NO_DETAILS).machine_bound}
        problems = dict.fromkeys(bound, Problem("untimed", machine_bound.TEXT))
        return replace(self.without(bound), bound=bound, problems=self.problems | problems) if bound else self

    def since_changed_work(self, by_fits: bool = True) -> tuple["Line", release_changes.Change | None]:
        """Drops the entries before the case's work last changed, and describes that change.

        A new fit to a ratio counts only with `by_fits`.
        """
        if any(
            details.modeled or details.ratio_batch or details.fitted_step or max(details.planner, details.work) > 1
            for details in self.details.values()
        ) or any({"clock", release_changes.HOROVOD_RULE} & self.software[entry].keys() for entry in self.entries):
            runs = [(self.details.get(entry, NO_DETAILS), self.software[entry]) for entry in self.entries]
            for at in reversed(range(1, len(runs))):
                if change := (
                    release_changes.change_between(*runs[at - 1], *runs[at])
                    or (by_fits and release_changes.ratio_change(runs[at - 1][0], runs[-1][0]))
                ):
                    return replace(self, entries=self.entries[at:], values=self.values[at:]), change
        return self, None

    def window(self, begin: int, end: int) -> list[Details]:
        """Returns the details of the values from index `begin` up to `end`, or of the last few if they are many."""
        return [self.details.get(entry, NO_DETAILS) for entry in self.entries[max(begin, end - WINDOW) : end]]

    def at(self, baseline: int) -> int:
        """Returns the index of the last value up to the baseline entry, or 0 if the series began later."""
        return max(0, bisect_right(self.entries, baseline) - 1)

    def has(self, entry: int) -> bool:
        return entry in self.problems or entry in self.entries or entry in self.repeated

    def of_link(self, baseline: int) -> "Line | None":
        """Returns the calibrated all-reduce of the entries that fitted their own job, if they can be judged."""
        times = {entry: time for entry in self.entries if (time := self.details.get(entry, NO_DETAILS).link_ns)}
        if len(times) < changepoints.MIN_ENTRIES or {self.entries[self.at(baseline)], self.entries[-1]} - times.keys():
            return None
        return Line(
            self.series, fitted_jobs.LINK_PREFIX + self.name, list(times), list(times.values()), software=self.software
        )

    def _with_baseline(
        self, times: dict[int, float], baseline: int, least: int = changepoints.MIN_ENTRIES, spared: int = 0
    ) -> tuple[dict[int, float], int]:
        """Returns the values of another figure and its baseline's entry, or no values if they are fewer than `least`.

        If the baseline's entry lacks the figure, the first one after it takes its place, as it does for the steps of a
        new case. A later one accepts every loss before it, so only the first `spared` entries are passed over.
        """
        if (accepted := self.entries[self.at(baseline)]) > baseline or accepted not in times:
            times = {entry: time for entry, time in times.items() if entry > baseline}
            accepted = max(list(times)[: spared + 1], default=0)
        return times if self.entries[-1] in times and len(times) >= least else {}, accepted

    def of_relative_steps(self, baseline: int) -> "Line | None":
        """Returns the steps against the best of the references that enough entries have, and that reach back furthest.

        A reference that came later would hide the losses before it.
        """
        lines = []
        for name in fitted_jobs.by_preference(self.details.get(self.entries[-1], NO_DETAILS).relative):
            steps, accepted = self._with_baseline(
                {
                    entry: step
                    for entry in self.entries
                    if (step := self.details.get(entry, NO_DETAILS).relative.get(name))
                },
                baseline,
            )
            if steps:
                lines.append(
                    Line(
                        structs.replace(self.series, unit=""),
                        fitted_jobs.RELATIVE_PREFIX + name,
                        list(steps),
                        list(steps.values()),
                        software=self.software,
                        own_baseline=accepted,
                    )
                )
        return min(lines, key=lambda line: line.own_baseline or 0, default=None)

    def of_part(self, baseline: int, part: step_parts.Part) -> "Line | None":
        """Returns the values of one part of the steps, if enough entries have them."""
        values, accepted = self._with_baseline(
            {
                entry: value
                for entry, step in zip(self.entries, self.values, strict=True)
                if (value := part.value(self.details.get(entry, NO_DETAILS), step))
            },
            baseline,
        )
        if not values:
            return None
        return Line(
            structs.replace(self.series, unit=part.test.unit),
            part.test.name,
            list(values),
            list(values.values()),
            software=self.software,
            own_baseline=accepted,
        )

    def of_collectives(
        self, baseline: int, figure: collectives.Figure, least: int = changepoints.MIN_ENTRIES
    ) -> "Line | None":
        """Returns the durations of the collectives in the entries that have the newest one's plan, if enough do."""
        all_details = [self.details.get(entry, NO_DETAILS) for entry in self.entries]
        plan = max(
            figure(all_details[-1]), key=lambda own: len(collectives.durations(all_details, own, figure)), default=""
        )
        # They are timed so briefly that a single first entry is often an outlier.
        times, accepted = self._with_baseline(
            {
                entry: time
                for entry, own in zip(self.entries, all_details, strict=True)
                if (time := figure(own).get(plan))
            },
            baseline,
            least,
            spared=1,
        )
        if not times:
            return None
        # The other details describe the step.
        causes_of_change = {
            entry: Details(own.plans, own.layers, own.costs, own.pinned, buckets=own.buckets)
            for entry, own in self.details.items()
            if entry in times
        }
        return Line(
            structs.replace(self.series, name=collectives.PREFIX + self.series.name),
            collectives.PREFIX + self.name,
            list(times),
            list(times.values()),
            details=causes_of_change,
            software=self.software,
            own_baseline=accepted,
            step=self.series,
        )


def lines_of(history: History) -> list[Line]:
    same_name = Counter(series.name for series in history.series)
    lines = []
    for series in history.series:
        machine = ", ".join(
            value + " running" * (key == RUNNING_RANKS) for key, value in series.machine if key != "ranks"
        )
        lines.append(Line(series, printable(series.name + f" [{machine}]" * (same_name[series.name] > 1))))
    counted = known_runs.Counted()
    for entry, additions in enumerate(history.entries.values()):
        for index, details in (item for addition in additions for item in addition.details.items()):
            lines[index].details[entry] = completed(details)
        for index, value, software in ((*item, part.software) for part in additions for item in part.values.items()):
            lines[index].software[entry] = software
            if isinstance(value, str):
                kind = lines[index].details.get(entry, NO_DETAILS).problem or kind_of(value)
                lines[index].problems[entry] = Problem(kind, printable(value))
            elif counted.has(index, lines[index].details.get(entry, NO_DETAILS).runs):
                lines[index].repeated.add(entry)
            else:
                lines[index].entries.append(entry)
                lines[index].values.append(value)
        for addition in additions:
            counted.add(addition)
    for line in lines:
        if resolution := max((details.resolution for details in line.details.values()), default=0):
            line.values, line.resolution = [max(value, resolution) for value in line.values], resolution
    return lines


def software_of(history: History) -> list[Fields]:
    """Returns the software versions of each entry. A night without a result changes none."""
    found: list[Fields] = []
    for additions in history.entries.values():
        is_empty = found and all(addition.has_no_result for addition in additions)
        found.append(found[-1] if is_empty else merge_fields(addition.software for addition in additions))
    return found
