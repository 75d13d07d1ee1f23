# SPDX-License-Identifier: Apache-2.0
"""What `cmake --install` leaves serves another project, wherever it is moved."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from .conftest import SOURCE
from .test_installed_manual import dead_links


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def prefix(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("installed")
    output_of("cmake", "--install", SOURCE / "build/release", "--prefix", folder / "first")
    return (folder / "first").rename(folder / "moved away")


@pytest.fixture(scope="module")
def consumer(prefix: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory in which tests/consumer was built."""
    build = tmp_path_factory.mktemp("consumer")
    output_of(
        "cmake",
        "-S",
        SOURCE / "tests/consumer",
        "-B",
        build,
        "-G",
        "Ninja",
        f"-DCMAKE_PREFIX_PATH={prefix}",
        "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON",
    )
    output_of("cmake", "--build", build)
    return build


def test_a_consumer_plans_as_the_program_does(prefix: Path, consumer: Path) -> None:
    profile = SOURCE / "tests/golden/planner/edge_ddp_cap.json"
    ends, iteration = output_of(consumer / "plan_profile", profile, "optimal").splitlines()
    plan = json.loads(
        output_of(prefix / "bin/mergewise", "plan", "--profile", profile, "--strategy", "optimal", "--format", "json")
    )
    assert [int(end) for end in ends.split()] == plan["groups"]
    assert float(iteration) == plan["iteration_ns"]


def test_the_program_for_google_benchmark_finds_the_installed_configs(prefix: Path) -> None:
    assert "step/resnet50/mg_wfbp/" in output_of(prefix / "bin/mergewise_steps", "papers", "--benchmark_list_tests")


def test_the_manual_shows_the_consumers_code_and_output(consumer: Path) -> None:
    section = (SOURCE / "docs/install.md").read_text().partition("## The C++ library")[2]
    blocks = dict(re.findall(r"(?s)```(\w+)\n(.*?)```", section))
    profile, strategy = blocks["sh"].split()[-2:]
    assert output_of(consumer / "plan_profile", SOURCE / profile, strategy).split() == blocks["text"].split()
    source = (SOURCE / "tests/consumer/plan_profile.cpp").read_text()
    assert [line for line in blocks["cpp"].splitlines() if line not in source] == []


def test_our_warnings_and_sanitizers_do_not_reach_it(consumer: Path) -> None:
    (entry,) = json.loads((consumer / "compile_commands.json").read_text())
    assert [word for word in entry["command"].split() if word.startswith(("-W", "-fsanitize"))] == []


def test_the_package_has_five_targets_and_no_path_of_the_checkout(prefix: Path) -> None:
    text = "".join(file.read_text() for file in (prefix / "lib/cmake/mergewise").iterdir())
    assert set(re.findall(r"add_library\(mergewise::(\w+)", text)) == {"core", "config", "cost", "plan", "strategies"}
    assert str(SOURCE) not in text


def test_public_headers_include_only_public_headers(prefix: Path) -> None:
    root = prefix / "include/mergewise"
    included = {name for file in root.rglob("*.hpp") for name in re.findall(r'#include "(.+)"', file.read_text())}
    assert included
    assert [name for name in included if not (root / name).is_file()] == []


def test_the_program_knows_no_source_folder(prefix: Path) -> None:
    files = [prefix / "bin/mergewise", *prefix.glob("lib/*.so")]
    assert [
        file.name
        for file in files
        if bytes(SOURCE) + b"\0" in file.read_bytes() or bytes(SOURCE / "configs") in file.read_bytes()
    ] == []


def assert_help_leads_to_the_cited_pages(program: Path, installation: Path) -> None:
    (manual,) = map(Path, re.findall(r"^Manual: (.+)", output_of(program, "--help"), re.MULTILINE))
    assert manual.is_relative_to(installation)
    cited = output_of(
        "git",
        "-C",
        SOURCE,
        "grep",
        "-hoE",
        r"\bdocs/[a-z-]+\.md",
        "--",
        "bench",
        "cmake",
        "configs",
        "kernels",
        "python/mergewise*",
        "reports/mergewise*",
        "workloads",
    ).split()
    assert "docs/pytorch.md" in cited
    assert [page for page in cited if not (manual.parent / page).is_file()] == []
    assert dead_links(manual.parent) == []


def test_the_help_leads_to_the_installed_manual(prefix: Path) -> None:
    assert_help_leads_to_the_cited_pages(prefix / "bin/mergewise", prefix)


def failure_of_configuring(build: Path, *options: str) -> str:
    """The text of the only error."""
    done = subprocess.run(
        [
            "cmake",
            "-S",
            SOURCE,
            "-B",
            build,
            "-G",
            "Ninja",
            "-DMERGEWISE_TESTS=OFF",
            "-DMERGEWISE_BENCHMARKS=OFF",
            *options,
        ],
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode != 0
    assert done.stderr.count("CMake Error") == 1, done.stderr
    return " ".join(done.stderr.split())


def test_one_message_names_all_missing_libraries_and_both_ways_to_get_them(tmp_path: Path) -> None:
    hidden = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("fmt", "CLI11", "BLAS")]
    said = failure_of_configuring(tmp_path, *hidden)
    assert "without: fmt, CLI11, OpenBLAS." in said
    assert "ci/setup.sh" in said and "environment.yml" in said


def test_the_compiler_of_a_conda_environment_gets_no_library_of_the_system(tmp_path: Path) -> None:
    for name in ("bin", "conda-meta"):
        (tmp_path / name).mkdir()
    (tmp_path / "bin/c++").symlink_to(shutil.which("c++"))
    said = failure_of_configuring(tmp_path / "build", f"-DCMAKE_CXX_COMPILER={tmp_path}/bin/c++")
    assert "without: fmt, yaml-cpp, nlohmann-json, CLI11, zlib, hwloc, OpenBLAS." in said


def test_a_wrong_copy_of_gloo_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FETCHCONTENT_SOURCE_DIR_GLOO", str(tmp_path))
    assert f"{tmp_path}, which has no gloo/allreduce.h" in failure_of_configuring(tmp_path / "build")


def stub_nvcc(directory: Path, release: str, targets: str = "80") -> Path:
    """An nvcc that tells its version and its targets, and compiles nothing."""
    nvcc = directory / "nvcc"
    nvcc.write_text(f"""#!/bin/sh
case $1 in
  --version) echo "Cuda compilation tools, release {release}, V{release}.1" ;;
  --list-gpu-arch) printf 'compute_%s\\n' {targets} ;;
  *) echo 'host_config.h:132:2: error: #error "unsupported GNU version!"; sorry' >&2; exit 1 ;;
esac
""")
    nvcc.chmod(0o755)
    return nvcc


@pytest.mark.parametrize(
    ("release", "reason"), [("11.8", "CUDA 12 or later is needed, found 11.8"), ("12.0", "unsupported GNU version")]
)
def test_an_unusable_nvcc_leaves_the_cpu_parts_unless_cuda_was_asked_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, release: str, reason: str
) -> None:
    monkeypatch.setenv("CUDACXX", str(stub_nvcc(tmp_path, release)))
    build = tmp_path / "build"
    done = subprocess.run(
        ["cmake", "-S", SOURCE, "-B", build, "-G", "Ninja", "-DMERGEWISE_TESTS=OFF", "-DMERGEWISE_BENCHMARKS=OFF"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert "Building without the module for GPUs" in done.stderr and reason in done.stderr
    commands = json.loads((build / "compile_commands.json").read_text())
    assert not any(entry["file"].endswith(".cu") for entry in commands)
    units = [Path(entry["file"]) for entry in commands if reason in entry["command"]]
    assert any("gpu_module.cpp" in unit.read_text() for unit in units)
    assert reason in failure_of_configuring(build, "-DMERGEWISE_CUDA=ON")


@pytest.mark.parametrize(
    ("known", "gpus", "expected"),
    [
        ("50 60 70 72 75 80 86 87 89 90", None, "70-real 75-real 80-real 86-real 89-real 90-real 90-virtual"),
        (
            "75 80 86 87 88 89 90 100 110 103 120 121",
            None,
            "75-real 80-real 86-real 89-real 90-real 100-real 120-real 90-virtual 100-virtual",
        ),
        ("61 70 80 86 90", "7.0 6.1 8.6 7.0", "70 86"),
        ("70 80 90", "12.0", "80-virtual"),
    ],
)
def test_the_targets_are_those_that_nvcc_knows(tmp_path: Path, known: str, gpus: str | None, expected: str) -> None:
    nvcc = stub_nvcc(tmp_path, "12.6", known)
    (tmp_path / "nvidia-smi").write_text(f"#!/bin/sh\nprintf '%s\\n' {gpus}\n")
    (tmp_path / "nvidia-smi").chmod(0o755)
    (tmp_path / "targets.cmake").write_text(
        f"cmake_minimum_required(VERSION 4.4)\ninclude([[{SOURCE}/cmake/MergewiseNvcc.cmake]])\n"
        f'mergewise_gpu_targets(targets [[{nvcc}]])\nmessage(STATUS "${{targets}}")\n'
    )
    said = output_of(
        "env",
        f"PATH={tmp_path}:{os.environ['PATH']}",
        "cmake",
        f"-DMERGEWISE_ONE_GPU_TARGET={gpus is not None}",
        "-P",
        tmp_path / "targets.cmake",
    )
    assert said.split()[1].split(";") == expected.split()


def test_the_page_names_the_pinned_gloo() -> None:
    (revision,) = re.findall(r"GIT_TAG (\w+)", (SOURCE / "cmake/FindOrFetchGloo.cmake").read_text())
    assert f"checkout {revision}" in (SOURCE / "docs/install.md").read_text()
