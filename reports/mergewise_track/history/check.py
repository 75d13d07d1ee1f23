# SPDX-License-Identifier: Apache-2.0
"""Compares the newest entry of a history with the baseline, and gives each case a verdict."""

import math
from collections.abc import Container
from dataclasses import replace

import numpy as np

from mergewise_track import (
    causes,
    collectives,
    fitted_jobs,
    inference,
    machine_bound,
    release_changes,
    stalls,
    step_parts,
)
from mergewise_track.cases import direction, printable
from mergewise_track.compare import FROM_ZERO_ADVICE, GAIN_ADVICE
from mergewise_track.details import NO_DETAILS
from mergewise_track.differences import changes, entry_changes
from mergewise_track.history import changepoints, known_runs, slow_nodes
from mergewise_track.history.lines import WINDOW, Line, lines_of, software_of
from mergewise_track.history.records import History
from mergewise_track.software_changes import SoftwareChanges, software_changes
from mergewise_track.verdicts import Row

# The collectives of a single night fail only if they are 50 % slower, and if a fifth of the cases rose with them, as
# they would on a slower link. Three nights at twice the usual time fail however noisy the case is.
COLLECTIVES_CARE = changepoints.Care(
    collectives.ALPHA_SHARE, least_alone=math.log(1.5), quorum=0.2, least_doubt=1.3, gross=math.log(2)
)
_CAUSES = {
    "step": "a step at {}",
    "drift": "a slow drift that began near {}",
    "relapse": "a gain was lost again at {}",
    "recurring": "slow in some entries and fast in others since {}",
}
_NOISY = "too noisy, or too near the threshold: more entries may settle it"
_STALL_ENTRIES = 16  # Stalls are counted in up to this many of the newest entries.
_FAR_FROM_ZERO_NS = 5e6  # Earlier builds stored hyperfine's times of 0 as a problem, and those may be this long.


class _Check:
    def __init__(self, history: History, lines: list[Line], newest: str) -> None:
        self.labels = history.labels
        self.newest = self.labels.index(newest)
        self.software = software_of(history)[: self.newest + 1]
        self.places = {label: place for place, label in enumerate(self.labels)}
        self.history = history
        self.by_name: dict[str, list[Line]] = {}
        for line in lines:
            for name in {line.series.name, line.series.on_any_ranks}:
                self.by_name.setdefault(name, []).append(line)

    def _namesakes(self, line: Line) -> list[Line]:
        """Returns the lines of the same case on all machines. A renamed line may name other ranks than it ran on."""
        return self.by_name[line.series.on_any_ranks] + self.by_name[line.series.name]

    def baseline_of(self, line: Line) -> int:
        if line.own_baseline is not None:
            return line.own_baseline
        return min(self.places.get(self.history.baseline_of(line.series.name) or "", 0), self.newest)

    def _succeeds(self, new: Line, old: Line) -> bool:
        """Whether `new` replaces `old` in the newest entry: the case moved to another machine, and does not run on
        both.
        """
        return new.has(self.newest) and bool(old.entries) and not new.has(old.entries[-1])

    def _machine_bound(self, line: Line) -> Row:
        baseline = self.baseline_of(line)
        row = Row(
            line.name,
            "not comparable",
            machine_bound.ADVICE,
            base=line.values[line.at(baseline)] if line.values else None,
            new=line.bound[self.newest],
            low_power=True,
            why_not_comparable=machine_bound.TEXT,
            newly_bound=bool(line.entries) and (line.entries[-1] >= baseline or baseline not in line.bound),
        )
        row.doubt((), line.details[self.newest].distrust)
        return row

    def absent(self, line: Line) -> Row | None:
        """Reports a case without a new value. Returns None if it ended before the baseline or changed its machine."""
        if self.newest in line.bound:
            return self._machine_bound(line)
        expected = bool(line.entries) and max([line.entries[-1], *line.repeated]) >= self.baseline_of(line)
        if problem := line.problems.get(self.newest):
            verdict = "skipped" if not expected and problem.kind == "skipped" else "missing"
            fails = expected or problem.kind == "failed"
            return Row(line.name, verdict, problem.text, fails, line.series.unit, due=fails)
        if not expected or any(self._succeeds(other, line) for other in self._namesakes(line)):
            return None
        advice = (
            f"last measured at {self.labels[line.entries[-1]]}: measure it again, `history rename` it, or end it "
            "with `history baseline --case`"
        )
        return Row(line.name, "missing", advice, True, line.series.unit, base=line.values[-1])

    def moved(self, line: Line) -> Row | None:
        """Returns a "not comparable" row if the baseline has this case only on another machine, and otherwise None."""
        baseline = self.baseline_of(line)
        for other in self._namesakes(line):
            if line.entries[0] > baseline and baseline in other.entries and self._succeeds(line, other):
                differing = list(map(str, changes(dict(other.series.machine), dict(line.series.machine))))
                advice = "; ".join([*differing, "move the baseline to accept this machine"])
                return Row(
                    line.name,
                    "not comparable",
                    advice,
                    unit=line.series.unit,
                    new=line.values[-1],
                    why_not_comparable="; ".join(differing),
                    base=other.values[other.at(baseline)] if other.series.unit == line.series.unit else None,
                    changed=entry_changes(self.software[baseline], self.software[-1]),
                    low_power=True,
                )
        return None

    def fitted_step(self, line: Line) -> Row | None:
        """Returns a "not comparable" row if the newest entry has nothing but a step that was fitted to a ratio."""
        if not line.details.get(self.newest, NO_DETAILS).fitted_step:
            return None
        change = release_changes.FITTED_STEP
        return Row(
            line.name,
            "not comparable",
            f"{change.text}: {change.remedy}",
            unit=line.series.unit,
            base=line.values[line.at(self.baseline_of(line))],
            new=line.values[-1],
            low_power=True,
            why_not_comparable=change.text,
            refitted=change.refitted,
        )

    def from_zero(self, line: Line) -> Row | None:
        """Returns a "slower" row if the case took no measurable time at its baseline, and takes a long time now."""
        baseline = self.baseline_of(line)
        was_zero = baseline in line.problems and line.problems[baseline].kind == "too_short"
        if not was_zero or line.series.unit != "ns" or line.values[-1] < _FAR_FROM_ZERO_NS:
            return None
        old, new = line.software[baseline], line.software[self.newest]
        return Row(
            line.name,
            "slower",
            FROM_ZERO_ADVICE,
            True,
            base=0,
            new=line.values[-1],
            changed=entry_changes(self.software[baseline], self.software[-1]),
            cause=causes.cause_of([], [], line.values[-1], software_changes([old], [new])),
        )

    def with_bad_nodes(self, line: Line, row: Row, trend: changepoints.Trend) -> Row:
        """Names the slow nodes of a case. It fails if the newest entry ran on one that the baseline did not accept."""
        for node in line.bad_nodes:
            known_since = node.entries[slow_nodes.MIN_SLOW_ENTRIES - 1]
            if node.entries[-1] != self.newest or self.baseline_of(line) >= known_since:
                continue
            base, new = (math.exp(direction(row.unit) * log) for log in (node.usual, node.usual + node.loss))
            sides = [entry for entry in line.entries if entry not in node.entries][-WINDOW:], node.entries[-WINDOW:]
            fast, slow = ([line.details.get(entry, NO_DETAILS) for entry in side] for side in sides)
            advice = f"repair or exclude {' or '.join(node.names)}, or accept it by moving the baseline"
            return Row(
                line.name,
                "slower",
                printable(advice),
                True,
                row.unit,
                base,
                new,
                new / base,
                began=self.labels[node.entries[0]],
                changed_then=[str(node)],
                changed=row.changed,
                cause=causes.cause_of(fast, slow, new - base, SoftwareChanges([str(node)])),
            )
        if names := [name for node in line.bad_nodes for name in node.names]:
            # The slow nodes explain the noise, so more entries would not settle the case.
            is_only_noisy = row.verdict == "unclear" and not trend.kind
            said = ["" if is_only_noisy else row.advice, f"it is slower on {', '.join(names)}"]
            row.advice = printable("; ".join(filter(None, said)))
        return row

    def with_details(self, line: Line, row: Row) -> Row:
        """Adds what the baseline's entry and the newest one record: their flags, and a change of the plan."""
        old, new = (
            line.details.get(entry, NO_DETAILS)
            for entry in (line.entries[line.at(self.baseline_of(line))], self.newest)
        )
        row.doubt(old.distrust if len(line.entries) > 1 else (), new.distrust)
        if plan := causes.plan_change(line.name, [old], [new]):
            row.changed = [*row.changed, plan]
        row.low_power |= not row.fails and line.values[-1] <= line.resolution
        if self.newest in line.repeated:
            own = f"it was not measured again since {self.labels[line.entries[-1]]}"
            row.advice = "; ".join(filter(None, [own, row.advice]))
        return self.with_changed_work(line, row)

    def with_changed_work(self, line: Line, row: Row) -> Row:
        """Says so if a release or a new fit changed the case's work after the baseline."""
        current, change = line.since_changed_work()
        if change and change.refitted:
            fits, release = line.since_changed_work(by_fits=False)
            if release and fits.entries[0] > self.baseline_of(line):
                current, change = fits, release
            elif row.verdict == "not comparable" or len(fits.entries) < changepoints.MIN_ENTRIES:
                return row
        if not change or current.entries[0] <= self.baseline_of(line):
            return row
        if change.refitted and not row.fails:
            own = f"at {self.labels[current.entries[0]]}, {change.text}"
            return Row(
                line.name,
                "not comparable",
                f"{own}: check the link, and move the baseline to accept it",
                base=line.values[line.at(self.baseline_of(line))],
                new=line.values[-1],
                changed=row.changed,
                low_power=True,
                distrust=row.distrust,
                why_not_comparable=own,
                refitted=True,
            )
        own = f"at {self.labels[current.entries[0]]}, {change.text}: earlier entries are not compared"
        verdict = row.verdict if len(current.entries) >= changepoints.MIN_ENTRIES else "not comparable"
        return replace(
            row,
            verdict=verdict,
            advice="; ".join(filter(None, [own, row.advice])),
            why_not_comparable=own * (verdict == "not comparable"),
            due=row.due and (change.due or verdict != "not comparable"),
        )

    def young(self, whole: Line) -> Row:
        """The entries of other fits count towards the number, but their steps are not shown."""
        line, count = whole.since_changed_work()[0], len(whole.since_changed_work(by_fits=False)[0].entries)
        advice = f"it has {count} of the {changepoints.MIN_ENTRIES} entries needed to estimate its noise"
        base, new = line.values[line.at(self.baseline_of(line))], line.values[-1]
        return Row(
            line.name,
            "unclear",
            advice,
            unit=line.series.unit,
            base=base,
            new=new,
            ratio=new / base,
            due=False,
            low_power=len(line.entries) > 1,
            changed=entry_changes(self.software[self.baseline_of(line)], self.software[-1]),
        )

    def judged(self, line: Line, trend: changepoints.Trend) -> Row:
        row = Row(line.name, "", unit=line.series.unit, base=math.exp(direction(line.series.unit) * trend.reference))
        row.take(trend.finding)
        row.new = math.exp(direction(row.unit) * (trend.reference + trend.finding.change))
        row.changed = entry_changes(self.software[self.baseline_of(line)], self.software[-1])
        if row.fails:
            first = max((boundary for boundary in trend.boundaries if boundary < trend.reference_end), default=0)
            # Levels that differ by less than the threshold are fast or slow alike.
            steps = [at for at in trend.boundaries if at >= trend.reference_end and trend.kind != "drift"]
            software = line.software_between(
                range(first, min(steps, default=trend.reference_end)),
                range(max(steps, default=trend.newest_begin), len(line.entries)),
            )
            row.cause = causes.cause_of(
                line.window(first, trend.reference_end),
                line.window(trend.newest_begin, len(line.entries)),
                row.new - (row.base or 0),
                software,
            )
        if trend.began is not None:
            row.began = self.labels[line.entries[trend.began]]
            row.advice = _CAUSES[trend.kind].format(row.began)
            if trend.kind != "drift":
                begin = max((at for at in trend.boundaries if at < trend.began), default=0)
                end = min((at for at in trend.boundaries if at > trend.began), default=len(line.entries))
                changed = line.software_between(range(begin, trend.began), range(trend.began, end)).changed
                row.advice += printable(f" ({'; '.join(map(str, changed))})") * bool(changed)
                row.changed_then = changed
            row.advice += ": fix it, or accept it by moving the baseline" if row.fails else f": {GAIN_ADVICE}"
        elif row.verdict == "unclear":
            row.unconfirmed = trend.kind == "unconfirmed"
            row.advice = "only the newest entry deviates: the next one will decide" if row.unconfirmed else _NOISY
        return row

    def tested(
        self, lines: list[Line], threshold: float, care: changepoints.Care = changepoints.USUAL_CARE
    ) -> list[Row]:
        """Returns a row for each line, and marks its changepoints. Each line needs MIN_ENTRIES comparable values."""
        recent = [line.since_changed_work()[0] for line in lines]
        all_nodes = slow_nodes.slow_nodes([line.hosts_and_values() for line in recent], threshold)
        for line, current, nodes in zip(lines, recent, all_nodes, strict=True):
            line.bad_nodes = current.bad_nodes = nodes
        healthy = [line.without_bad_nodes() for line in recent]
        series = [
            (direction(line.series.unit) * np.log(line.values), line.at(self.baseline_of(line))) for line in healthy
        ]
        rows = []
        for line, own, trend in zip(lines, healthy, changepoints.trends(series, threshold, care), strict=True):
            boundaries = trend.boundaries
            if trend.kind == "drift" and trend.began:  # The levels of a drift only approximate a slope.
                boundaries = [boundary for boundary in boundaries if boundary < trend.began] + [trend.began]
                line.drift = own.entries[trend.began]
            line.boundaries = [own.entries[boundary] for boundary in boundaries]
            line.margin = trend.margin
            line.spared = [own.entries[at] for at in trend.spared]
            judged = self.judged(own.without(line.spared) if line.spared else own, trend)
            rows.append(self.with_bad_nodes(line, judged, trend))
        return rows

    def _is_refitted(self, line: Line, step: Row) -> bool:
        """Whether the entries with today's fit are too few or begin too late, while all entries are enough."""
        current, change = line.since_changed_work()
        if not change or not change.refitted or step.fails:
            return False
        has_enough = len(line.since_changed_work(by_fits=False)[0].entries) >= changepoints.MIN_ENTRIES
        is_short = len(current.entries) < changepoints.MIN_ENTRIES or current.entries[0] > self.baseline_of(line)
        return step.refitted or (step.verdict != "not comparable" and has_enough and is_short)

    def _tested_apart(
        self,
        cases: list[Line],
        lines: dict[int, Line | None],
        threshold: float,
        care: changepoints.Care = changepoints.USUAL_CARE,
    ) -> dict[int, Row]:
        """Tests another figure of some cases, by their index. The split of a loss into causes describes only a step."""
        known = {index: line for index, line in lines.items() if line}
        for index, line in known.items():
            cases[index].figures[line.name] = line
        rows = self.tested(list(known.values()), threshold, care)
        return {index: replace(row, cause=None) for index, row in zip(known, rows, strict=True)}

    def _with_worse_plan(self, line: Line, row: Row, threshold: float) -> Row:
        newest = line.details.get(self.newest, NO_DETAILS)
        if row.fails or row.verdict == "not comparable" or not newest.predicted:
            return row
        fits = line.since_changed_work(by_fits=False)[0]
        if not (relative := fits.of_relative_steps(self.baseline_of(line))):
            return row
        last = self.baseline_of(relative)
        if last > self.baseline_of(line):  # A case's first entry alone does not show how much its plans vary.
            last = relative.entries[changepoints.MIN_ENTRIES - 2]
        usual = fits.window(0, fits.at(last) + 1)
        # The row may show a level in which the newest entry does not stand out.
        judged = fitted_jobs.with_worse_plan(replace(row, new=line.values[-1]), usual, newest, threshold)
        if not judged.fails:
            return row
        line.figures.setdefault(relative.name, relative)
        changed = software_changes([line.software[line.entries[-2]]], [line.software[self.newest]], in_order=True)
        return replace(judged, began=self.labels[self.newest], changed_then=changed.changed)

    def _with_parts(self, lines: list[Line], rows: list[Row], threshold: float) -> list[Row]:
        """Judges the parts of each case's step."""
        tests: dict[step_parts.Test, dict[int, step_parts.Part]] = {}
        fits = [line.since_changed_work(by_fits=False)[0] for line in lines]
        baselines = list(map(self.baseline_of, lines))
        olds = [line.window(0, line.at(baseline) + 1) for line, baseline in zip(fits, baselines, strict=True)]
        news = [[line.details.get(line.entries[-1], NO_DETAILS)] for line in lines]
        runs = [
            stalls.Runs.of_history(old, line.window(line.at(baseline) + 1, len(line.entries)))
            for old, line, baseline in zip(olds, fits, baselines, strict=True)
        ]
        chance, shared_losses = stalls.Chance.of(runs), stalls.shared_losses(runs, threshold)
        for index, row in enumerate(rows):
            if row.refitted or row.verdict != "not comparable":
                recent = fits[index].window(0, len(fits[index].entries))
                is_chance = chance.explains_history(recent[-_STALL_ENTRIES:])
                of_stalls = step_parts.stalls_part(recent[-inference.MIN_RUNS :], is_chance, shared_losses[index])
                for part in step_parts.parts_of(olds[index], news[index], row.refitted, of_stalls):
                    tests.setdefault(part.test, {})[index] = part
        found: list[list[Row]] = [[] for _ in rows]
        for test, parts in tests.items():
            values = {index: fits[index].of_part(baselines[index], part) for index, part in parts.items()}
            care = COLLECTIVES_CARE if test.is_beside_step else changepoints.USUAL_CARE
            for index, own in self._tested_apart(lines, values, max(threshold, test.least_threshold), care).items():
                if checked := parts[index].checked(own, rows[index], olds[index], news[index]):
                    found[index].append(checked)
        return [step_parts.judged(row, own, threshold) for row, own in zip(rows, found, strict=True)]

    def _collectives_of(self, line: Line, step: Row, is_refitted: bool, earliest: int) -> Line | None:
        """Returns the durations of the collectives that were timed by a method from `earliest` to the newest one."""
        baseline, latest = self.baseline_of(line), line.timeline
        without_waits, as_timed = (
            collectives.of_method(figure, earliest, latest)
            for figure in (collectives.without_waits, collectives.as_timed)
        )
        found = None
        if is_refitted or step.verdict != "not comparable":
            found = line.since_changed_work(by_fits=False)[0].of_collectives(baseline, without_waits)
        if step.verdict != "not comparable" and not found:
            found = line.since_changed_work()[0].of_collectives(baseline, as_timed)
        return found

    def _judged_collectives(
        self, steps: list[tuple[Line, Row]], refitted: Container[int], threshold: float
    ) -> tuple[dict[int, Line | None], dict[int, Row]]:
        """Returns their lines and verdicts by the index of the case.

        The entries of earlier methods can prove a loss and nothing else, for the reason in collectives.is_valid().
        """
        lines, least = [line for line, _ in steps], collectives.threshold_for(threshold)
        across = {
            index: self._collectives_of(line, step, index in refitted, earliest=1)
            for index, (line, step) in enumerate(steps)
            if any(details.timeline < line.timeline for details in line.details.values())
        }
        losses = {
            index: row for index, row in self._tested_apart(lines, across, least, COLLECTIVES_CARE).items() if row.fails
        }
        within = {
            index: self._collectives_of(line, step, index in refitted, earliest=line.timeline)
            for index, (line, step) in enumerate(steps)
            if index not in losses
        }
        return across | within, losses | self._tested_apart(lines, within, least, COLLECTIVES_CARE)

    def with_other_figures(self, steps: list[tuple[Line, Row]], threshold: float) -> tuple[list[Row], list[Line]]:
        """Judges the collectives, the other parts of the steps, and the cases that each night fitted anew.

        Returns the rows of all cases, and the rows and lines of collectives that are slower while their step is not.
        """
        relative, links = dict[int, Line | None](), dict[int, Line | None]()
        for index, (line, step) in enumerate(steps):
            fits, baseline = line.since_changed_work(by_fits=False)[0], self.baseline_of(line)
            if self._is_refitted(line, step):
                relative[index], links[index] = fits.of_relative_steps(baseline), fits.of_link(baseline)
        lines = [line for line, _ in steps]
        of_steps = self._tested_apart(lines, relative, threshold)
        of_links = self._tested_apart(lines, links, fitted_jobs.threshold_for(threshold))
        sent, of_sent = self._judged_collectives(steps, links, threshold)
        rows = [step for _, step in steps]
        for index in links:
            line = lines[index]
            at = line.at(self.baseline_of(line))
            rows[index] = fitted_jobs.judged(
                replace(rows[index], base=line.values[at], new=line.values[-1], refitted=True),
                of_steps.get(index),
                of_links.get(index),
                of_sent.get(index),
                [line.details[line.entries[own]] for own in (at, -1)],
            )
        rows = [self._with_worse_plan(line, row, threshold) for line, row in zip(lines, rows, strict=True)]
        rows = self._with_parts(lines, rows, threshold)
        slower = {index: row for index, own in of_sent.items() for row in collectives.attach(rows[index], own)}
        rows = [step_parts.with_noisy_part(row, threshold) for row in rows]
        return [*rows, *slower.values()], [own for index in slower if (own := sent[index])]


def check(history: History, threshold: float) -> tuple[list[Row], list[Line]]:
    """Judges the newest entry that has a result.

    Returns a row for each case that it has or should have, and all lines with their changepoints.
    """
    lines = [line.without_machine_bound() for line in lines_of(history)]
    if not (measured := known_runs.with_result(history)):
        return [], lines
    judge = _Check(history, lines, measured[-1])
    rows, young, testable = [], [], []
    for line in lines:
        current, _ = line.since_changed_work()
        if judge.newest not in line.entries and judge.newest not in line.repeated:
            rows.append(judge.absent(line))
        elif fitted := judge.fitted_step(line):
            rows.append(fitted)
        elif from_zero := judge.from_zero(line):
            rows.append(judge.with_details(line, from_zero))
        elif len(current.entries) < changepoints.MIN_ENTRIES:
            young.append((line, judge.with_details(line, judge.moved(line) or judge.young(line))))
        else:
            testable.append(line)
    steps = [
        (line, judge.with_details(line, row if row.fails else judge.moved(line) or row))
        for line, row in zip(testable, judge.tested(testable, threshold), strict=True)
    ]
    judged, slower = judge.with_other_figures(young + steps, threshold)
    return [*filter(None, rows), *judged], lines + slower
