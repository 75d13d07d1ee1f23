# SPDX-License-Identifier: Apache-2.0
"""The portable wheel. ci/wheel.sh itself fails unless auditwheel and twine accept it."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from .conftest import SOURCE
from .test_install import assert_help_leads_to_the_cited_pages, output_of
from .test_wheel import assert_a_run_ends_in_a_report, assert_the_hook_compresses, install_wheel

pytestmark = pytest.mark.nightly
CONDA = SOURCE / "build/portable-env"


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not any(map(shutil.which, ("micromamba", "mamba", "conda"))):
        pytest.skip("the portable wheel needs micromamba, mamba or conda")
    if not (os.environ.get("FETCHCONTENT_SOURCE_DIR_GLOO") or os.environ.get("GITHUB_ACTIONS")):
        pytest.skip("the portable wheel needs Gloo's source: set FETCHCONTENT_SOURCE_DIR_GLOO (docs/install.md)")
    return install_wheel(tmp_path_factory.mktemp("portable"), "--portable")


@pytest.fixture
def package(environment: Path) -> Path:
    (folder,) = environment.glob("lib/*/site-packages/mergewise")
    return folder


def devices_of(package: Path, libraries: Path) -> str:
    said = output_of("env", "-i", f"LD_LIBRARY_PATH={libraries}", package / "bin/mergewise", "list", "devices")
    return " ".join(said.split())


def test_a_run_ends_in_a_report(environment: Path, tmp_path: Path) -> None:
    assert_a_run_ends_in_a_report(environment, tmp_path)
    assert_help_leads_to_the_cited_pages(environment / "bin/mergewise", environment)


def test_it_carries_both_libraries_of_the_hook(environment: Path, package: Path, tmp_path: Path) -> None:
    assert_the_hook_compresses(environment, tmp_path)
    symbols = output_of("nm", "--dynamic", "--defined-only", package / "lib/libmergewise_compress_cuda.so").splitlines()
    assert symbols and all(" mw_" in line for line in symbols)


def test_it_loads_nothing_of_the_build_and_no_libstdcxx(package: Path) -> None:
    headers = output_of("objdump", "-p", package / "bin/mergewise", *package.glob("lib/*.so*"))
    assert not re.search(rf"PATH .*{SOURCE}|NEEDED +libstdc", headers)


@pytest.mark.usefixtures("environment")
def test_the_build_found_nothing_of_the_system() -> None:
    commands = output_of(CONDA / "bin/ninja", "-C", SOURCE / "build/portable", "-t", "commands", "mergewise_installed")
    headers = output_of(CONDA / "bin/ninja", "-C", SOURCE / "build/portable", "-t", "deps")
    assert "cblas.h" in headers
    assert re.findall(r"(?:\s|-I|-L|-isystem=)(/usr/\S+)", commands + headers) == []


def test_it_multiplies_and_communicates_on_glibc_2_28(package: Path, tmp_path: Path) -> None:
    """The sysroot has the loader and the libraries of glibc 2.28."""
    old = CONDA / "x86_64-conda-linux-gnu/sysroot/lib64"
    copy = shutil.copytree(package, tmp_path / "copy")
    program = copy / "bin/mergewise"
    for file in (*old.glob("lib*.so.[0-9]"), CONDA / "lib/libgcc_s.so.1"):
        if not (copy / "lib" / file.name).exists():
            (copy / "lib" / file.name).symlink_to(file)
    output_of(CONDA / "bin/patchelf", "--set-interpreter", old / "ld-2.28.so", program)
    tiny = copy / "share/mergewise/configs/models/tiny.yaml"
    (tmp_path / "c.yaml").write_text(f"{{name: c, workloads: [{{file: {tiny}}}], strategies: [single], ranks: [2], "
                                     "compute: {mode: gemm}, iterations: {block: 1, max: 2}}")
    output_of("env", "-iC", tmp_path, f"LD_LIBRARY_PATH={copy}/lib", program, "run", "c")
    assert (tmp_path / "out/c/result.json").is_file()


def test_the_gpu_module_loads_with_condas_nccl_and_cublas(package: Path) -> None:
    """Without a GPU the module throws and the program catches, which needs one C++ runtime for both."""
    said = devices_of(package, CONDA / "lib")
    assert re.search("driver|NVIDIA", said) and "cannot be loaded" not in said and ".so" not in said, said


def test_an_old_nccl_is_named(package: Path, tmp_path: Path) -> None:
    subprocess.run(["cc", "-shared", "-xc", "-", "-o", tmp_path / "libnccl.so.2"], text=True, check=True,
                   input="int ncclGetVersion(int* version) { *version = 22105; return 0; }")
    assert f"NCCL 2.28 or later is needed, found 2.21.5 at {tmp_path}/libnccl.so.2" in devices_of(package, tmp_path)


def test_every_library_has_a_license_text(package: Path) -> None:
    licenses = package / "share/licenses"
    assert (licenses / "gloo").is_file()
    for name in ("cli11", "cuda-cudart-static_linux-64", "fmt", "libgfortran5", "libhwloc", "libiconv", "libopenblas",
                 "libxml2-16", "nlohmann_json", "yaml-cpp-static"):
        assert {file.name for file in (licenses / name).iterdir()} > {"PACKAGE"}, name
