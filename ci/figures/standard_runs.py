# SPDX-License-Identifier: Apache-2.0
"""Measures a standard config between two emulated hosts."""

import json
from pathlib import Path

import launches
import standard_predictions
from figure_runs import DISTURBED, PROGRAM, Json, RunRejected, output_of

RATE = "4gbit"


def measure_dense(out: Path, record: Json) -> None:
    measure("standard", out, record)
    record["predicted"] = standard_predictions.predict(PROGRAM)


def measure(config: str, out: Path, record: Json) -> None:
    command = ["ci/cluster.sh", 2, RATE, "--", PROGRAM, "run", config, "--interface", "eth0"]
    launches.measure(command, out / config, record)
    record.update(_pooled(out / config))


def _pooled(directory: Path) -> Json:
    pooled = json.loads(output_of(PROGRAM, "rank", directory.resolve(), "--json", "--no-report"))
    files = [directory / name for name in pooled["results"]]
    launched = [json.loads(file.read_text())["cases"] for file in files]
    cases = [case for launch in launched for case in launch]
    if any(case["status"] != "ok" or case["link"] for case in cases):
        raise RunRejected(f"{directory} needs whole launches on a real link: remove the others")
    jobs = []
    for ranking in pooled["verdict"]["rankings"]:
        same = [launch[ranking["cases"][0]]["workload"] for launch in launched]
        jobs.append(
            {
                "model": same[0]["name"].split()[0],
                "ratio": same[0]["requested_comm_ratio"],
                "slowed": sum("slowed_link" in job for job in same),
            }
        )
    return {
        "verdict": pooled["verdict"],
        "jobs": jobs,
        "launches": len(launched),
        "errors": [abs(case["prediction_error"]) for case in cases],
        "disturbed": sum(bool(DISTURBED.intersection(case["flags"])) for case in cases),
    }
