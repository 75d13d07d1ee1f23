# SPDX-License-Identifier: Apache-2.0
"""Checks what ci/demo.sh builds, and that it installs Python's packages during the build."""

import subprocess

import pytest

from .conftest import Repository

# The installation and the build each wait until the other has begun.
MEET = "touch {}; timeout 20 sh -c 'until [ -e {} ]; do sleep 0.05; done'"
SCRIPTS = {
    "ci/setup.sh": "[ $# = 0 ] || exit 0; " + MEET.format("installing", "building"),
    "ci/build.sh": 'echo "built $*"; ' + MEET.format("building", "installing"),
    ".venv/bin/python": "",
    "build/release/bin/mergewise": "mkdir -p out/demo; echo page >out/demo/report.html",
}


def run_demo(repository: Repository, files: dict[str, str]) -> subprocess.CompletedProcess[str]:
    for name, body in (SCRIPTS | files).items():
        repository.write(name, f"#!/usr/bin/env bash\n{body}\n").chmod(0o755)
    return subprocess.run(["ci/demo.sh"], cwd=repository.root, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("files", "targets"),
    [({}, "mergewise_program mergewise_compress"), ({"build/release/lib/mergewise_gpu.so": ""}, "mergewise")],
)
def test_it_builds_gpu_code_only_if_that_would_go_stale(
    repository: Repository, files: dict[str, str], targets: str
) -> None:
    done = run_demo(repository, files)
    assert done.returncode == 0, done.stderr
    assert f"built release {targets}\n" in done.stdout


def test_a_failed_installation_is_shown_and_nothing_is_measured(repository: Repository) -> None:
    done = run_demo(repository, {"ci/setup.sh": "[ $# != 0 ] || { echo no index; exit 1; }", "ci/build.sh": ""})
    assert done.returncode == 1 and "no index" in done.stdout
    assert not (repository.root / "out").exists()
