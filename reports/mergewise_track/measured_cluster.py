# SPDX-License-Identifier: Apache-2.0
"""Derives the cost curves and link bandwidths of a cluster file for `mergewise simulate` from nccl-tests runs."""

from collections import defaultdict
from dataclasses import dataclass, field
from statistics import median, median_high, median_low
from typing import NamedTuple

from mergewise_track.errors import BadInput
from mergewise_track.gpus import Gpu, find
from mergewise_track.readers.nccl_run import ALL_GATHER_OR_ALLTOALL, IN_PLACE, OUT_OF_PLACE, NcclRun
from mergewise_track.readers.nccl_tests import cycles_of, problem_of

COLLECTIVES = ("all_reduce", "all_gather", "reduce_scatter", "all_to_all")
_TESTS = ("all_reduce", "all_gather", "reduce_scatter", "alltoall")  # These are their names in nccl-tests.
MIN_BANDWIDTH_BYTES = 1 << 20
# The latencies per step in NCCL's own model, which the built-in clusters use too. Measurements scale them.
NODE_ALPHA_US, NETWORK_ALPHA_US = 3.4, 9.6
# The Gbit/s assumed for an unmeasured link inside a node, where the GPU's file gives none.
_PCIE_GBPS = 192


def size_text(count: int) -> str:
    """Formats a size with three digits, because nccl-tests rounds its sizes down to a multiple of the ranks."""
    power = min(4, max(0, round(count * 1.01).bit_length() - 1) // 10)
    return f"{float(f'{count / 1024**power:.3g}'):g} {('B', 'KiB', 'MiB', 'GiB', 'TiB')[power]}"


class Found(NamedTuple):
    place: str  # The file, with the line if it holds several runs.
    collective: str
    run: NcclRun


@dataclass
class Curve:
    collective: str
    ranks: int
    runs: int
    points: dict[int, float]  # Maps nccl-tests' size in bytes to nanoseconds, in increasing order.
    rate: float  # Bytes of that size per nanosecond, without the latency.

    def __str__(self) -> str:
        return f"{self.collective} on {self.ranks} ranks"

    @property
    def own_points(self) -> list[tuple[int, int]]:
        """The points as (bytes, ns). An all-gather's size is converted from the total to one rank's contribution."""
        share = self.ranks if self.collective == "all_gather" else 1
        return list({size // share: max(1, round(ns)) for size, ns in self.points.items() if size >= share}.items())

    def link_gbps(self, members: int, gpus_each: int = 1) -> float:
        """The least bandwidth with which each of this many ranks, or nodes, must have sent its share.

        For the ranks, that is the bus bandwidth.
        """
        # An all-to-all sums nothing on the way, so each GPU of a node sends its own data over the network.
        copies = {"all_reduce": 2, "all_to_all": gpus_each}.get(self.collective, 1)
        return 8 * self.rate * copies * (members - 1) / members


@dataclass
class Cluster:
    gpu: str
    gpus_per_node: int
    curves: list[Curve] = field(default_factory=list)
    used: list[Found] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    @property
    def accelerator(self) -> Gpu | None:
        return find(self.gpu)

    def _best_curve(self, between_nodes: bool) -> Curve | None:
        curves = [
            curve
            for curve in self.curves
            if (curve.ranks > self.gpus_per_node) == between_nodes and max(curve.points) >= MIN_BANDWIDTH_BYTES
        ]
        if between_nodes:
            # Other traffic only slows a run down, and every run proves a rate, so the highest one holds.
            return max(curves, default=None, key=self._network_gbps)
        # A few GPUs of a node may have a faster link than all of them share.
        return max(
            curves,
            default=None,
            key=lambda curve: (curve.collective == "all_reduce", curve.collective != "all_to_all", curve.ranks),
        )

    def _network_gbps(self, curve: Curve) -> float:
        return curve.link_gbps(curve.ranks // self.gpus_per_node, self.gpus_per_node)

    def bus_gbps(self, between_nodes: bool) -> float | None:
        best = self._best_curve(between_nodes)
        if best and best.collective == "all_to_all":  # NCCL has only one algorithm for an all-to-all.
            return self.measured_gbps(between_nodes)
        return best.link_gbps(best.ranks) if best else None

    def measured_gbps(self, between_nodes: bool) -> float | None:
        """The bandwidth that the runs prove. NCCL can reduce inside each node first, and then only the nodes count."""
        if not (best := self._best_curve(between_nodes)):
            return None
        return self._network_gbps(best) if between_nodes else best.link_gbps(best.ranks)

    @property
    def spans_nodes(self) -> bool:
        return any(curve.ranks > self.gpus_per_node for curve in self.curves)

    def assumed_node_gbps(self) -> float:
        node = (self.accelerator or Gpu("")).node_gbps or _PCIE_GBPS
        # The data of a ring that spans nodes went through these links too.
        rings = [curve.link_gbps(curve.ranks) for curve in self.curves if curve.ranks > self.gpus_per_node]
        return max([_PCIE_GBPS if "pcie" in self.gpu.lower() else node, *rings])


def _times(found: Found) -> dict[int, float]:
    """Returns the nanoseconds for each size. It prefers in-place sums of floats, because training uses those.

    An all-to-all cannot work in place.
    """
    wanted = OUT_OF_PLACE if found.collective == "alltoall" else IN_PLACE
    by_kind: dict[tuple[bool, bool, bool], dict[int, list[float]]] = defaultdict(lambda: defaultdict(list))
    for row, place, timings in cycles_of(found.run):
        if not timings[0].on_cpu and (us := median(timing.us for timing in timings)) > 0:
            by_kind[row.redop in ("sum", "none"), row.type == "float", place == wanted][row.size].append(1e3 * us)
    return {size: median(times) for size, times in by_kind[max(by_kind)].items()} if by_kind else {}


def lacks_ranks(found: Found) -> bool:
    """Whether the ranks are unknown, or fewer than those from which nccl-tests computed its bus bandwidth."""
    run = found.run
    if not run.ranks:
        return True
    if found.collective not in _TESTS:
        return False
    of_listed = (2 if found.collective == "all_reduce" else 1) * (run.ranks - 1) / run.ranks
    # Both bandwidths have two decimals, so their quotient is the less exact the slower the run was.
    return any(
        timing.bus_factor > of_listed + 0.005 + 20 * timing.us / row.size
        for row in run.rows[-1:]
        for timing in row.timings.values()
        if timing.bus_factor and row.size
    )


def _rejection_reason(found: Found) -> str:
    """Returns why a run is unusable regardless of the other runs, or "" if it is usable."""
    run = found.run
    if run.death:
        return run.death + (f": {run.error}" if run.error else "")
    if found.collective == ALL_GATHER_OR_ALLTOALL:
        return "it does not say whether it is all_gather or alltoall; put that into the file's name"
    if found.collective not in _TESTS:
        return f"no strategy uses {found.collective or 'its collective'}"
    if problem := problem_of(run, [timing for row in run.rows for timing in row.timings.values()]):
        return problem.text
    if not _times(found):
        return f"it has no time on the GPU, neither {IN_PLACE} nor {OUT_OF_PLACE}"
    if not run.ranks and not run.devices:
        return "it lists no devices; give --ranks and --gpus-per-node"
    if lacks_ranks(found):
        return "its list of devices may lack those of other processes; give --ranks and --gpus-per-node"
    if not run.ranks or not run.host_count:
        return f"it does not tell the hosts of its {run.ranks} ranks apart; give --gpus-per-node"
    if run.ranks == 1:
        return "one rank sends nothing"
    if len(run.groups) > 1:
        return "its ranks were split into groups"
    per_host = [sum(device.host == host for device in run.devices) for host in run.hosts]
    if run.ranks % run.host_count or (len(run.devices) == run.ranks and len(set(per_host)) > 1):
        return "its hosts have different numbers of ranks"
    return ""


def _per_node(run: NcclRun) -> int:
    return (run.ranks or 0) // (run.host_count or 1)


def _rate(times: dict[int, float]) -> float:
    """Returns the bytes per nanosecond of one run, from the best of its largest rows.

    The slope from a smaller row excludes the latency. A disturbed smaller row would make the link look faster, so the
    slowest slope counts.
    """
    rates = []
    for size in sorted(times)[-3:]:
        plain = size / times[size]
        slopes = [(size - small) / max(times[size] - ns, 1) for small, ns in times.items() if small <= size / 2]
        is_sure = len(slopes) > 1 or min(times) <= size / 64
        rates.append(min(max(plain, min(slopes)), 2 * plain) if is_sure else plain)
    return max(rates)


def _monotone_medians(times: list[float]) -> list[float]:
    """Returns a curve that never falls, with the least absolute error: rows that fall are pooled to their median."""
    blocks: list[tuple[float, list[float]]] = []
    for time in times:
        level, rows = time, [time]
        while blocks and blocks[-1][0] > level:
            rows = blocks.pop()[1] + rows
            # Of two sizes, the slower is the likelier outlier, unless the faster even beats the smaller sizes.
            level = median_high(rows) if blocks and median_low(rows) < blocks[-1][0] else median_low(rows)
        blocks.append((level, rows))
    return [level for level, rows in blocks for _ in rows]


def _without_dips(times: dict[int, float]) -> dict[int, float]:
    sizes = sorted(times)
    fitted = _monotone_medians([times[size] for size in sizes])
    return {size: times[size] for size, level in zip(sizes, fitted, strict=True) if 1.25 * times[size] >= level}


def _curve(collective: str, ranks: int, runs: list[Found], notes: list[str]) -> Curve:
    by_size: dict[int, list[tuple[float, str]]] = defaultdict(list)
    for found in runs:
        for size, ns in _times(found).items():
            by_size[size].append((ns, found.place))
    sizes = sorted(by_size)
    medians = [median(ns for ns, _ in by_size[size]) for size in sizes]
    times = _monotone_medians(medians)
    # A run that ends at a much smaller size has not reached the link's rate.
    rate = median_high(_rate(_without_dips(own)) for own in map(_times, runs) if max(own) >= sizes[-1] / 8)
    dips = [at for at, given in enumerate(medians) if 1.25 * given < times[at]]
    for at in dips:
        times[at] = min([times[at - 1] + (sizes[at] - sizes[at - 1]) / rate, *times[at + 1 :]])
    curve = Curve(collective, ranks, len(runs), dict(zip(sizes, times, strict=True)), rate)
    if dips:
        notes.append(
            f"{curve} is faster at {', '.join(size_text(sizes[at]) for at in dips)} than at smaller sizes, "
            "from which its time is estimated instead"
        )
    if spikes := [size for size, given, kept in zip(sizes, medians, times, strict=True) if given > 1.25 * kept]:
        notes.append(
            f"{curve} takes longer at {', '.join(map(size_text, spikes))} than at a larger size, whose time "
            "is used instead"
        )
    fastest, slowest = min(by_size[sizes[-1]]), max(by_size[sizes[-1]])
    if slowest[0] > 1.25 * fastest[0]:
        notes.append(
            f"the runs of {curve} disagree: at {size_text(sizes[-1])}, {slowest[1]} takes "
            f"{slowest[0] / fastest[0]:.1f} times as long as {fastest[1]}; the median is used"
        )
    return curve


def cluster_of(all_found: list[Found], gpus_per_node: int | None) -> Cluster:
    """Builds the cluster. Raises BadInput if the runs used different GPUs, or if none is usable."""
    rejections = {index: why for index, found in enumerate(all_found) if (why := _rejection_reason(found))}
    usable = [found for index, found in enumerate(all_found) if index not in rejections]
    gpus = {found.run.gpu: found.place for found in reversed(usable) if found.run.gpu}
    if len(gpus) > 1:
        raise BadInput(
            "the logs are of different GPUs, expected those of one cluster: "
            + "; ".join(f"{gpu} in {place}" for gpu, place in sorted(gpus.items()))
        )
    size = gpus_per_node or max((_per_node(found.run) for found in usable), default=1)
    cluster = Cluster(next(iter(gpus), ""), size)
    runs: dict[tuple[int, int], list[Found]] = defaultdict(list)
    for index, found in enumerate(all_found):
        per_node = _per_node(found.run)
        if index not in rejections and (per_node > size or (per_node < size and found.run.host_count != 1)):
            rejections[index] = f"it used {per_node} of {size} GPUs per node; import it with --gpus-per-node {per_node}"
        if index not in rejections:
            runs[_TESTS.index(found.collective), found.run.ranks or 0].append(found)
            cluster.used.append(found)
    places: dict[str, list[str]] = defaultdict(list)
    for index, why in sorted(rejections.items()):
        places[why].append(all_found[index].place)
    left_out = [f"{files[0]}{f' and {len(files) - 1} more' * (len(files) > 1)}: {why}" for why, files in places.items()]
    if not runs:
        raise BadInput(
            f"no run can be used, expected a finished {', '.join(_TESTS[:-1])} or {_TESTS[-1]} on "
            f"two or more ranks: {'; '.join(left_out)}"
        )
    cluster.notes = [f"left out {text}" for text in left_out]
    cluster.curves = [
        _curve(COLLECTIVES[index], ranks, runs[index, ranks], cluster.notes) for index, ranks in sorted(runs)
    ]
    if max(max(curve.points) for curve in cluster.curves) < MIN_BANDWIDTH_BYTES:
        raise BadInput("no run reaches 1 MiB, so the bandwidth is unknown: run the test with -b 8 -e 1G -f 2")
    return cluster
