# SPDX-License-Identifier: Apache-2.0
"""Provides fixtures for the installed binary, a small config, and the sandbox in which launchers run."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parent))
sys.path.insert(0, str(Path(__file__).parents[1] / "support"))
from needs import NEW_TORCH_PYTHON, skip_or_fail
from sandbox import ROOT, Sandbox

# No sshd runs in the sandbox: mpirun's daemon for another host is started here, under that host's name.
SSH = """#!/bin/sh
while [ "${1#-}" != "$1" ]; do shift; done
host=$1
shift
exec unshare --uts sh -c "hostname $host; $*"
"""


@pytest.fixture(scope="session")
def environment() -> Iterator[dict[str, str]]:
    """Has the installed program on its PATH, and nothing of a launcher that may have started the tests."""
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        skip_or_fail("the launchers run in namespaces, which need root")
    # Munge wants every directory above its socket to be open to all, which pytest's are not.
    with tempfile.TemporaryDirectory(prefix="launchers-") as name:
        prefix = Path(name)
        prefix.chmod(0o755)
        subprocess.run(
            ["cmake", "--install", ROOT / "build/release", "--prefix", prefix, "--component", "Unspecified"],
            check=True,
            stdout=subprocess.DEVNULL,
        )
        (prefix / "bin/ssh").write_text(SSH)
        (prefix / "bin/ssh").chmod(0o755)
        (prefix / "bin/torchrun").symlink_to(Path(NEW_TORCH_PYTHON).with_name("torchrun"))
        yield {
            "PATH": f"{prefix}/bin:{os.environ['PATH']}:/usr/sbin",
            "HOME": name,
            "TMPDIR": name,
            "CUDA_VISIBLE_DEVICES": "",
            "MERGEWISE_REPORT": "off",
            "OMPI_ALLOW_RUN_AS_ROOT": "1",
            "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM": "1",
            "OMPI_MCA_rmaps_base_oversubscribe": "1",
        }


@pytest.fixture(scope="session")
def sandbox(environment: dict[str, str]) -> Iterator[Sandbox]:
    for tool in ("munged", "slurmctld", "slurmd", "srun", "mpirun", "mpiexec.hydra", "torchrun"):
        if not shutil.which(tool, path=environment["PATH"]):
            skip_or_fail(f"there is no {tool}: run ci/setup.sh --tests")
    box = Sandbox(dict(environment))
    yield box
    box.close()


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Has the files that the page names. The profile brings its costs, so that no time goes into calibrating."""
    profile = {
        "schema": "mergewise/profile/1",
        "name": "tiny",
        "forward_ns": 1000,
        "tensors": [{"name": "t", "bytes": 400, "backward_ns": 1000}],
        "all_reduce": {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1},
    }
    (tmp_path / "tiny.json").write_text(json.dumps(profile))
    (tmp_path / "bench.yaml").write_text(
        "name: bench\nworkloads: [{profile: tiny.json}]\nstrategies: [single]\n"
        "ranks: [2, 4]\niterations: {block: 1, max: 2}\n"
    )
    # This file takes the place of the built-in config that examples/cluster runs, which needs GPUs.
    (tmp_path / "cluster.yaml").write_text((tmp_path / "bench.yaml").read_text().replace("[2, 4]", "all"))
    (tmp_path / "hosts").write_text("localhost slots=2\nfar slots=2\n")
    return tmp_path
