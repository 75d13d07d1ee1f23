# SPDX-License-Identifier: Apache-2.0
"""What ci/test.sh makes of its parts, and that ci/setup.sh has nothing to do the second time."""

import os
import re
import subprocess
import sys

import pytest

from .conftest import SOURCE

RUNNER = "#!/usr/bin/env bash\n"
NIGHTLY_JOBS = set(re.search(r"part: \[(.*)\]", (SOURCE / ".github/workflows/nightly.yml").read_text())[1].split(", "))


@pytest.fixture
def stubbed(repository):
    """The repository with runners that say what they were asked and succeed."""
    runners = {
        "ci/setup.sh": 'echo "setup $*"\n',
        "ci/build.sh": 'echo "built $*"\n',
        "ci/lint.sh": 'echo "lint: $* ok"\n',
        "ci/conda.sh": 'echo "conda $*"\n',
        **dict.fromkeys(("ci/packaging/debian_gloo.sh", "ci/support/arm_libraries.sh", "build/newest/bin/mergewise"), "true\n"),
        "ci/without_cuda.sh": 'echo "hidden $*" >>hidden; echo "test: took 9 s"\n',
        "tests/fuzz/fuzz.py": 'echo "fuzz: all found nothing"\n',
        **{f"build/release/bin/unit_{name}": 'echo "[  PASSED  ] 3 tests."\n'
           for name in ("calibration", "kernels", "control", "papers")},
        "bin/ctest": 'echo "ctest $*"; echo "100% tests passed, 0 tests failed out of 7"\n',
        ".venv/bin/python": 'echo "python $*"; echo "5 passed in 0.10s"\n',
    }
    for name, body in runners.items():
        repository.write(name, RUNNER + body).chmod(0o755)
    return repository


def run_tests(repository, *parts, ci=""):
    path = f"{repository.root}/bin:{os.environ['PATH']}"
    return subprocess.run(["ci/test.sh", *parts], cwd=repository.root, capture_output=True, text=True,
                          env={**os.environ, "PATH": path, "CI": ci})


def summary(done):
    (table,) = (part for part in done.stdout.split("\n\n")[1:] if "\nskipped " in part)
    return [line.split(maxsplit=1) for line in table.splitlines()]


@pytest.mark.parametrize("asked, parts, needs", [
    ([], {"cpu"}, "--cpu-tests"),
    (["extended"], {"slow", "gpu", "integration", "asan", "tsan", "headers"}, "--tests"),
    (["nightly"], NIGHTLY_JOBS, "--nightly"),
    (["all"], {"cpu", "slow", "gpu", "integration", "asan", "tsan", "headers", *NIGHTLY_JOBS}, "--nightly"),
    (["release", "python", "asan", "tsan"], {"release", "python", "asan", "tsan"}, "--tests"),
    (["quick", "emulated"], {"quick", "emulated"}, "--tests"),
])
def test_a_tier_runs_its_parts_and_installs_only_what_they_need(stubbed, asked, parts, needs):
    done = run_tests(stubbed, *asked)
    assert done.returncode == 0, done.stderr
    *runners, skipped, _ = summary(done)
    assert {part for part, _ in runners} == parts and skipped == ["skipped", "0"]
    assert {line for part, line in runners if part not in ("no_cuda", "headers", "newest", "fuzz")} == {
        "100% tests passed, 0 tests failed out of 7", "5 passed in 0.10s"}
    assert f"setup --describe {needs}\nsetup {needs}\n" in done.stdout


@pytest.mark.parametrize("name, body, line", [
    ("bin/ctest", 'echo "90% tests passed, 1 tests failed out of 10"; exit 8\n',
     ["cpu", "90% tests passed, 1 tests failed out of 10"]),
    (".venv/bin/python", 'echo "1 failed, 4 passed in 0.1s"; exit 1\n', ["gpu", "1 failed, 4 passed in 0.1s"]),
    (".venv/bin/python", '[[ $* != *"first_tier python/tests reports/tests" ]] || { echo "1 failed in 1s"; exit 1; }\n',
     ["cpu", "1 failed in 1s"]),
    ("ci/build.sh", '[ "$1" != tsan ]\n', ["tsan", "FAILED: the build"]),
    ("ci/build.sh", '[ "$2" != cpu_tests ]\n', ["cpu", "FAILED: the build"]),
    ("build/newest/bin/mergewise", "exit 3\n", ["newest", "FAILED: the self-test"]),
    ("ci/conda.sh", "false\n", ["cuda12", "FAILED: the build"]),
    ("ci/without_cuda.sh", 'echo "test: took 9 s"; echo "test: FAILED"; exit 1\n', ["no_cuda", "test: FAILED"]),
    ("ci/lint.sh", 'echo "lint: headers FAILED"; exit 1\n', ["headers", "lint: headers FAILED"]),
])
def test_a_part_that_fails_fails_all_but_the_rest_runs(stubbed, name, body, line):
    stubbed.write(name, RUNNER + body)
    done = run_tests(stubbed, "all")
    assert done.returncode == 1
    assert line in summary(done)
    assert "test: portable_wheel took" in done.stdout
    assert done.stdout.endswith("test: FAILED\n")


def test_the_nightly_tier_builds_with_nvcc_12_and_without_the_toolkit(stubbed):
    said = run_tests(stubbed, "nightly").stdout
    assert "conda build/cuda12-env ci/environment-cuda.yml\n" in said and "built cuda12 mergewise" in said
    assert "ctest --preset cuda12" in said and "test_older_gpus.py" in said
    assert (stubbed.root / "hidden").read_text() == "hidden ci/test.sh cpu slow\n"


@pytest.mark.parametrize("left", ["MERGEWISE_NVCC-NOTFOUND", "/usr/bin/nvcc"])
def test_a_command_runs_without_the_toolkit_in_a_build_of_its_own_or_not_at_all(repository, left):
    if subprocess.run(["unshare", "--mount", "--map-root-user", "true"], capture_output=True).returncode != 0:
        pytest.skip("this user cannot create a mount namespace")
    repository.replace("CMakeLists.txt", "add_library", f'set(MERGEWISE_NVCC {left} CACHE FILEPATH "")\nadd_library')
    script = "! test -e /usr/local/cuda/bin && touch build/release/made"
    done = subprocess.run(["ci/without_cuda.sh", "sh", "-c", script], cwd=repository.root, capture_output=True,
                          text=True)
    found = left.startswith("/")
    assert done.returncode == found and ("still finds /usr/bin/nvcc" in done.stderr) == found
    assert (repository.root / "build/without-cuda/made").exists() != found
    assert not any((repository.root / "build/release").iterdir())


@pytest.mark.parametrize("part, passed, reason, ci, code", [
    ("nccl_versions", 1, "no nvcc", "true", 1), ("nccl_versions", 1, "no nvcc", "", 0), ("cuda12", 90, "no V100", "true", 1),
    ("gpu", 1, "no nvcc", "true", 1), ("gpu", 90, "no V100", "true", 0), ("slow", 1, "set MERGEWISE_REFERENCE", "true", 0)])
def test_in_ci_a_part_fails_if_it_skips_the_tests_for_which_it_exists(stubbed, part, passed, reason, ci, code):
    stubbed.write(".venv/bin/python", f'{RUNNER}echo "SKIPPED [25] a.py:7: {reason}"; echo "{passed} passed, 25 skipped in 1s"\n')
    done = run_tests(stubbed, part, ci=ci)
    assert done.returncode == code == ("FAILED: 25 tests were skipped" in done.stdout)


@pytest.mark.parametrize("has_cuda", [False, True])
def test_the_first_tier_runs_a_step_over_nccl_if_it_can_and_says_what_it_left_out(stubbed, has_cuda):
    if has_cuda:
        stubbed.write("build/release/lib/mergewise_gpu.so", "")
    printed = run_tests(stubbed).stdout
    last = printed.split("\n\n")[-1]
    assert ("test_a_step_over_nccl_is_verified" in printed) == has_cuda != ("no GPU code ran" in last)
    assert "ci/test.sh emulated" in last and "ci/test.sh extended" in last


def test_skipped_tests_are_counted_by_reason(stubbed):
    stubbed.write(".venv/bin/python", RUNNER + 'echo "SKIPPED [2] a/test_a.py:7: no data: set X"; echo "2 skipped in 1s"\n')
    stubbed.write("log", 3 * "a.cpp:9: Skipped\nno GPU\n[  SKIPPED ] A.B (0 ms)\n" + "b.cpp:1: Skipped\n[  SKIPPED ] B.C\n")
    stubbed.write("bin/ctest", RUNNER + "install -D log build/release/Testing/Temporary/LastTest.log\n")
    assert summary(run_tests(stubbed))[-5:-1] == [
        ["skipped", "8"], ["4", "no data: set X"], ["3", "no GPU"], ["1", "no reason was given"]]


@pytest.mark.parametrize("asked, built", [
    (["quick"], "release mergewise cpu_tests slow_tests\n"), ([], "release mergewise micro_planners\nrelease cpu_tests emulated_program\n")])
def test_the_first_tier_builds_only_its_own_tests(stubbed, asked, built):
    stubbed.write("ci/build.sh", RUNNER + 'echo "$*" >>builds\n')
    assert run_tests(stubbed, *asked).returncode == 0
    assert (stubbed.root / "builds").read_text() == built


@pytest.mark.parametrize("tool, version, need", [("g++", "12", "g++ 16"), ("cmake", "cmake version 3.25.1", "CMake 4.4")])
def test_the_set_up_refuses_an_older_toolchain_before_it_installs(repository, tool, version, need):
    repository.write(f"bin/{tool}", f"{RUNNER}echo {version}\n").chmod(0o755)
    done = subprocess.run(["ci/setup.sh"], cwd=repository.root, capture_output=True, text=True,
                          env={**os.environ, "CXX": "", "PATH": f"{repository.root}/bin:{os.environ['PATH']}"})
    assert done.returncode == 1 and not done.stdout
    assert f"needs {need} or later on PATH, found {version.split()[-1]}:" in done.stderr


@pytest.mark.parametrize("script", ["ci/test.sh", "ci/demo.sh"])
def test_the_readmes_commands_say_first_how_long_they_take_and_what_they_install(repository, script):
    repository.replace("ci/setup.sh", "if command -v apt-get", "exit 1\nif command -v apt-get")
    said = subprocess.run([script], cwd=repository.root, capture_output=True, text=True).stdout
    assert re.search(r"about \d+ minutes", said) and "apt installs" in said and ".venv" in said
    assert "Slurm" not in said and "PyTorch" not in said


def test_a_build_shows_its_progress_and_its_errors_without_a_terminal(repository):
    repository.replace("bench/core/thing.cpp", 'return "thing";', "return no_such_name;")
    done = subprocess.run(["ci/build.sh"], cwd=repository.root, capture_output=True, text=True)
    assert done.returncode == 1
    assert "build: release: step 1 of 2" in done.stdout and "no_such_name" in done.stdout


@pytest.mark.parametrize("lint, first, second", [(0, 0, 0), (1, 0, 0), (0, 1, 0), (0, 0, 1)])
def test_continuous_integration_shows_and_counts_lint_and_both_tiers(stubbed, lint, first, second):
    stubbed.write("ci/setup.sh", RUNNER)
    stubbed.write("ci/build.sh", RUNNER)
    stubbed.write("ci/lint.sh", f'{RUNNER}[ $1 = --list ] && exec "{SOURCE}/ci/lint.sh" $1; echo linted $*; exit {lint}\n')
    stubbed.write("ci/test.sh", f'{RUNNER}echo tested $1; [ $# = 0 ] && exit {first}; exit {second}\n')
    done = subprocess.run([".ci/run"], cwd=stubbed.root, capture_output=True, text=True)
    assert done.returncode == max(lint, first, second)
    checks = " ".join(stubbed.lint("--list").stdout.replace("headers", "").split())
    assert done.stdout.startswith(f"tested\ntested sample\nlinted {checks}\n") and "ruff mypy tidy" in checks
    assert re.findall(r"ci: (\w+) took \d+ CPU s", done.stdout) == ["setup", "build", "cpu", "sample", "lint"]


@pytest.mark.parametrize("script, body", [("ci/setup.sh", '[ "$*" != --tests ]'), ("ci/build.sh", "false")])
def test_continuous_integration_fails_with_its_installation_or_its_build(stubbed, script, body):
    stubbed.write("ci/test.sh", RUNNER)
    stubbed.write(script, RUNNER + body)
    assert subprocess.run([".ci/run"], cwd=stubbed.root, capture_output=True).returncode == 1


def test_cpu_time_belongs_to_the_part_that_started_the_work(repository):
    repository.write("busy.py", "import time\nwhile time.process_time() < 1: pass\n")
    script = ('source ci/support/background.sh; alongside a.job "$0" busy.py; counted a "$0" busy.py; counted b true;'
              'await a.job; echo "$(cpu_seconds a) $(cpu_seconds b) $(cpu_seconds a b c)"')
    assert subprocess.check_output(["bash", "-c", script, sys.executable], cwd=repository.root, text=True) == "2 0 2\n"


@pytest.mark.parametrize("status, line", [(0, "[a.py::b[c d]][e.py] passed in 1s"), (1, "FAILED: the check of ci/gate.toml")])
def test_the_sample_runs_what_the_gates_check_prints(stubbed, status, line):
    stubbed.write(".venv/bin/python", f"""{RUNNER}[ $1 = ci/gate.py ] && printf 'a.py::b[c d]\\ne.py\\n' && exit {status}
printf '[%s]' "${{@: -2}}"; echo ' passed in 1s'""")
    done = run_tests(stubbed, "sample")
    assert done.returncode == status and summary(done)[0] == ["sample", line]


@pytest.mark.parametrize("part, expected", [("cpu", []), ("sample", ["test_short"]), ("slow", ["test_long", "test_short"])])
def test_a_gated_file_leaves_the_first_tier_but_not_the_gate(stubbed, part, expected):
    stubbed.write(".venv/bin/python", f"""{RUNNER}[ $1 = ci/gate.py ] && exec echo tests/cli/test_first.py
exec "{sys.executable}" "$@"\n""")
    for name in ("pytest.ini", "conftest.py"):
        stubbed.write(name, (SOURCE / name).read_text())
    for directory in ("tests/cli", "tests/tracking", "python/tests", "reports/tests"):
        stubbed.write(f"{directory}/test_first.py", "def test_first(): pass\n")
    stubbed.write("tests/cli/test_gated.py", """import pytest
pytestmark = pytest.mark.gated
def test_short(): assert 1 == 2
@pytest.mark.slow
def test_long(): assert 1 == 2
@pytest.mark.nightly
def test_exhaustive(): assert 1 == 2
""")
    assert sorted(re.findall(r"FAILED \S+::(\w+)", run_tests(stubbed, part).stdout)) == expected


def test_changed_runs_the_second_tier_of_the_selected_files_and_nothing_else(stubbed):
    stubbed.write(".venv/bin/python", f'{RUNNER}exec "{sys.executable}" "$@"\n')
    for name in ("pytest.ini", "conftest.py"):
        stubbed.write(name, (SOURCE / name).read_text())
    failing = "import pytest\n@pytest.mark.extended\ndef test_second(): assert 1 == 2\n"
    for directory in ("tests/cli", "tests/tracking", "tests/torch", "python/tests", "reports/tests", "ci/tests"):
        stubbed.write(f"{directory}/test_same.py", failing)
    stubbed.commit()
    assert "so none ran" in run_tests(stubbed, "changed").stdout
    stubbed.write("tests/torch/test_new.py", failing.replace("2", "1"))
    done = run_tests(stubbed, "changed", "HEAD")
    assert done.returncode == 0 and re.findall(r"(?m)^(\w+) +(\d+ \w+)", done.stdout) == [("integration", "1 passed")]
    stubbed.write("tests/cli/test_new.py", failing + "def test_first(): assert 1 == 2\n")
    done = run_tests(stubbed, "changed")
    assert done.returncode == 1 and re.findall(r"FAILED (\S+)", done.stdout) == ["tests/cli/test_new.py::test_second"]
    assert "ctest" not in done.stdout and run_tests(stubbed, "changed", "nowhere").returncode == 2


def test_changed_runs_the_whole_second_tier_for_a_file_that_everything_needs(stubbed):
    stubbed.write("tests/torch/test_a.py", "")
    stubbed.commit()
    stubbed.write("bench/core/thing.cpp", "")
    whole, selected = (re.findall(r"(?m)^(?:python|ctest|built|lint:) .*", run_tests(stubbed, part).stdout)
                       for part in ("extended", "changed"))
    assert [line.removesuffix(" --ignore=tests/torch/test_a.py") for line in selected] == whole != []


@pytest.mark.parametrize("missing", ["", "mergewise_gpu_emulated", "nvtx_recorder"])
def test_a_command_runs_with_the_emulated_gpu_and_nvtx_or_not_at_all(stubbed, missing):
    for target in {"mergewise_gpu_emulated", "nvtx_recorder"} - {missing}:
        stubbed.replace("CMakeLists.txt", "add_library", f"add_custom_target({target})\nadd_library")
    done = subprocess.run(["ci/with_cuda.sh", "echo", "ran"], cwd=stubbed.root, capture_output=True, text=True)
    assert done.returncode == bool(missing) != done.stdout.endswith("ran\n") and missing in done.stderr


def test_work_in_the_background_ends_with_its_script(repository):
    """The job's child holds the pipe open: the output ends only when that has ended."""
    script = "source ci/support/background.sh; background job bash -c '(echo started; sleep 100) >&3; exit' 3>&1; read -r"
    with subprocess.Popen(["bash", "-c", script], cwd=repository.root, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as process:
        assert process.stdout.readline() == "started\n"
        process.terminate()
        assert process.communicate(timeout=30)[0] == ""


def test_unknown_part_is_a_usage_error(stubbed):
    done = run_tests(stubbed, "everything")
    assert done.returncode == 2
    assert "release asan tsan python" in done.stderr


def test_a_build_folder_of_another_compiler_gets_the_whole_preset(repository):
    for command in (["cmake", "--preset", "asan", "-DCMAKE_CXX_COMPILER=g++"], ["ci/build.sh", "asan"]):
        subprocess.run(command, cwd=repository.root, capture_output=True, check=True)
    assert "=address,undefined" in (repository.root / "build/asan/CMakeCache.txt").read_text()


def test_setup_is_quiet_when_nothing_is_missing():
    for _ in range(2):
        done = subprocess.run(["ci/setup.sh", "--tests"], cwd=SOURCE, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
    assert done.stdout == ""
    assert (SOURCE / ".venv/bin/mergewise-report").exists()
    assert not (SOURCE / ".venv/bin/mergewise").exists(), "it would come before the built program on PATH"
