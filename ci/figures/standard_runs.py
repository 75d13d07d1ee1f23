# SPDX-License-Identifier: Apache-2.0
"""Measures a standard config between two emulated hosts. Finished launches are kept, so it can be continued."""

import json
import shutil
import time
from pathlib import Path

import standard_predictions
from cluster_runs import on_hosts
from figure_runs import DISTURBED, PROGRAM, Json, RunRejected, idle_cores, output_of

LAUNCHES = 3
RATE = "4gbit"


def measure_dense(out: Path, record: Json) -> None:
    measure("standard", out, record)
    record["predicted"] = standard_predictions.predict(PROGRAM)


def measure(config: str, out: Path, record: Json) -> None:
    commit = json.loads(output_of(PROGRAM, "version", "--json"))["git_revision"]
    check_kept_launches(out / config, commit, record["machine"]["cpu"])
    for launch in range(1, LAUNCHES + 1):
        directory = out / config / f"launch-{launch}"
        if directory.is_dir():
            print(f"figures: keeping {directory}; remove it to measure it again", flush=True)
        else:
            _launch(config, directory, record["busy"])
    record.update(_pooled(out / config))


def check_kept_launches(directory: Path, commit: str, cpu: str) -> None:
    """`mergewise rank` pools only the launches of one commit, which it would say only after hours of measuring.

    The pages name this machine's processor for all launches.
    """
    for file in sorted(directory.glob("launch-*/result.json")):
        environment = json.loads(file.read_text())["environment"]
        if (kept := environment["mergewise"]["git_revision"]) != commit:
            raise RunRejected(
                f"{file.parent} was measured with the commit {kept}, expected the built {commit}: "
                "remove that launch, or build its commit and pass --no-build"
            )
        if (kept := environment["processor"]["model"]) and not cpu.startswith(kept):
            raise RunRejected(
                f"{file.parent} was measured on {kept}, expected this machine's {cpu}: remove that launch"
            )


def _launch(config: str, directory: Path, busy: bool) -> None:
    """A launch gets its name only when it is whole, so that a stopped one is never taken for finished."""
    running = directory.with_name("running")
    shutil.rmtree(running, ignore_errors=True)
    with idle_cores(busy):
        begin = time.monotonic()
        on_hosts(
            "ci/cluster.sh",
            2,
            RATE,
            "--",
            PROGRAM,
            "run",
            config,
            "--interface",
            "eth0",
            "--no-report",
            "--out",
            running,
        )
        (running / "conditions.json").write_text(json.dumps({"seconds": time.monotonic() - begin, "busy": busy}))
    running.rename(directory)


def _pooled(directory: Path) -> Json:
    pooled = json.loads(output_of(PROGRAM, "rank", directory.resolve(), "--json", "--no-report"))
    files = [directory / name for name in pooled["results"]]
    launches = [json.loads(file.read_text())["cases"] for file in files]
    conditions = [json.loads(file.with_name("conditions.json").read_text()) for file in files]
    cases = [case for launch in launches for case in launch]
    if any(case["status"] != "ok" or case["link"] for case in cases):
        raise RunRejected(f"{directory} needs whole launches on a real link: remove the others")
    jobs = []
    for ranking in pooled["verdict"]["rankings"]:
        same = [launch[ranking["cases"][0]]["workload"] for launch in launches]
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
        "launches": len(launches),
        "errors": [abs(case["prediction_error"]) for case in cases],
        "disturbed": sum(bool(DISTURBED.intersection(case["flags"])) for case in cases),
        "seconds": [launch["seconds"] for launch in conditions],
        "busy": any(launch["busy"] for launch in conditions),
    }
