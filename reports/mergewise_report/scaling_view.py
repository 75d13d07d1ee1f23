# SPDX-License-Identifier: Apache-2.0
"""Lays out how the strategies scale over the ranks: for each workload, a grid of networks by compressors."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace

from mergewise_report.figures import canvas, sweep_panels
from mergewise_report.job_sweeps import JobSweep
from mergewise_report.panels import Curve, Panel, Quantity
from mergewise_report.results import Result
from mergewise_report.strategy_descriptions import PAPERS

# Beyond these a page would be too heavy to open.
_MOST_NETWORKS, _MOST_SIMULATED_NETWORKS, _MOST_PANELS = 6, 3, 24
_MOST_OPENING_WORKLOADS = 4
_MOST_LINES = 5  # of a simulation, beside the dotted one. The reader can add the others.


@dataclass(frozen=True)
class Grid:
    ident: str
    title: str
    columns: int
    rows: list[list[canvas.Drawing]]  # There is one for each compressor.
    panels: list[Panel]
    extras: list[tuple[int, str, str]]  # Each line that the reader can add has a number, a colour and a name.
    networks: tuple[int, int]  # those that are drawn, and all

    @property
    def has_efficiency(self) -> bool:
        return self.panels[0].quantity is Quantity.EFFICIENCY

    @property
    def banded(self) -> list[str]:
        return list(dict.fromkeys(c.name for panel in self.panels for c in panel.curves if c.points[0].band))

    @property
    def signs(self) -> str:
        return " ".join(dict.fromkeys(text for panel in self.panels for text in sweep_panels.signs(panel)))


@dataclass(frozen=True)
class ScalingView:
    grids: list[Grid]
    left_out: int  # workloads
    opening: Grid | None  # It has all compressors in one panel. A simulation of a training opens with its advice.


def scaling_view(result: Result, sweeps: Sequence[JobSweep], ident: str) -> ScalingView:
    """Without efficiencies, the grids have the steps."""
    workloads: dict[Hashable, list[JobSweep]] = {}
    for sweep in sweeps:
        if sweep.steps.axis == "ranks":
            workloads.setdefault(sweep.workload, []).append(sweep)
    grids: list[Grid] = []
    for number, own in enumerate(workloads.values(), 1):
        if sum(len(grid.panels) for grid in grids) < _MOST_PANELS:
            grids.append(_grid(own, ident, number, result.simulated))
    is_replay = not result.simulated or any(case.is_on_named_network for case in result.cases)
    with_efficiency = [own for own in workloads.values() if all(sweep.efficiency for sweep in own)]
    opening = _opening(with_efficiency, ident) if is_replay and with_efficiency else None
    return ScalingView(grids, len(workloads) - len(grids), opening)


def _spread_networks(sweeps: Sequence[JobSweep], most: int) -> tuple[list[str], int]:
    """Returns some networks from the slowest to the fastest, and the number of all."""
    networks = list(dict.fromkeys(sweep.steps.network for sweep in sorted(sweeps, key=lambda sweep: sweep.gbps)))
    drawn = dict.fromkeys(networks[round(step * (len(networks) - 1) / (most - 1))] for step in range(most))
    return list(drawn), len(networks)


def _main_curves(sweeps: Sequence[JobSweep]) -> tuple[Curve, ...]:
    """Takes DDP's default and the papers, and without compression also the tuned DDP and the leader."""
    found: list[Curve] = []
    for sweep in sorted(sweeps, key=lambda sweep: sweep.compressor != "none"):
        curves, is_first = sweep.efficiency.curves if sweep.efficiency else (), not found
        kept = [c for c in curves if c.is_baseline or c.strategy in PAPERS]
        if is_first:
            is_crowded = len(curves) > _MOST_LINES - 1 and kept
            kept = [c for c in curves if not is_crowded or c in (*kept, curves[0]) or c.strategy in ("tuned", "")]
        for curve in kept or curves[:1]:
            name = (
                curve.name
                if sweep.compressor == "none"
                else f"{'DDP' if curve.is_baseline else curve.name}, {sweep.compressor}"
            )
            points = tuple(replace(point, band=None) for point in curve.points)
            found.append(replace(curve, name=name if curve.strategy else curve.name, points=points))
    return tuple(found)


def _opening(workloads: Sequence[Sequence[JobSweep]], ident: str) -> Grid:
    panels: list[Panel] = []
    networks = (0, 0)
    for sweeps in workloads[:_MOST_OPENING_WORKLOADS]:
        drawn, count = _spread_networks(sweeps, _MOST_SIMULATED_NETWORKS)
        networks = max(networks, (len(drawn), count))
        for network in drawn:
            own = [sweep for sweep in sweeps if sweep.steps.network == network]
            panel = replace(own[0].steps, quantity=Quantity.EFFICIENCY, title=own[0].workload_title)
            panels.append(replace(panel, curves=_main_curves(own), has_signs=False))
    top = max(panel.top for panel in panels)
    panels = [replace(panel, least_top=top) for panel in panels]
    columns = 2 if len(panels) in (1, 2, 4) else 3
    size = canvas.HALF if columns == 2 else canvas.NARROW
    drawings = [canvas.Drawing(sweep_panels, own, f"{ident}-opening{k}", size) for k, own in enumerate(panels, 1)]
    rows = [drawings[first : first + columns] for first in range(0, len(drawings), columns)]
    return Grid(f"{ident}-opening", panels[0].title, columns, rows, panels, [], networks)


def _grid(sweeps: Sequence[JobSweep], ident: str, number: int, simulated: bool) -> Grid:
    drawn, networks = _spread_networks(sweeps, _MOST_SIMULATED_NETWORKS if simulated else _MOST_NETWORKS)
    kept = sorted((s for s in sweeps if s.steps.network in drawn), key=lambda s: drawn.index(s.steps.network))
    kept = sorted(kept, key=lambda sweep: sweep.compressor != "none")[:_MOST_PANELS]
    has_efficiency = all(sweep.efficiency for sweep in kept)
    panels = [(has_efficiency and sweep.efficiency) or sweep.steps for sweep in kept]
    is_crowded = simulated and any(sum(bool(c.strategy) for c in panel.curves) > _MOST_LINES for panel in panels)
    extras = _extra_names(panels) if is_crowded else []
    top = max(panel.top for panel in panels)
    columns = 2 if len(drawn) in (1, 2, 4) else 3
    rows: dict[str, list[canvas.Drawing]] = {}
    for sweep, panel in zip(kept, panels, strict=True):
        curves = tuple(replace(c, extra=extras.index(c.name)) if c.name in extras else c for c in panel.curves)
        drawing = canvas.Drawing(
            sweep_panels,
            replace(panel, curves=curves, least_top=top),
            f"{ident}-{sweep.name}-{panel.quantity.value}",
            canvas.HALF if columns == 2 else canvas.NARROW,
        )
        rows.setdefault(sweep.compressor if len(drawn) > 1 else "", []).append(drawing)
    marks = sweep_panels.marks_of(curve for panel in panels for curve in panel.curves)
    boxes = [(box, f"s{marks[name] % canvas.SERIES}", name) for box, name in enumerate(extras)]
    return Grid(
        f"{ident}e{number}",
        kept[0].workload_title,
        columns,
        list(rows.values()),
        panels,
        boxes,
        (len(drawn), networks),
    )


def _extra_names(panels: Sequence[Panel]) -> list[str]:
    """A page first shows each panel's leader, DDP's default and tuned buckets, the papers, and WFBP."""
    curves = [curve for panel in panels for curve in panel.curves if curve.strategy]
    leaders = [panel.curves[0] for panel in panels]
    always = ("wfbp", "tuned", *PAPERS)
    needed = {c.name for c in curves if c in leaders or c.is_baseline or c.strategy in always or c.points[0].band}
    others = dict.fromkeys(c.name for c in sorted(curves, key=lambda c: c.strategy != "single") if c.name not in needed)
    return list(others)[max(0, _MOST_LINES - len(needed)) :]
