# SPDX-License-Identifier: Apache-2.0
"""Hardware that is described by flags, and the spellings that a new user guesses."""

import json
from pathlib import Path

import pytest
from processes import ROOT

MODEL = "--model vgg11 --batch 8 --strategy ddp --compressor none "


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def simulated(program, flags, *more):
    return program.json("simulate", *(MODEL + flags).split(), *more, "--json")


def steps(result):
    return [case["predicted_ns"] for case in result["cases"]]


@pytest.mark.parametrize(
    ("flags", "same"),
    [
        ("--nodes 4 --network-gbps 25,100", "--cluster ethernet_25g,ethernet_100g --ranks 4"),
        ("--nodes 4 --network-gbps 100 --transport tcp", "--cluster ethernet_10g --network-gbps 100 --nodes 4"),
        ("--gpu h100 --nodes 2,4 --gpus-per-node 8 --network-gbps 400", "--cluster h100_nvlink_shared --nodes 2,4"),
        ("--gpu h100 --nodes 2 --ranks 16 --network-gbps 400", "--cluster h100_nvlink_shared --ranks 16"),
        ("--gpu a100 --ranks 8", "--cluster a100_nvlink --ranks 8"),
        ("--cluster ethernet_100g --gpus-per-node 8 --node-gbps 96 --nodes 2", "--cluster v100_pcie --ranks 16"),
    ],
)
def test_flags_describe_the_built_in_clusters_and_so_does_their_stored_config(program, flags, same):
    result = simulated(program, flags)
    assert steps(result) == pytest.approx(steps(simulated(program, same)))
    Path("again.yaml").write_text(json.dumps(result["config"]))
    assert steps(program.json("simulate", "again.yaml", "--json")) == steps(result)


def test_one_machine_needs_no_network_and_is_not_headed_with_one(program):
    Path("box.yaml").write_text("accelerator: a100\ngpus_per_node: 8\nnode: {gbps: 1880}\n")
    inside, beyond = simulated(program, "--cluster box.yaml --ranks 8,16")["cases"]
    assert [inside["predicted_ns"]] == steps(simulated(program, "--cluster a100_nvlink --ranks 8"))
    assert "is one machine with 8 GPUs" in beyond["reason"]
    for ranks in ("8", "16"):
        text = program.run("simulate", *MODEL.split(), "--cluster", "a100_nvlink", "--ranks", ranks).stdout
        assert ("Gbit/s" in text) == (ranks == "16")


@pytest.mark.parametrize("command", ["simulate", "plan"])
def test_the_printed_assumptions_are_flags_that_change_nothing(program, command):
    flags = ["--model=bert_base", "--nodes=2", "--gpus-per-node=4", "--network-gbps=25", "--strategy=ddp"]
    done = program.run(command, *flags, COLUMNS="400")
    assumed = (done.stdout + done.stderr).split("Assumed: ")[1].splitlines()[0].split("`")[1::2]
    assert {"--batch 64", "--gpu v100", "--arithmetic fp32", "--network-latency-us 30.3"} < set(assumed)
    given = program.json("simulate", *flags, *" ".join(assumed).split(), "--json")
    assert given["advice"]["settings"][0]["assumptions"] == (
        "All 110 million parameters are trained. The present setting is DDP's default."
    )
    assert steps(given) == steps(program.json("simulate", *flags, "--json"))


def test_every_gpu_is_faster_in_fp16_than_in_fp32(program):
    gpus = [entry["id"] for entry in program.json("list", "gpus", "--json")["accelerators"]]
    assert len(gpus) == 30
    for gpu in gpus:
        half, full = (
            program.json("describe", "vit_b16", "--batch", 64, "--gpu", gpu, "--arithmetic", name, "--json")
            for name in ("FP16", "fp32")
        )
        assert half["backward_ns"] < 0.7 * full["backward_ns"], gpu


@pytest.mark.parametrize("name", ["NVIDIA GeForce RTX 4090", "rtx-4090", "4090"])
def test_a_gpu_can_be_named_as_on_its_box(program, name):
    assert simulated(program, "--ranks 2", "--gpu", name)["cases"][0]["accelerator"] == "rtx4090"


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (
            "simulate --model gpt2 --nodes 4 --gpus-per-node 8 --bandwidth 100",
            "--bandwidth, did you mean '--network-gbps'",
        ),
        ("run --model resnet18 --bucket_cap_mb 1,5", "did you mean '--bucket-cap-mb'"),
        ("plan --model resnet18 --bucket_cap_mb 5", "did you mean '--option bucket_cap_mb=N'"),
        ("simulate --model gpt2 --nodes 4 --gpus-per-node 8", "--network-gbps is missing"),
        ("simulate --model gpt2 --gpu a100 --ranks 64", "--network-gbps is missing"),
        ("simulate --model gpt2 --nodes 2 --gpus-per-node 4 --ranks 6", "make 8: leave one"),
        ("simulate --model gpt2 --gpu mi300x --ranks 8", "or the path of an accelerator file"),
        ("simulate --model gpt2 --gpu t4 --ranks 2 --arithmetic bf16", "expected fp32 or fp16"),
        ("simulate --model gpt2 --cluster aws_p4d --nodes 2 --node-gbps 9", "has measured costs"),
        ("simulate --model gpt2 --nodes 2 --network-gbps 9 --node-gbps 9", "one GPU has no link inside"),
        (f"plan --model {ROOT}/configs/models/tiny.yaml --gpu t4 --ranks 2 --arithmetic fp16", "its own layer times"),
        ("recommend --model none.yaml", "none.yaml"),
        ("run demo --model gpt2", "leave out --model"),
    ],
)
def test_an_error_names_the_way_out(program, words, said):
    done = program.run(*words.split())
    assert done.returncode == 2 and said in done.stderr


def test_describe_knows_other_ids_and_shows_a_repeated_block_once(program):
    assert "NVIDIA H100" in program.run("describe", "h100").stdout
    assert "cap_bytes" in program.run("describe", "ddp").stdout
    short, whole = (program.run("describe", "llama_3_8b", *more, COLUMNS="80").stdout for more in ([], ["--all"]))
    assert len(short.splitlines()) < 100 and "model.layers.1 to model.layers.31 equal model.layers.0" in short
    assert "model.layers.17." in whole


def test_a_name_need_not_be_ascii(program):
    config = simulated(program, "--gpu t4 --ranks 2")["config"] | {"name": "größe-实验"}
    Path("named.yaml").write_text(json.dumps(config, ensure_ascii=False))
    assert program.run("simulate", "named.yaml").returncode == 0 and Path("out/größe-实验/result.json").exists()
