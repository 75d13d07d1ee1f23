# SPDX-License-Identifier: Apache-2.0
"""Measures `standard` between two emulated hosts, and lays out the verdict on its launches."""

import json
import shutil
from pathlib import Path
from statistics import median

import ratio_curves
from cluster_runs import on_hosts
from figure_runs import DISTURBED, PROGRAM, Json, RunRejected, output_of
from markdown_text import table, wrapped
from mergewise_report import units

LAUNCHES = 3
RATE = "4gbit"
PICTURE = "docs/images/standard.svg"


def measure(out: Path, existing: Path | None, record: Json) -> None:
    """`existing` is a directory whose launches are taken instead of new ones."""
    directory = existing or out / "standard"
    if not existing:
        shutil.rmtree(directory, ignore_errors=True)
        for launch in range(1, LAUNCHES + 1):
            on_hosts("ci/cluster.sh", 2, RATE, "--", PROGRAM, "run", "standard", "--interface", "eth0", "--no-report",
                     "--out", directory / f"launch-{launch}")
    pooled = json.loads(output_of(PROGRAM, "rank", directory.resolve(), "--json", "--no-report"))
    cases = [case for name in pooled["results"] for case in json.loads((directory / name).read_text())["cases"]]
    if pooled["launches"] < LAUNCHES or any(case["status"] != "ok" or case["link"] for case in cases):
        raise RunRejected(f"{directory} needs {LAUNCHES} whole launches of `standard` on a real link: run them again")
    record["verdict"] = pooled["verdict"]
    record["jobs"] = [[case["workload"], case["requested_comm_ratio"]]
                      for case in (pooled["cases"][ranking["cases"][0]] for ranking in pooled["verdict"]["rankings"])]
    record["errors"] = [abs(case["prediction_error"]) for case in cases]
    record["disturbed"] = sum(bool(DISTURBED.intersection(case["flags"])) for case in cases)
    record["picture"] = ratio_curves.svg(directory)


def _signed(fraction: float) -> str:
    return f"{round(100 * fraction, 1) + 0.0:+.1f}"


def _score(change: Json | None, with_interval: bool) -> str:
    if change is None:
        return "baseline"
    return f"{_signed(change['value'])} %" + f" ({_signed(change['low'])} to {_signed(change['high'])})" * with_interval


def scores(record: Json, with_intervals: bool = False) -> str:
    overall, *by_ratio = record["verdict"]["scores"]
    columns = [*by_ratio, overall]
    rows = [["the bound, predicted", *(f"{_signed(score['bound_change'])} %" for score in columns), ""]]
    for strategy in overall["rows"]:
        changes = (row["change"] for score in columns for row in score["rows"] if row["label"] == strategy["label"])
        rows.append([f"`{strategy['label']}`" if strategy["change"] else "DDP's default",
                     *(_score(change, with_intervals) for change in changes), "yes" if strategy["for_ddp"] else "no"])
    return table(["against DDP's default", *(f"ratio {score['comm_ratio']:g}" for score in by_ratio),
                  f"all {len(overall['rankings'])} jobs", "DDP can follow it"], rows)


def every_job(record: Json) -> str:
    labels = [row["label"] for row in record["verdict"]["scores"][0]["rows"] if row["change"]]
    rows = []
    for (model, ratio), ranking in zip(record["jobs"], record["verdict"]["rankings"], strict=True):
        own = {row["label"]: row for row in ranking["rows"]}
        baseline = next(row for row in ranking["rows"] if row["case"] == ranking["baseline"])
        rows.append([f"`{model}`, {ratio:g}", f"{baseline['step_ns'] / 1e6:.0f} ms", _signed(ranking["bound_change"]),
                     *(_signed(own[label]["change"]["value"]) + "*" * own[label]["leads"] for label in labels)])
    jobs = table(["model, ratio", "DDP's default", "the bound", *(f"`{label}`" for label in labels)], rows)
    errors = record["errors"]
    return "\n\n".join([scores(record, with_intervals=True), jobs.replace("*", r"\*"), wrapped(
        f"The median error of the predictions is {units.percent(median(errors))}, and the largest is "
        f"{units.percent(max(errors))}. `run` distrusted {record['disturbed']} of the {len(errors)} cases.")])
