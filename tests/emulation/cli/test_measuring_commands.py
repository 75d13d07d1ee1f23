# SPDX-License-Identifier: Apache-2.0
"""Every measuring command on a host that has GPUs: with them, and without."""

import json
import re

import pytest
from processes import ROOT

TINY = ROOT / "configs/models/tiny.yaml"
COMMANDS = pytest.mark.parametrize(
    "command",
    [
        ["run", "config.yaml"],
        ["calibrate", "--largest", 4, "--collectives", "all_reduce", "--variants", "isolated"],
        ["check", "--ranks", 1],
    ],
    ids=lambda command: command[0],
)
RECOMMEND = ["recommend", "--file", TINY, "--out", ".", "--budget", "20s"]
NOTE = "this measures CPUs with Gloo, although this host has 3 GPUs: --device cuda measures GPUs\n"
ON_GPUS = r"Device: cuda \(Fake GPU.* on rank 0\); collective library: NCCL"


@COMMANDS
def test_gpus_are_named_first_and_idle_ones_once(machine, command):
    machine.config(device="cpu", collective="gloo", ranks=[2])
    said = machine.call(machine.program, *command, "--device", "cuda", PTX_GPUS="3")
    assert re.match(ON_GPUS, said) and NOTE not in said
    said = machine.call(machine.program, *command, PTX_GPUS="3")
    assert said.startswith("Device: cpu") and said.count(NOTE) == 1


@pytest.mark.parametrize("variables", [{"PTX_CAPABILITY": "35"}, {"CUDA_VISIBLE_DEVICES": ""}])
def test_gpus_that_cannot_be_used_are_not_offered(machine, variables):
    assert "--device cuda" not in machine.call(machine.program, "check", **variables)


@pytest.mark.nightly
def test_recommend_offers_idle_gpus(machine):
    assert machine.call(machine.program, *RECOMMEND, PTX_GPUS="3").count(NOTE) == 1


def test_recommend_runs_gemms_and_nccl_but_advises_nothing_from_emulated_times(machine):
    said = machine.call(machine.program, *RECOMMEND, "--device", "cuda", PTX_CALLS=".", PTX_RACES="0")
    assert re.match(ON_GPUS + r" 2\.\d+\.\d+\n", said) and "\nAdvice: none, and no plan." in said
    assert "emulated GPUs" in said and "Verdict" not in said
    assert {(1, "cublasGemmEx")} <= machine.calls(1) and ("wfbp", "none") in machine.verified()
    assert "recommendation" not in machine.result()
    assert not {"plan.json", "profile.json"} & {file.name for file in machine.directory.iterdir()}
    for shown in (said, machine.page()):
        assert not re.search(r"\d\s[muµn]s\b|bucket_cap_mb_list", shown)


@pytest.mark.nightly
def test_the_json_of_recommend_has_no_verdict_either(machine):
    said = machine.call(machine.program, *RECOMMEND, "--device", "cuda", "--format", "json", PTX_RACES="0")
    verdict, _ = json.JSONDecoder().raw_decode(said)
    assert [verdict[key] for key in ("device", "collective", "verdict", "plan", "profile", "trust_for_a_cluster")] == [
        "cuda",
        "nccl",
        "unknown",
        None,
        None,
        False,
    ]


def test_ranks_all_takes_every_gpu(machine):
    machine.run(ranks="all", PTX_GPUS="3")
    assert [case["ranks"] for case in machine.result()["cases"]] == [3]


def test_so_do_calibrate_and_recommend(machine):
    little = ("--largest", 4, "--collectives", "all_reduce", "--variants", "isolated")
    said = machine.call(machine.program, "calibrate", *little, "--device", "cuda", PTX_GPUS="3")
    assert "3 ranks" in said, said
    machine.call(machine.program, *RECOMMEND, "--device", "cuda", PTX_GPUS="3", PTX_RACES="0")
    assert {case["ranks"] for case in machine.result()["cases"]} == {3}


def test_an_emulated_link_is_not_called_nccl(machine):
    said = machine.run(link={"a_us": 1, "gbps": 100, "ranks": 4})
    assert said.splitlines()[0].endswith("collective library: none, a kernel emulates NCCL")


def test_a_link_on_one_gpu_starts_no_second_rank(machine):
    on_link = ("--device", "cuda", "--link", "20,100")
    assert "a single rank sends nothing" in machine.call(machine.program, *RECOMMEND, *on_link, status=2, PTX_GPUS="1")
    little = ("--largest", 4, "--collectives", "all_reduce", "--variants", "isolated")
    assert "2 ranks" not in machine.call(machine.program, "calibrate", *little, *on_link, PTX_GPUS="1")
