# SPDX-License-Identifier: Apache-2.0
"""Compares the modeled compressor costs with the work that tests/emulation/ptx counts in the compiled kernels."""

import json

import pytest

ELEMENTS = 1 << 18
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


def counts(machine, compressors, ranks, elements):
    """For each compressor and direction: what its kernels did, and what the model assumes."""
    counter = machine.program.parents[2] / "bin/ptx_count"
    lines = machine.call(counter, elements, *(f"{name},ranks={ranks}" for name in compressors)).splitlines()
    assert len(lines) >= 2 * len(compressors)
    return list(map(json.loads, lines))


@pytest.mark.parametrize(
    ("ranks", "options"), [(9, []), *(pytest.param(ranks, OPTIONS, marks=pytest.mark.nightly) for ranks in (1, 4))]
)
def test_modeled_costs_are_the_counted_launches_and_bytes(machine, ranks, options):
    compressors = [name for name in machine.compressors() if name != "none"] + options
    for count in counts(machine, compressors, ranks, ELEMENTS):
        assert count["modeled_launches"] == count["launches"], count
        # Only the selections depend on the data, dgc's on its random sample too.
        tolerance = {"dgc": 0.08, "topk": 0.05}.get(count["compressor"].split(",")[0], 0.03)
        moved = count["bytes_read"] + count["bytes_written"]
        assert count["modeled_bytes"] == pytest.approx(moved, rel=tolerance), count


def test_small_buckets_are_selected_in_few_launches(machine):
    for count in counts(machine, ["topk", "topk,memory=none", "topk,entries=compact", "dgc"], 4, 16384):
        assert count["modeled_launches"] == count["launches"], count
        assert count["compressor"].startswith("dgc") or count["launches"] <= 2, count
