# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/clusters.md as they stand there, and what people get wrong with them."""

import json
import re
from pathlib import Path

import jsonschema
import pytest
from sandbox import PAGE, ROOT, Sandbox, cases_in

# The commands that the page shows with their output need no launcher, and tests/cli/test_guide.py runs them.
COMMANDS = re.findall(r"```sh\n([^`]*)```(?!\n\n```text)", PAGE)


def hosts_of(command: str) -> tuple[str, str]:
    """Where the first and the last two of its four ranks run."""
    if "-N2" in command:
        return "n1", "n2"
    return "localhost", "far" if "--hostfile" in command else "localhost"


def test_the_page_shows_every_launcher() -> None:
    assert {command.split()[0] for command in COMMANDS} >= {
        "srun",
        "sbatch",
        "salloc",
        "mpirun",
        "mpiexec.hydra",
        "torchrun",
    }


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: "_".join(command.split()[:4]))
def test_a_command_of_the_page_measures_on_the_launchers_hosts(sandbox: Sandbox, folder: Path, command: str) -> None:
    done = sandbox.run(command, folder)
    said = done.stdout + done.stderr + "".join(file.read_text() for file in folder.glob("slurm-*.out"))
    assert done.returncode == 0 and said.count("Result: ") == 1, said
    first, last = hosts_of(command)
    cases = cases_in(folder)
    assert [case["hosts"] for case in cases] == [[first, last], [first, first, last, last]]
    assert ["one_host" in case["flags"] for case in cases] == [first == last] * 2
    assert f"4 ranks on {first}." in said if first == last else f"4 ranks on {first} (2), {last} (2)." in said


def test_packed_fills_one_node_and_is_flagged(sandbox: Sandbox, folder: Path) -> None:
    done = sandbox.run(
        "echo 'placement: packed' >>bench.yaml\n"
        "srun -K -N2 --ntasks-per-node=2 --mpi=pmi2 -m cyclic mergewise run bench.yaml",
        folder,
    )
    assert done.returncode == 0, done.stderr
    assert [(case["hosts"], "one_host" in case["flags"]) for case in cases_in(folder)] == [
        (["n1", "n1"], True),
        (["n1", "n2", "n1", "n2"], False),
    ]
    schema = json.loads((ROOT / "docs/schema/result.schema.json").read_text())
    jsonschema.validate(cases_in(folder), {"$defs": schema["$defs"], **schema["properties"]["cases"]})


def test_a_batch_job_without_srun_is_told_the_line(sandbox: Sandbox, folder: Path) -> None:
    done = sandbox.run("sbatch --wait -N2 -n2 -o log --wrap 'mergewise run bench.yaml'", folder)
    assert done.returncode == 2, done.stderr
    assert (folder / "log").read_text().count("write: srun mergewise run bench.yaml\n") == 1
    assert not list(folder.rglob("result.json"))


def test_a_rank_that_mpirun_inherited_is_refused(sandbox: Sandbox, folder: Path) -> None:
    done = sandbox.run("RANK=0 WORLD_SIZE=1 mpirun -n 2 mergewise calibrate --largest 4", folder)
    assert done.returncode == 2
    assert "RANK=0 and WORLD_SIZE=1 contradict OMPI_COMM_WORLD_RANK=" in done.stderr


def in_a_pty(options: str, typed: str) -> str:
    """Types one line into the shell of `srun --pty`."""
    return f"echo '{typed}; exit' | script -qec 'srun {options} --pty bash --norc -i' /dev/null"


@pytest.mark.parametrize(
    "command",
    [
        in_a_pty("-n2 --mpi=pmi2", "mergewise run bench.yaml"),
        pytest.param(in_a_pty("-n1", "mergewise run bench.yaml --ranks 4"), marks=pytest.mark.nightly),
        "srun -n1 mergewise run bench.yaml --ranks 4",
    ],
    ids=["pty_of_two_tasks", "pty", "one_task"],
)
def test_a_task_without_peers_starts_local_ranks(sandbox: Sandbox, folder: Path, command: str) -> None:
    done = sandbox.run(command, folder)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [(case["ranks"], "one_host" in case["flags"]) for case in cases_in(folder)] == [(2, True), (4, True)]


@pytest.mark.parametrize(
    "command",
    [
        in_a_pty("-N2 --ntasks-per-node=2", "srun --overlap mergewise run bench.yaml"),
        pytest.param(
            "script -qec 'srun -N2 --ntasks-per-node=2 --pty mergewise run bench.yaml' /dev/null",
            marks=pytest.mark.nightly,
        ),
    ],
    ids=["srun_in_the_shell", "no_shell"],
)
def test_tasks_are_ranks_although_there_is_a_pty(sandbox: Sandbox, folder: Path, command: str) -> None:
    done = sandbox.run(command, folder)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [case["hosts"] for case in cases_in(folder)] == [["n1", "n2"], ["n1", "n1", "n2", "n2"]]
