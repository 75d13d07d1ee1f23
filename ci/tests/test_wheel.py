# SPDX-License-Identifier: Apache-2.0
"""The wheel, installed into an environment of its own and used from an empty folder."""

import ast
import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest
import tomllib

from .conftest import SOURCE
from .test_install import assert_help_leads_to_the_cited_pages, output_of

sys.path.insert(0, str(SOURCE / "tests/support"))
from needs import NEW_TORCH_PYTHON, TORCH_PYTHON, need_gpu_module, skip_or_fail  # noqa: E402

COMPRESSED_STEP = """
import mergewise, torch, torch.distributed as dist
dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
ddp = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(4, 1, bias=False))
ddp.register_comm_hook(*mergewise.compression(ddp, "topk", density=0.5))
ddp(torch.tensor([1.0, -4.0, 2.0, 3.0])).backward()
print(ddp.module.weight.grad.tolist(), open("/proc/self/maps").read(), flush=True)
"""


def make_environment(directory: Path) -> Path:
    """The environment borrows the libraries of the tests' environment, which saves installing them again."""
    output_of(sys.executable, "-m", "venv", "--without-pip", directory)
    (site,) = directory.glob("lib/*/site-packages")
    for entry in Path(sysconfig.get_path("purelib")).iterdir():
        if not entry.name.startswith("mergewise"):
            (site / entry.name).symlink_to(entry)
    return directory


def install_wheel(folder: Path, *options: str) -> Path:
    subprocess.run([SOURCE / "ci/wheel.sh", *options, folder], check=True)
    (wheel,) = folder.glob("mergewise-*-py3-none-*.whl")
    python = make_environment(folder / "venv") / "bin/python"
    output_of(sys.executable, "-m", "pip", "--python", python, "install", "--no-deps", "--ignore-installed", wheel)
    return folder / "venv"


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return install_wheel(tmp_path_factory.mktemp("wheel"))


def assert_a_run_ends_in_a_report(environment: Path, tmp_path: Path) -> None:
    (tiny,) = environment.glob("lib/*/site-packages/mergewise/share/mergewise/configs/models/tiny.yaml")
    (tmp_path / "c.yaml").write_text(
        f"{{name: c, workloads: [{{file: {tiny}}}], strategies: [single], ranks: [2], "
        "compute: {mode: gemm}, iterations: {block: 1, max: 2}}"
    )
    (tmp_path / "link").symlink_to(environment / "bin/mergewise")
    assert output_of("env", "-iC", tmp_path, "./link", "run", "c").endswith("Report: out/c/report.html\n")


def test_a_run_ends_in_a_report_without_any_variable(environment: Path, tmp_path: Path) -> None:
    assert_a_run_ends_in_a_report(environment, tmp_path)


def run_notebook(source: object, shell: Callable[[str], object], cells: int = 3) -> list[dict[str, str]]:
    """Runs the first cells as IPython would, with `shell` for their commands. Returns what they display."""
    shown: list[dict[str, str]] = []
    names = {"shell": shell, "display": lambda data, raw: shown.append(data)}
    for cell in json.loads((SOURCE / "examples/selftest.ipynb").read_text())["cells"][:cells]:
        code = "".join(cell["source"]).replace('SOURCE = ""', f"SOURCE = {str(source)!r}")
        code = re.sub(r"(?m)^( *)[!%](.*)", lambda line: f"{line[1]}shell(f{line[2]!r})", code)
        if awaited := eval(compile(code, cell["id"], "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names):
            asyncio.run(awaited)
    return shown


def test_the_notebook_passes_the_selftest_on_an_emulated_gpu(
    environment: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    need_gpu_module(SOURCE / "build/release/lib/mergewise_gpu.so")
    emulated = SOURCE / "build/release/emulated/lib/mergewise_gpu.so"
    if not emulated.exists():
        skip_or_fail(f"there is no {emulated}: run ci/build.sh release emulated")
    own = make_environment(tmp_path / "venv")
    monkeypatch.chdir(tmp_path)
    said = []

    def shell(command: str) -> None:
        if "nvidia-cudnn" in command:  # The emulated GPU has its own cuDNN.
            return
        # A loaded machine needs a larger budget.
        command = command.replace("pip ", "python -m pip --disable-pip-version-check ").replace(
            "mergewise selftest", f"mergewise selftest --budget 10m --python {NEW_TORCH_PYTHON}"
        )
        said.append(
            output_of(
                "env",
                "-i",
                f"PATH={own}/bin:{os.defpath}",
                "PIP_NO_INDEX=1",
                "PTX_GPUS=1",
                "sh",
                "-c",
                command,
            )
        )
        shutil.copy(emulated, next(own.glob("lib/*/site-packages/mergewise/lib")))

    (page,) = run_notebook(next(environment.parent.glob("*.whl")), shell)
    assert "1 x Fake GPU" in said[1] and said[1].endswith("7 passed, 0 skipped\n"), said[1]
    assert "Emulated GPUs." in page["text/html"]


# It stands in for conda's programs, and lets `pip wheel` leave a file.
MICROMAMBA = """#!/bin/sh
echo "$*" >>"$HOME/calls"
if [ "$1" = env ]; then mkdir -p "$4" && test -f "$6"; else touch mergewise-1-py3-none-any.whl; fi
"""


def test_the_notebook_builds_a_repository_with_the_compiler_of_conda(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = tmp_path / "my home"

    async def install(_packages: object, prefix: Path, **_options: object) -> None:
        (prefix / "bin").mkdir(parents=True, exist_ok=True)
        (prefix / "bin/micromamba").write_text(MICROMAMBA)
        (prefix / "bin/micromamba").chmod(0o755)

    installed = []

    def shell(command: str) -> None:
        if command.startswith("pip install"):
            installed.append(command)
        else:
            subprocess.run(command, shell=True, check=False)

    monkeypatch.setitem(sys.modules, "rattler", mock.Mock(solve=mock.AsyncMock(), install=install))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("PATH", os.defpath)
    run_notebook(f"git+file://{SOURCE}", shell, cells=1)
    cuda, compiler, build = (home / "calls").read_text().splitlines()
    assert cuda.endswith("/env-cuda --file ci/environment-cuda.yml")
    assert compiler.endswith("/env --file environment.yml")
    assert build.startswith(f"run --prefix {home}/mergewise-build/env ") and "MERGEWISE_CUDA=ON" in build
    assert installed[-1].endswith("/mergewise-1-py3-none-any.whl")
    with pytest.raises(AssertionError, match="The build failed"):
        run_notebook(tmp_path / "no repository", shell, cells=1)


def test_neither_the_emulator_nor_googletest_nor_cudnn_ships(environment: Path) -> None:
    (package,) = environment.glob("lib/*/site-packages/mergewise")
    for file in (package / "bin/mergewise", *package.glob("lib/*.so*")):
        content = file.read_bytes()
        assert not any(mark in content for mark in (b"PTX_TROUBLE", b"fake_cuda", b"gtest_filter")), file
        assert "cudnn" not in output_of("objdump", "-p", file)


def link_packages(environment: Path, tmp_path: Path) -> Path:
    """The Python with PyTorch sees only the wheel's package, since the environment's NumPy may not fit it."""
    (package,) = environment.glob("lib/*/site-packages/mergewise_torch")
    for name in ("mergewise", "mergewise_torch"):
        (tmp_path / name).symlink_to(package.with_name(name))
    return package


def assert_the_hook_compresses(environment: Path, tmp_path: Path) -> None:
    package = link_packages(environment, tmp_path)
    said = output_of("env", "-iC", tmp_path, "GLOO_SOCKET_IFNAME=lo", TORCH_PYTHON, "-c", COMPRESSED_STEP)
    assert said.startswith("[[0.0, -4.0, 0.0, 3.0]]")
    assert f"{package.resolve().parent}/mergewise/lib/libmergewise_compress.so" in said


def test_the_compression_hook_finds_its_library(environment: Path, tmp_path: Path) -> None:
    assert_the_hook_compresses(environment, tmp_path)


@pytest.mark.parametrize(
    ("framework", "ranks"), [("trainer", 2), ("hsdp", 2), pytest.param("hsdp", 4, marks=pytest.mark.nightly)]
)
def test_one_line_compresses_a_training(environment: Path, tmp_path: Path, framework: str, ranks: int) -> None:
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON} with PyTorch: run ci/setup.sh --tests")
    link_packages(environment, tmp_path)
    script = shutil.copy(SOURCE / f"examples/compress_with_{framework}.py", tmp_path)
    said = output_of(
        "env",
        "-iC",
        tmp_path,
        f"HOME={tmp_path}",
        "GLOO_SOCKET_IFNAME=lo",
        "HF_HUB_OFFLINE=1",
        "CUDA_VISIBLE_DEVICES=",
        NEW_TORCH_PYTHON,
        "-m",
        "torch.distributed.run",
        "--standalone",
        "--local-addr=127.0.0.1",
        f"--nproc-per-node={ranks}",
        script,
    )
    found = re.search(
        r"30 of 30 steps were compressed, to 0.2[56] of the bytes. The loss went from (\S+) to (\S+)\. "
        "The replicas are equal.",
        said,
    )
    assert found and float(found[2]) < float(found[1]) / 1.5, said


def test_it_carries_libstdcxx_and_the_tag_covers_the_glibc_that_the_files_need(environment: Path) -> None:
    (wheel,) = environment.parent.glob("*.whl")
    (tag,) = re.findall(r"-manylinux_2_(\d+)_", wheel.name)
    (package,) = environment.glob("lib/*/site-packages/mergewise")
    needs = output_of("objdump", "-p", package / "bin/mergewise", *package.glob("lib/**/*.so*"))
    assert int(tag) >= max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs)))
    assert f"libstdc++.so.6 => {package}/" in output_of("ldd", package / "bin/mergewise")
    (info,) = environment.glob("lib/*/site-packages/mergewise-*.dist-info")
    assert f"Tag: py3-none-manylinux_2_{tag}_" in (info / "WHEEL").read_text()


def test_it_has_its_license_and_those_of_its_libraries(environment: Path) -> None:
    (info,) = environment.glob("lib/*/site-packages/mergewise-*.dist-info")
    assert "\nLicense-Expression: Apache-2.0\n" in (info / "METADATA").read_text()
    assert (info / "licenses/LICENSE").read_text() == (SOURCE / "LICENSE").read_text()
    licensed = " ".join(file.name for file in (info.parent / "mergewise/share/licenses").iterdir())
    for name in ("cli11", "fmt", "gloo", "hwloc", "libstdc", "nlohmann", "openblas", "yaml"):
        assert name in licensed


def test_the_help_leads_to_the_wheels_manual(environment: Path) -> None:
    assert_help_leads_to_the_cited_pages(environment / "bin/mergewise", environment)


def test_the_portable_build_names_the_tools_that_it_needs(repository, tmp_path: Path) -> None:
    (tmp_path / "bin").mkdir()
    for name in ("bash", "dirname", "mktemp", "realpath", "rm"):
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    done = subprocess.run(
        [repository.root / "ci/wheel.sh", "--portable"],
        capture_output=True,
        text=True,
        check=False,
        env={"PATH": str(tmp_path / "bin")},
    )
    assert done.returncode == 1
    assert "needs micromamba, mamba or conda" in done.stderr


def test_it_has_the_commands_and_its_own_configs(environment: Path) -> None:
    assert str(environment) in output_of(environment / "bin/mergewise", "list", "configs")
    assert "--model" in output_of(environment / "bin/mergewise-export", "--help")
    assert subprocess.run([environment / "bin/mergewise", "run", "nothing"], check=False).returncode == 2


def test_it_has_the_program_for_google_benchmark(environment: Path) -> None:
    listed = output_of(environment / "bin/mergewise_steps", "papers", "--benchmark_list_tests")
    assert "step/resnet50/mg_wfbp/" in listed


def test_the_libraries_come_along(environment: Path) -> None:
    (package,) = environment.glob("lib/*/site-packages/mergewise")
    needed = output_of("ldd", package / "bin/mergewise")
    for name in ("fmt", "yaml-cpp", "hwloc"):
        assert re.search(rf"lib{name}\S+ => {package}/", needed), needed
    assert (package / "lib/libopenblas.so.0").is_file()


def test_the_distribution_lists_every_package() -> None:
    listed = tomllib.loads((SOURCE / "pyproject.toml").read_text())["tool"]["scikit-build"]["wheel"]["packages"]
    packages = {file.parent.resolve() for top in ("python", "reports") for file in SOURCE.glob(f"{top}/*/__init__.py")}
    assert {SOURCE / name for name in listed} == packages


def test_the_sdist_has_every_source_of_the_wheel_and_no_link(tmp_path: Path) -> None:
    output_of(sys.executable, "-m", "build", "--sdist", "--outdir", tmp_path, SOURCE)
    (sdist,) = tmp_path.glob("mergewise-*.tar.gz")
    with tarfile.open(sdist) as archive:
        assert all(member.isfile() for member in archive)
        packed = {name.partition("/")[2] for name in archive.getnames()}
    needed = output_of(
        "git",
        "-C",
        SOURCE,
        "ls-files",
        "--",
        "bench",
        "ci/packaging",
        "cmake",
        "configs",
        "docs",
        "examples",
        "kernels",
        "python",
        "reports/mergewise_report",
        "reports/mergewise_track",
        "workloads",
        "CMakeLists.txt",
        "CHANGELOG.md",
        "LICENSE",
        "pyproject.toml",
    ).split()
    assert set(needed) <= packed
