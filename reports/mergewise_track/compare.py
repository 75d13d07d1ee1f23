# SPDX-License-Identifier: Apache-2.0
"""Pairs the cases of the base side with those of the new side, and gives each pair a verdict."""

import math
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import chain, combinations, pairwise, starmap, zip_longest
from statistics import median

from mergewise_report.lists import listed

from mergewise_track import (
    causes,
    collectives,
    details,
    fitted_jobs,
    inference,
    machine_bound,
    release_changes,
    shared_runs,
    stalls,
    step_parts,
)
from mergewise_track.cases import (
    NETWORK_COSTS,
    RUNNING_RANKS,
    Measurement,
    MessageSize,
    Run,
    direction,
    merge_fields,
    name_of,
    printable,
    value_text,
)
from mergewise_track.differences import changes
from mergewise_track.excluded_runs import Note, note_on
from mergewise_track.matching import changes_work, match
from mergewise_track.problems import TOO_SHORT, all_skipped
from mergewise_track.software_changes import software_changes
from mergewise_track.verdicts import Row

GAIN_ADVICE = "check that it still does the same work"
FROM_ZERO_ADVICE = f"it was {TOO_SHORT} before"
_MIN_ASSUMED_NOISE = 0.01
_FAR_FROM_ZERO_NS = 1e3  # No benchmark with a clock of its own reports this time as 0.
# These keys of a machine follow from how a run was started.
_SETTINGS = ("precision", "eager_host", "priority", "cudnn_convolutions", "compressors", RUNNING_RANKS, NETWORK_COSTS)
_Case = tuple[Row, tuple[list[Measurement], list[Measurement]]]


def by_case(measurements: list[Measurement]) -> dict[str, list[Measurement]]:
    cases: dict[str, list[Measurement]] = {}
    for measurement in measurements:
        if measurement.fields:
            cases.setdefault(name_of(measurement.fields), []).append(measurement)
    return cases


def pooled_measurement(measurements: list[Measurement]) -> Measurement:
    """Pools one case's measurements into their median. If one failed or none has a value, returns that one."""
    measured = [measurement for measurement in measurements if measurement.value]
    failed = [measurement for measurement in measurements if measurement.failed]
    if failed or not measured:
        return (failed or measurements)[0]
    return replace(
        measured[0],
        value=median(measurement.value or 0 for measurement in measured),
        runs=(),
        details=details.pooled([measurement.details for measurement in measured]),
    )


def run_values(measurements: list[Measurement]) -> list[float]:
    if len(measurements) == 1 and measurements[0].runs:
        return list(measurements[0].runs)
    return [measurement.value for measurement in measurements if measurement.value]


def _on_any_ranks(case: list[Measurement]) -> str:
    """Returns the name of a case without its number of ranks."""
    return name_of({key: value for key, value in case[0].fields.items() if key != "ranks"})


def _pairs(
    base: list[Measurement], new: list[Measurement]
) -> Iterator[tuple[str, list[Measurement], list[Measurement]]]:
    olds, news = by_case(base), by_case(new)
    # An unpaired case is paired with one that differs only in ranks. It is then not comparable, not missing.
    spare: dict[str, list[str]] = {}
    for name, measurements in news.items():
        if name not in olds:
            spare.setdefault(_on_any_ranks(measurements), []).append(name)
    for name, measurements in olds.items():
        others = [name] if name in news else spare.get(_on_any_ranks(measurements))
        yield name, measurements, news.pop(others.pop(0)) if others else []
    for name, measurements in news.items():
        yield name, [], measurements


def _machines_differ(old: list[Measurement], new: list[Measurement]) -> str:
    sides = [[run.machine | {"unit": run.unit} for run in side if run.value] for side in (old, new)]
    if differing := changes(merge_fields(sides[0]), merge_fields(sides[1])):
        work = all(change.key in _SETTINGS for change in differing)
        same = "in the same way" if work else "on one machine"
        return "; ".join(map(str, differing)) + f"; measure both {same}, or pair them with --match"
    mixed = changes(merge_fields(sides[0][:1]), merge_fields(sides[0]))
    return f"the runs of one side differ in {mixed[0].key}: compare them separately" if mixed else ""


def _releases_differ(old: list[Measurement], new: list[Measurement]) -> release_changes.Change | None:
    if any(run.fitted_step for run in _details(old + new)):
        return release_changes.FITTED_STEP
    runs = [(run.details, run.software) for run in old + new if run.value]
    fits = combinations([run for run in _details(old + new) if run.ratio_batch], 2)
    return next(
        filter(
            None,
            chain(
                (release_changes.change_between(*first, *then) for first, then in pairwise(runs)),
                starmap(release_changes.ratio_change, fits),
            ),
        ),
        None,
    )


def _is_zero(side: list[Measurement]) -> bool:
    return bool(side) and all(run.problem == TOO_SHORT for run in side)


def _why_no_value(side: list[Measurement]) -> str:
    return printable(str(pooled_measurement(side).problem or ""))


def _details(side: list[Measurement]) -> list[details.Details]:
    return [run.details for run in side if run.value]


def _assumed_noise(row: Row, case: list[Measurement]) -> float:
    """Returns a bound on the noise between runs for a case with too few runs to measure it, or 0 if none is known."""
    if min(len(row.base_launches), len(row.new_launches)) >= inference.MIN_RUNS:
        return 0
    noises = [run.sample_noise for run in case if run.value]
    return 0 if None in noises else max(_MIN_ASSUMED_NOISE, *(noise or 0 for noise in noises))


def _finish(row: Row, old: list[Measurement], new: list[Measurement]) -> None:
    """Adds what depends on the verdict."""
    if row.verdict == "slower":
        loss = (row.new or 0) - (row.base or 0)
        software = software_changes([run.software for run in old], [run.software for run in new])
        row.cause = causes.cause_of(_details(old), _details(new), loss, software)
    resolution = max(run.details.resolution for run in old + new)
    if row.base and row.new and min(row.base, row.new) <= 1.001 * resolution:
        row.low_power |= row.verdict == "same"
        row.advice = f"{row.advice} (a time below {value_text(resolution, row.unit)} counts as that)".strip()


def _size(old: Measurement, new: Measurement) -> MessageSize | None:
    """Returns the place of a pair on a curve. --match may have paired the cases of two tests."""
    if not old.size or not new.size:
        return None
    test = [
        before if before == after else f"{before} -> {after}"
        for before, after in zip_longest(old.size.test, new.size.test, fillvalue="none")
    ]
    return MessageSize((name_of(old.fields | {"name": ", ".join(test)}),), old.size.bytes)


def _row(name: str, old: list[Measurement], new: list[Measurement]) -> Row:
    """Builds the row of a case. Its verdict stays empty if the statistical test has to decide it."""
    row = Row(
        name,
        "",
        unit=(old or new)[0].unit,
        base_launches=run_values(old),
        new_launches=run_values(new),
        size=_size((old or new)[0], (new or old)[0]),
    )
    row.doubt(*([flag for run in _details(side) for flag in run.distrust] for side in (old, new)))
    if resolution := max(run.details.resolution for run in old + new):
        row.base_launches, row.new_launches = (
            [max(value, resolution) for value in values] for values in (row.base_launches, row.new_launches)
        )
    row.base, row.new = (median(values) if values else None for values in (row.base_launches, row.new_launches))
    if old and new and all_skipped(run.problem for run in old + new):
        return replace(row, verdict="skipped", advice=f"on both sides, {_why_no_value(new[:1])}", due=False)
    if not new or not pooled_measurement(new).value:
        why = f"on the new side, {_why_no_value(new)}" if new else "the new side lacks it"
        fails = bool(row.base) or any(run.failed for run in new)
        return replace(row, verdict="missing", fails=fails, advice=why, due=fails, low_power=_is_zero(old))
    if _is_zero(old) and row.unit == "ns" and (row.new or 0) >= _FAR_FROM_ZERO_NS:
        return replace(row, verdict="slower", fails=True, base=0, advice=FROM_ZERO_ADVICE)
    if not row.base or not row.new:
        why = f"on the base side, {_why_no_value(old)}" if old else "only the new side has it"
        return replace(row, verdict="missing", advice=why, due=any(run.failed for run in old), low_power=_is_zero(old))
    row.changed = changes(*(merge_fields(run.software for run in side) for side in (old, new)))
    if plan := causes.plan_change(name, _details(old), _details(new)):
        row.changed.append(plan)
    if why := _machines_differ(old, new):
        row.new = row.new if new[0].unit == row.unit else None
        return replace(row, verdict="not comparable", advice=why, low_power=True)
    if change := _releases_differ(old, new):
        return replace(
            row,
            verdict="not comparable",
            advice=f"{change.text}: {change.remedy}",
            low_power=True,
            due=change.due,
            refitted=change.refitted,
        )
    if any(run.machine_bound for run in _details(old + new)):
        is_new = machine_bound.is_new(old, new)
        return replace(row, verdict="not comparable", advice=machine_bound.ADVICE, low_power=True, newly_bound=is_new)
    lacking = inference.MIN_RUNS - min(len(row.base_launches), len(row.new_launches))
    if lacking > 0 and not _assumed_noise(row, old + new):
        return replace(
            row,
            verdict="unclear",
            ratio=row.new / row.base,
            more_launches=lacking,
            low_power=True,
            advice=f"a verdict needs 3 runs per side: add {lacking} or more",
        )
    return row


def _case(name: str, old: list[Measurement], new: list[Measurement], shared: set[Run]) -> _Case:
    """Leaves out the new side's runs that are `shared` with the base side, because they would dilute a change."""
    old, new = (machine_bound.left_out(side, inference.MIN_RUNS) for side in (old, new))
    fresh = [run for run in new if not (old and run.value and run.launch in shared)]
    if len(fresh) == len(new):
        return _row(name, old, new), (old, new)
    if any(run.value or run.failed for run in fresh):
        return replace(_row(name, old, fresh), shares_runs=True), (old, fresh)
    row = replace(_row(name, old, new), shares_runs=True)
    if row.verdict in ("", "unclear"):
        row = replace(row, verdict="not comparable", advice=shared_runs.ADVICE, ratio=None, more_launches=None)
    return row, (old, new)


def _advice(row: Row, threshold: float) -> str:
    advice = {"slower": "find the cause, or accept it as the new base", "faster": GAIN_ADVICE}.get(row.verdict, "")
    if row.verdict == "unclear":
        advice = "too near the threshold, or too noisy, for more runs to settle it"
        if more := row.more_launches:
            advice = f"about {more} more {'run' if more == 1 else 'runs'} per side would settle it"
    if row.threshold and row.threshold > threshold + 0.0005:
        advice += f" (noise raises the threshold to {100 * row.threshold:.1f} %)"
    return advice.strip()


def _advise_match(gone: list[Row], come: list[Row]) -> None:
    """Suggests --match if one case disappeared and another appeared, since it may have been renamed."""
    for row in gone if come else []:
        partner = f"it is now {come[0].name}" if len(come) == 1 else "a new case replaces it"
        row.advice += f"; if {partner}, pair them with --match"


def _outlier_runs(case: list[Measurement], logs: list[float], kept: list[float]) -> list[Run]:
    launches = [run.launch for run in case if run.value]
    if len(launches) < len(logs):  # The runs of hyperfine are in one file.
        launches *= len(logs)
    return [launch for launch, log in zip(launches, logs, strict=True) if log not in kept]


def _judge_times(rows: list[Row], threshold: float, alpha: float) -> None:
    """Gives a verdict to rows that have only the times of their runs."""
    kept = [
        inference.without_outliers(list(map(math.log, row.base_launches)), list(map(math.log, row.new_launches)))
        for row in rows
    ]
    for row, sides, finding in zip(rows, kept, inference.judge(kept, threshold, alpha), strict=True):
        row.take(finding)
        row.base, row.new = (math.exp(median(side)) for side in sides)
        row.advice = _advice(row, threshold)


def _with_enough_runs(name: str, sides: list[list[float]], unit: str = "ns") -> Row | None:
    is_enough = min(map(len, sides)) >= inference.MIN_RUNS
    return Row(name, "", unit=unit, base_launches=sides[0], new_launches=sides[1]) if is_enough else None


def _link_of(case: _Case) -> Row | None:
    step, sides = case
    return _with_enough_runs(
        fitted_jobs.LINK_PREFIX + step.name, [[run.link_ns for run in _details(side) if run.link_ns] for side in sides]
    )


def _relative_of(case: _Case) -> Row | None:
    steps = [details.by_key(run.relative for run in _details(side)) for side in case[1]]
    rows = (
        _with_enough_runs(fitted_jobs.RELATIVE_PREFIX + name, [own.get(name, []) for own in steps], unit="")
        for name in fitted_jobs.by_preference(steps[0])
    )
    return next(filter(None, rows), None)


def _collectives_of(case: _Case) -> Row | None:
    step, (old, new) = case
    figures = [collectives.without_waits] + [collectives.as_timed] * (not step.refitted)
    rows = (
        _with_enough_runs(
            collectives.PREFIX + step.name, collectives.shared_durations(_details(old), _details(new), figure)
        )
        for figure in figures
    )
    return next(filter(None, rows), None)


def _judged_parts(cases: list[_Case], threshold: float, alpha: float) -> dict[str, list[Row]]:
    """Returns the verdicts on the parts of the steps, by the name of their case."""
    tests: dict[step_parts.Test, list[tuple[_Case, step_parts.Part, Row]]] = {}
    runs = [stalls.Runs.of_sides(*map(_details, sides)) for _, sides in cases]
    chance = stalls.Chance.of(runs)
    for case, shared_loss in zip(cases, stalls.shared_losses(runs, threshold), strict=True):
        step, (old, new) = case
        latest = _details(new)
        of_stalls = step_parts.stalls_part(latest, chance.explains(latest), shared_loss)
        for part in step_parts.parts_of(_details(old), latest, step.refitted, of_stalls):
            values = [
                [value for run in side if run.value and (value := part.value(run.details, run.value))]
                for side in (old, new)
            ]
            if row := _with_enough_runs(part.test.name, values, part.test.unit):
                tests.setdefault(part.test, []).append((case, part, row))
    found: dict[str, list[Row]] = {}
    for test, members in tests.items():
        level = alpha * collectives.ALPHA_SHARE if test.is_beside_step else alpha
        _judge_times([row for *_, row in members], max(threshold, test.least_threshold), level)
        for (step, (old, new)), part, row in members:
            if checked := part.checked(row, step, _details(old), _details(new)):
                found.setdefault(step.name, []).append(checked)
    return found


def _with_other_figures(
    cases: list[_Case], compared: list[_Case], threshold: float, alpha: float, has_other_work: bool
) -> list[Row]:
    """Judges the collectives, the other parts of the steps, and the cases that each run fitted anew.

    Returns the rows of all cases, and then those of the collectives that are slower while their step is not.
    """

    def judged(some: list[_Case], row_of: Callable[[_Case], Row | None], least: float, level: float) -> dict[str, Row]:
        rows = {case[0].name: row for case in some if (row := row_of(case))}
        _judge_times(list(rows.values()), least, level)
        return rows

    refitted = [case for case in cases if case[0].refitted]
    relative = judged(refitted, _relative_of, threshold, alpha)
    links = judged(refitted, _link_of, fitted_jobs.threshold_for(threshold), alpha)
    sent = judged(
        compared + refitted, _collectives_of, collectives.threshold_for(threshold), alpha * collectives.ALPHA_SHARE
    )
    sent = {
        step.name: own
        for step, (old, new) in compared + refitted
        if (own := sent.get(step.name)) and collectives.is_valid(own, _details(old), _details(new))
    }
    steps = [
        fitted_jobs.judged(
            step,
            relative.get(step.name),
            links.get(step.name),
            sent.get(step.name),
            _details(old + new),
        )
        if step.refitted
        else step
        for step, (old, new) in cases
    ]
    # Cases that differ on purpose may trade one part for another, so their steps decide wherever they can.
    with_parts = {step.name for step, _ in (refitted if has_other_work else compared + refitted)}
    parts = _judged_parts(
        [(step, sides) for step, (_, sides) in zip(steps, cases, strict=True) if step.name in with_parts],
        threshold,
        alpha,
    )
    steps = [step_parts.judged(step, parts.get(step.name, []), threshold) for step in steps]
    slower = [own for step in steps if step.name in sent for own in collectives.attach(step, sent[step.name])]
    return [step_parts.with_noisy_part(step, threshold) for step in steps] + slower


def compare(
    base: list[Measurement],
    new: list[Measurement],
    threshold: float,
    rules: list[str],
    alpha: float = inference.FALSE_ALARMS,
    notes: list[Note] | None = None,
) -> list[Row]:
    """Returns a row with a verdict for each case.

    `alpha` is the allowed probability of any false alarm in this comparison. `rules` are the values of --match. A note
    is appended to `notes` for each run that had outliers.
    """
    if rules and base and new:
        base, new = (
            [replace(run, fields=dict(run.fields), machine=dict(run.machine)) for run in side] for side in (base, new)
        )
        match(rules, [(run.fields, run.machine) for run in base], [(run.fields, run.machine) for run in new])
    pairs = list(_pairs(base, new))
    shared = shared_runs.launches_in((old, now) for _, old, now in pairs)
    cases = [_case(name, old, now, shared) for name, old, now in pairs]
    to_test = [(row, measurements) for row, measurements in cases if not row.verdict]
    logs = [
        (
            [direction(row.unit) * math.log(value) for value in row.base_launches],
            [direction(row.unit) * math.log(value) for value in row.new_launches],
        )
        for row, _ in to_test
    ]
    kept = [inference.without_outliers(*case) for case in logs]
    outliers: dict[tuple[str, Run], list[str]] = {}
    assumed = [_assumed_noise(row, old + now) for row, (old, now) in to_test]
    findings = inference.judge(kept, threshold, alpha, assumed)
    for (row, measurements), whole, sides, finding, noise in zip(to_test, logs, kept, findings, assumed, strict=True):
        row.take(finding)
        if noise and row.verdict == "unclear":  # With enough runs, their own noise replaces the assumed one.
            row.more_launches = inference.MIN_RUNS - min(map(len, whole))
        row.advice = f"{_advice(row, threshold)}{' (judged by the noise of its samples)' * bool(noise)}".strip()
        if outlier_count := len(row.base_launches + row.new_launches) - sum(map(len, sides)):
            row.base, row.new = (math.exp(direction(row.unit) * median(side)) for side in sides)
            row.advice = f"{row.advice} (outlier runs left out: {outlier_count})".strip()
            for at, side in enumerate(("base", "new")):
                for launch in _outlier_runs(measurements[at], whole[at], sides[at]):
                    outliers.setdefault((side, launch), []).append(row.name)
    if notes is not None:
        notes += [
            note_on(launch, side, "outlier", f"an outlier in {listed(names, 1)}")
            for (side, launch), names in outliers.items()
        ]
    for row, measurements in cases:
        _finish(row, *measurements)
    _advise_match(
        [row for row, (_, now) in cases if not now],
        [row for row, (old, now) in cases if not old and pooled_measurement(now).value],
    )
    return _with_other_figures(cases, to_test, threshold, alpha, changes_work(rules))
