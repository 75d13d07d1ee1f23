# SPDX-License-Identifier: Apache-2.0
"""The Python packages install without a compiler, from a clone and from a git URL."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from .conftest import SOURCE
from .test_install import output_of
from .test_wheel import make_environment

OPTION = "--config-settings=wheel.cmake=false"
BINARY = SOURCE / "build/release/bin/mergewise"
RESULT = SOURCE / "tests/golden/old_results/d3b4bf1/result.json"


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A repository of the packages' files as they are now, committed or not."""
    root = tmp_path_factory.mktemp("clone")
    for name in output_of(
        "git", "-C", SOURCE, "ls-files", "-co", "--exclude-standard", "python", "reports", "ci/packaging", ":(glob)*"
    ).splitlines():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(SOURCE / name, root / name, follow_symlinks=False)
    for words in ("init", "add -A", "-c user.name=test -c user.email=test@example.org commit -m test"):
        output_of("git", "-C", root, *words.split())
    return root


def install(directory: Path, *words: str | Path) -> Path:
    """Returns the directory of the commands."""
    python = make_environment(directory / "venv") / "bin/python"
    output_of(
        "env",
        "-u",
        "PYTHONPATH",
        "CXX=false",
        "CC=false",
        sys.executable,
        "-m",
        "pip",
        "--python",
        python,
        "install",
        "--no-deps",
        *words,
    )
    return python.parent


def run(program: Path, *words: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [program, *words],
        cwd=program.parents[2],
        capture_output=True,
        text=True,
        timeout=120,
        env={"PATH": str(program.parent), "COLUMNS": "400", **variables},
        check=False,
    )


@pytest.fixture(scope="module")
def command(clone: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return install(tmp_path_factory.mktemp("pure"), OPTION, clone) / "mergewise"


def test_the_python_commands_work(command: Path, tmp_path: Path) -> None:
    assert OPTION in (SOURCE / "docs/install.md").read_text()
    assert run(command, "report", "html", RESULT, "-o", tmp_path / "r.html").returncode == 0
    assert "binary is installed" in (tmp_path / "r.html").read_text()
    assert run(command, "history", "add", RESULT, "--label", "a", "--db", tmp_path / "h.db").returncode == 0
    assert "--inputs" in run(command, "help", "export").stdout
    assert "--gpus-per-node" in run(command, "import", "nccl-tests", "--help").stdout
    (tags,) = command.parents[1].glob("lib/*/site-packages/mergewise-*.dist-info/WHEEL")
    assert "py3-none-any" in tags.read_text()


def test_every_other_command_says_that_it_needs_the_binary(command: Path) -> None:
    names = set(re.findall(r"(?m)^  (\w+)  +[A-Z]", output_of(BINARY, "--help")))
    assert len(names) > 15
    for name in names - {"report", "export", "compare", "ab", "history", "help", "version"}:
        done = run(command, name)
        assert done.returncode == 2 and f"`{name}` needs the binary" in done.stderr, done.stderr
    assert "no command 'simulat'" in run(command, "simulat").stderr
    assert run(command, "--version").stdout == output_of(BINARY, "--version")


def test_it_hides_no_binary_and_never_starts_itself(command: Path) -> None:
    assert "resnet50" in run(command, "list", "models", PATH=f"{command.parent}{os.pathsep}{BINARY.parent}").stdout
    assert "resnet50" in run(command, "list", "models", MERGEWISE_PROGRAM=str(BINARY)).stdout
    assert "not at MERGEWISE_PROGRAM" in run(command, "list", MERGEWISE_PROGRAM=str(command)).stderr


def test_an_editable_installation_uses_the_files_of_the_clone(clone: Path, tmp_path: Path) -> None:
    commands = install(tmp_path, OPTION, "-e", clone)
    done = run(commands / "python", "-c", "import mergewise, mergewise_track; print(mergewise, mergewise_track)")
    assert done.stdout.count(str(clone)) == 2, done.stderr
    assert run(commands / "mergewise", "report", "html", RESULT, "-o", "r.html").returncode == 0


def test_a_git_url_installs_the_packages(clone: Path, tmp_path: Path) -> None:
    commands = install(tmp_path, OPTION, f"git+file://{clone}")
    assert run(commands / "mergewise-report", "html", RESULT, "-o", "r.html").returncode == 0
    assert str(tmp_path) in run(commands / "python", "-c", "import mergewise; print(mergewise)").stdout
