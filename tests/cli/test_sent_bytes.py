# SPDX-License-Identifier: Apache-2.0
"""Every output counts the bytes and the buckets that a plan really sends."""

import csv
import json
import re

import pytest
from mergewise_report import buckets, results
from processes import result_of

JOB = ("--model", "bert_base", "--batch", 16, "--gpu", "a100", "--nodes", 2, "--network-gbps", 25)
MEGATRON = ("--strategy", "megatron", "--option", "distributed_optimizer=true")


def test_a_run_stores_its_bytes_and_an_older_one_gets_no_wrong_number(program, make_config, tmp_path):
    half = {"megatron": {"distributed_optimizer": True, "param_dtype": "bf16"}}
    config = make_config(
        tensors=[(51200, 1)] * 4,
        strategies=["ddp", half, "deepspeed"],
        ranks=[2],
        link={"a_us": 50, "gbps": 1},
        iterations={"block": 1, "max": 3},
    )
    assert program.run("run", config, "--no-report", "-o", tmp_path).returncode == 0
    document = result_of(tmp_path)
    gradients = document["cases"][0]["workload"]["bytes"]
    cases = results.load(tmp_path / "result.json").cases
    assert [case.sent_bytes / gradients for case in cases] == [1, 0.75, 1.5]
    assert [buckets.bus_gbps(case) for case in cases] == [8 * one.sent_bytes / one.breakdown.busy_ns for one in cases]
    for case in document["cases"]:
        del case["sent_bytes"]
    (tmp_path / "older.json").write_text(json.dumps(document))
    older = results.load(tmp_path / "older.json").cases
    assert [(case.sent_bytes, buckets.bus_gbps(case)) for case in older[1:]] == [(None, None)] * 2
    assert older[0].sent_bytes == gradients


def test_plan_lists_16_bit_weights_with_two_bytes(program):
    table = program.run("plan", *JOB, *MEGATRON, "--option", "param_dtype=bf16").stdout
    reduced, gathered = (
        sum(map(float, re.findall(rf"{collective} +([\d.]+) MiB", table)))
        for collective in ("reduce_scatter", "all_gather")
    )
    assert gathered / reduced == pytest.approx(0.5, rel=0.01)


def test_16_bit_weights_slow_compute_by_their_own_bytes(program):
    job = ("--model", "resnet50", "--batch", 256, "--gpu", "l4", "--cluster", "ethernet_10g", "--ranks", 8, *MEGATRON)
    whole, half = (
        program.json("plan", *job, "--option", "bucket_size=2000000", "--option", f"param_dtype={gathered}", "--json")
        for gathered in ("fp32", "bf16")
    )
    assert half["slowdown_ns"] / whole["slowdown_ns"] == pytest.approx(0.75, abs=0.03)


def test_the_root_of_fsdp_is_one_bucket_in_plan_and_in_simulate(program, tmp_path):
    assert ": 13 buckets" in program.run("plan", *JOB, "--strategy", "fsdp").stdout
    table = program.run("simulate", *JOB, "--strategy", "fsdp", "--format", "csv", "-o", tmp_path).stdout
    assert [row["groups"] for row in csv.DictReader(table.splitlines())] == ["13"]
