# SPDX-License-Identifier: Apache-2.0
"""Runs `mergewise_steps` and `micro_gpu` on emulated GPUs, and the former also on the real NCCL's virtual clock."""

import json

import pytest
from hollow import OTHER_NCCL, clock_variables
from needs import BUILD


def output_of(machine, *command, **variables):
    with machine.start(*command, **variables) as process:
        output, errors = process.communicate(timeout=600)
    return process.returncode, json.loads(output), errors


@pytest.mark.parametrize(
    ("trouble", "status", "said"), [({}, 0, "verified, but not timed"), ({"PTX_TROUBLE": "wrong_sums"}, 3, "failed")]
)
def test_a_case_on_emulated_gpus_is_verified_and_gets_no_row(machine, trouble, status, said):
    program = machine.program.with_name("mergewise_steps")
    code, document, errors = output_of(
        machine, program, machine.config(ranks=[2]), "--benchmark_format=json", PTX_GPUS="2", **trouble
    )
    assert (code, document["benchmarks"]) == (status, []), errors
    assert f"/ranks:2: {said}: " in errors


def test_real_layers_over_nccl_give_json_although_nccl_prints(version, machine):
    variables = clock_variables(BUILD, machine.directory, 2, "h100") | OTHER_NCCL | {"NCCL_DEBUG": "VERSION"}
    words = ("papers", "--device", "cuda", "--benchmark_filter=resnet50/(single|ddp)/none", "--benchmark_min_time=0.01")
    code, document, errors = output_of(
        machine, BUILD / "bin/mergewise_steps", *words, "--model", "resnet50", "--benchmark_format=json", **variables
    )
    assert code == 0 and "NCCL version" in errors, errors
    single, ddp = document["benchmarks"]
    assert single["hidden"] == 0 < ddp["hidden"] and "virtual_clock" in ddp["label"]
    context = document["context"]
    assert "H100" in context["mergewise_device"] and context["mergewise_link"] == "real, within one host"
    assert context["mergewise_compute"] == "real GEMMs in bf16"


@pytest.mark.parametrize("pattern", ["^(int8|topk)/1000/", "^(int8|topk)/1000/iterations:1$"])
def test_each_stage_of_a_compressor_is_a_benchmark_under_the_compressors_name(machine, pattern):
    program = machine.program.parents[1] / "libexec/micro_gpu"
    code, document, errors = output_of(machine, program, f"--benchmark_filter={pattern}", "--benchmark_format=json")
    assert code == 0, errors
    rows = {tuple(row["name"].split("/")[::3]): row for row in document["benchmarks"]}
    assert set(rows) == {("int8", "reduce"), ("topk", "decompress_8"), ("topk", "decompress_64")} | {
        (name, s) for name in ("int8", "topk") for s in ("compress", "decompress")
    }
    for (_, stage), row in rows.items():
        assert row["iterations"] == 1 and row[f"{stage} of copy"] > 0
        assert row["bytes_per_second"] == pytest.approx(row[f"{stage} bytes/s"])
        assert row["bytes_per_second"] == pytest.approx(4000 / (row["real_time"] / 1e3))
