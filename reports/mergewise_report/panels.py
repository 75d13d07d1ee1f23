# SPDX-License-Identifier: Apache-2.0
"""Holds what a figure of curves shows: one quantity of each strategy, over a value that differs between jobs."""

from dataclasses import dataclass
from enum import Enum

from mergewise_report.units import NBSP

# Maps a swept value to the label of its axis, and to its form in the title of a panel.
AXES = {
    "comm_ratio": ("comm_ratio: one all-reduce / backward pass", "ratio {:g}"),
    "batch": ("batch", "batch {:g}"),
    "ranks": ("ranks", f"{{:g}}{NBSP}ranks"),
    "bandwidth": ("bandwidth, Gbit/s", f"{{:g}}{NBSP}Gbit/s"),
    "latency": ("latency, µs", f"latency {{:g}}{NBSP}µs"),
}
_MOST_EFFICIENCY_OF_A_WHISKER = 1.2  # Two launches can give an interval that would leave the curves no room.


class Quantity(Enum):
    """The values are parts of the names of exported files."""

    STEP = "steps"  # in nanoseconds
    CHANGE = "changes"
    EFFICIENCY = "efficiency"
    SPEEDUP = "speedup"
    HIDDEN = "hidden"  # the share of the communication


@dataclass(frozen=True)
class Point:
    x: float
    y: float
    interval: tuple[float, float] | None = None
    fits: bool = True
    is_machine_bound: bool = False  # On the modeled network, the step would have been shorter.
    stand_ins: int = 0  # So many processes stood for the job's ranks. It is 0 if all ranks ran, or none.
    band: tuple[float, float] | None = None  # what a prediction may stand for


@dataclass(frozen=True)
class Curve:
    name: str
    strategy: str  # It is "" for a bound and for the ideal.
    points: tuple[Point, ...]
    is_baseline: bool = False
    extra: int | None = None  # A page shows it only when the reader ticks the box with this number.


@dataclass(frozen=True)
class Panel:
    title: str
    model: str
    axis: str  # It is a key of AXES.
    quantity: Quantity
    curves: tuple[Curve, ...]
    network: str = ""  # It is a second line of the title.
    against: str = ""  # the baseline of the changes
    shares_compressor: bool = False  # The baseline has the compressor of the curves, which its name does not say.
    least_top: float = 1.0  # Efficiencies that stand side by side share the end of their axis.
    has_signs: bool = True  # Otherwise one caption explains the special marks of several panels.

    @property
    def full_title(self) -> str:
        return ", ".join(filter(None, (self.title, self.network)))

    @property
    def points(self) -> list[Point]:
        return [point for curve in self.curves for point in curve.points]

    @property
    def top(self) -> float:
        """The greatest efficiency or speed-up that the axis must have."""
        ideal = max(point.x for point in self.points) if self.quantity is Quantity.SPEEDUP else 1.0
        ends = [ends[1] for point in self.points for ends in (point.interval, point.band) if ends]
        whiskers = min(max(ends, default=0), _MOST_EFFICIENCY_OF_A_WHISKER * ideal)
        return max(self.least_top, whiskers, *(point.y for point in self.points))
