# SPDX-License-Identifier: Apache-2.0
"""A job has one config, however it is given. The GPUs are those of tests/emulation/hollow."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from hollow import OTHER_NCCL, clock_variables
from needs import BUILD
from processes import ROOT

MODEL = ROOT / "configs/models/tiny.yaml"
JOB = {"name": "tiny", "workloads": [{"file": str(MODEL)}], "strategies": ["ddp"]}
LIMITS = ("--samples", 1, "--budget", "5m")
Call = Callable[..., tuple[Any, str]]


@pytest.fixture
def call(version: tuple[int, int, int], machine: Any) -> Call:
    """Returns the JSON and the notes of a command on a host with this many GPUs."""

    def on_host(gpus: int, program: str, *words: object, status: int = 0) -> tuple[Any, str]:
        variables = clock_variables(BUILD, machine.directory, gpus, "h100") | OTHER_NCCL if gpus else {}
        with machine.start(BUILD / "bin" / program, *words, **variables) as process:
            output, errors = process.communicate(timeout=600)
        assert process.returncode == status, errors
        return json.loads(output or "null"), errors

    return on_host


def write_job(machine: Any, name: str, **keys: object) -> str:
    (machine.directory / name).write_text(json.dumps(JOB | keys))
    return name


@pytest.mark.parametrize(
    ("device", "gpus", "precision", "priority"),
    [("cpu", 0, "fp32", "normal"), ("cuda", 3, "bf16", "own")],
)
def test_flags_files_dry_runs_repetitions_and_steps_have_one_config(
    call: Call, machine: Any, device: str, gpus: int, precision: str, priority: str
) -> None:
    # On CPUs, a file has simulated layers unless it asks for real ones.
    keys = {} if gpus else {"compute": {"mode": "gemm"}}
    ways = [
        ("--file", MODEL, "--strategy", "ddp", "--device", device),
        (write_job(machine, "named.yaml", device=device, **keys),),
        (write_job(machine, "moved.yaml", **keys), "--device", device),
        ("0/result.json",),
    ]
    configs = []
    for index, words in enumerate(ways):
        for dry in ([], ["--dry-run"]):
            printed, notes = call(gpus, "mergewise", "run", *words, *LIMITS, "--json", "-o", index, *dry)
            configs.append(printed["config"])
            assert not [note for note in ("precision", "priority", "--device cuda:", "assumes") if note in notes]
    assert configs == [configs[0]] * 8
    ranks = gpus or 2
    assert configs[0]["ranks"] == [ranks]
    assert configs[0]["compute"] == {
        "mode": "gemm",
        "accelerator": "v100",
        "precision": precision,
        "priority": priority,
    } | ({"host": "eager"} if gpus else {})

    if not (BUILD / "bin/mergewise_steps").exists():
        pytest.skip("mergewise_steps was not built")
    for words in ways:
        steps, _ = call(gpus, "mergewise_steps", *words, "--benchmark_min_time=0.001", "--benchmark_format=json")
        assert steps["context"]["mergewise_compute"] == f"real GEMMs in {precision}"
        assert steps["context"].get("mergewise_priority", "normal") == priority
        assert steps["context"]["mergewise_hosts"] == f"1 host with {ranks} ranks"


def test_device_cuda_keeps_a_list_of_ranks_or_rejects_it(call: Call, machine: Any) -> None:
    words = ("run", write_job(machine, "list.yaml", ranks=[2, 3]), "--device", "cuda", *LIMITS, "--json")
    result, _ = call(4, "mergewise", *words)
    assert [case["ranks"] for case in result["cases"]] == [2, 3]
    _, error = call(2, "mergewise", *words, status=2)
    assert "a case with 3 ranks, but this host has 2 GPUs" in error


@pytest.mark.parametrize("compute", [{"mode": "timed", "precision": "fp32"}, {"mode": "gemm", "precision": "tf32"}])
def test_a_result_with_earlier_defaults_is_repeated_with_them(
    call: Call, machine: Any, compute: dict[str, str]
) -> None:
    def run(*words: object) -> Any:
        return call(2, "mergewise", "run", *words, *LIMITS, "--json")[0]

    earlier = write_job(machine, "job.yaml", device="cuda", ranks=[1], compute=compute | {"priority": "normal"})
    config = run(earlier, "-o", "out")["config"]
    assert run("out/result.json", "-o", "again")["config"] == config
    assert run("out/result.json", "-o", "again", "--resume")["config"] == config


def test_a_result_without_precision_priority_and_host_is_repeated_as_it_ran(call: Call, machine: Any) -> None:
    compute = {"mode": "gemm", "precision": "fp32", "priority": "normal", "host": "none"}
    job = write_job(machine, "job.yaml", device="cuda", compute=compute)
    result, _ = call(2, "mergewise", "run", job, *LIMITS, "--json")
    for key in ("precision", "priority", "host"):
        del result["config"]["compute"][key]
    (machine.directory / "older.json").write_text(json.dumps(result | {"method": 14}))
    again, _ = call(2, "mergewise", "run", "older.json", "--dry-run", "--json")
    assert again["config"]["compute"] == compute | {"accelerator": "v100"}
