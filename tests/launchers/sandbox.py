# SPDX-License-Identifier: Apache-2.0
"""Runs the launchers in their own network and process namespaces, with a Slurm cluster of two nodes."""

import json
import subprocess
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/clusters.md").read_text()
EXAMPLES = ROOT / "examples/cluster"

# Name lookups and Open MPI want an address besides loopback. When `cat` ends, the kernel ends all other processes.
START = """set -e
hostname localhost
ip link set lo up
ip link add eth0 type veth peer name eth1
ip address add 10.78.0.1/24 dev eth0
ip link set eth0 up
ip link set eth1 up
"$0" up
cat
"$0" down
"""
# squeue asks over loopback, where it would delay the ranks on a shaped link. So it is not called while a job runs.
AWAIT_JOBS = """
while [ -n "$(squeue -h -t pending,running)" ]; do
  sleep 0.1
  while grep -qsx slurmstepd /proc/[0-9]*/comm; do sleep 0.1; done
done"""


class Sandbox:
    """Lives until it is closed or this process ends."""

    def __init__(self, environment: dict[str, str]) -> None:
        self.environment = environment
        self.holder = subprocess.Popen(
            [
                "unshare",
                "--net",
                "--uts",
                "--pid",
                "--fork",
                "--kill-child",
                "--mount-proc",
                "bash",
                "-c",
                START,
                ROOT / "ci/slurm.sh",
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=environment,
        )
        assert self.holder.stdout is not None
        line = self.holder.stdout.readline()
        assert line.startswith("export SLURM_CONF="), "Slurm did not start"
        self.environment["SLURM_CONF"] = line.strip().partition("=")[2]

    def run(self, script: str, folder: Path) -> subprocess.CompletedProcess[str]:
        """Runs a script of the shell inside, and waits for the batch jobs that it has submitted too."""
        spaces = f"/proc/{self.holder.pid}/ns"
        script += AWAIT_JOBS
        return subprocess.run(
            [
                "nsenter",
                f"--net={spaces}/net",
                f"--uts={spaces}/uts",
                f"--mount={spaces}/mnt",
                f"--pid={spaces}/pid_for_children",
                "env",
                "-C",
                folder,
                "bash",
                "-ec",
                script,
            ],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=180,
            env=self.environment,
            check=False,
        )

    def close(self) -> None:
        try:
            self.holder.communicate(timeout=60)
        finally:
            self.holder.kill()
        assert self.holder.returncode == 0, "Slurm did not stop"


def cases_in(folder: Path) -> list[dict[str, Any]]:
    """The cases of the only result below the directory, which must be complete and right."""
    (file,) = folder.glob("out/**/result.json")
    result = json.loads(file.read_text())
    assert result["complete"] and all(case["verified"] for case in result["cases"])
    return list(result["cases"])
