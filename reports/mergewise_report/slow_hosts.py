# SPDX-License-Identifier: Apache-2.0
"""Builds the parts of a report about stragglers and slow links: warnings, a heat map, and a table of links."""

from bisect import bisect_right
from dataclasses import dataclass

from mergewise_report.host_records import Arrivals, LinkRate
from mergewise_report.metrics import Row, Section
from mergewise_report.results import Result
from mergewise_report.units import duration, number, percent, shorten

MAX_RANKS = 32
MAX_LINKS = 16
# The shades begin at these parts of the iteration, so that the noise of a healthy run stays pale.
_STEPS = (0.01, 0.03, 0.1, 0.25)
_TITLES = {
    "late_rank": "Late rank:",
    "slow_link": "Slow link:",
    "long_latency": "Long latency:",
    "other_interface": "Other interface:",
    "variable": "Environment variable:",
}


@dataclass(frozen=True)
class RankRow:
    name: str
    short_name: str
    cells: list[tuple[str, str]]  # class, tooltip
    last: str


@dataclass(frozen=True)
class HeatMap:
    strategy: str
    buckets: int
    rows: list[RankRow]
    ranks_left_out: int
    legend: list[tuple[str, str]]  # colour, label

    @property
    def is_quiet(self) -> bool:
        """Whether no rank is late enough for a shade."""
        return not any(shade for row in self.rows for shade, _ in row.cells)


@dataclass(frozen=True)
class LinkTable:
    rows: list[tuple[str, str, str]]  # hosts, rate, latency
    count: int


def banners(result: Result) -> list[tuple[str, str]]:
    """Returns the title and text of each distinct problem that was found in the hosts."""
    findings = dict.fromkeys(finding for case in result.cases for finding in case.host_records.findings)
    return [(_TITLES.get(one.kind, "Links:"), f"{one.text}: {one.remedy}.") for one in findings]


def heat_map(section: Section) -> HeatMap | None:
    """Shows how late each rank is for each bucket. It uses the case with the most buckets, which has most detail."""
    found = [(row, arrivals) for row in section.timed if (arrivals := row.case.host_records.arrivals) and arrivals.ends]
    if not found:
        return None
    row, arrivals = max(found, key=lambda pair: pair[1].ends[-1])
    iteration = (row.case.summary and row.case.summary.median_ns) or 1.0
    steps = [step * iteration for step in _STEPS]
    latest = sorted(range(len(arrivals.late_ns)), key=lambda rank: -sum(arrivals.late_ns[rank]))
    legend = [("grid", f"less than {duration(steps[0], 2)}")]
    legend += [(f"loss{shade}", f"from {duration(step, 2)}") for shade, step in enumerate(steps)]
    rows = [_rank_row(row, arrivals, rank, steps) for rank in sorted(latest[:MAX_RANKS])]
    return HeatMap(row.name, arrivals.ends[-1], rows, len(latest) - len(rows), legend)


def _rank_row(row: Row, arrivals: Arrivals, rank: int, steps: list[float]) -> RankRow:
    cells = []
    for begin, end, late in zip((0, *arrivals.ends), arrivals.ends, arrivals.late_ns[rank], strict=False):
        buckets = f"bucket {begin}" if end - begin == 1 else f"buckets {begin} to {end - 1}"
        shade = bisect_right(steps, late)
        when = f"{duration(late)} late" if late else "on time"
        cells.append((f"loss{shade - 1}" if shade else "", f"{buckets}: {when}"))
    hosts = row.case.host_records.hosts
    name = f"{rank} on {hosts[rank]}" if rank < len(hosts) else str(rank)
    return RankRow(name, shorten(name, 18), cells, percent(arrivals.last[rank]))


def link_table(section: Section) -> LinkTable | None:
    """Lists the links between neighbouring hosts, the slowest first."""
    links = next((row.case.host_records.neighbours for row in section.rows if row.case.host_records.neighbours), ())
    slowest = sorted(links, key=lambda link: link.gbps or 0)[:MAX_LINKS]
    return LinkTable([_link_row(link) for link in slowest], len(links)) if links else None


def _link_row(link: LinkRate) -> tuple[str, str, str]:
    way = "and" if link.both_ways else "to"
    return f"{link.sender} {way} {link.receiver}", number(link.gbps), duration(link.latency_ns)
