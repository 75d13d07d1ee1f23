# SPDX-License-Identifier: Apache-2.0
"""A file of shapes is a model like a built-in one, and its frozen weights cost only memory and all-gathers."""

import json
from pathlib import Path

import pytest

FILE = Path(__file__).parents[1] / "golden/shapes/partly_frozen.json"
SHAPES = json.loads(FILE.read_text())
HARDWARE = ("--gpu", "a100", "--ranks", 2)
TRAINED, FROZEN, QUANTIZABLE = 4 + 256 + 36, 36 + 36 + 2048, 2048


@pytest.fixture(autouse=True)
def _in_a_directory_of_its_own(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def changed(**changes):
    Path("changed.yaml").write_text(json.dumps({**SHAPES, **changes}))
    return "changed.yaml"


def case(program, strategy, *flags, model=FILE):
    found = program.json(
        "simulate", "--model", model, *HARDWARE, "--strategy", strategy, *flags, "--json", "--no-report"
    )
    return next(one for one in found["cases"] if one["strategy"] == strategy)


def test_the_saved_bytes_follow_the_batch_and_the_arithmetic(program):
    for flags, saved in ((), 2 * 520 + 4), (("--batch", 10, "--gpu", "h100", "--arithmetic", "bf16"), 10 * 264 + 4):
        found = program.json("describe", FILE, *flags, "--json")
        assert found["memory"]["activations_bytes"] == saved
        assert (found["total_parameters"], found["frozen_parameters"]) == (TRAINED, FROZEN)


@pytest.mark.parametrize("line_end", ["\r\n", "\r"])
def test_a_file_edited_by_hand_gives_the_same_model(program, line_end):
    lines = [f"{key}: {json.dumps(value).replace('true', 'True')} # checked" for key, value in SHAPES.items()]
    Path("edited.yaml").write_bytes(line_end.join(lines).encode())
    assert program.json("describe", "edited.yaml", "--json") == program.json("describe", changed(), "--json")


def test_the_name_of_a_built_in_model_does_not_scale_the_times(program):
    own, named = (program.json("describe", model, "--json") for model in (FILE, changed(name="resnet50")))
    assert own["backward_ns"] == named["backward_ns"]


@pytest.mark.parametrize(
    ("flags", "frozen"),
    [
        ((), 4 * FROZEN),
        (("--arithmetic", "bf16"), 2 * FROZEN),
        (("--arithmetic", "bf16", "--frozen-bits", 4), 2 * (FROZEN - QUANTIZABLE) + round(QUANTIZABLE * 4.127 / 8)),
    ],
)
def test_frozen_weights_have_no_optimizer_state(program, flags, frozen):
    assert case(program, "ddp", *flags)["memory"]["state_bytes"] == 12 * TRAINED + frozen


def test_frozen_blocks_are_gathered_but_not_reduced(program):
    # The first of the five blocks has no backward pass.
    assert case(program, "fsdp", "--arithmetic", "bf16")["collectives"] == {
        "all_gather": {"calls": 9, "bytes": 2 * (2 * (TRAINED + FROZEN) - 36)},
        "reduce_scatter": {"calls": 2, "bytes": 4 * TRAINED},
    }


@pytest.mark.parametrize("command", [("simulate", "--no-report"), ("plan",)])
def test_an_answer_has_the_trained_parameters_and_the_assumptions(program, command):
    done = program.run(*command, "--model", changed(assumptions=["It is tiny."]), *HARDWARE)
    assert "296 of 2416 parameters are trained. It is tiny." in " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize(
    ("changes", "flags", "words"),
    [
        ({"sequence_length": 16}, ("--sequence-length", 32), "`mergewise export --shapes`"),
        ({"times": "shape"}, (), "did you mean 'shapes'"),
        ({"fixed_batch": True}, ("--batch", 3), "export --shapes --batch 3"),
        ({"frozen_tensors": []}, ("--frozen-bits", 4), "add --lora"),
        ({"frozen_tensors": [{"name": "6.bias", "shape": [4]}]}, (), "is a tensor already"),
        ({"layers": SHAPES["layers"][2:]}, (), "belongs to no layer"),
        ({"layers": [{**one, "first": True, "frozen": True} for one in SHAPES["layers"]]}, (), "no backward pass"),
    ],
)
def test_what_the_file_cannot_follow_is_refused(program, changes, flags, words):
    done = program.run("simulate", "--model", changed(**changes), *HARDWARE, *flags)
    assert done.returncode == 2 and words in " ".join(done.stderr.split())


@pytest.mark.parametrize(
    ("source", "is_from_cpu"),
    [
        ("mergewise_export 0.1.0, torch 2.1, cpu (Xeon), 1 thread", True),
        ("PyTorch profiler trace t.json, CPU, median of 3", True),
        ("mergewise_export 0.1.0, torch 2.1, cuda (H100)", False),
    ],
)
def test_times_from_a_cpu_are_refused_for_a_gpu_unless_they_are_scaled(program, source, is_from_cpu):
    Path("timed.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "t",
                "source": source,
                "forward_ms": 1,
                "tensors": [{"name": "w", "bytes": 4, "backward_ms": 1}],
            }
        )
    )
    for command in ("simulate", "--no-report"), ("plan",), ("simulate", "--no-report", "--ranks", 4):
        done = program.run(*command, "--model", "timed.yaml", *HARDWARE)
        assert (done.returncode, "on a CPU" in " ".join(done.stderr.split())) == (2 * is_from_cpu, is_from_cpu)
        assert program.run(*command, "--model", "timed.yaml", *HARDWARE, "--compute-ms", 50).returncode == 0


def test_gpus_do_not_replay_times_from_a_cpu_unless_a_ratio_scales_them(program):
    tensors = [{"name": "w", "bytes": 4096, "backward_ms": 1}]
    model = {"schema": "mergewise/model/1", "name": "t", "forward_ms": 1, "tensors": tensors}
    Path("cpu.yaml").write_text(json.dumps(model | {"measured_on_cpu": True}))
    Path("gpu.yaml").write_text(json.dumps(model))
    run = ("run", "--ranks", 2, "--dry-run", "--model")
    done = program.run(*run, "cpu.yaml", "--device", "cuda")
    assert done.returncode == 2 and "measured on a CPU" in done.stderr and "--shapes" in done.stderr
    for allowed in "cpu.yaml", "cpu.yaml --device cuda --comm-ratio 1", "gpu.yaml --device cuda":
        done = program.run(*run, *allowed.split())
        assert done.returncode == 0 and "on a CPU" not in done.stderr, done.stderr


@pytest.mark.slow
def test_cpu_ranks_replay_its_gemms(program, make_config):
    config = make_config(workloads=[{"file": str(FILE), "batch": 8}], compute={"mode": "gemm"}, strategies=["ddp"])
    done = program.run("run", config, "--json", "--no-report")
    assert "296 of 2416 parameters are trained" in done.stderr
    found = json.loads(done.stdout)
    assert [(one["status"], one["verified"]) for one in found["cases"]] == [("ok", True)]
    assert found["config"]["workloads"] == [{"model": str(FILE), "batch": 8}]
    assert all(profile["measured_on_cpu"] for profile in found["profiles"].values())


def test_too_many_layers_are_refused(program):
    done = program.run("describe", changed(layers=[{"name": "x"}] * 200_000))
    assert done.returncode == 2 and "200000 layers, expected at most 150000" in done.stderr
