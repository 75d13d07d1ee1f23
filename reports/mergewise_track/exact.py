# SPDX-License-Identifier: Apache-2.0
"""Implements `compare --exact`: it compares deterministic plans and predictions, and describes each difference."""

from collections.abc import Iterator

from mergewise_track.cases import name_of, nonempty_fields, printable
from mergewise_track.matching import match
from mergewise_track.readers.deterministic_fields import TIMES, DeterministicFields
from mergewise_track.release_changes import MODEL_CHANGED, PLANNER_CHANGED, RULE_CHANGED
from mergewise_track.verdicts import Row

_MAX_NAMED_BOUNDARIES = 3  # Further boundaries are only counted.


def _boundaries(old: DeterministicFields, new: DeterministicFields) -> list[str]:
    names = old.tensors or new.tensors

    def after(end: int) -> str:
        return f"after `{names[end - 1]}`" if 0 < end <= len(names) else f"after tensor {end}"

    gone, come = sorted(set(old.ends) - set(new.ends)), sorted(set(new.ends) - set(old.ends))
    if len(gone) == len(come):
        return [
            f"the boundary {after(was)} moved by {abs(now - was)} tensor{'s' * (abs(now - was) > 1)}, to {after(now)}"
            for was, now in zip(gone, come, strict=True)
        ]
    return [f"the boundary {after(end)} is {what}" for ends, what in ((gone, "gone"), (come, "new")) for end in ends]


def _plan_differences(old: DeterministicFields, new: DeterministicFields) -> Iterator[str]:
    if old.ends[-1] != new.ends[-1]:
        yield f"it has {new.ends[-1]} tensors instead of {old.ends[-1]}"
    elif old.ends != new.ends:
        boundaries = _boundaries(old, new) or ["its buckets have another order"]
        yield from boundaries[:_MAX_NAMED_BOUNDARIES]
        if len(boundaries) > _MAX_NAMED_BOUNDARIES:
            yield f"{len(boundaries)} boundaries differ in total"
    else:
        sizes = enumerate(zip(old.group_bytes, new.group_bytes, strict=False))
        yield from [f"bucket {at} has {now:,} bytes instead of {was:,}" for at, (was, now) in sizes if was != now][:1]
        names = zip(old.tensors, new.tensors, strict=False)
        yield from [f"`{now}` is in the place of `{was}`" for was, now in names if was != now][:1]
        if old.sending != new.sending:
            yield "the same buckets are sent by other collectives, or at other times"


def _differences(old: DeterministicFields, new: DeterministicFields) -> Iterator[str]:
    if old.ends and new.ends:
        yield from _plan_differences(old, new)
    for what, was in old.numbers.items():
        now, unit = new.numbers.get(what), " ns" * (what in TIMES)
        if now is None:
            yield f"the {what} is not known any more"
        elif not abs(now - was) < 0.5:
            yield f"the {what} went from {was:,.0f} to {now:,.0f}{unit} ({now - was:+,.0f})"


def _is_modeled_anew(old: DeterministicFields, new: DeterministicFields) -> bool:
    """If both sides come from after a release's change, only the user's own edit can have made it apply to one."""
    spans_the_change = min(old.method, new.method) < max(old.model, new.model)
    return (old.model != new.model and spans_the_change) or old.simple_schedule != new.simple_schedule


def _row(name: str, old: DeterministicFields, new: DeterministicFields) -> Row:
    if old.problem_kind == new.problem_kind == "skipped":
        return Row(name, "skipped", printable(f"on both sides, {new.problem}"), due=False)
    if old.problem or new.problem:
        why = f"on the new side, {new.problem}" if new.problem else f"on the base side, {old.problem}"
        fails = not old.problem or new.problem_kind == "failed"
        return Row(name, "missing", printable(why), fails=fails, due=fails)
    if old.unpinned or new.unpinned or old.costs != new.costs:
        return Row(name, "not comparable", old.unpinned or new.unpinned or "the costs differ: give both one profile")
    if old.follows_nccl != new.follows_nccl:
        return Row(name, "not comparable", f"{RULE_CHANGED.text}: make both sides with one release", due=False)
    if old.planner != new.planner and (old.ends, old.sending) != (new.ends, new.sending):
        return Row(name, "not comparable", f"{PLANNER_CHANGED.text}: make both sides with one release", due=False)
    said = printable("; ".join(_differences(old, new)))
    if said and _is_modeled_anew(old, new):
        return Row(name, "not comparable", f"{MODEL_CHANGED.text}: make both sides with one release")
    return Row(
        name_of(new.fields | nonempty_fields({"workload": new.workload})),
        "differs" if said else "same",
        said,
        bool(said),
        base=old.numbers.get("predicted time"),
        new=new.numbers.get("predicted time"),
    )


def compare(base: list[DeterministicFields], new: list[DeterministicFields], rules: list[str]) -> list[Row]:
    base_names = {name_of(case.fields) for case in base}
    for case in new:
        earlier = case.earlier_fields
        if earlier and name_of(case.fields) not in base_names and name_of(earlier) in base_names:
            case.fields = earlier
    match(rules, [(case.fields, {}) for case in base], [(case.fields, {}) for case in new])
    cases: dict[str, tuple[list[DeterministicFields], list[DeterministicFields]]] = {}
    for index, side in enumerate((base, new)):
        for case in side:
            if case.fields:
                cases.setdefault(name_of(case.fields), ([], []))[index].append(case)
    rows = []
    for name, (olds, news) in cases.items():
        if not olds or not news:
            failures = [f"on the new side, {new.problem}" for new in news if new.problem_kind == "failed"]
            why = "the new side lacks it" if olds else printable(min(failures, default="only the new side has it"))
            fails = bool(failures) or any(not old.problem for old in olds)
            rows.append(Row(name, "missing", why, fails=fails, due=False))
            continue
        # If several files contain the case, they are paired in order, and the worst pair is reported.
        pairs = [_row(name, olds[at % len(olds)], news[at % len(news)]) for at in range(max(len(olds), len(news)))]
        rows.append(max(pairs, key=lambda row: (row.fails, row.verdict != "same")))
    return rows
