# SPDX-License-Identifier: Apache-2.0
"""Flags that narrow a config keep the options of what they select."""

import json

import pytest

SHARDED = {"distributed_optimizer": True, "bucket_size": 1000}


@pytest.fixture(params=["run", "simulate"])
def selected(request, program, make_config, tmp_path):
    """Returns the cases that these flags leave of one config."""
    config = make_config(
        strategies=["ddp", {"ddp": {"cap_bytes": 400}}, {"megatron": SHARDED}, {"mergecomp": {"max_groups": 3}}],
        compressors=["none", {"topk": {"density": 0.25}}],
        search="model",
        link={"a_us": 20, "gbps": 10},
        strategies_by_compressor={"topk": ["wfbp", {"mergecomp": {"max_groups": 5}}]},
        compute={"mode": "timed", "accelerator": "v100", "compressors": "simulated"},
        iterations={"block": 1, "max": 1},
    )
    return lambda *flags: program.json(request.param, config, *flags, "--json", "-o", tmp_path / "out")["cases"]


def test_a_strategy_keeps_all_its_entries_and_a_flag_replaces_one_value(selected):
    default, capped, megatron, unlisted = selected(
        "--strategy", "ddp,megatron,xla", "--compressor", "none", "--option", "bucket_size=7"
    )
    assert (default["named_options"], capped["named_options"], unlisted["named_options"]) == (
        {},
        {"cap_bytes": 400},
        {},
    )
    assert (megatron["options"]["distributed_optimizer"], megatron["options"]["bucket_size"]) == ("true", 7)


def test_a_named_strategy_runs_under_every_compressor_with_that_ones_entries(selected):
    found = [
        (case["compressor"], case["strategy"], case["options"].get("max_groups"))
        for case in selected("--strategy", "MergeComp,single", "--compressor", "none,Top-k")
    ]
    assert found == [
        ("none", "mergecomp", 3),
        ("none", "single", None),
        ("topk density=0.25", "mergecomp", 5),
        ("topk density=0.25", "single", None),
    ]


def test_a_listed_model_keeps_its_batch_and_its_input(program, tmp_path):
    config = tmp_path / "mine.yaml"
    config.write_text(
        json.dumps(
            {
                "name": "mine",
                "strategies": ["ddp"],
                "clusters": ["ethernet_10g"],
                "ranks": [2],
                "workloads": [
                    {"model": "resnet18", "batch": 4},
                    {"model": "bert_base", "batch": 6, "sequence_length": 32},
                ],
            }
        )
    )
    _, listed = program.json("simulate", config, "--json", "-o", tmp_path)["cases"]
    (chosen,) = program.json("simulate", config, "--model", "BERT-base", "--json", "-o", tmp_path)["cases"]
    assert chosen["workload"] == listed["workload"]


def test_the_spellings_of_the_readme_are_accepted(program, tmp_path):
    cases = program.json(
        "simulate",
        "standard",
        "--model",
        "ResNet-50",
        "--comm-ratio",
        1,
        "--strategy",
        "DDP,MG-WFBP,OMGS-SGD,FSDP2",
        "--json",
        "-o",
        tmp_path,
    )["cases"]
    assert [case["strategy"] for case in cases] == ["ddp", "mg_wfbp", "omgs", "fsdp", "fsdp"]
    assert {case["workload"]["name"] for case in cases} == {"resnet50"}
