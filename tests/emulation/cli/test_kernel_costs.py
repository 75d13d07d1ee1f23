# SPDX-License-Identifier: Apache-2.0
"""Compares the modeled compressor costs with the work that tests/emulation/ptx counts in the compiled kernels."""

import itertools
import json

import pytest

ELEMENTS = 1 << 18
LAUNCH_NS = 3000
OPTIONS = [
    "fp16,memory=residual",
    "topk,memory=none",
    "topk,density=0.1",
    "dgc,density=0.1",
    "dgc,clip=1",
    "randk,density=0.1,memory=residual",
    "randk,density=0.1,indices=sent",
    "qsgd,memory=residual",
    "qsgd,bucket=0",
    "qsgd,bucket=2048,memory=residual",
    "qsgd,bucket=8192",
    "onebit,scale=group",
    "terngrad,memory=residual",
    "topk,entries=compact",
    "topk,density=0.1,entries=compact",
    "topk,density=0.1,entries=compact,memory=none",
]


def line_at(cost, size):
    """The latency and the slope of a cost model at this many bytes."""
    if cost["model"] == "linear":
        return cost["a_ns"], cost["b_ns_per_byte"]
    (left, low), (right, high) = next(pair for pair in itertools.pairwise(cost["points"]) if size <= pair[1][0])
    slope = (high - low) / (right - left)
    return round(low - slope * left), slope


def modeled_and_counted(machine, compressors, ranks, elements):
    """For each compressor and direction: its name, its modeled line, and its counts."""
    # One byte takes one nanosecond.
    (machine.directory / "unit.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/accelerator/1",
                "name": "unit",
                "arithmetic": "fp32",
                "peak_flops": 1e12,
                "flops_fraction": 1,
                "memory_bytes_per_s": 2e9,
                "bandwidth_fraction": 0.5,
            }
        )
    )
    config = machine.config(clusters=["ethernet_10g"], ranks=ranks, accelerators=["unit.yaml"], compressors=["topk"])
    machine.call(machine.program, "simulate", config, "--out", ".", *(f"--compressor={name}" for name in compressors))
    result = machine.result()
    counter = machine.program.parents[2] / "bin/ptx_count"
    counted = machine.call(counter, elements, *(f"{name},ranks={ranks}" for name in compressors))
    counts = {(line["compressor"], line["direction"]): line for line in map(json.loads, counted.splitlines())}
    for name, case in zip(compressors, result["cases"], strict=True):
        for direction, cost in result["profiles"][case["profile"]]["compressors"][name.split(",")[0]].items():
            yield name, line_at(cost, 4 * elements), counts[f"{name},ranks={ranks}", direction]


@pytest.mark.parametrize(
    ("ranks", "options"), [(9, []), *(pytest.param(ranks, OPTIONS, marks=pytest.mark.nightly) for ranks in (1, 4))]
)
def test_modeled_costs_are_the_counted_launches_and_bytes(machine, ranks, options):
    compressors = [name for name in machine.compressors() if name != "none"] + options
    for name, (start, slope), count in modeled_and_counted(machine, compressors, ranks, ELEMENTS):
        assert start == count["launches"] * LAUNCH_NS, count
        # Only the selections depend on the data, dgc's on its random sample too.
        tolerance = {"dgc": 0.08, "topk": 0.05}.get(name.split(",")[0], 0.03)
        assert slope * 4 * ELEMENTS == pytest.approx(count["bytes_read"] + count["bytes_written"], rel=tolerance), count


def test_small_buckets_are_selected_in_few_launches(machine):
    compressors = ["topk", "topk,memory=none", "topk,entries=compact", "dgc"]
    for name, (start, _), count in modeled_and_counted(machine, compressors, 4, 32768):
        assert start == count["launches"] * LAUNCH_NS, count
        assert name == "dgc" or count["launches"] <= 3, count
