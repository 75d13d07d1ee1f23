# SPDX-License-Identifier: Apache-2.0
"""docs/overlap.sql on databases made by hand, and on an export of the real Nsight Systems."""

import csv
import json
import os
import sqlite3
import subprocess
from pathlib import Path
from typing import Any

import pytest
from needs import installed_nsys, need_nvtx_recorder
from processes import ROOT, result_of

# As Nsight Systems exports them, but for the columns that the query does not read.
EXPORT = """
CREATE TABLE StringIds (id INTEGER PRIMARY KEY, value TEXT);
CREATE TABLE NVTX_EVENTS (start INTEGER, end INTEGER, eventType INTEGER, text TEXT, globalTid INTEGER, textId INTEGER);
CREATE TABLE CUPTI_ACTIVITY_KIND_RUNTIME (
  start INTEGER, end INTEGER, eventClass INTEGER, globalTid INTEGER, correlationId INTEGER);
CREATE TABLE CUPTI_ACTIVITY_KIND_KERNEL (
  start INTEGER, end INTEGER, streamId INTEGER, correlationId INTEGER, globalPid INTEGER);
"""
PROCESS = 77 << 24


class Export:
    """A database of one thread's ranges and kernels; times are in microseconds."""

    def __init__(self):
        self.database = sqlite3.connect(":memory:")
        self.database.executescript(EXPORT)

    def add_range(self, name, start, end, process=PROCESS):
        text = self.database.execute("INSERT INTO StringIds (value) VALUES (?)", (name,)).lastrowid
        self.database.execute("INSERT INTO NVTX_EVENTS VALUES (?, ?, 59, NULL, ?, ?)",
                              (start * 1000, end * 1000, process + 78, text))

    def add_kernel(self, launched, start, end, process=PROCESS):
        calls = self.database.execute("SELECT COUNT(*) FROM CUPTI_ACTIVITY_KIND_KERNEL").fetchone()[0]
        for event_class in (0, 67):  # the call and its backtrace
            self.database.execute("INSERT INTO CUPTI_ACTIVITY_KIND_RUNTIME VALUES (?, ?, ?, ?, ?)",
                                  (launched * 1000, launched * 1000 + 500, event_class, process + 78, calls))
        self.database.execute("INSERT INTO CUPTI_ACTIVITY_KIND_KERNEL VALUES (?, ?, 7, ?, ?)",
                              (start * 1000, end * 1000, calls, process))

    def overlap(self):
        *preparations, query = (ROOT / "docs/overlap.sql").read_text().split(";\n")[:-1]
        self.database.executescript(";\n".join(preparations) + ";")
        return self.database.execute(query).fetchall()


CASE = "resnet50, batch 32, ddp, int8"


def add_iteration(export: Export, block: str, begin: int = 0, process: int = PROCESS) -> None:
    """Its passes are launched at `begin` + 1 and + 11, and its compression, collective and decompression after them."""
    export.add_range(block, begin, begin + 900, process)
    export.add_range("iteration of ddp, rank 0", begin, begin + 90, process)
    export.add_range("forward of ddp, rank 0", begin, begin + 5, process)
    for start, what in [(10, "backward, group"), (10, "backward, tensor"), (20, "compress, group"),
                        (30, "collective, group"), (30, "all_to_all, group"), (40, "decompress, group")]:
        export.add_range(f"{what} 0 of ddp, 400 bytes, rank 0", begin + start, begin + start + 5, process)


def test_the_passes_compression_and_their_launch_gaps_hide_communication() -> None:
    export = Export()
    add_iteration(export, f"{CASE}, measurement")
    export.add_kernel(launched=31, start=180, end=280)
    export.add_kernel(launched=1, start=100, end=200)
    export.add_kernel(launched=11, start=205, end=220)  # after a launch gap
    export.add_kernel(launched=12, start=210, end=215)  # on a stream of cuDNN's own
    export.add_kernel(launched=13, start=226, end=230)  # after a longer gap
    export.add_kernel(launched=21, start=230, end=250)
    export.add_kernel(launched=41, start=250, end=260)
    export.add_kernel(launched=11, start=260, end=300, process=PROCESS * 2)  # another rank's
    assert export.overlap() == [(CASE, 1, 100.0, 74.0, 26.0)]


def test_a_case_has_one_row_of_means_over_iterations_and_ranks_without_the_warm_up() -> None:
    export = Export()
    dense = CASE.replace("int8", "none")
    blocks = [(f"{CASE}, warm-up", 400), (f"{CASE}, measurement", 10), (f"{dense}, measurement", 70),
              (f"{CASE}, measurement", 30), (f"{dense}, timeline", 300)]
    for rank in (1, 2):
        for number, (block, length) in enumerate(blocks):
            begin = 1000 * number
            add_iteration(export, block, begin, rank * PROCESS)
            export.add_kernel(begin + 31, begin + 50, begin + 50 + rank * length, rank * PROCESS)
    assert export.overlap() == [(CASE, 2, 30.0, 0.0, 30.0), (dense, 1, 105.0, 0.0, 105.0)]


def test_a_collective_on_the_copy_engines_counts() -> None:
    export = Export()
    add_iteration(export, f"{CASE}, measurement")
    export.add_kernel(launched=31, start=100, end=120)
    export.database.execute("ALTER TABLE CUPTI_ACTIVITY_KIND_KERNEL RENAME TO CUPTI_ACTIVITY_KIND_MEMCPY")
    assert export.overlap() == [(CASE, 1, 20.0, 0.0, 20.0)]


@pytest.fixture
def nsys(program: Any) -> str:
    need_nvtx_recorder(program.path)
    return installed_nsys()


@pytest.mark.nightly
def test_a_real_profile_names_each_case_and_phase(program: Any, make_config: Any, nsys: str, tmp_path: Path) -> None:
    config = make_config(strategies=["ddp", "wfbp"], compressors=["none", "int8"])
    subprocess.run([nsys, "profile", "--trace=nvtx", "--sample=none", "--cpuctxsw=none", "--export=sqlite", "--output=run",
                    program.path, "run", config, "--out", "out", "--nvtx", "groups"], cwd=tmp_path, check=True, timeout=600)
    export = Export()
    export.database = sqlite3.connect(tmp_path / "run.sqlite")
    assert export.overlap() == [], "CPUs launch no kernels"
    cases = {f"small, batch 2, {case['strategy']}, {case['compressor']}": 2 * len(case["samples_ns"])
             for case in result_of(tmp_path / "out")["cases"]}
    counted = "SELECT of_case, COUNT(*) FROM measured WHERE name GLOB 'iteration of *' GROUP BY of_case"
    assert dict(export.database.execute(counted)) == cases and len(cases) == 4
    names = {name for name, in export.database.execute("SELECT name FROM ranges")}
    assert names >= {f"{case}, {phase}" for case in cases for phase in ("verification", "warm-up", "measurement")}
    done = program.run("diagnose", tmp_path / "run.nsys-rep", "--json", "--out", tmp_path / "diagnosed",
                       PATH=f"{Path(nsys).parent}:{os.environ['PATH']}")
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)["cases"]
    assert {case["name"]: case["ranks"] * case["iterations"] for case in found} == cases
    assert all(0 < case["exposed_ns"] <= case["busy_ns"] < case["step_ns"] for case in found)


@pytest.mark.nightly
def test_nsys_stats_gives_the_median_of_each_case(program: Any, nsys: str, tmp_path: Path) -> None:
    """Both sides time the same steps, so the machine's speed does not matter."""
    subprocess.run([nsys, "profile", "--trace=nvtx", "--sample=none", "--cpuctxsw=none", "--output=run", program.path,
                    "run", "standard", "--model", "resnet50,densenet121", "--comm-ratio", "2", "--strategy",
                    "ddp,single,priority,deferred_gather", "--out", "out", "--nvtx", "groups"],
                   cwd=tmp_path, check=True, timeout=900)
    subprocess.run([nsys, "stats", "--report=nvtx_sum", "--format=csv", "--output=stats", "run.nsys-rep"], cwd=tmp_path,
                   check=True, timeout=600)
    rows = csv.DictReader((tmp_path / "stats_nvtx_sum.csv").read_text().splitlines())
    medians = {row["Range"]: float(row["Med (ns)"]) for row in rows if "step of " in row["Range"]}
    cases = result_of(tmp_path / "out")["cases"]
    assert len(medians) == len(cases) == 8
    for case in cases:
        (name,) = (name for name in medians if case["workload"]["name"] in name and f" {case['strategy']}," in name)
        print(f"{name}: {medians[name] / 1e6:.2f} ms, and {case['summary']['median_ns'] / 1e6:.2f} ms in the result")
        assert medians[name] == pytest.approx(case["summary"]["median_ns"], rel=0.03)
