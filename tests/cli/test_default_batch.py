# SPDX-License-Identifier: Apache-2.0
"""A model without a batch size gets a usual one, whichever command or config names it."""

import json
from pathlib import Path
from typing import Any

import pytest
from processes import ROOT

SHAPES = json.loads((ROOT / "tests/golden/shapes/partly_frozen.json").read_text())
HARDWARE = ("--gpu", "h100", "--ranks", 8, "--strategy", "ddp")


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def simulated_batch(program: Any, *words: object) -> int:
    result = program.json("simulate", *words, "--json")
    (batch,) = {case["workload"]["batch"] for case in result["cases"]}
    assert [workload["batch"] for workload in result["config"]["workloads"]] == [batch]
    return int(batch)


def batches_of_run(program: Any, *words: object) -> set[int]:
    done = program.run("run", *words, "--dry-run", "--json")
    assert done.returncode == 0 and "batch" not in done.stderr, done.stderr
    return {group["batch"] for group in json.loads(done.stdout)["groups"]}


@pytest.mark.parametrize(
    ("model", "batch"),
    [
        ("resnet50", 64),
        ("bert_base", 64),
        ("gpt2", 4),
        ("gpt2 --sequence-length 100", 40),
        ("llama_3_2_1b --sequence-length 8192", 1),
        ("resnet50 --batch 1", 1),
    ],
)
def test_a_gpu_gets_64_samples_or_4096_tokens(program: Any, model: str, batch: int) -> None:
    words = model.split()
    assert simulated_batch(program, "--model", *words, *HARDWARE) == batch
    assert f"batch {batch}," in " ".join(program.run("plan", "--model", *words, *HARDWARE).stderr.split())
    assert program.json("describe", *words, "--json")["batch"] == batch
    assert batches_of_run(program, "--model", *words, "--device", "cuda", "--ranks", 2) == {batch}


def test_a_workload_with_an_input_size_needs_no_batch(program: Any) -> None:
    job = {"name": "job", "workloads": [{"model": "gpt2", "sequence_length": 128}], "strategies": ["ddp"]}
    Path("job.yaml").write_text(json.dumps(job))
    assert batches_of_run(program, "job.yaml") == {32}


@pytest.mark.parametrize(
    ("flags", "keys", "batch"),
    [
        ("", {"compute": {"mode": "gemm"}}, 1),
        ("--gpu v100", {}, 64),
        ("--device cuda", {"device": "cuda", "collective": "nccl", "compute": {"mode": "gemm"}}, 64),
    ],
)
def test_only_real_layers_on_cpus_get_one_sample(program: Any, flags: str, keys: dict[str, Any], batch: int) -> None:
    config = {"name": "bare", "strategies": ["ddp"], "ranks": [2], **keys}
    Path("bare.yaml").write_text(json.dumps(config | {"workloads": ["resnet18"]}))
    Path("other.yaml").write_text(json.dumps(config | {"workloads": [{"model": "vgg11", "batch": 2}]}))
    assert batches_of_run(program, "--model", "resnet18", "--ranks", 2, *flags.split()) == {batch}
    assert batches_of_run(program, "bare.yaml") == {batch}
    assert batches_of_run(program, "other.yaml", "--model", "resnet18") == {batch}
    assert simulated_batch(program, "bare.yaml", "--cluster", "ethernet_10g", "--ranks", 2) == 64


@pytest.mark.parametrize(
    ("keys", "batch"),
    [
        ({"batch": 1}, 64),
        ({"batch": 8}, 8),
        ({"batch": 1, "batch_given": True}, 1),
        ({"batch": 1, "fixed_batch": True}, 1),
    ],
)
def test_a_file_of_shapes_keeps_only_a_batch_that_was_chosen(program: Any, keys: dict[str, Any], batch: int) -> None:
    Path("shapes.json").write_text(json.dumps(SHAPES | {"logits": 0} | keys))
    Path("own.yaml").write_text("{name: own, workloads: [{file: shapes.json}], strategies: [ddp], ranks: [2]}")
    assert simulated_batch(program, "--model", "shapes.json", *HARDWARE) == batch
    assert batches_of_run(program, "own.yaml") == {batch}


@pytest.mark.parametrize("command", ["simulate", "plan"])
def test_a_default_that_fits_under_no_setting_asks_for_the_batch(program: Any, command: str) -> None:
    job = (command, "--model", "resnet152", "--image-size", 1024, "--gpu", "t4", "--ranks", 2)
    done = program.run(*job)
    assert done.returncode == 2 and "batch of 64: give yours with --batch" in " ".join(done.stderr.split())
    assert program.run(*job, "--batch", 64).returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(("command", "out"), [("calibrate", "profile.json"), ("recommend", ".")])
def test_a_profile_of_modeled_layers_has_the_default(program: Any, command: str, out: str) -> None:
    job = ("--model", "resnet18", "--image-size", 32, "--gpu", "h100", "--budget", "5s", "-o", out)
    done = program.run(command, *job, *["--largest", "64KiB"] * (command == "calibrate"))
    assert json.loads(Path("profile.json").read_text())["batch"] == 64, done.stderr
