# SPDX-License-Identifier: Apache-2.0
"""`mergewise selftest` without a GPU. tests/emulation/cli has its steps on GPUs."""

import getpass
import json
import signal
import socket
import sys
import zipfile
from pathlib import Path
from typing import Any

import pytest
from needs import NEW_TORCH_PYTHON, TORCH_PYTHON, skip_or_fail
from processes import wait_until


def selftest(program: Any, *arguments: object, status: int = 0, **variables: str) -> dict[str, tuple[str, str]]:
    done = program.run("selftest", "--json", "--budget", "10m", *arguments, timeout=700, **variables)
    assert done.returncode == status, done.stdout + done.stderr
    document = json.loads(done.stdout)
    assert "only the CPU path was checked" in document["text"]
    return {step["name"]: (step["verdict"], step["detail"]) for step in document["steps"]}


def fake_python(directory: Path, script: str) -> Path:
    file = directory / "python"
    file.write_text(f"#!/bin/bash\n{script}\n")
    file.chmod(0o755)
    return file


def test_the_cpu_path_passes_and_the_rest_is_skipped_also_under_a_launcher(program: Any, tmp_path: Path) -> None:
    (tmp_path / "tmp").mkdir()
    steps = selftest(
        program,
        "--python",
        fake_python(tmp_path, f'exec {sys.executable} -S "$@"'),
        RANK="1",
        WORLD_SIZE="8",
        SLURM_PROCID="1",
        SLURM_NTASKS="8",
        TMPDIR=str(tmp_path / "tmp"),
    )
    assert {name: verdict for name, (verdict, _) in steps.items()} == {
        **dict.fromkeys(("devices", "kernels", "nccl", "convolution", "pytorch"), "skipped"),
        **dict.fromkeys(("streams", "gloo", "replay"), "passed"),
    }
    assert "no GPU can be used" in steps["devices"][1] and "has no torch" in steps["pytorch"][1]
    assert not list((tmp_path / "tmp").iterdir())


@pytest.mark.parametrize(
    ("script", "said"),
    [
        ("exit 0", "it exited with 0 and without a verdict"),
        ("echo 'selftest passed: fine'; kill -9 $$", "it crashed with signal 9: selftest passed: fine"),
        (
            f"echo 'selftest failed: {getpass.getuser()}@{socket.gethostname()} ada.l, 10.1.2.3:80, "
            "[fd00::7], /us/x/a.so, "
            "GPU-0123abcd-45ef, NCCL 2.30.7 at 12:30:01'",
            "NAME@NAME NAME, ADDRESS:80, [ADDRESS], .../a.so, GPU-..., NCCL 2.30.7 at 12:30:01",
        ),
    ],
)
def test_only_a_clean_end_passes_and_a_failure_names_nobody(
    program: Any, tmp_path: Path, script: str, said: str
) -> None:
    steps = selftest(program, "--only", "pytorch", "--python", fake_python(tmp_path, script), status=3, USER="ada.l")
    assert steps["pytorch"] == ("failed", said)


def test_an_interruption_prints_the_block_and_leaves_no_process(program: Any, tmp_path: Path) -> None:
    python = fake_python(tmp_path, f"cd {tmp_path}; set -m; sleep 600 & echo $! >new; mv new pid; wait")
    with program.start("selftest", "--only", "pytorch", "--python", python) as process:
        wait_until((tmp_path / "pid").exists)
        process.send_signal(signal.SIGINT)
        assert "it was interrupted" in process.communicate(timeout=60)[0] and process.returncode == 3
    wait_until(lambda: not Path("/proc", (tmp_path / "pid").read_text().strip(), "exe").exists())


# Each fault replaces compress_gradients in the step's Python.
FAULTS = {
    "is off by": "[one.register_hook(lambda gradient: 2 * gradient) for one in ddp.parameters()] and real(ddp, spec)",
    "steps were compressed": "real(ddp, spec, start=2)",
}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("python", "verdict", "said"),
    [
        (NEW_TORCH_PYTHON, "failed", "is off by"),
        pytest.param(NEW_TORCH_PYTHON, "passed", "5 steps with int8 on the CPU", marks=pytest.mark.nightly),
        pytest.param(NEW_TORCH_PYTHON, "failed", "steps were compressed", marks=pytest.mark.nightly),
        pytest.param(TORCH_PYTHON, "skipped", "needs PyTorch 2.11", marks=pytest.mark.nightly),
    ],
)
def test_pytorch_trains_and_a_planted_fault_is_found(
    program: Any, tmp_path: Path, python: str, verdict: str, said: str
) -> None:
    if not Path(python).exists():
        skip_or_fail(f"there is no {python} with PyTorch: run ci/setup.sh --tests")
    if fault := FAULTS.get(said):
        (tmp_path / "sitecustomize.py").write_text(
            "import mergewise\nreal = mergewise.compress_gradients\n"
            f"mergewise.compress_gradients = lambda ddp, spec: {fault}\n"
        )
    outcome, detail = selftest(
        program, "--only", "pytorch", "--python", python, status=3 if fault else 0, PYTHONPATH=str(tmp_path)
    )["pytorch"]
    assert outcome == verdict and said in detail


# A file that a rank inherits has one position for all ranks, so those who read it at once get each other's bytes.
REJECT_AN_INHERITED_WHEEL = """
import gc, glob, os

def reject():
    gc.collect()  # Nobody reads a file that is garbage.
    if any(os.path.realpath(file).endswith(".whl") for file in glob.glob("/proc/self/fd/*")):
        print("selftest failed: a rank inherited the open wheel", flush=True)
        os._exit(1)

os.register_at_fork(after_in_child=reject)
"""


@pytest.mark.extended
def test_the_ranks_share_no_open_wheel_of_a_bundle(program: Any, tmp_path: Path) -> None:
    if not Path(NEW_TORCH_PYTHON).exists():
        skip_or_fail(f"there is no {NEW_TORCH_PYTHON} with PyTorch: run ci/setup.sh --tests")
    wheel, packages = tmp_path / "mergewise-1-py3-none-any.whl", Path(__file__).parents[2] / "python"
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr("mergewise-1.dist-info/METADATA", "Name: mergewise\nVersion: 1\n")
        archive.writestr("sitecustomize.py", REJECT_AN_INHERITED_WHEEL)
        for file in packages.glob("mergewise*/**/*.py"):
            archive.write(file, file.relative_to(packages))
    steps = selftest(program, "--only", "pytorch", "--python", NEW_TORCH_PYTHON, PYTHONPATH=str(wheel))
    assert steps["pytorch"][0] == "passed"
