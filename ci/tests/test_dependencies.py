# SPDX-License-Identifier: Apache-2.0
"""CMake uses the libraries of a site's modules, and names those that are too old."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

SOURCE = Path(__file__).resolve().parents[2]


def configure(directory, files, cuda="OFF", options=(), **variables):
    """Returns CMake's messages and Ninja's rules. The files and the variables' paths are in the directory `module`."""
    for name, text in files.items():
        (directory / "module" / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / "module" / name).write_text(text)
    done = subprocess.run(
        [
            "cmake",
            "-GNinja",
            "-S",
            SOURCE,
            "-B",
            directory / "build",
            f"-DMERGEWISE_CUDA={cuda}",
            "-DMERGEWISE_TESTS=OFF",
            "-DMERGEWISE_BENCHMARKS=OFF",
            *options,
        ],
        capture_output=True,
        text=True,
        env=os.environ | {name: str(directory / "module" / path) for name, path in variables.items()},
        check=False,
    )
    return done.stderr, (directory / "build/build.ninja").read_text() if done.returncode == 0 else ""


def module(yaml, blas, hwloc):
    return {
        "lib/cmake/yaml-cpp/yaml-cpp-config.cmake": "add_library(yaml-cpp::yaml-cpp INTERFACE IMPORTED)\n"
        "target_compile_definitions(yaml-cpp::yaml-cpp INTERFACE YAML_OF_THE_MODULE)\n",
        "lib/cmake/yaml-cpp/yaml-cpp-config-version.cmake": f"set(PACKAGE_VERSION {yaml})\n",
        "include/openblas/cblas.h": "",
        "include/hwloc.h": "",
        "lib64/libhwloc.so": "",
        "include/openblas/openblas_config.h": f'#define OPENBLAS_VERSION " OpenBLAS {blas} "\n',
        "include/hwloc/autogen/config.h": f'#define HWLOC_VERSION "{hwloc}"\n',
    }


@pytest.mark.parametrize("variables", [{"CMAKE_PREFIX_PATH": ""}, {"CPATH": "include"}])
def test_a_module_is_used_unless_it_is_too_old(tmp_path, variables):
    said, rules = configure(tmp_path, module("0.6.3", "0.3.20", "2.7"), **variables)
    assert not rules
    for need in ("yaml-cpp 0.7 or later (found 0.6.3)", "OpenBLAS 0.3.21 or later", "hwloc 2.9 or later"):
        assert need in said
    said, rules = configure(tmp_path, module("0.8.0", "0.3.26", "2.11"), **variables)
    used = "YAML_OF_THE_MODULE", "module/include/openblas", "module/lib64/libhwloc.so"
    assert [word for word in used if word not in rules] == [], said


def test_an_older_compiler_is_refused_by_name(tmp_path):
    """The wrapper shows the headers of g++ 15, as far as the build looks at them."""
    (tmp_path / "version").write_text("#define _GLIBCXX_RELEASE 15\n")
    compiler = tmp_path / "older"
    compiler.write_text(f'#!/bin/sh\nexec c++ -I{tmp_path} "$@"\n')
    compiler.chmod(0o755)
    said, rules = configure(tmp_path, {}, options=[f"-DCMAKE_CXX_COMPILER={compiler}"])
    assert not rules and "needs g++ 16" in said and str(compiler) in said


def test_nvcc_gets_an_older_compiler_if_it_refuses_the_default(tmp_path, monkeypatch):
    if not shutil.which("nvcc"):
        pytest.skip("needs nvcc")
    nvcc = tmp_path / "nvcc"
    nvcc.write_text(
        '#!/bin/sh\ncase "$*" in *-ccbin*) ;; *.cu*) echo "error: too new" >&2; exit 1 ;; esac\n'
        f'exec {shutil.which("nvcc")} "$@"\n'
    )
    nvcc.chmod(0o755)
    monkeypatch.setenv("CUDACXX", str(nvcc))
    monkeypatch.delenv("CUDAHOSTCXX", raising=False)
    said, rules = configure(tmp_path, {}, "ON")
    assert "mergewise_gpu.so" in rules, said
    assert "-ccbin=/usr/bin/g++" in (tmp_path / "build/CMakeFiles/rules.ninja").read_text()


@pytest.mark.parametrize("is_missing", [False, True])
def test_only_the_program_for_google_benchmark_needs_that_library(tmp_path, is_missing):
    said, rules = configure(tmp_path, {}, options=[f"-DCMAKE_DISABLE_FIND_PACKAGE_benchmark={is_missing}"])
    assert "build bin/mergewise:" in rules, said
    assert ("build bin/mergewise_steps:" in rules) != is_missing


def test_the_cuda_runtime_is_that_of_nvcc_and_not_of_another_toolkit(tmp_path):
    if not shutil.which("nvcc"):
        pytest.skip("needs nvcc")
    other = {"lib/libcudart.so": "", "lib/libcudart_static.a": ""}
    said, rules = configure(tmp_path, other, "ON", CMAKE_PREFIX_PATH="")
    assert "libcudart_static.a" in rules and "module/lib/libcudart" not in rules, said


def test_nccl_home_overrides_the_nccl_of_the_system(tmp_path):
    if "mergewise_gpu.so" not in configure(tmp_path, {}, "AUTO")[1]:
        pytest.skip("needs nvcc")
    header = "#define NCCL_MAJOR 2\n#define NCCL_MINOR 21\n#define NCCL_PATCH 5\n"
    said, rules = configure(tmp_path, {"include/nccl.h": header, "lib/libnccl.so.2": ""}, "AUTO", NCCL_HOME="")
    assert [word for word in ("module/include", "module/lib") if word not in rules] == [], said


@pytest.mark.parametrize(("nccl_home", "loaded"), [("site", "site"), (None, "conda")])
def test_an_installation_in_conda_loads_the_nccl_of_nccl_home(tmp_path, monkeypatch, nccl_home, loaded):
    def compiled(name, code, *flags):
        file = tmp_path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(["cc", "-fPIC", "-o", file, "-xc", "-", *flags], input=code, text=True, check=True)
        return file

    (tmp_path / "conda/conda-meta").mkdir(parents=True)
    blas = compiled("conda/lib/libopenblas.so.0", "", "-shared")
    for place in ("conda", "site"):
        compiled(f"{place}/lib/libnccl.so.2", f'const char* place = "{place}";', "-shared")
    binary = compiled(
        "conda/lib/python3/site-packages/package/bin/program",
        "#include <stdio.h>\nextern const char* place; int main() { puts(place); }",
        f"-L{tmp_path}/site/lib",
        "-l:libnccl.so.2",
        f"-Wl,-rpath,{tmp_path}/conda/lib:{tmp_path}/site/lib",
    )
    monkeypatch.delenv("LD_LIBRARY_PATH", raising=False)
    nccl = tmp_path / nccl_home / "lib" if nccl_home else ""
    subprocess.run([SOURCE / "ci/packaging/copy_libraries.sh", binary.parents[1], blas, nccl], check=True)
    assert subprocess.check_output([binary], text=True).strip() == loaded
