# SPDX-License-Identifier: Apache-2.0
"""Model files: what describe writes, configs can run, real work included."""

import json
import subprocess

import pytest
from processes import result_of


def described(program, *arguments: object) -> str:
    done = program.run("describe", *arguments, "--format", "yaml")
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.slow
def test_every_network_describes_itself_in_every_format(program, tmp_path):
    for entry in program.json("list", "models", "--format", "json")["models"]:
        network = entry["id"]
        facts = program.json("describe", network, "--format", "json")
        assert facts["total_macs"] == sum(layer["macs"] for layer in facts["layers"])
        assert 4 * facts["total_parameters"] == sum(layer["parameter_bytes"] for layer in facts["layers"])
        assert facts["total_activation_bytes"] == sum(layer["activation_bytes"] for layer in facts["layers"])
        table = program.run("describe", network).stdout
        assert str(facts["total_macs"]) in table
        assert all(layer["name"] in table and layer["kind"] in table for layer in facts["layers"])
        file = tmp_path / f"{network}.yaml"
        file.write_text(described(program, network))
        again = program.json("describe", file, "--format", "json")
        assert again.pop("tensors") == [tensor for name in facts["ready_order"]
                                        for tensor in facts["tensors"] if tensor["name"] == name]
        facts.pop("tensors")
        # A model file does not say what autograd saves.
        memory = facts.pop("memory")
        assert again.pop("memory") is None and memory["activations_bytes"] > 0
        # The file of a language model has its loss as a layer, so that both replay the same work.
        if memory["logits_bytes"] > 0:
            loss = again["layers"].pop()
            assert (loss["name"], loss["macs"], loss["parameter_bytes"]) == ("loss", 0, 0)
            again["total_activation_bytes"] -= loss["activation_bytes"]
        assert again == facts


def test_a_described_network_reads_back_as_it_was(program, tmp_path):
    text = described(program, "resnet18", "--batch", 8, "--image-size", 64)
    (tmp_path / "mine.yaml").write_text(text)
    assert described(program, tmp_path / "mine.yaml") == text


@pytest.mark.parametrize(("old", "new", "said"), [
    ("kernel: [7, 7], stride: [2, 2], padding: [3, 3], dilation: [1, 1], groups: 1", "kernel: 7, stride: 2, padding: 3", ""),
    ("stride: [2, 2]", "stride: [2, 1]", "the output [64, 112, 224]"), ("groups: 1", "groups: 2", "has 2 groups"),
    ("kernel: [7, 7]", "kernel: [7]", "[height, width]"), ("stride: [2, 2]", "stride: 0", "'0'")])
def test_a_convolutions_geometry_must_fit_its_layer(program, tmp_path, old, new, said):
    text = described(program, "resnet18")
    assert old in text
    (tmp_path / "mine.yaml").write_text(text.replace(old, new, 1))
    done = program.run("describe", tmp_path / "mine.yaml", "--format", "yaml")
    assert done.stdout == ("" if said else text) and said in done.stderr


def test_what_a_model_file_says_cannot_be_chosen_again(program, tmp_path):
    (tmp_path / "mine.yaml").write_text(described(program, "resnet18"))
    done = program.run("describe", tmp_path / "mine.yaml", "--batch", 4)
    assert done.returncode == 2
    assert "--batch" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["timed", "gemm"])
def test_a_described_network_runs(program, make_config, tmp_path, mode):
    (tmp_path / "mine.yaml").write_text(described(program, "resnet18", "--batch", 1, "--image-size", 32))
    config = make_config(workloads=[{"file": "mine.yaml"}], strategies=["ddp"], compute={"mode": mode},
                         iterations={"block": 2, "max": 2, "target": 0.9})
    done = program.run("run", config, "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    case = result_of(tmp_path / "out")["cases"][0]
    assert case["verified"] is True
    assert case["workload"]["times"] == ("modelled" if mode == "timed" else "measured")


def test_one_network_at_two_sizes_is_two_workloads(program, make_config, tmp_path):
    sizes = [{"model": "resnet18", "batch": 1, "image_size": size} for size in (32, 64)]
    config = make_config(workloads=sizes, strategies=["single"], ranks=[1],
                         iterations={"block": 2, "max": 2, "target": 0.9})
    done = program.run("run", config, "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    result = result_of(tmp_path / "out")
    assert len({case["workload"]["name"] for case in result["cases"]}) == 2
    assert len(result["profiles"]) == 2


def test_two_files_of_one_name_are_refused(program, make_config, tmp_path):
    text = described(program, "resnet18", "--batch", 1, "--image-size", 32)
    for name in ("one.yaml", "two.yaml"):
        (tmp_path / name).write_text(text)
    done = program.run("run", make_config(workloads=[{"file": "one.yaml"}, {"file": "two.yaml"}]),
                       "--out", tmp_path / "out")
    assert done.returncode == 2
    assert "'resnet18'" in done.stderr and "`name`" in done.stderr


def test_an_iteration_longer_than_the_budget_is_refused(program, make_config, tmp_path):
    done = program.run("run", make_config(tensors=[(4000, 25000.0)], budget="4s"), "--out", tmp_path / "out")
    assert done.returncode == 2
    assert "'small' takes 25.0 s" in done.stderr and "budget" in done.stderr
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize("arguments", [["list"], ["describe", "resnet18"]], ids=["little", "much"])
def test_output_that_cannot_be_written_is_an_error(program, arguments):
    with open("/dev/full", "w") as full:
        done = subprocess.run([program.path, *arguments], stdout=full, stderr=subprocess.PIPE, text=True, timeout=60,
                              check=False)
    assert done.returncode == 3
    assert len(done.stderr.strip().splitlines()) == 1


def test_a_model_that_takes_no_time_has_no_gap(program, make_config, tmp_path):
    config = make_config(tensors=[(0, 0.0)], strategies=["single", "optimal"])
    model = json.loads((tmp_path / "small.model.yaml").read_text())
    (tmp_path / "small.model.yaml").write_text(json.dumps({**model, "forward_ms": 0}))
    done = program.run("run", config, "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    assert "nan" not in done.stdout


def test_a_config_chooses_the_arithmetic_of_modelled_times(program, tmp_path):
    llama = {"model": "llama_3_2_1b", "batch": 1}
    config = tmp_path / "config.yaml"
    config.write_text(json.dumps({
        "name": "both", "workloads": [llama, {**llama, "arithmetic": "tf32"}], "accelerators": ["h100"],
        "strategies": ["single"], "clusters": ["ethernet_25g"], "ranks": [8]}))
    done = program.run("simulate", config, "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    bf16, tf32 = json.loads((tmp_path / "out/result.json").read_text())["cases"]
    assert "(bf16)" in bf16["workload"]["times_from"] and "(tf32)" in tf32["workload"]["times_from"]
    assert tf32["workload"]["name"] == "llama_3_2_1b in tf32"
    assert tf32["compute_alone_ns"] > 2 * bf16["compute_alone_ns"]
    assert "(bf16)" in described(program, "gpt2", "--accelerator", "a100", "--arithmetic", "bf16")


def test_real_work_takes_no_arithmetic_of_modelled_times(program, make_config, tmp_path):
    config = make_config(workloads=[{"model": "gpt2", "batch": 1, "arithmetic": "fp32"}], compute={"mode": "gemm"})
    done = program.run("run", config, "--out", tmp_path / "out")
    assert done.returncode == 2
    assert "compute.precision" in done.stderr


def test_gradients_that_do_not_fit_into_memory_are_refused_with_their_size(program, make_config, tmp_path):
    done = program.run("run", make_config(tensors=[(2**42, 1.0)] * 16), "--out", tmp_path / "out")
    assert done.returncode == 3
    assert done.stderr.count(f"({2**46} bytes) of memory for each of 2 ranks") == 1, done.stderr
    assert "workload 'small'" in done.stderr and "mergewise simulate" in done.stderr
