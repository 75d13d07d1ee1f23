# SPDX-License-Identifier: Apache-2.0
"""Tests the frameworks' bucketing rules through the command line."""

import json

import pytest
from processes import ROOT

PLANNER = ROOT / "tests/golden/planner"
SIZE = {"megatron": "bucket_size", "deepspeed": "reduce_bucket_size"}


def test_the_distributed_optimizer_is_calibrated_replayed_and_verified(program, make_config, tmp_path):
    strategies = ["megatron", {"megatron": {"distributed_optimizer": True, "bucket_size": 1000}}]
    done = program.run("run", make_config(strategies=strategies, ranks=[3]), "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    plain, halves = json.loads((tmp_path / "out/result.json").read_text())["cases"]
    assert (plain["verified"], plain["within_optimal"], plain["plan"]["groups"]) == (True, True, [3])
    assert (halves["verified"], halves["within_optimal"], halves["plan"]["groups"]) == (True, False, [1, 3])
    # 1000 elements become 1152, a multiple of lcm(3, 128). 100 and 10000 end at 10128, and become 10368.
    assert [(send["collective"], send["padding_bytes"] // 4) for send in halves["plan"]["sends"]] == [
        ("reduce_scatter", 152),
        ("reduce_scatter", 268),
        ("all_gather", 268),
        ("all_gather", 152),
    ]


def export(program, framework, profile, *arguments):
    return program.json("plan", "--profile", profile, "--export", framework, *arguments)


@pytest.fixture
def few_tensors(tmp_path):
    """Few enough elements for a test to try every size. The last tensor is ready late, so that it should go alone."""
    line = {"model": "linear", "a_ns": 10, "b_ns_per_byte": 1}
    path = tmp_path / "few.json"
    path.write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "few",
                "forward_ns": 100,
                "ranks": 2,
                "grad_dtype": "bf16",
                "all_reduce": line,
                "reduce_scatter": line,
                "all_gather": line,
                "tensors": [
                    {"name": f"t{i}", "bytes": size, "backward_ns": time}
                    for i, (size, time) in enumerate([(6, 5), (2, 1), (8, 9), (4, 2), (2, 30)])
                ],
            }
        )
    )
    return path


@pytest.mark.parametrize("framework", SIZE)
def test_the_exported_size_is_the_best_of_all_sizes(program, few_tensors, framework):
    def iteration(*options):
        return program.json("plan", "--profile", few_tensors, "--strategy", framework, *options, "--format", "json")[
            "iteration_ns"
        ]

    key = SIZE[framework]
    times = {size: iteration("--option", f"{key}={size}") for size in range(1, 13)}
    best = export(program, framework, few_tensors, "--option", f"{key}=1")
    fastest, default = {"megatron": (159, 179), "deepspeed": (185, 201)}[framework]
    assert best["iteration_ns"] == times[best[key]] == min(times.values()) == fastest
    assert best["default"]["iteration_ns"] == iteration() == default
    assert best["gain"] == pytest.approx(1 - fastest / default)
    assert best["given"] == {key: 1, "buckets": 5, "iteration_ns": times[1]}
    if framework == "megatron":
        assert best["arguments"] == ["--ddp-bucket-size", str(best[key]), "--overlap-grad-reduce"]
    else:
        assert best["config"] == {"zero_optimization": {key: best[key], "overlap_comm": True}}


def test_the_default_is_kept_where_no_size_is_faster(program, few_tensors):
    # Every bucket is padded to 65536 elements, so that a second one only costs time.
    done = program.run(
        "plan",
        "--profile",
        few_tensors,
        "--export",
        "megatron",
        "--strategy",
        "optimal",
        "--option",
        "distributed_optimizer=true",
        "--option",
        "pad_for_high_bandwidth=true",
    )
    best = json.loads(done.stdout)
    assert (best["bucket_size"], best["gain"]) == (40_000_000, 0)
    assert {"--use-distributed-optimizer", "--ddp-pad-buckets-for-high-nccl-busbw"} < set(best["arguments"])
    assert "leave it" in done.stderr and "--strategy optimal is not used" in done.stderr


@pytest.mark.parametrize(
    ("profile", "arguments", "words"),
    [
        ("edge_fsdp", [], "--strategy is required"),
        ("edge_fsdp", ["--export", "ddp"], "--strategy is required"),
        ("edge_fsdp", ["--export", "megatron", "--find-unused-parameters"], "leave it out for megatron"),
        ("edge_fsdp", ["--export", "deepspeed", "--option", "reduce_bucket_size=25MiB"], "expected an integer"),
        ("compressed_8_0", ["--export", "deepspeed"], "--compressor none"),
    ],
)
def test_what_cannot_be_exported_is_refused(program, profile, arguments, words):
    done = program.run("plan", "--profile", PLANNER / f"{profile}.json", *arguments)
    assert done.returncode == 2
    assert words in done.stderr
