# SPDX-License-Identifier: Apache-2.0
"""Defines the outcome of a comparison: a row for each case, the headline, and the exit code."""

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from mergewise_report.lists import listed

from mergewise_track import trust
from mergewise_track.cases import MessageSize, direction, value_text
from mergewise_track.causes import Cause
from mergewise_track.differences import Difference
from mergewise_track.excluded_runs import FAR_SLOWER, SLOW_HOSTS, Note, counted
from mergewise_track.inference import Finding
from mergewise_track.sides import Side

ORDER = ("slower", "differs", "missing", "not comparable", "unclear", "faster", "same", "skipped")
_DECIDED = ("slower", "differs", "faster", "same")
_TOO_WIDE = math.log(1.2)  # An unclear case whose interval reaches this far could hide a regression that matters.
_NOTABLE = math.log(1.1)  # Among many cases, some look slower by less than this every night.


@dataclass
class Row:
    """The verdict on one case. The fields are the keys of an element of `cases` in the JSON output."""

    name: str
    verdict: str
    advice: str = ""
    fails: bool = False
    unit: str = "ns"
    base: float | None = None
    new: float | None = None
    ratio: float | None = None
    low: float | None = None
    high: float | None = None
    threshold: float | None = None
    least_threshold: float = 0  # A part of a step has this one, however low the comparison's is.
    more_launches: int | None = None
    began: str | None = None
    base_launches: list[float] = field(default_factory=list)
    new_launches: list[float] = field(default_factory=list)
    changed: list[Difference] = field(default_factory=list)
    due: bool = True  # False where no verdict can be expected: of a new case, a skipped one, or a young series.
    low_power: bool = False  # The case could have become twice as slow without the verdict "slower".
    distrust: dict[str, list[str]] = field(default_factory=dict)  # The flags of each side that has any.
    why_not_comparable: str = ""  # The part of `advice` that is no remedy. Only a history has it.
    cause: Cause | None = None  # Only a slower case has one.
    size: MessageSize | None = None
    collectives: "Row | None" = None  # The verdict on their own durations, if both sides timed the same plan.
    refitted: bool = False  # The sides reached the case's ratio with different jobs, so their steps say nothing.
    # Such a case takes one of these two verdicts as its own.
    link: "Row | None" = None  # on the calibrated all-reduce
    relative: "Row | None" = None  # on the step, divided by that of its run's DDP or by its prediction
    parts: "list[Row]" = field(default_factory=list)  # The verdicts on the figures of step_parts.py.
    # The name of the other figure that gave the verdict and the ratio. `base` and `new` stay the steps.
    judged_by: str = ""
    confounded: bool = False  # It looks slower, but another batch, or the waits of a faster link, may explain that.
    unconfirmed: bool = False  # Only the newest entry of a history deviates, so the next one decides.
    changed_then: list[Difference | str] = field(default_factory=list)  # The software that changed at `began`.
    shares_runs: bool = False  # The new side has runs of the base side, which are left out of it.
    newly_bound: bool = False  # The machine kept up with the case's named network at the base, and no longer does.

    @property
    def figures(self) -> "list[Row]":
        """The verdicts on what was judged besides the step."""
        return [own for own in (self.link, self.relative, self.collectives, *self.parts) if own]

    @property
    def shown(self) -> "Row":
        """The row whose values the verdict is about."""
        return next((own for own in self.figures if own.name == self.judged_by), self)

    def name_of(self, figure: "Row") -> str:
        if figure is self.collectives:
            return "collectives"
        return "calibrated all-reduce" if figure is self.link else figure.name

    def within(self, figure: "Row") -> str:
        """Returns the words that tell which of its figures a number belongs to, or "" for the step."""
        return "" if figure is self else f" in its {self.name_of(figure)}"

    def with_remark(self, remark: str) -> "Row":
        return replace(self, advice="; ".join(filter(None, [remark, self.advice])))

    def judged_as(self, figure: "Row") -> "Row":
        """Returns this row with the verdict of one of its other figures."""
        what = self.name_of(figure)
        steps = f"{value_text(self.base, self.unit)} -> {value_text(self.new, self.unit)}"
        fitted = ", as each run fitted its own job" * self.refitted
        advice = "; ".join(filter(None, [f"this row shows its {what}{fitted} (step: {steps})", figure.advice]))
        return replace(
            self,
            judged_by=figure.name,
            verdict=figure.verdict,
            fails=figure.fails,
            advice=advice,
            ratio=figure.ratio,
            low=figure.low,
            high=figure.high,
            threshold=figure.threshold,
            more_launches=figure.more_launches,
            began=figure.began,
            due=figure.due,
            low_power=figure.low_power,
            confounded=figure.confounded,
            unconfirmed=figure.unconfirmed,
            changed_then=figure.changed_then,
            why_not_comparable="",
        )

    @property
    def slowdown(self) -> float:
        """The logarithm of the ratio, with the sign chosen so that a positive value is slower, also for rates."""
        return direction(self.unit) * math.log(self.ratio or 1)

    @property
    def apparent_slowdown(self) -> float:
        """Like `slowdown`, but also where the values are not compared, such as those of two machines."""
        return direction(self.unit) * math.log(self.new / self.base) if self.base and self.new else 0

    def looks_slower(self, by: float) -> bool:
        return self.verdict in ("unclear", "not comparable") and self.shown.apparent_slowdown >= by - 1e-12

    def is_suspect(self, threshold: float) -> bool:
        """Whether it is `unclear` with a notable loss that is large, or that its interval tells from no change."""
        if self.verdict != "unclear" or self.slowdown < max(_NOTABLE, math.log1p(threshold)):
            return False
        excludes_no_change = bool(self.low and self.high and not self.low <= 1 <= self.high)
        return excludes_no_change or self.slowdown >= _TOO_WIDE

    def is_judged(self, too_wide: float) -> bool:
        if any(
            own and own.verdict == self.verdict and not own.is_judged(too_wide) for own in (self.relative, self.link)
        ):
            return False
        if self.verdict == "unclear" and self.low and self.high:
            return max(direction(self.unit) * math.log(end) for end in (self.low, self.high)) < too_wide
        return self.verdict in _DECIDED or self.fails

    def take(self, finding: Finding) -> None:
        sign = direction(self.unit)
        self.verdict, self.fails = finding.verdict, finding.verdict == "slower"
        self.ratio, self.threshold = math.exp(sign * finding.change), math.expm1(finding.threshold)
        self.low, self.high = sorted(math.exp(sign * end) for end in (finding.low, finding.high))
        self.more_launches = finding.more_launches
        self.low_power = finding.verdict != "slower" and finding.detectable > math.log(2)

    def doubt(self, base: Iterable[str], new: Iterable[str]) -> None:
        self.distrust = {side: sorted(own) for side, flags in (("base", base), ("new", new)) if (own := set(flags))}


@dataclass
class Comparison:
    base: str
    new: str
    rows: list[Row]
    threshold: float | None  # None in an exact comparison.
    obstacle: str = ""  # A reason why the comparison cannot pass, regardless of the rows.
    notes: list[Note] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)  # Lines below the first that do not bear on the exit code.
    sides: dict[str, Side] = field(default_factory=dict)  # By "base" and "new".
    worst: str = ""  # A history that fails has this sentence on its worst case.

    def __post_init__(self) -> None:
        self.rows = self.rows + [
            Row(f"the run {note.launch}", "missing", note.why, fails=True, due=False)
            for note in self.notes
            if note.fails
        ]
        self.rows.sort(key=lambda row: (not row.fails, ORDER.index(row.verdict), -abs(row.slowdown)))

    @property
    def counts(self) -> Counter[str]:
        return Counter(row.verdict for row in self.rows)

    @property
    def doubts(self) -> list[str]:
        """The reasons, as sentences, why the comparison cannot pass even if no case fails."""
        doubts, accepted = [], math.log1p(self.threshold or 0)
        slow = [note for note in self.notes if note.kind == SLOW_HOSTS]
        for side in ("new", "base"):
            if hosts := list(
                dict.fromkeys(
                    " + ".join(note.hosts[:4]) + " + ..." * (len(note.hosts) > 4) for note in slow if note.side == side
                )
            ):
                doubts.append(f"Far slower than the other hosts of the {side} side: {listed(hosts)}.")
        # A slowdown between two machines is mentioned only if the comparison would pass otherwise.
        if far := [
            row for row in self.rows if row.looks_slower(max(FAR_SLOWER, accepted)) and (row.ratio or self.decided)
        ]:
            worst = max(far, key=lambda row: row.shown.apparent_slowdown)
            others = f", and {len(far) - 1} more by half or more" * (len(far) > 1)
            doubts.append(
                f"Undecided, but {worst.name} looks {math.exp(worst.shown.apparent_slowdown):.1f} times as "
                f"slow{others}."
            )
        if refitted := [row.name for row in self.rows if row.refitted and row.verdict == "not comparable"]:
            doubts.append(f"Fitted to the ratio anew, which may hide a slower network: {listed(refitted, 1)}.")
        confounded = [row for row in self.rows if row.confounded]
        if by_batch := [row.name for row in confounded if row.shown is not row.relative]:
            doubts.append(f"Another batch may hide slower compute: {listed(by_batch, 1)}.")
        if by_link := [row.name for row in confounded if row.shown is row.relative]:
            doubts.append(f"The waits on a faster link may hide a slower strategy: {listed(by_link, 1)}.")
        if bound := [row for row in self.rows if row.newly_bound and row.looks_slower(accepted)]:
            worst = max(bound, key=lambda row: row.apparent_slowdown)
            names = listed([worst.name, *(row.name for row in bound if row is not worst)], 1)
            loss = 100 * math.expm1(worst.apparent_slowdown)
            doubts.append(f"Newly slower than the named network, and up to {loss:.0f} % slower than before: {names}.")
        if shared := [row.name for row in self.rows if row.shares_runs]:
            doubts.append(f"Both sides hold the same runs, so one may be a stale copy: {listed(shared, 1)}.")
        due = [row for row in self.rows if row.due]
        unjudged = sum(not row.is_judged(max(_TOO_WIDE, accepted)) for row in due)
        if 2 * unjudged > len(due) and self.decided:
            doubts.append(f"{unjudged} of {len(due)} cases could not be judged.")
        return doubts + [self.obstacle] * bool(self.obstacle)

    @property
    def decided(self) -> bool:
        return any(row.verdict in _DECIDED for row in self.rows)

    @property
    def exit_code(self) -> int:
        if any(row.fails for row in self.rows):
            return 1
        return 0 if self.decided and not self.doubts else 3

    @property
    def headline(self) -> str:
        return " ".join(self.sentences)

    @property
    def sentences(self) -> list[str]:
        """The sentences of the headline."""
        words = ("No regression", "Regression") if self.threshold is not None else ("No difference", "Difference")
        first = words[code] if (code := self.exit_code) < 2 else "Inconclusive" if self.decided else "Nothing decided"
        if {(row.base is None, row.new is None) for row in self.rows} - {(True, True)} == {
            (True, False),
            (False, True),
        }:
            first = "No case in common, so nothing was compared"
        counts = ", ".join(
            f"{count} {'differ' if verdict == 'differs' and count > 1 else verdict}"
            for verdict, count in self.counts.items()
        )
        weak = self.low_power if code == 0 else []
        blind = f"A case that became twice as slow could have been missed: {listed(weak, 1)}." * bool(weak)
        return list(
            filter(
                None,
                [
                    f"{first}: {counts or 'no case'}.",
                    self.worst,
                    self.suspicion,
                    str(self.trust["text"]),
                    blind,
                    counted(self.notes),
                    *self.doubts,
                ],
            )
        )

    @property
    def suspicion(self) -> str:
        """A sentence on the largest loss that a passing comparison could not confirm, or ""."""
        suspects = [
            (row, own) for row in self.rows for own in (row.shown, *row.figures) if own.is_suspect(self.threshold or 0)
        ]
        if not suspects or self.exit_code:
            return ""
        row, own = max(suspects, key=lambda pair: pair[1].slowdown)
        sentence = f"Not yet certain: {row.name} looks {100 * math.expm1(own.slowdown):.0f} % slower{row.within(own)}"
        if others := len({other.name for other, _ in suspects}) - 1:
            sentence += f", and {others} more {'case looks' if others == 1 else 'cases look'} slower too"
        return f"{sentence}."

    @property
    def trust(self) -> dict[str, object]:
        return trust.summary({row.name: row.distrust for row in self.rows if row.distrust or row.new})

    @property
    def low_power(self) -> list[str]:
        return [row.name for row in self.rows if row.low_power]

    @property
    def changed(self) -> list[Difference]:
        """The plans, software versions and settings that differ between the sides."""
        return sorted({change for row in self.rows for change in row.changed}, key=str)
