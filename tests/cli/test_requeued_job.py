# SPDX-License-Identifier: Apache-2.0
"""examples/cluster/benchmark.sbatch benchmarks or fails, and keeps the finished cases of a requeued job."""

import json
import os
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from processes import ROOT

# This stand-in starts one task, whatever its options ask for.
SRUN = '#!/bin/sh\nwhile [ "${1#-}" != "$1" ]; do shift; done\nunset SLURM_JOB_ID\nexec "$@"\n'


class Job:
    def __init__(self, program: Path, config: Path) -> None:
        self.directory, self.config = config.parent, config
        self.out = self.directory / "out/7"
        # Of our commands, the script's PATH has only `mergewise`, as after a build in a clone.
        self.path = os.pathsep.join([str(self.directory), os.defpath])
        wrapper = f'#!/bin/sh\nPATH={shlex.quote(os.environ["PATH"])} exec {shlex.quote(str(program))} "$@"\n'
        for name, text in (("srun", SRUN), ("mergewise", wrapper)):
            (self.directory / name).write_text(text)
            (self.directory / name).chmod(0o755)

    def start(self, *options: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["bash", ROOT / "examples/cluster/benchmark.sbatch", self.config, *options],
            cwd=self.directory,
            env={"PATH": self.path, "SLURM_JOB_ID": "7", "DEVICE": "cpu", "MERGEWISE_REPORT": "off"} | variables,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )

    def samples(self) -> list[list[float]]:
        return [case["samples_ns"] for case in json.loads((self.out / "result.json").read_text())["cases"]]


@pytest.fixture
def job(program: Any, make_config: Callable[..., Path]) -> Job:
    """It was interrupted after the first of its two models."""
    make_config("second")
    workloads = [{"file": "first.model.yaml"}, {"file": "second.model.yaml"}]
    job = Job(Path(program.path), make_config("first", ranks=[1], strategies=["single"], workloads=workloads))
    done = job.start()
    assert done.returncode == 0, done.stderr
    result = json.loads((job.out / "result.json").read_text())
    (job.out / "result.json").write_text(json.dumps(result | {"complete": False, "cases": result["cases"][:1]}))
    (job.out / "report.html").write_text("partial\n")
    return job


@pytest.mark.parametrize(
    ("options", "variables", "keeps"),
    [([], {"SLURM_RESTART_COUNT": "1"}, True), (["--resume"], {}, True), ([], {}, False)],
    ids=["requeued", "asked to resume", "another job with that id"],
)
def test_a_job_keeps_only_its_own_cases(job: Job, options: list[str], variables: dict[str, str], keeps: bool) -> None:
    (before,) = job.samples()
    done = job.start(*options, **variables)
    assert done.returncode == 0, done.stderr
    first, second = job.samples()
    assert (first == before) == keeps and second
    assert not keeps or "second" in (job.out / "report.html").read_text()


FINDINGS = {
    "text": "Fix: a link is slow\nVerdict: 1 thing to fix.\n",
    "labeled": " 0: Fix: a link is slow\n 0: Verdict: 1 thing to fix.\n",
    "json": '{\n  "fine": false\n}\n',
    "labeled json": '0: {\n0:   "fine": false\n0: }\n',
}


@pytest.mark.parametrize(
    ("options", "redirection"),
    [(["--json"], ""), ([], "| sed 's/^/0: /'"), ([], ">/dev/null")],
    ids=["json", "SLURM_LABELIO", "SRUN_OUTPUT"],
)
def test_a_job_benchmarks_whatever_its_check_prints(job: Job, options: list[str], redirection: str) -> None:
    (job.directory / "srun").write_text(SRUN.replace('exec "$@"', f'"$@" {redirection}'))
    done = job.start(*options)
    assert done.returncode == 0 and len(job.samples()) == 2, done.stderr


def test_a_job_that_measures_nothing_fails_even_beside_an_old_result(job: Job) -> None:
    done = job.start("--help")
    assert done.returncode == 2 and "Nothing was measured" in done.stderr


@pytest.mark.parametrize(
    ("printed", "cases"), [*((text, 2) for text in FINDINGS.values()), ("", 1)], ids=[*FINDINGS, "crash"]
)
def test_a_job_measures_after_a_finding_but_not_after_a_crash(job: Job, printed: str, cases: int) -> None:
    (job.directory / "printed").write_text(printed)
    (job.directory / "srun").write_text(SRUN.replace("exec", '[ "$2" != check ] || { cat printed; exit 3; }\nexec'))
    assert job.start().returncode == 3 and len(job.samples()) == cases


@pytest.mark.parametrize("form", FINDINGS)
def test_a_finding_on_the_earlier_nodes_still_fails_the_job(job: Job, form: str) -> None:
    (job.out / "check.txt").write_text(FINDINGS[form])
    for restarts in ("1", "2"):
        done = job.start(SLURM_RESTART_COUNT=restarts)
        assert done.returncode == 3 and "Do not trust the kept times" in done.stderr


def test_a_run_that_fails_leaves_the_report_of_its_finished_cases(job: Job) -> None:
    (job.directory / "srun").write_text(SRUN.replace('exec "$@"', '"$@" || exit\n[ "$2" != run ] || exit 3'))
    done = job.start("--resume")
    assert done.returncode == 3 and "first" in (job.out / "report.html").read_text(), done.stderr
