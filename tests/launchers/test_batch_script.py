# SPDX-License-Identifier: Apache-2.0
"""examples/cluster/benchmark.sbatch under a real Slurm, whose two nodes have no GPUs."""

import shlex
import sys
from pathlib import Path

from sandbox import EXAMPLES, ROOT, Sandbox, cases_in


def submit(sandbox: Sandbox, folder: Path, variables: str = "") -> tuple[int, str]:
    """Returns the job's exit code and its log."""
    path = shlex.quote(str(Path(sys.executable).parent))
    done = sandbox.run(
        f"PATH=$PATH:{path} PYTHONPATH={shlex.quote(str(ROOT / 'reports'))} {variables} sbatch --gpus-per-node=0 "
        f"--ntasks-per-node=1 --cpus-per-task=2 {shlex.quote(str(EXAMPLES / 'benchmark.sbatch'))}",
        folder,
    )
    assert done.returncode == 0, done.stderr
    job = done.stdout.split()[-1]
    state = sandbox.run(f"scontrol show job {job}", folder).stdout
    return int(state.partition(" ExitCode=")[2].partition(":")[0]), (folder / f"mergewise-{job}.log").read_text()


def test_it_checks_measures_and_leaves_the_report(sandbox: Sandbox, folder: Path) -> None:
    code, log = submit(sandbox, folder, "DEVICE=cpu MERGEWISE_REPORT=on")
    (out,) = (folder / "out").iterdir()
    checked = (out / "check.txt").read_text()
    # On a busy machine the check may rightly find one direction of the link slow.
    assert code == (3 if "Fix: " in checked else 0) and "2 ranks on 2 hosts" in checked, log
    assert [case["hosts"] for case in cases_in(folder)] == [["n1", "n2"]]
    assert "Commit: " in (out / "version.txt").read_text()
    assert "tiny" in (out / "report.html").read_text() and f"Report: out/{out.name}/report.html\n" in log


def test_a_finding_fails_the_job_and_a_missing_report_is_made(sandbox: Sandbox, folder: Path) -> None:
    prolog = folder / "prolog"
    prolog.write_text('#!/bin/sh\necho "export NCCL_ALGO=$SLURM_PROCID"\n')
    prolog.chmod(0o755)
    code, log = submit(sandbox, folder, f"DEVICE=cpu MERGEWISE_REPORT=off SLURM_TASK_PROLOG={prolog}")
    assert code == 3 and "Fix: NCCL_ALGO" in log and log.splitlines()[-1].startswith("Do not trust these times"), log
    assert len(list(folder.glob("out/*/report.html"))) == 1


def test_nodes_without_gpus_end_the_job_at_the_check(sandbox: Sandbox, folder: Path) -> None:
    code, log = submit(sandbox, folder)
    assert code != 0 and "no GPU can be used" in log
    assert "Device: cpu" not in log and not list(folder.glob("out/*/result.json"))
