# SPDX-License-Identifier: Apache-2.0
"""The costs that a simulation models for compressors are those of the compiled kernels, as tests/ptx counts them."""

import json

import pytest

ELEMENTS = 1 << 18
LAUNCH_NS = 3000
OPTIONS = ["fp16,memory=residual", "topk,memory=none", "topk,density=0.1", "dgc,density=0.1", "dgc,clip=1",
           "randk,density=0.1,memory=residual", "randk,density=0.1,indices=sent", "qsgd,memory=residual",
           "qsgd,bucket=0", "qsgd,bucket=8192", "onebit,scale=group", "terngrad,memory=residual",
           "topk,entries=compact", "topk,density=0.1,entries=compact", "topk,density=0.1,entries=compact,memory=none"]


@pytest.mark.parametrize(("ranks", "options"), [
    (9, []), *(pytest.param(ranks, OPTIONS, marks=pytest.mark.nightly) for ranks in (1, 4))])
def test_modelled_costs_are_the_counted_launches_and_bytes(machine, ranks, options):
    compressors = [name for name in machine.compressors() if name != "none"] + options
    # One byte takes one nanosecond.
    (machine.folder / "unit.yaml").write_text(json.dumps({
        "schema": "mergewise/accelerator/1", "name": "unit", "arithmetic": "fp32", "peak_flops": 1e12,
        "flops_fraction": 1, "memory_bytes_per_s": 2e9, "bandwidth_fraction": 0.5}))
    config = machine.config(clusters=["ethernet_10g"], ranks=ranks, accelerators=["unit.yaml"], compressors=["topk"])
    machine.call(machine.program, "simulate", config, "--out", ".", *(f"--compressor={name}" for name in compressors))
    result = machine.result()
    counter = machine.program.parents[2] / "bin/ptx_count"
    counted = machine.call(counter, ELEMENTS, *(f"{name},ranks={ranks}" for name in compressors))
    counts = {(line["compressor"], line["direction"]): line for line in map(json.loads, counted.splitlines())}
    for name, case in zip(compressors, result["cases"], strict=True):
        for direction, cost in result["profiles"][case["profile"]]["compressors"][name.split(",")[0]].items():
            count = counts[f"{name},ranks={ranks}", direction]
            assert cost["a_ns"] == count["launches"] * LAUNCH_NS, (name, direction)
            moved = count["bytes_read"] + count["bytes_written"]
            # Only the selections depend on the data, dgc's on its random sample too.
            tolerance = {"dgc": 0.08, "topk": 0.05}.get(name.split(",")[0], 0.03)
            assert cost["b_ns_per_byte"] * 4 * ELEMENTS == pytest.approx(moved, rel=tolerance), (name, direction)
