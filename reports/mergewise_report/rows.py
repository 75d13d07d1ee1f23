# SPDX-License-Identifier: Apache-2.0
"""Holds the finished row of a case, which the binary stores in the verdict. Pages and exports only print it.

The row of pooled launches covers all of them. docs/schema/result.schema.json defines the keys.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Annotated, Any

from mergewise_report.units import NBSP, percent
from mergewise_report.verdict import Name, Needs, ScoredStrategy, one_of

STATUSES = ("ok", "partial", "skipped", "failed")  # Each is worse than the one before.
_NOTABLE_SLOWDOWN = 0.02
_LEAST_PRINTED_SHARE = 0.005
# Maps each estimate of a row to the columns of its value and its ends, in our CSV files and in the binary's.
ESTIMATE_COLUMNS = {
    name: (f"{name}{unit}", f"{name}_low{unit}", f"{name}_high{unit}")
    for name, unit in (("efficiency", "_fraction"), ("speedup", ""), ("samples_per_s", ""), ("versus", "_fraction"))
}


@dataclass(frozen=True)
class Estimate:
    """A prediction has no ends of a 95 % interval. A case that is `machine_bound` has only the lower one."""

    value: float | None
    low: float | None
    high: float | None

    @property
    def shown(self) -> float | None:
        return self.low if self.value is None else self.value

    @property
    def interval(self) -> tuple[float, float] | None:
        return None if self.low is None or self.high is None else (self.low, self.high)


@dataclass(frozen=True)
class CaseRow:
    label: Name = ""
    is_default: bool = False  # It has DDP's default buckets.
    replaces_built_in: bool = False  # It is a user's command with the name of a built-in strategy.
    swept: Mapping[str, Any] = field(default_factory=dict)
    tuned: Mapping[str, tuple[object, ...]] = field(default_factory=dict)  # Launches may choose different values.
    buckets: tuple[int, ...] = ()
    status: Annotated[str, one_of(*STATUSES)] = "ok"
    reason: str = ""
    flags: tuple[str, ...] = ()
    distrust: tuple[str, ...] = ()
    needs: Needs | None = None  # A case without a plan has none.
    step_ns: float | None = None  # Older rows lack it and its ends.
    low_ns: float | None = None
    high_ns: float | None = None
    hidden: float | None = None
    hidden_low: float | None = None
    hidden_high: float | None = None
    hidden_uncertain: bool = False
    link_slowed_by: float | None = None
    time_scale: float | None = None
    missed_ratio: float | None = (
        None  # A launch of its job had this ratio, which is over a tenth off the requested one.
    )
    compute_slowdown: float | None = None
    slowdown_proven: bool = True  # Older rows did not ask for evidence.
    half_weights: bool = False  # It sums fp32 gradients, but gathers its weights in 16 bits.
    beyond_label: Mapping[str, Any] = field(default_factory=dict)  # options that are not its defaults
    default_density: float | None = None  # The compressor's label does not show it.
    compute_alone_ns: float | None = None
    corrected: bool = False  # Its figures hold for the machine's speed of `compute_alone_ns`.
    comm_ratio: float | None = None
    efficiency: Estimate | None = None  # the step of one rank divided by this step
    speedup: Estimate | None = None
    samples_per_s: Estimate | None = None
    versus: Estimate | None = None  # The change against Result.baseline, which no file stores.

    @property
    def hidden_mark(self) -> str:
        """It follows a hidden share that is uncertain. Older rows have only the flag."""
        return "?" * (self.hidden is not None and (self.hidden_uncertain or "untypical_timeline" in self.flags))

    @property
    def hidden_range(self) -> str:
        if self.hidden_low is None or self.hidden_high is None:
            return ""
        return f"{100 * self.hidden_low:.0f} to {100 * self.hidden_high:.0f}{NBSP}%"

    @property
    def switches_text(self) -> str:
        """The options beyond its label, but for the tuned ones."""
        return options_text({name: value for name, value in self.beyond_label.items() if name not in self.tuned})

    @property
    def swept_text(self) -> str:
        return options_text(self.swept)

    @property
    def tuned_text(self) -> str:
        return " ".join(f"{name}={'/'.join(map(typed, values))}" for name, values in self.tuned.items())

    @property
    def adaptations(self) -> list[str]:
        """Says what was changed to reach a ratio."""
        link = f"link slowed {ratio_text(self.link_slowed_by)} times" if self.link_slowed_by else ""
        if self.link_slowed_by and self.link_slowed_by < 1:
            link = f"link sped up {ratio_text(1 / self.link_slowed_by)} times"
        scale = self.time_scale
        layers = f"layer times scaled by {ratio_text(scale)}" if scale and scale != 1 else ""
        return list(filter(None, (link, layers)))


def slowdown_remark(hidden: float | None, row: CaseRow | ScoredStrategy) -> str:
    """Slower compute hides more, so this follows a hidden share. It is "" for a slowdown of up to 2 %."""
    slowdown = row.compute_slowdown if row.slowdown_proven else None
    is_notable = (hidden or 0) >= _LEAST_PRINTED_SHARE and (slowdown or 0) > _NOTABLE_SLOWDOWN
    return f" (compute{NBSP}{percent(slowdown, signed=True)})" if is_notable else ""


def options_text(options: Mapping[str, Any]) -> str:
    return " ".join(f"{name}={typed(value)}" for name, value in options.items())


def typed(value: object) -> str:
    """Formats an option's value as a user would type it, and as the binary prints it."""
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)


def ratio_text(value: float) -> str:
    return f"{value:.2g}" if value < 0.1 else f"{value:.{2 * (value < 100)}f}"
