# SPDX-License-Identifier: Apache-2.0
"""A process that no srun has started measures only its own node of a Slurm job."""

import subprocess
from pathlib import Path
from typing import Any

import pytest

ALLOCATION = {"SLURM_JOB_ID": "7", "SLURM_JOB_NUM_NODES": "4", "SLURM_NTASKS": "4"}
BATCH_SCRIPT = ALLOCATION | {"ENVIRONMENT": "BATCH", "SLURM_PROCID": "0", "SLURM_LOCALID": "0"}
ONE_STEP = {"strategies": ["single"], "iterations": {"block": 1, "max": 1}}


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "command", ["check", "calibrate", "recommend --model resnet18", "run --model resnet18", "run standard"]
)
@pytest.mark.parametrize("environment", ["BATCH", "production"])
def test_a_batch_script_of_several_nodes_is_refused(program: Any, command: str, environment: str) -> None:
    done = program.run(*command.split(), **BATCH_SCRIPT | {"ENVIRONMENT": environment})
    said = " ".join(done.stderr.split())
    assert done.returncode == 2 and said.count("write: srun ") == 1 and said.endswith(command), said
    assert not Path("out").exists()


def test_so_it_is_by_the_program_of_google_benchmark(program: Any, make_config: Any) -> None:
    command = [program.path.with_name("mergewise_steps"), make_config(**ONE_STEP)]
    for flags, code in ([], 2), (["--benchmark_list_tests"], 0):
        environment = program.environment(**BATCH_SCRIPT)
        done = subprocess.run([*command, *flags], capture_output=True, text=True, env=environment, timeout=120)
        assert done.returncode == code and "srun" in done.stderr, done.stderr


@pytest.mark.parametrize(
    ("flags", "variables"),
    [
        ("--ranks 2", BATCH_SCRIPT),
        ("--launches 2", BATCH_SCRIPT),
        ("--dry-run", BATCH_SCRIPT),
        ("--link 10,10", BATCH_SCRIPT),
        ("", ALLOCATION),
        ("", ALLOCATION | {"SLURM_PROCID": "0", "SLURM_STEP_ID": "4294967290"}),
        ("", BATCH_SCRIPT | {"SLURM_JOB_NUM_NODES": "1"}),
    ],
    ids=["ranks", "launches", "dry_run", "link", "salloc", "interactive_step", "one_node"],
)
def test_local_ranks_on_purpose_get_a_note(
    program: Any, make_config: Any, flags: str, variables: dict[str, str]
) -> None:
    done = program.run("run", make_config(**ONE_STEP), *flags.split(), **variables)
    assert done.returncode == 0 and done.stderr.count("note: this Slurm job has") == 1, done.stderr
