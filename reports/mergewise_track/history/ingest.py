# SPDX-License-Identifier: Apache-2.0
"""Adds new results, or the contents of another history, to the matching series of a history."""

import math

from msgspec import structs

from mergewise_track import inference, machine_bound
from mergewise_track.cases import Measurement, merge_fields, printable
from mergewise_track.compare import pooled_measurement, run_values
from mergewise_track.details import NO_DETAILS, Details, run_ids
from mergewise_track.excluded_runs import Note
from mergewise_track.history import corrections, known_runs, lookup, placing
from mergewise_track.history.records import NAMING, Addition, History


def _details(case: list[Measurement]) -> Details:
    """Returns the details of a case's entry. Its interval comes from its runs, if it has enough of them."""
    counted = machine_bound.left_out(case, least=1)
    pooled = pooled_measurement(counted)
    if not pooled.value:
        kind = pooled.problem.kind if pooled.problem else None
        return Details(runs=run_ids([run.details for run in case]), problem=kind)
    # The runs that were left out must not pass for new ones when their files come again.
    details = structs.replace(pooled.details, runs=run_ids([run.details for run in case if run.value]))
    margin = inference.margin_of([math.log(value) for value in run_values(counted)])
    return details if margin is None else structs.replace(details, margin=round(margin, 5))


def _addition(label: str, date: str, cases: dict[int, list[Measurement]], notes: list[Note]) -> Addition:
    pooled = {index: pooled_measurement(machine_bound.left_out(case, least=1)) for index, case in cases.items()}
    return Addition(
        label,
        lookup.now(),
        merge_fields(run.software for case in cases.values() for run in case),
        {index: case.value or printable(str(case.problem or "")) for index, case in pooled.items()},
        date,
        NAMING,
        left_out=notes,
        details={index: own for index, case in cases.items() if (own := _details(case)) != NO_DETAILS},
    )


def _complete(history: History, stopped: Addition, resumed: Addition) -> None:
    """Puts a resumed run in the place of its earlier state. A failure that was recorded in between is over."""
    entries = history.entries
    names = [name for name, additions in entries.items() if additions[0].label == stopped.label]
    at = names.index(history.entry_of(stopped))
    # A failure is an entry of its own if it follows a result in which no case failed.
    entry = entries[names[at]] + [
        addition
        for name in names[at + 1 : at + 2]
        for addition in entries[name]
        if all(own.has_no_result and own.date in ("", stopped.date) for own in entries[name])
    ]
    stopped.origin = stopped.origin or history.fingerprint(stopped)
    stopped.software, stopped.left_out = resumed.software, resumed.left_out
    stopped.values |= resumed.values
    stopped.details |= resumed.details
    if failures := [addition for addition in entry if addition.has_no_result]:
        corrections.remove_additions(history, failures)


def add(
    history: History, label: str, measurements: list[Measurement], notes: list[Note], date: str = ""
) -> tuple[Addition, bool, list[str]]:
    """Adds measurements. Returns the addition, whether it is new, and messages about renamed or migrated series."""
    cases, said = placing.by_index(history, measurements)
    runs = {name for case in cases.values() for run in case for name in run.details.runs}
    known = {name for addition in history.additions for name in addition.runs} if runs else set()
    # A retried job and a resumed run come again with their label, and bring no run that is unknown.
    earlier = next(
        (
            addition
            for addition in reversed(history.additions)
            if addition.label == label and runs <= known and addition.runs & runs
        ),
        None,
    )
    counted = known_runs.Counted(addition for addition in history.additions if addition is not earlier)
    # A known run would pull the median towards its own night. It stays only where no other run has the case.
    addition = _addition(
        label, date, {index: counted.new_in(index, case) or case for index, case in cases.items()}, notes
    )
    if earlier:
        counted.add(earlier)
        changed = [index for index, value in addition.values.items() if value != earlier.values.get(index)]
        fresh = [index for index in changed if any(run.value for run in counted.new_in(index, cases[index]))]
        name, its_date = next(
            (name, own) for name, own, members in history.dated if any(member is earlier for member in members)
        )
        if not fresh and date > its_date and counted.has_all(addition):
            return *known_runs.add_no_result(history, label, date, known_runs.known_text([name])), said
        if not fresh:
            return earlier, False, said
        only_adds = all(isinstance(earlier.values.get(index, ""), str) for index in fresh)
        replaces = date <= its_date and all(run.details.runs for index in fresh for run in cases[index])
        if earlier.runs <= runs and (only_adds or replaces):
            _complete(history, earlier, addition)
            return earlier, True, said
    for other in history.additions:
        if other.values == addition.values and other.identity in ([label], addition.identity):
            other.left_out = notes + [known_runs.failure_note(known_runs.FAILED)] * other.failed
            return other, False, said
    history.additions.append(addition)
    return addition, True, said


def add_job(
    history: History, label: str, measurements: list[Measurement], notes: list[Note], date: str, failed: bool
) -> tuple[Addition, bool, list[str]]:
    """Like add(), but also records whether the job failed. A failed job need not have measurements."""
    failure = known_runs.failure_note(known_runs.FAILED)
    if failed and not measurements:
        return *known_runs.add_no_result(history, label, date, known_runs.FAILED), []
    addition, added, said = add(history, label, measurements, notes, date)
    if addition.has_no_result:
        return addition, added, said
    if failed and not added and not addition.failed:  # The values are those of an earlier job, which did not fail.
        return *known_runs.add_no_result(history, label, date, known_runs.FAILED), said
    addition.left_out = [note for note in addition.left_out if note != failure] + [failure] * failed
    return addition, added, said


def merge(history: History, other: History) -> int:
    """Copies the additions of `other`, except duplicates and those removed or corrected here. Returns their number."""
    known = {
        *history.removed,
        *map(history.fingerprint, history.additions),
        *(addition.origin for addition in history.additions if addition.origin),
    }
    count = 0
    for addition in other.additions:
        if known.isdisjoint({other.fingerprint(addition), addition.origin}):
            present = placing.with_current_names(history, (other.series[index] for index in addition.values))
            moves = dict(zip(addition.values, corrections.index_of(history, present), strict=True))
            own = structs.replace(
                addition,
                values={moves[index]: value for index, value in addition.values.items()},
                details={moves[index]: details for index, details in addition.details.items()},
            )
            if (fingerprint := history.fingerprint(own)) not in known:
                known.add(fingerprint)
                history.additions.append(own)
                count += 1
    history.additions.sort(key=lambda addition: addition.added)
    history.removed = list(dict.fromkeys(history.removed + other.removed))
    in_use = {history.series[index].name for addition in history.additions for index in addition.values}
    history.renamed = {old: new for old, new in other.renamed.items() if old not in in_use} | history.renamed
    if not history.anchors:
        history.anchors = other.anchors
        history.case_anchors = other.case_anchors | history.case_anchors
    return count
