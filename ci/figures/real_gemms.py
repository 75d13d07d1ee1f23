# SPDX-License-Identifier: Apache-2.0
"""Measures one job with real GEMMs between emulated hosts, and makes its table."""

import json
from pathlib import Path
from statistics import median

from cluster_runs import on_hosts
from figure_runs import DISTURBED, PROGRAM, Json, RunRejected
from markdown_text import table

RATE = "700mbit"
LAUNCHES = 3
OTHERS = ("wfbp", "single", "mg_wfbp", "optimal", "robust")


def measure(out: Path, record: Json) -> None:
    record["launches"] = []
    for launch in range(1, LAUNCHES + 1):
        directory = out / f"real_gemms/launch-{launch}"
        on_hosts(
            "ci/cluster.sh",
            2,
            RATE,
            "--",
            PROGRAM,
            "run",
            "ci/figures/real_gemms.yaml",
            "--interface",
            "eth0",
            "--no-report",
            "--out",
            directory,
        )
        cases = json.loads((directory / "result.json").read_text())["cases"]
        if missing := [case for case in cases if not case["summary"]]:
            raise RunRejected(f"{directory} lacks {missing[0]['strategy']}: {missing[0]['reason']}")
        record["launches"].append(
            {case["strategy"]: {"step_ns": case["summary"]["median_ns"], "flags": case["flags"]} for case in cases}
        )


def _cell(launches: list[Json], strategy: str) -> str:
    """A change is taken within each launch, in which the two cases were interleaved."""
    if strategy == "ddp":
        values, form, unit = [launch["ddp"]["step_ns"] / 1e6 for launch in launches], ".0f", "ms"
    else:
        changes = (launch[strategy]["step_ns"] / launch["ddp"]["step_ns"] - 1 for launch in launches)
        values, form, unit = [round(100 * change, 1) + 0.0 for change in changes], "+.1f", "%"
    disturbed = sum(bool(DISTURBED.intersection(launch[strategy]["flags"])) for launch in launches)
    return f"{median(values):{form}} {unit} ({min(values):{form}} to {max(values):{form}})" + " (disturbed)" * (
        2 * disturbed > len(values)
    )


def steps(record: Json) -> str:
    return table(
        ["step of DDP's default", *(f"`{strategy}`" for strategy in OTHERS)],
        [[_cell(record["launches"], strategy) for strategy in ("ddp", *OTHERS)]],
    )
