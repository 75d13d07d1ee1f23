# SPDX-License-Identifier: Apache-2.0
"""A bundle works wherever it is put, with nothing of the checkout that made it."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from .conftest import SOURCE
from .test_installed_manual import dead_links

sys.path.insert(0, str(SOURCE / "tests/support"))
from needs import need_gpu_module

CONFIG = """
name: small
workloads: [{model: resnet18, batch: 1}]
strategies: [single]
ranks: [2]
compute: {mode: timed, accelerator: v100}
iterations: {block: 1, max: 2, target: 0.5}
"""


@pytest.fixture(scope="module")
def bundle(tmp_path_factory):
    """Made in one place and moved to another."""
    made = tmp_path_factory.mktemp("made") / "bundle"
    done = subprocess.run(["ci/bundle.sh", made], cwd=SOURCE, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return made.rename(tmp_path_factory.mktemp("elsewhere") / "moved")


def run_alone(bundle, *arguments, program="mergewise", **environment):
    """In a namespace where the checkout is an empty folder, where that may be made; else as it is."""
    hidden = ["unshare", "--mount", "bash", "-c", 'mount -t tmpfs none "$0" && exec "$@"', SOURCE]
    can_hide = subprocess.run([*hidden, "true"], capture_output=True).returncode == 0
    return subprocess.run([*(hidden if can_hide else []), bundle / "bin" / program, *arguments], cwd=bundle,
                          capture_output=True, text=True, env={"PATH": os.environ["PATH"], **environment})


def programs_of(bundle):
    return [path for folder in ("bin", "lib", "libexec") for path in (bundle / folder).glob("*") if path.is_file()]


def test_the_program_lists_plans_and_runs_without_the_checkout(bundle, tmp_path):
    (tmp_path / "small.yaml").write_text(CONFIG)
    profile = shutil.copy(SOURCE / "tests/golden/planner/edge_ddp_cap.json", tmp_path)
    for arguments in (["list", "devices"], ["plan", "--profile", profile, "--strategy", "mg_wfbp"],
                      ["run", tmp_path / "small.yaml", "--ranks", "2", "--out", tmp_path / "out"]):
        done = run_alone(bundle, *arguments)
        assert done.returncode == 0, done.stderr
    assert (tmp_path / "out/result.json").exists()
    done = run_alone(bundle, tmp_path / "small.yaml", "--benchmark_min_time=0.01", program="mergewise_steps")
    assert done.returncode == 0 and "step/resnet18/single/" in done.stdout, done.stderr


def test_libraries_lie_in_the_bundle_or_belong_to_the_system(bundle):
    """The loader must find ours before the system's: a machine that builds has both."""
    system = ("libc.", "libm.", "libdl.", "librt.", "libutil.", "libpthread.", "libibverbs.",
              "libnl-", "libudev.", "libcublas", "libcupti", "libnccl", "linux-vdso.", "/lib64/ld-linux", "/lib/ld-linux")
    for program in programs_of(bundle):
        needed = subprocess.run(["ldd", program], capture_output=True, text=True, check=True).stdout
        for line in needed.splitlines():
            name = line.split()[0]
            assert name.startswith(system) or str(bundle) in line, f"{program.name}: {line}"


def test_ld_library_path_comes_before_the_bundles_own_paths(bundle):
    """The loader searches an RPATH before that variable, and a RUNPATH after it."""
    headers = subprocess.check_output(["objdump", "-p", *programs_of(bundle)], text=True).split()
    assert "RUNPATH" in headers and "RPATH" not in headers


def test_real_work_loads_the_bundles_openblas(bundle):
    done = run_alone(bundle, "describe", "share/mergewise/configs/models/tiny.yaml", "--measure", LD_DEBUG="libs")
    assert done.returncode == 0, done.stderr
    assert re.search(rf"calling init: {bundle}/\S*libopenblas", done.stderr)


def test_it_holds_what_its_page_promises(bundle):
    for name in ("README.md", "LICENSE", "gpu_check.sh", "share/mergewise/configs/quickstart.yaml", "share/licenses",
                 "share/mergewise/docs/install.md", "lib/libmergewise_compress.so"):
        assert (bundle / name).exists(), name
    assert dead_links(bundle / "share/mergewise") == []
    (wheel,) = bundle.glob("*.whl")
    listed = subprocess.run([sys.executable, "-m", "zipfile", "-l", wheel], capture_output=True, text=True, check=True)
    assert "mergewise_report/templates/" in listed.stdout and "convergence/page.css" in listed.stdout
    assert "mergewise/py.typed" in listed.stdout and "mergewise_torch/tuning/" in listed.stdout
    assert [path for path in bundle.rglob("*") if path.is_symlink()] == []


@pytest.fixture
def nccl(bundle):
    """The one that this machine has."""
    module = bundle / "lib/mergewise_gpu.so"
    need_gpu_module(module)
    return Path(re.search(r"libnccl.so.2 => (\S+)", subprocess.check_output(["ldd", module], text=True))[1]).resolve()


def devices_of(program, **environment):
    return subprocess.check_output([program, "list", "devices"], text=True, env=environment)


@pytest.mark.parametrize(("variable", "value"), [
    ("VIRTUAL_ENV", ".local"), ("CONDA_PREFIX", ".local"), ("PATH", ".local/bin"), ("HOME", ""),
    ("PYTHONPATH", ".local/lib/python3.12/site-packages")])
def test_the_nccl_beside_pytorch_serves_where_there_is_no_other(bundle, nccl, tmp_path, variable, value):
    """The machine's own is hidden by another name, which the module asks for and only Python's packages have."""
    home = tmp_path / "a [home]"
    wheel = home / ".local/lib/python3.12/site-packages/nvidia/nccl/lib"
    wheel.mkdir(parents=True)
    (home / ".local/bin").mkdir()
    subprocess.run(["cc", "-shared", "-Wl,-soname,libonly.so.2,--no-as-needed", nccl, "-o", wheel / "libonly.so.2"],
                   check=True)
    copy = shutil.copytree(bundle, tmp_path / "bundle")
    subprocess.run(["patchelf", "--replace-needed", "libnccl.so.2", "libonly.so.2", copy / "lib/mergewise_gpu.so"],
                   check=True)
    assert "libonly.so.2 is not found" in devices_of(copy / "bin/mergewise")
    assert devices_of(copy / "bin/mergewise", **{variable: str(home / value)}) == devices_of(bundle / "bin/mergewise")


def test_an_nccl_that_lacks_newer_functions_is_named_as_too_old(bundle, nccl, tmp_path):
    old = ("int ncclGetVersion(int* version) { *version = 21805; return 0; }"
           "void ncclCommAbort() {} void ncclCommDestroy() {}")
    subprocess.run(["cc", "-shared", "-xc", "-", "-o", tmp_path / "libnccl.so.2"], input=old, text=True, check=True)
    said = " ".join(devices_of(bundle / "bin/mergewise", LD_LIBRARY_PATH=str(tmp_path)).split())
    assert f"NCCL 2.19 or later is needed, found 2.18.5 at {tmp_path}/libnccl.so.2" in said


def test_an_nccl_that_needs_a_newer_libstdcxx_gets_that_advice(bundle, nccl, tmp_path):
    (tmp_path / "versions").write_text("CXXABI_99 { global: newer; };")
    for source, *arguments in [
        ("void newer() {}", "-Wl,-soname,libstdc++.so.6,--version-script,versions", "-o", "libnewer.so"),
        ("void newer(); void use() { newer(); }", "-L.", "-lnewer", "-o", "libnccl.so.2"),
    ]:
        subprocess.run(["cc", "-shared", "-xc", "-", *arguments], input=source, cwd=tmp_path, text=True, check=True)
    said = " ".join(devices_of(bundle / "bin/mergewise", LD_LIBRARY_PATH=str(tmp_path)).split())
    assert "CXXABI_99" in said and "a newer libstdc++ in LD_LIBRARY_PATH" in said


@pytest.mark.parametrize(("before", "end"), [("/driver", "/lib:/driver"), ("", "/lib")])
def test_the_pages_library_path_keeps_the_old_one(before, end):
    (line,) = re.findall("^export LD_LIBRARY_PATH.*", (SOURCE / "docs/install.md").read_text(), re.MULTILINE)
    script = f'LD_LIBRARY_PATH={before}; {line}; printf %s "$LD_LIBRARY_PATH"'
    assert subprocess.check_output(["sh", "-c", script], text=True).endswith(end)


@pytest.mark.parametrize(("options", "words"), [
    (["--max-mib", "60"], ["bin/mergewise", "at most 60"]), (["--max-mib", "much"], ["whole number"]),
    (["--max-mib", "70"], []), ([], [])])
def test_the_size_is_limited_only_on_request(repository, tmp_path, options, words):
    """With an installation, and a Python, that do nothing but write a large file."""
    for name, body in {"ci/build.sh": "", ".venv/bin/python": "", "bin/patchelf": "", "bin/ldd": "",
                       "bin/cmake": 'mkdir -p "$4/bin"; truncate -s 61M "$4/bin/mergewise"'}.items():
        repository.write(name, f"#!/usr/bin/env bash\n{body}\n").chmod(0o755)
    for name in ("LICENSE", "build/release/CMakeCache.txt"):
        repository.write(name, "")
    done = subprocess.run(["ci/bundle.sh", *options, tmp_path / "bundle"], cwd=repository.root, capture_output=True,
                          text=True, env={**os.environ, "PATH": f"{repository.root}/bin:{os.environ['PATH']}"})
    assert done.returncode == (1 if words else 0), done.stderr
    assert all(word in done.stderr for word in words), done.stderr
    assert (tmp_path / "bundle").exists() == (not words)
