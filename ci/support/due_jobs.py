#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Chooses the jobs of nightly.yml that have to run, and prints them as the outputs of a step.

Usage: due_jobs.py [--weekly] <CHECKS
Each line of CHECKS is an earlier job of this commit: the time of its end, its conclusion and its name, between tabs.
"""

import json
import sys
from collections.abc import Iterable
from pathlib import Path

# These install the newest dependencies, which change without a commit.
WEEKLY = {"aarch64", "cuda_torch", "newest", "newest_torch"}
OUTSIDE_MATRIX = ("aarch64", "micro", "speed")


def nightly_parts() -> list[str]:
    script = (Path(__file__).resolve().parents[1] / "test.sh").read_text(encoding="utf-8")
    return script.partition("\nnightly=(")[2].partition(")")[0].split()


def passed_jobs(lines: Iterable[str]) -> set[str]:
    """Returns the jobs that passed when they last ran."""
    checks = sorted(line.rstrip("\n").split("\t") for line in lines)
    last = {name: conclusion for _, conclusion, name in checks if conclusion != "skipped"}
    return {name for name, conclusion in last.items() if conclusion == "success"}


def main() -> None:
    passed = passed_jobs(sys.stdin)
    if "--weekly" in sys.argv:
        passed -= WEEKLY
    parts = nightly_parts()
    jobs = [job for job in OUTSIDE_MATRIX if job not in passed]
    if not passed.issuperset(parts):
        jobs.append("tests")
    print(f"jobs={json.dumps(jobs)}")
    print(f"passed_parts={json.dumps([{'part': part} for part in parts if part in passed])}")


if __name__ == "__main__":
    main()
