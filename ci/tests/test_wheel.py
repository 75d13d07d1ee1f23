# SPDX-License-Identifier: Apache-2.0
"""The wheel, installed into an environment of its own and used from an empty folder."""

import re
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest
import tomllib

from .conftest import SOURCE
from .test_install import output_of


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """It borrows the libraries of the tests' environment, which saves installing them again."""
    folder = tmp_path_factory.mktemp("wheel")
    subprocess.run([SOURCE / "ci/wheel.sh", folder], check=True)
    (wheel,) = folder.glob("mergewise-*-py3-none-linux_*.whl")
    output_of(sys.executable, "-m", "venv", "--without-pip", folder / "venv")
    output_of(sys.executable, "-m", "pip", "--python", folder / "venv/bin/python", "install", "--no-deps", wheel)
    (site,) = folder.glob("venv/lib/*/site-packages")
    for entry in Path(sysconfig.get_path("purelib")).iterdir():
        if not entry.name.startswith("mergewise"):
            (site / entry.name).symlink_to(entry)
    return folder / "venv"


def test_a_run_ends_in_a_report_without_any_variable(environment: Path, tmp_path: Path) -> None:
    (tiny,) = environment.glob("lib/*/site-packages/mergewise/share/mergewise/configs/models/tiny.yaml")
    (tmp_path / "c.yaml").write_text(f"{{name: c, workloads: [{{file: {tiny}}}], strategies: [single], ranks: [2], "
                                     "compute: {mode: gemm}, iterations: {block: 1, max: 2}}")
    (tmp_path / "link").symlink_to(environment / "bin/mergewise")
    assert output_of("env", "-iC", tmp_path, "./link", "run", "c").endswith("Report: out/c/report.html\n")


def test_it_has_the_commands_and_its_own_configs(environment: Path) -> None:
    assert str(environment) in output_of(environment / "bin/mergewise", "list", "configs")
    assert "--model" in output_of(environment / "bin/mergewise-export", "--help")
    assert subprocess.run([environment / "bin/mergewise", "run", "nothing"], check=False).returncode == 2


def test_the_libraries_come_along(environment: Path) -> None:
    (package,) = environment.glob("lib/*/site-packages/mergewise")
    needed = output_of("ldd", package / "bin/mergewise")
    for name in ("fmt", "yaml-cpp", "hwloc"):
        assert re.search(rf"lib{name}\S+ => {package}/", needed), needed
    assert (package / "lib/libopenblas.so.0").is_file()


def test_both_distributions_say_the_same_of_the_modules() -> None:
    whole, modules = (tomllib.loads((SOURCE / folder / "pyproject.toml").read_text()) for folder in (".", "reports"))
    for key in ("version", "requires-python", "dependencies"):
        assert whole["project"][key] == modules["project"][key]
    assert whole["project"]["scripts"].items() > modules["project"]["scripts"].items()
    packages = {"reports/" + name.split(".")[0] for name in modules["tool"]["setuptools"]["packages"]}
    assert set(whole["tool"]["scikit-build"]["wheel"]["packages"]) > packages
