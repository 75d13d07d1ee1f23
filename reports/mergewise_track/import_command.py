# SPDX-License-Identifier: Apache-2.0
"""Creates a cluster file for `mergewise simulate` from the logs of nccl-tests or rccl-tests."""

import argparse
import json
import math
import re
import sys
from functools import partial
from pathlib import Path

from mergewise_cli.command_line import fit_to_standard_error

from mergewise_track import gpus, measured_cluster, output
from mergewise_track.cases import ExcludedRun, Run, escape_ci_commands, printable
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.measured_cluster import COLLECTIVES, Cluster, Found, size_text
from mergewise_track.readers import files
from mergewise_track.readers.content import Content
from mergewise_track.readers.nccl_run import collective_of

EXIT_CODES = "Exit codes: 0 success; 2 bad input or usage. See docs/advice.md."
_EXPECTED = "the output of nccl-tests or rccl-tests"
_MAX_NAMED_FILES = 8
_POINTS_PER_LINE = 4
_UNCERTAIN_RATE = 1.1  # The logs leave the line rate open if it can be this many times what they prove.


def _count(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= 1 << 20:
        raise argparse.ArgumentTypeError(f"'{text}' is not a count, expected a whole number from 1")
    return int(text)


def _gbps(text: str) -> float:
    try:
        value = float(text)
    except ValueError:
        value = math.nan
    if not 1e-3 <= value <= 1e9:
        raise argparse.ArgumentTypeError(f"'{text}' is not a bandwidth, expected a number of Gbit/s such as 400")
    return value


def declare(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "kind",
        choices=["nccl-tests"],
        type=lambda text: text.lower().replace("_", "-"),
        metavar="nccl-tests",
        help=argparse.SUPPRESS,
    )
    parser.prog += " nccl-tests"
    parser.add_argument(
        "logs",
        type=Path,
        nargs="+",
        metavar="LOG",
        help="a log, the JSON of -J, or a directory of them; all of one cluster",
    )
    parser.add_argument(
        "-o",
        "--out",
        "--output",
        default="-",
        metavar="FILE",
        help="cluster file to write, in YAML (default, or -: standard output)",
    )
    parser.add_argument("--name", help="the cluster's name, if it goes to standard output (default: cluster)")
    parser.add_argument(
        "--gpus-per-node", type=_count, metavar="N", help="GPUs in each node (default: the most that a run used)"
    )
    parser.add_argument("--ranks", type=_count, metavar="N", help="the ranks of logs that do not list all devices")
    parser.add_argument(
        "--accelerator",
        metavar="ID",
        help="one of `mergewise list accelerators`, or a file (default: by the GPU in the logs)",
    )
    parser.add_argument(
        "--network-gbps",
        type=_gbps,
        metavar="GBPS",
        help="the line rate of one node's network (default: the least that the logs prove)",
    )


def _runs_in(side: Path, content: Content, file: Path) -> list[Found] | None:
    if (runs := files.nccl_runs_in(content)) is None:
        return None
    return [
        Found(
            str(Run(str(file), run.line if len(runs) > 1 else 0)), collective_of(run, files.names_of(file, side)), run
        )
        for run in runs
    ]


def _read(options: argparse.Namespace, inputs: list[Path], left_out: list[ExcludedRun]) -> list[Found]:
    found: list[Found] = []
    for log in options.logs:
        if not log.exists():
            raise BadInput(f"{log} does not exist, expected {_EXPECTED}")
        try:
            found += files.read_all(log, partial(_runs_in, log), _EXPECTED, inputs, left_out)
        except NotMeasured:
            raise BadInput(f"{log} holds no run, expected {_EXPECTED}") from None
    if options.ranks and not options.gpus_per_node:
        raise BadInput("--ranks needs --gpus-per-node, which tells how many nodes that were")
    for table in found:
        if options.ranks and measured_cluster.lacks_ranks(table):
            table.run.ranks, table.run.host_count = options.ranks, None
        if options.gpus_per_node and table.run.ranks and not table.run.host_count:
            table.run.host_count = -(-table.run.ranks // options.gpus_per_node)
    return found


def _name(options: argparse.Namespace) -> str:
    if options.out in ("-", "/dev/stdout"):
        return str(options.name or "cluster")
    stem = Path(options.out).stem
    if options.name not in (None, stem):
        raise BadInput(f"--name {options.name}: a cluster is named as its file, expected '{stem}' or no --name")
    return stem


def _quoted(text: str) -> str:
    return json.dumps(printable(text), ensure_ascii=False)


def _link(cluster: Cluster, key: str, given: float | None = None) -> str:
    """Returns the YAML line of a link. If its bandwidth is assumed or uncertain, a note is added to the cluster."""
    between = key == "network"
    measured = cluster.measured_gbps(between)
    if between and not measured and not given:
        raise BadInput(
            "no run between nodes reaches 1 MiB, so the network's bandwidth is unknown: run the test with "
            "-b 8 -e 1G -f 2, or give --network-gbps"
        )
    gbps = float(f"{given or measured or cluster.assumed_node_gbps():.4g}")
    if not measured and not given:
        cluster.notes.append(
            f"no run measures the bandwidth inside a node, so {gbps:g} Gbit/s is assumed: add a log of one node"
        )
    bus = cluster.bus_gbps(between)
    if measured and bus and not given and bus > _UNCERTAIN_RATE * measured:
        cluster.notes.append(
            f"so few nodes do not show the network's line rate: a node sent between {gbps:g} and {bus:.0f} Gbit/s, "
            "depending on NCCL's algorithm, and the lower figure is used, which can make more nodes look too slow: "
            "give --network-gbps, or add a log of more nodes"
        )
    alpha = measured_cluster.NETWORK_ALPHA_US if between else measured_cluster.NODE_ALPHA_US
    derived = "the bus bandwidth of the runs" if measured == bus else "the least that the runs prove"
    origin = "given" if given else derived if measured else "assumed"
    return f"{key}: {{alpha_us: {alpha}, gbps: {gbps:.10g}}}  # gbps: {origin}"


def _transport(cluster: Cluster) -> list[str]:
    """Returns the YAML line of the network's kind, if the logs agree on one that is known."""
    networks = {found.run.versions.get("NCCL's network", "").lower() for found in cluster.used} - {""}
    if networks == {"socket"}:
        return ["transport: tcp"]
    rdma = networks and all(re.fullmatch(r"g?ib\w*|(aws )?libfabric|ofi|ucx\S*|.*rdma.*", name) for name in networks)
    return ["transport: rdma"] if rdma else []


def _accelerator(cluster: Cluster, given: str | None) -> list[str]:
    if given:
        # In a cluster file, a relative path would start at that file.
        return [f"accelerator: {_quoted(str(Path(given).resolve()) if Path(given).is_file() else given)}"]
    if cluster.gpu and not gpus.built_in():
        cluster.notes.append("the `mergewise` binary gave no list of GPUs, so the file has the GPU's name in the logs")
        return [f"accelerator: {_quoted(cluster.gpu)}"]
    if not (known := cluster.accelerator):
        cluster.notes.append(
            f"no built-in accelerator is known for {cluster.gpu or 'a GPU without a name'}: give "
            "--accelerator, or `accelerators` in the simulation's config"
        )
        return []
    if known.pcie:
        cluster.notes.append(f"the accelerator {known.id} is the SXM model, not the {cluster.gpu}")
    elif known.variant:
        cluster.notes.append(f"the accelerator {known.id} may differ from the {cluster.gpu} in speed and memory")
    return [f"accelerator: {known.id}"]


def _file(cluster: Cluster, options: argparse.Namespace) -> str:
    names = list(dict.fromkeys(Path(found.place).name.partition(":")[0] for found in cluster.used))
    more = f" and {len(names) - _MAX_NAMED_FILES} more" if len(names) > _MAX_NAMED_FILES else ""
    description = f"nodes of {cluster.gpus_per_node} {cluster.gpu or 'GPUs'}, measured with nccl-tests"
    lines = [
        "schema: mergewise/cluster/1",
        f"name: {_quoted(_name(options))}",
        f"description: {_quoted(description)}",
        f"source: {_quoted('nccl-tests: ' + ', '.join(names[:_MAX_NAMED_FILES]) + more)}",
        "",
        *_accelerator(cluster, options.accelerator),
        f"gpus_per_node: {cluster.gpus_per_node}",
        "# What the points lack comes from the formulas of these links, scaled to the nearest measurement.",
    ]
    if cluster.spans_nodes or options.network_gbps:
        lines += [_link(cluster, "network", options.network_gbps), *_transport(cluster)]
    else:
        cluster.notes.append(
            f"no run spans nodes, so the file has no network, and at most {cluster.gpus_per_node} ranks: add a log "
            "of two nodes, or give --network-gbps"
        )
    if cluster.gpus_per_node > 1:
        lines.append(_link(cluster, "node"))
    lines += ["", "# Each point is [bytes, ns]. The bytes of an all-gather are those that one rank contributes."]
    for collective in COLLECTIVES:
        curves = [curve for curve in cluster.curves if curve.collective == collective]
        lines += [f"{collective}:"] * bool(curves)
        for curve in curves:
            points = [f"[{size}, {ns}]" for size, ns in curve.own_points]
            rows = [", ".join(points[at : at + _POINTS_PER_LINE]) for at in range(0, len(points), _POINTS_PER_LINE)]
            lines += [f"  - ranks: {curve.ranks}", "    points: [" + ",\n             ".join(rows) + "]"]
    return "\n".join(lines) + "\n"


def _summary(cluster: Cluster) -> list[str]:
    lines = [f"Nodes of {cluster.gpus_per_node} {cluster.gpu or 'GPUs'}. Measured, in the sizes of nccl-tests:"]
    lines += [
        f"  {curve}: {size_text(min(curve.points))} to {size_text(max(curve.points))}, "
        f"{curve.runs} run{'s' * (curve.runs > 1)}"
        for curve in cluster.curves
    ]
    lines.append("From the formulas, scaled to the nearest measurement:")
    for collective in COLLECTIVES:
        curves = [curve for curve in cluster.curves if curve.collective == collective]
        lines += [
            f"  {curve}: below {size_text(min(curve.points))} and above {size_text(max(curve.points))}"
            for curve in curves
        ]
        measured = ", ".join(str(curve.ranks) for curve in curves)
        lines.append(f"  {collective} on any number of ranks" + f" but {measured}" * bool(curves))
    return lines


def run(options: argparse.Namespace) -> int:
    inputs: list[Path] = []
    left_out: list[ExcludedRun] = []
    cluster = measured_cluster.cluster_of(_read(options, inputs, left_out), options.gpus_per_node)
    output.check_output(options.out, inputs)
    output.write(options.out, _file(cluster, options))
    notes = [*(f"left out {reason}" for reason in left_out), *cluster.notes]
    written = [] if options.out == "-" else [f"Cluster: {options.out}"]
    for line in _summary(cluster) + [f"note: {note}" for note in notes] + written:
        print(fit_to_standard_error(escape_ci_commands(printable(line))), file=sys.stderr)
    return 0
