# SPDX-License-Identifier: Apache-2.0
"""Simulated cases laid out over networks and ranks, and whom the verdict has in the lead where: pure functions.

A field is one network to train on one accelerator; its axes are clusters or bandwidths, and ranks.
"""

from dataclasses import dataclass, field
from statistics import median

from mergewise_report import metrics
from mergewise_report.metrics import facts
from mergewise_report.units import NBSP, plural
from mergewise_report.verdict import Change

LAYERWISE = "wfbp"
DENSE = "none"


@dataclass(frozen=True)
class Network:
    """One row of a map."""

    cluster: str
    gbps: float | None

    @property
    def rate(self):
        return f"{self.gbps:g}{NBSP}Gbit/s" if self.gbps else ""


@dataclass(frozen=True)
class Cell:
    """The predicted times of the strategies on one network with one number of ranks."""

    times: dict  # display name -> ns, in the verdict's order
    leaders: tuple[str, ...]
    default_ns: float | None = None  # of DDP's default
    changes: dict[str, Change] = field(default_factory=dict)  # by display name, against DDP's default
    too_large: frozenset = frozenset()  # These strategies do not fit into the GPU's memory.

    @property
    def best_ns(self) -> float:
        return next(iter(self.times.values()))

    @property
    def runner_up(self) -> str:
        """The first that fits and does not lead, or ""."""
        return next((name for name in self.times if name not in self.leaders and name not in self.too_large), "")

    @property
    def change(self) -> Change | None:
        """That of the first strategy."""
        return self.changes.get(next(iter(self.times)))


@dataclass(frozen=True)
class Field:
    title: str
    where: str  # the cluster; "" where the clusters are the rows
    facts: tuple[str, ...]
    networks: tuple[Network, ...]  # slowest first
    ranks: tuple[int, ...]
    compressors: tuple[str, ...]  # dense first
    settings: dict  # (network, ranks) -> metrics.job_of()
    strategies: dict  # display name -> strategy, in the order of the file
    cells: dict = field(repr=False)  # (compressor, network, ranks) -> Cell

    @property
    def full_title(self) -> str:
        return ", ".join(filter(None, (self.title, self.where)))

    @property
    def has_two_axes(self) -> bool:
        """A map with one row or one column shows nothing that the curves or a table do not."""
        return min(len(self.networks), len(self.ranks)) > 1

    def of(self, compressor):
        """(network, ranks, cell) of a compressor, slowest network and fewest ranks first."""
        for network in self.networks:
            for ranks in self.ranks:
                cell = self.cells.get((compressor, network, ranks))
                if cell is not None and cell.times:
                    yield network, ranks, cell

    def place(self, network, ranks):
        """A cell's place in words."""
        where = network.rate if self.where or not network.cluster else network.cluster
        text = plural(ranks, "rank")
        return f"{where}, {text}" if where and len(self.networks) > 1 else text


def fields(result):
    """The fields of a simulated result, in the order of the file."""
    found = {}
    has_named_networks = any(case.is_on_named_network for case in result.cases)
    for section in metrics.sections(result):
        # One rank has no named network, and would be a row of its own in each map.
        if section.timed and (case := section.timed[0].case).ranks and (case.cluster or not has_named_networks):
            work = case.workload
            key = (work.title, work.batch, work.times, work.times_from, case.accelerator)
            found.setdefault(key, []).append((case, section))
    return [made for sections in found.values() for made in _by_cluster(sections)]


def _by_cluster(sections):
    """A field for each cluster with several bandwidths; the other clusters are rows of one."""
    rates = {}
    for case, _ in sections:
        rates.setdefault(case.cluster, set()).add(case.gbps)
    swept = [cluster for cluster, found in rates.items() if len(found) > 1]
    for cluster in swept:
        yield _field([(c, s) for c, s in sections if c.cluster == cluster], cluster)
    rest = [(c, s) for c, s in sections if c.cluster not in swept]
    if rest:
        yield _field(rest, rest[0][0].cluster if len(rates) - len(swept) == 1 else "")


def _field(sections, where):
    rows = [row for _, section in sections for row in sorted(section.timed, key=lambda row: row.case.index)]
    cells = {(c.compressor, Network(c.cluster, c.gbps), c.ranks): _cell(section) for c, section in sections}
    networks = {network: None for _, network, _ in cells}
    compressors = list(dict.fromkeys(compressor for compressor, _, _ in cells))
    return Field(
        title=_title(rows[0].case),
        where=where,
        facts=facts(rows[0].case),
        networks=tuple(sorted(networks, key=lambda n: n.gbps or 0.0)),
        ranks=tuple(sorted({ranks for _, _, ranks in cells})),
        compressors=tuple(sorted(compressors, key=lambda c: c != DENSE)),
        settings={(Network(c.cluster, c.gbps), c.ranks): metrics.job_of(c) for c, _ in sections},
        strategies={row.name: row.case.strategy for row in rows},
        cells=cells,
    )


def _cell(section):
    cases = [row.case for row in section.timed]
    return Cell(
        times={row.name: row.case.predicted_ns for row in section.timed},
        leaders=tuple(row.name for row in section.timed if row.entry is None or row.entry.leads),
        default_ns=next((c.predicted_ns for c in cases if c.index == section.ranking.baseline), None),
        changes={row.name: row.entry.change for row in section.timed if row.entry and row.entry.change},
        too_large=frozenset(row.name for row in section.timed if not row.case.fits),
    )


def _title(case):
    return case.workload.title + (f" on {case.accelerator}" if case.accelerator else "")


@dataclass(frozen=True)
class PlacedChange:
    """A change against DDP's default, and the cell that has it."""

    value: float
    place: str


@dataclass(frozen=True)
class Standing:
    """What the verdicts of all cells of a field and a compressor say about one strategy."""

    name: str
    alone: int  # the cells that it leads alone
    shared: int  # those that it leads together with others
    changes: tuple[PlacedChange, ...]  # where it fits into memory, the lowest first

    @property
    def median_change(self) -> float | None:
        return median(change.value for change in self.changes) if self.changes else None


def standings(one, compressor):
    """A Standing for each strategy; those that lead in most cells first."""
    cells = [(one.place(n, r), cell) for n, r, cell in one.of(compressor)]
    found = [_standing(name, cells) for name in one.strategies if any(name in cell.times for _, cell in cells)]
    return sorted(found, key=lambda s: (-s.alone - s.shared, -s.alone, s.median_change or 0))


def _standing(name, cells):
    leaders = [len(cell.leaders) for _, cell in cells if name in cell.leaders]
    changes = [PlacedChange(cell.changes[name].value, place) for place, cell in cells
               if name in cell.changes and name not in cell.too_large]
    changes.sort(key=lambda change: change.value)
    return Standing(name, leaders.count(1), len(leaders) - leaders.count(1), tuple(changes))
