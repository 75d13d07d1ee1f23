# SPDX-License-Identifier: Apache-2.0
"""Prints how far `simulate` is from the published GPU runs of wfbp, single and mg_wfbp, for docs/validation.md and
docs/results.md.

Usage: .venv/bin/python ci/figures/published_ranking.py CLONE    with a clone of github.com/HKBU-HPML/ddl-benchmarks
"""

import argparse
import json
import tempfile
from functools import cache
from pathlib import Path
from statistics import median

from figure_runs import PROGRAM, Json, output_of
from markdown_text import tables_in

TABLE = "results/2020-05-29/README.md"
METHODS = {"WFBP-A2A": "wfbp", "BSP-A2A": "single", "MG-WFBP": "mg_wfbp"}
MODELS = {
    "ResNet-50": "--model resnet50 --batch 64",
    "BERT-Base": "--model bert_base --batch 64 --sequence-length 64",
    "BERT-Large": "--model bert_large --batch 8 --sequence-length 64",
}
NETWORKS = {
    "10GbE with TCP/IP": "--network-gbps 10 --transport tcp",
    "100GbE with TCP/IP": "--network-gbps 100 --transport tcp",
    "100GbIB with RDMA": "--network-gbps 100 --transport rdma",
}
GPUS_PER_NODE = 4
# One node uses no network, so it counts once.
CLUSTERS = [("10GbE with TCP/IP", 1), *((network, nodes) for network in NETWORKS for nodes in (2, 4, 8))]


@cache
def predicted_cases(model: str, network: str, nodes: int) -> dict[str, Json]:
    flags = f"{MODELS[model]} --gpu rtx2080ti --arithmetic fp32 --nodes {nodes} --gpus-per-node {GPUS_PER_NODE}"
    if nodes > 1:
        flags += f" {NETWORKS[network]}"
    flags += f" --strategy {','.join(METHODS.values())} --compressor none --json --no-report"
    with tempfile.TemporaryDirectory() as directory:
        result = json.loads(output_of(PROGRAM, "simulate", *flags.split(), "--out", directory))
    return {case["strategy"]: case for case in result["cases"] if case["compressor"] == "none"}


def published_rates(rows: list[dict[str, str]], model: str, network: str, column: str) -> dict[str, float]:
    return {
        METHODS[row["METHOD"]]: float(row[column].split()[0])
        for row in rows
        if (row["DNN"], row["CONNECTION"]) == (model, network) and row["METHOD"] in METHODS
    }


def errors_of(rows: list[dict[str, str]], model: str, network: str, nodes: int) -> list[float]:
    """Returns the errors of the steps of wfbp and of single, each relative to the step of mg_wfbp."""
    rates = published_rates(rows, model, network, f"{nodes * GPUS_PER_NODE} GPUs")
    steps = {name: case["predicted_ns"] for name, case in predicted_cases(model, network, nodes).items()}
    return [abs(steps[name] / steps["mg_wfbp"] / (rates["mg_wfbp"] / rates[name]) - 1) for name in ("wfbp", "single")]


def overstates_overhead(rows: list[dict[str, str]], model: str, network: str, nodes: int) -> bool:
    """The overhead is how much longer the step of mg_wfbp is than a step without communication."""
    gpus = nodes * GPUS_PER_NODE
    alone, together = (published_rates(rows, model, network, column)["mg_wfbp"] for column in ("1 GPU", f"{gpus} GPUs"))
    case = predicted_cases(model, network, nodes)["mg_wfbp"]
    return bool(case["predicted_ns"] / case["compute_alone_ns"] > gpus * alone / together)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clone", type=Path)
    file = parser.parse_args().clone / TABLE
    if not file.is_file():
        parser.error(f"there is no {file}: name a clone of github.com/HKBU-HPML/ddl-benchmarks")
    rows = tables_in("\n".join(line.strip() for line in file.read_text().splitlines()))[0]
    jobs = [errors_of(rows, model, *cluster) for model in MODELS for cluster in CLUSTERS]
    errors = [error for job in jobs for error in job]
    print(f"{len(jobs)} jobs: the median error is {median(errors):.1%}, and the largest is {max(errors):.1%}")
    for limit in (0.05, 0.1):
        print(f"{sum(error > limit for error in errors)} of {len(errors)} ratios miss by more than {limit:.0%}")
    overstated = sum(overstates_overhead(rows, "ResNet-50", *cluster) for cluster in CLUSTERS)
    print(f"the overhead of mg_wfbp is overstated in {overstated} of {len(CLUSTERS)} jobs of ResNet-50")


if __name__ == "__main__":
    main()
