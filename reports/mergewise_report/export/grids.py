# SPDX-License-Identifier: Apache-2.0
"""Arranges the curves over the ranks of all workloads, networks and compressors as one figure for each quantity."""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace

from mergewise_report.figures.panel_grid import PanelGrid
from mergewise_report.job_sweeps import JobSweep
from mergewise_report.panels import Panel, Quantity

_MOST_COLUMNS, _MOST_ROWS = 3, 6  # So many fit on a sheet.


def grids(sweeps: Sequence[JobSweep]) -> Iterator[tuple[str, PanelGrid]]:
    """Yields each grid with its name, such as "grid-hidden". A quantity that fills a sheet continues in "grid2-"."""
    own = [sweep for sweep in sweeps if sweep.steps.axis == "ranks"]
    own.sort(key=lambda sweep: (sweep.compressor != "none", sweep.gbps))
    by_quantity: dict[Quantity, list[tuple[JobSweep, Panel]]] = {}
    for sweep in own:
        for panel in filter(None, (sweep.efficiency or sweep.steps, sweep.speedup, sweep.changes, sweep.hidden)):
            by_quantity.setdefault(panel.quantity, []).append((sweep, panel))
    for quantity, panels in by_quantity.items():
        rows = _rows(panels)
        for number, first in enumerate(range(0, len(rows), _MOST_ROWS), 1):
            yield f"grid{number if number > 1 else ''}-{quantity.value}", PanelGrid(rows[first : first + _MOST_ROWS])


def _rows(panels: Sequence[tuple[JobSweep, Panel]]) -> tuple[tuple[Panel, ...], ...]:
    """A row has the networks of one workload and compressor, or the workloads if there is only one network."""
    has_networks = len({panel.network for _, panel in panels}) > 1
    has_workloads = len({sweep.workload for sweep, _ in panels}) > 1
    has_baselines = len({panel.against for _, panel in panels if panel.quantity is Quantity.CHANGE}) > 1
    rows: dict[Hashable, list[Panel]] = {}
    for sweep, panel in panels:
        key = sweep.compressor if has_networks or has_workloads else "", sweep.workload if has_networks else ""
        network = "; ".join(filter(None, (panel.network, f"against {panel.against}" * has_baselines)))
        rows.setdefault(key, []).append(replace(panel, network=network))
    return tuple(
        tuple(row[first : first + _MOST_COLUMNS])
        for row in rows.values()
        for first in range(0, len(row), _MOST_COLUMNS)
    )
