# SPDX-License-Identifier: Apache-2.0
"""The portable wheel. ci/wheel.sh itself fails unless auditwheel and twine accept it."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from .conftest import SOURCE
from .test_install import assert_help_leads_to_the_cited_pages, output_of
from .test_wheel import assert_a_run_ends_in_a_report, assert_the_hook_compresses, install_wheel

sys.path.insert(0, str(SOURCE / "tests/support"))
from needs import CUDA_TORCH_PYTHON, skip_or_fail  # noqa: E402

pytestmark = pytest.mark.nightly
CONDA = SOURCE / "build/portable-env"
CONDA_CUDA = SOURCE / "build/portable-env-cuda"
# This driver tells its version and the compute capability of one GPU, and can do nothing else.
DRIVER = """
int cuInit(unsigned flags) { return 0; }
int cuDriverGetVersion(int* version) { *version = VERSION; return 0; }
int cuDeviceGetCount(int* count) { *count = 1; return 0; }
int cuDeviceGet(int* gpu, int number) { *gpu = number; return 0; }
int cuDeviceGetAttribute(int* value, int which, int gpu) { *value = which == 75 ? GPU / 10 : GPU % 10; return 0; }
"""


@pytest.fixture(scope="module")
def environment(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not any(map(shutil.which, ("micromamba", "mamba", "conda"))):
        skip_or_fail("the portable wheel needs micromamba, mamba or conda")
    with pytest.MonkeyPatch.context() as patch:
        if not (os.environ.get("FETCHCONTENT_SOURCE_DIR_GLOO") or os.environ.get("GITHUB_ACTIONS")):
            output_of(SOURCE / "ci/packaging/debian_gloo.sh", SOURCE / "build/gloo-source")
            patch.setenv("FETCHCONTENT_SOURCE_DIR_GLOO", str(SOURCE / "build/gloo-source"))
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


@pytest.mark.usefixtures("environment")
def test_all_of_it_is_fully_optimized() -> None:
    commands = output_of(CONDA / "bin/ninja", "-C", SOURCE / "build/portable", "-t", "commands", "mergewise_installed")
    assert {re.findall(r" -O(\w)", line)[-1] for line in commands.splitlines() if " -c " in line} == {"3"}


def test_it_multiplies_and_communicates_on_glibc_2_28(package: Path, tmp_path: Path) -> None:
    """The sysroot has the loader and the libraries of glibc 2.28."""
    (old,) = CONDA.glob("*-conda-linux-gnu/sysroot/lib64")
    copy = shutil.copytree(package, tmp_path / "copy")
    program = copy / "bin/mergewise"
    for file in (*old.glob("lib*.so.[0-9]"), CONDA / "lib/libgcc_s.so.1"):
        if not (copy / "lib" / file.name).exists():
            (copy / "lib" / file.name).symlink_to(file)
    output_of(CONDA / "bin/patchelf", "--set-interpreter", old / "ld-2.28.so", program)
    tiny = copy / "share/mergewise/configs/models/tiny.yaml"
    (tmp_path / "c.yaml").write_text(
        f"{{name: c, workloads: [{{file: {tiny}}}], strategies: [single], ranks: [2], "
        "compute: {mode: gemm}, iterations: {block: 1, max: 2}}"
    )
    output_of("env", "-iC", tmp_path, f"LD_LIBRARY_PATH={copy}/lib", program, "run", "c")
    assert (tmp_path / "out/c/result.json").is_file()


def test_the_gpu_module_loads_with_condas_nccl_and_cublas(package: Path) -> None:
    """Without a GPU the module throws and the program catches, which needs one C++ runtime for both."""
    said = devices_of(package, CONDA_CUDA / "lib")
    assert re.search("driver|NVIDIA", said) and "cannot be loaded" not in said and ".so" not in said, said


@pytest.mark.usefixtures("environment")
def test_the_quick_build_of_pip_install_loads_those_libraries_too(tmp_path: Path) -> None:
    """It merges the binary's libraries, and its GPU module is not linked to NVIDIA's either."""
    options = ("SKBUILD=2", "MERGEWISE_QUICK_BUILD=ON", "MERGEWISE_TESTS=OFF", "MERGEWISE_BENCHMARKS=OFF")
    gloo = f"-DFETCHCONTENT_SOURCE_DIR_GLOO={gloo_source()}"
    cmake = ("cmake", "-GNinja", "-S", SOURCE, "-B", tmp_path, "-DCMAKE_CXX_COMPILER=g++", gloo)
    output_of(SOURCE / "ci/conda.sh", CONDA, "--", *cmake, *(f"-D{option}" for option in options))
    units = json.loads((tmp_path / "compile_commands.json").read_text())
    (loader,) = (
        unit for unit in units if "/Unity/" in unit["file"] and "/gpu_module.cpp" in Path(unit["file"]).read_text()
    )
    assert "-DMERGEWISE_UNLINKED_CUDA" in loader["command"]


def gloo_source() -> str:
    cache = (SOURCE / "build/portable/CMakeCache.txt").read_text()
    return re.findall(r"(?m)^gloo_SOURCE_DIR:STATIC=(.*)", cache)[0]


def compile_library(file: Path, source: str, *options: str) -> None:
    subprocess.run(["cc", "-shared", *options, "-xc", "-", "-o", file], input=source, text=True, check=True)


def test_it_has_real_code_from_the_v100_to_blackwell_and_ptx_for_later_gpus(package: Path) -> None:
    for name in ("mergewise_gpu.so", "libmergewise_compress_cuda.so"):
        real, ptx = (
            set(re.findall(r"\.sm_(\d+)\.", output_of(CONDA_CUDA / "bin/cuobjdump", kind, package / "lib" / name)))
            for kind in ("--list-elf", "--list-ptx")
        )
        assert real == {"70", "75", "80", "86", "89", "90", "100", "120"} and ptx == {"90", "100"}


@pytest.fixture(scope="module")
def libraries(environment: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """NVIDIA's own libraries, each in a directory that has no other."""
    cublas_13 = list(Path(CUDA_TORCH_PYTHON).parents[1].glob("lib/*/site-packages/nvidia/*/lib/libcublas.so.13"))
    if not cublas_13:
        skip_or_fail("there is no cuBLAS 13 beside PyTorch's CUDA wheel: run ci/setup.sh --nightly")
    directory = tmp_path_factory.mktemp("libraries")
    for version, source in (("12", CONDA_CUDA / "lib"), ("13", cublas_13[0].parent)):
        (directory / version).mkdir()
        for name in (f"libcublas.so.{version}", f"libcublasLt.so.{version}"):
            (directory / version / name).symlink_to(source / name)
    output_of(sys.executable, "-m", "pip", "install", "--no-deps", "--target", directory, "nvidia-nccl-cu12==2.19.3")
    return {"12": directory / "12", "13": directory / "13", "nccl": directory / "nvidia/nccl/lib"}


@pytest.mark.parametrize(
    ("installed", "driver", "gpu", "loaded"),
    [
        ("12", 12000, 70, "12"),
        ("13", 13000, 75, "13"),
        ("13 12", 13000, 70, "12"),
        ("13 12", 12040, 90, "12"),
        ("12 13", 13000, 120, "13"),
        ("13", 13000, 70, None),
        ("13", 12040, 80, None),
    ],
)
def test_it_loads_nccl_2_19_and_the_cublas_that_suits_the_gpu(
    package: Path, libraries: dict[str, Path], tmp_path: Path, installed: str, driver: int, gpu: int, loaded: str | None
) -> None:
    compile_library(tmp_path / "libcuda.so.1", DRIVER, f"-DVERSION={driver}", f"-DGPU={gpu}")
    path = ":".join(map(str, (tmp_path, *(libraries[name] for name in (*installed.split(), "nccl")))))
    said = output_of(
        "env",
        "-i",
        f"LD_LIBRARY_PATH={path}",
        "LD_DEBUG=libs",
        f"LD_DEBUG_OUTPUT={tmp_path}/log",
        package / "bin/mergewise",
        "list",
        "devices",
    )
    log = "".join(file.read_text() for file in tmp_path.glob("log*"))
    started = re.findall(r"calling init: (\S+/lib(?:cublas|nccl)\.so\S+)", log)
    cublas = [Path(file) for file in started if "libcublas" in file]
    assert str(libraries["nccl"] / "libnccl.so.2") in started
    if cublas and not cublas[0].is_relative_to(libraries["12"].parent):
        pytest.skip(f"this machine has {cublas[0]}, which the test cannot take away")
    assert [file.suffix for file in cublas] == ([f".{loaded}"] if loaded else [])
    # The module's own words show that it found every function. It gets no further with this driver.
    words = "cudaGetDeviceCount says" if loaded else "libcublas.so.12 is not found, and that of CUDA 13 needs"
    assert words in " ".join(said.split())


def test_a_cublas_too_old_for_blackwell_is_named(package: Path, libraries: dict[str, Path], tmp_path: Path) -> None:
    compile_library(tmp_path / "libcuda.so.1", DRIVER, "-DVERSION=12080", "-DGPU=100")
    compile_library(
        tmp_path / "libcublas.so.12",
        "int cublasGetProperty(int minor, int* value) { *value = minor ? 4 : 12; return 0; }",
    )
    (tmp_path / "libnccl.so.2").symlink_to(libraries["nccl"] / "libnccl.so.2")
    assert "need cuBLAS 12.8 or later, found 12.4" in devices_of(package, tmp_path)


def test_an_old_nccl_is_named(package: Path, tmp_path: Path) -> None:
    compile_library(tmp_path / "libnccl.so.2", "int ncclGetVersion(int* version) { *version = 21805; return 0; }")
    assert f"NCCL 2.19 or later is needed, found 2.18.5 at {tmp_path}/libnccl.so.2" in devices_of(package, tmp_path)


def test_every_library_has_a_license_text(package: Path) -> None:
    licenses = package / "share/licenses"
    assert (licenses / "gloo").is_file()
    (cudart,) = licenses.glob("cuda-cudart-static_linux-*")
    for name in (
        "cli11",
        cudart.name,
        "fmt",
        "libgfortran5",
        "libhwloc",
        "libiconv",
        "libopenblas",
        "libxml2-16",
        "nlohmann_json",
        "yaml-cpp-static",
    ):
        assert {file.name for file in (licenses / name).iterdir()} > {"PACKAGE"}, name
