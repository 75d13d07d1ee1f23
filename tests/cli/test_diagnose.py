# SPDX-License-Identifier: Apache-2.0
"""diagnose on the traces of simulated runs, whose right answer is known."""

import gzip
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from ddp_traces import GRADIENT, MIB, NODE, Run, write
from diagnosing import Diagnose, causes, doubts, events, without

BACKENDS = pytest.mark.parametrize("gloo", [False, True], ids=["nccl", "gloo"])
FAST_LINK = Run(per_mib=10, latency=20)


@pytest.fixture
def diagnose(program: Any, tmp_path: Path) -> Diagnose:
    return Diagnose(program, tmp_path)


@pytest.mark.sanitized
@BACKENDS
def test_the_proposed_buckets_take_the_predicted_time(diagnose: Diagnose, gloo: bool) -> None:
    run = Run(gloo=gloo)
    found = diagnose(run.traces())
    assert (found["schema"], found["late_rank"], doubts(found)) == ("mergewise/diagnosis/1", None, [])
    assert found["step_ns"] == pytest.approx(run.step_ns(), rel=1e-3)
    assert found["cost_ns"] == pytest.approx(run.step_ns() - 1e3 * (10_000 + 40_000 + 500), rel=1e-2)
    assert [bucket["bytes"] for bucket in found["buckets"]] == [MIB, 25 * MIB, 14 * MIB]
    assert (found["fit"]["a_ns"], found["fit"]["b_ns_per_byte"]) == pytest.approx((50e3, 800e3 / MIB), rel=1e-2)
    assert found["predicted_step_ns"] == pytest.approx(
        replace(run, caps=found["bucket_cap_mb_list"]).step_ns(), rel=1e-3
    )
    assert found["predicted_step_ns"] < 0.8 * found["step_ns"]
    assert found["bf16_gain_bound_ns"] == pytest.approx(run.step_ns() - replace(run, per_mib=400).step_ns(), rel=1e-2)
    assert json.loads((diagnose.directory / "out/diagnosis.json").read_text()) == found
    pasted = json.loads(diagnose.text(run.traces()).split("(model, bucket_cap_mb=")[1].split(")")[0])
    assert replace(run, caps=[pasted]).step_ns() == replace(run, caps=found["bucket_cap_mb_list"]).step_ns()


@pytest.mark.parametrize("run", [FAST_LINK, Run(per_mib=100_000)], ids=["hidden", "link too slow for any buckets"])
def test_buckets_will_not_help(diagnose: Diagnose, run: Run) -> None:
    found = diagnose(run.traces())
    assert (found["bucket_cap_mb_list"], found["predicted_step_ns"]) == (None, None)
    assert found["advice"][0].startswith("Buckets will not help")


@BACKENDS
@pytest.mark.parametrize("broadcast", [False, True])
@pytest.mark.parametrize("late", range(4))
def test_a_delayed_rank_is_named(diagnose: Diagnose, late: int, broadcast: bool, gloo: bool) -> None:
    clocks = {1: 30_000.0, 2: -400_000.0}
    found = diagnose(replace(FAST_LINK, gloo=gloo, broadcast=broadcast, delays={late: [5000]}, clocks=clocks).traces())
    assert (found["late_rank"], causes(found)[0], found["bucket_cap_mb_list"]) == (late, "late_rank", None)
    assert found["causes"][0]["ns"] == pytest.approx(5e6, rel=0.01)
    assert found["cost_ns"] < 0.2e6
    assert [rank["clock_offset_ns"] for rank in found["ranks"]] == pytest.approx([0, 30e6, -400e6, 0], abs=2e3)
    assert len({lane["buckets"][-1]["end_ns"] // 10_000 for lane in found["timeline"]["ranks"]}) == 1


@pytest.mark.parametrize(
    "delays",
    [{2: [500]}, {2: [0, 0, 40_000, 0]}, {0: [5000], 1: [5000], 3: [5000]}],
    ids=["under 2 %", "once", "all but one"],
)
def test_no_rank_is_blamed_without_reason(diagnose: Diagnose, delays: dict[int, list[float]]) -> None:
    assert diagnose(replace(FAST_LINK, delays=delays).traces())["late_rank"] is None


def test_ranks_that_are_late_in_turn_are_no_cost_of_the_buckets(diagnose: Diagnose) -> None:
    found = diagnose(
        replace(FAST_LINK, delays={rank: [5000.0 * (step == rank) for step in range(4)] for rank in range(4)}).traces()
    )
    assert (found["late_rank"], causes(found)[0]) == (None, "late_rank")
    assert found["cost_ns"] < 0.2e6


def test_the_largest_cause_comes_first_and_the_parts_of_a_tail_add_up(diagnose: Diagnose) -> None:
    found = diagnose(Run(gloo=True, delays={1: [3000]}).traces())
    assert (found["late_rank"], causes(found)) == (1, ["buckets", "late_rank"])
    for rank in found["ranks"]:
        tail = rank["tail"]
        assert tail["late_rank_ns"] + tail["line_busy_ns"] + tail["last_transfer_ns"] == pytest.approx(
            rank["tail_ns"], abs=2e3
        )


def test_an_idle_device_comes_before_larger_causes(diagnose: Diagnose) -> None:
    found = diagnose(Run(delays={rank: [15_000] for rank in range(4)}).traces())
    assert causes(found) == ["idle_device", "buckets"]
    assert found["causes"][0]["ns"] == pytest.approx(15e6, rel=0.01)
    assert found["causes"][0]["ns"] < found["causes"][1]["ns"]
    assert "the host or the profiler limits this step" in found["causes"][0]["text"]


def test_missing_ranks_are_asked_for_and_nobody_is_named(diagnose: Diagnose) -> None:
    traces = replace(FAST_LINK, ranks=6, delays={2: [5000]}).traces()
    found = diagnose([traces[0], traces[2]])
    assert (found["late_rank"], doubts(found)) == (None, ["missing_ranks"])
    assert "transfers may be waiting" in found["unsure"][0]["text"]
    assert "(1, 3 to 5)" in found["unsure"][0]["text"]
    alone = diagnose(traces[:1])
    assert (doubts(alone), alone["bucket_cap_mb_list"]) == (["missing_ranks", "mostly_waiting"], None)
    assert "costs at most" in alone["causes"][0]["text"]


def test_a_gain_within_the_scatter_of_the_transfers_is_not_proposed(diagnose: Diagnose) -> None:
    run = Run(per_mib=10_000)
    traces = run.traces()
    assert diagnose(traces)["predicted_step_ns"] == pytest.approx(0.965 * run.step_ns(), rel=0.01)
    for trace in traces:
        for index, kernel in enumerate(events([trace], "ncclDevKernel")):
            kernel["dur"] *= 0.94 if index // 3 % 2 else 1
    found = diagnose(traces)
    assert (found["bucket_cap_mb_list"], found["fit"]["scatter"]) == (None, pytest.approx(0.03, abs=0.002))
    assert "not certain" in found["advice"][0]


def test_equal_buckets_do_not_show_the_latency(diagnose: Diagnose) -> None:
    found = diagnose(Run(caps=[20]).traces())
    assert (doubts(found), found["bucket_cap_mb_list"]) == (["latency_unknown"], None)


def test_what_gains_at_every_possible_latency_is_proposed(diagnose: Diagnose) -> None:
    run = Run(caps=[1, 39])
    found = diagnose(run.traces())
    assert doubts(found) == ["latency_unknown"]
    assert (
        replace(run, caps=found["bucket_cap_mb_list"]).step_ns() <= found["predicted_step_ns"] < 0.8 * found["step_ns"]
    )


def test_without_shapes_the_copies_give_the_sizes(diagnose: Diagnose) -> None:
    run = Run(sizes=[MIB * (1 + index % 3) for index in range(30)])
    assert (
        diagnose(replace(run, shapes=False).traces())["bucket_cap_mb_list"]
        == diagnose(run.traces())["bucket_cap_mb_list"]
    )
    found = diagnose(replace(run, shapes=False, gloo=True).traces())
    assert (doubts(found), found["bucket_cap_mb_list"], found["buckets"][0]["bytes"]) == (["no_sizes"], None, None)
    assert found["step_ns"] == pytest.approx(run.step_ns(), rel=1e-3)


def test_buckets_of_a_bf16_hook_get_a_cost_but_no_advice(diagnose: Diagnose) -> None:
    traces = Run().traces()
    for event in events(traces, "ncclDevKernel"):
        event["args"]["dtype"] = "BFloat16"
    found = diagnose(traces)
    assert (doubts(found), found["bucket_cap_mb_list"], found["bf16_gain_bound_ns"]) == (
        ["tensors_do_not_add_up"],
        None,
        None,
    )
    assert found["cost_ns"] > 10e6
    assert "do not add up" in diagnose.refusal(traces, "--profile-out", diagnose.directory / "profile.json")


def test_few_steps_and_steps_without_marks(diagnose: Diagnose) -> None:
    run = Run()
    assert doubts(diagnose(replace(run, steps=2).traces())) == ["few_steps"]
    found = diagnose(without(run.traces(), lambda event: event["name"].startswith("ProfilerStep")))
    assert (found["steps"], found["step_ns"]) == (3, pytest.approx(run.step_ns(), rel=1e-3))


@pytest.mark.parametrize(("step", "launched", "kept"), [(0, True, 3), (3, True, 3), (1, True, 4), (3, False, 4)])
def test_only_a_step_that_is_cut_off_is_left_out(diagnose: Diagnose, step: int, launched: bool, kept: int) -> None:
    traces = Run().traces()
    lost = {kernel["args"]["correlation"] for kernel in events(traces[1:2], "gemm")[81 * step + 5 : 81 * step + 15]}
    for event in events(traces[1:2], "gemm" if launched else ""):
        if event["args"].get("correlation") in lost:
            event["cat"] = "lost"
    found = diagnose(traces)
    assert found["steps"] == kept
    assert (f"ms (25.0 % of the recording) in ProfilerStep {5 + step}:" in " ".join(found["notes"])) == (kept == 3)


def test_a_step_mark_after_the_forward_pass_keeps_it_in_the_profile(diagnose: Diagnose, tmp_path: Path) -> None:
    run = Run(gloo=True)
    traces = run.traces()
    for mark in events(traces, "ProfilerStep"):
        mark["ts"] += run.forward - 10
    diagnose(traces, "--profile-out", tmp_path / "profile.json")
    assert json.loads((tmp_path / "profile.json").read_text())["forward_ns"] == pytest.approx(10e6, rel=0.01)


def test_large_all_reduces_that_end_unevenly_are_still_one_run(diagnose: Diagnose) -> None:
    traces = Run(gloo=True).traces()
    for index, work in enumerate(events(traces[1:2], "gloo:")):
        work["dur"] -= 5000 * (index % 3 > 0)
    assert diagnose(traces)["steps"] == 4


def test_missing_kernels_are_no_idle_host(diagnose: Diagnose) -> None:
    traces = Run().traces()
    for trace in traces:
        # A graph replaces the forward pass, and the trace has only its first and last kernel.
        kernels = [event for event in trace["traceEvents"] if event["name"] == "gemm"]
        launches = {event["args"]["correlation"]: event for event in events([trace], "cudaLaunch")}
        for first in range(0, len(kernels), 81):
            launches[kernels[first + 39]["args"]["correlation"]]["ts"] = kernels[first]["ts"]
            for kernel in kernels[first + 1 : first + 39]:
                kernel["cat"] = "lost"
    found = diagnose(traces)
    assert (doubts(found), causes(found)) == (["kernels_missing"], ["buckets"])
    imported = diagnose.program.run("import", "torch-trace", diagnose.directory / "traces/rank0.json", "--batch", 1)
    assert "kernels are missing" in imported.stderr
    assert "idle" not in imported.stderr


@pytest.mark.parametrize(("collective", "reason"), [("_reduce_scatter_base", "reduce-scattered"), ("send", "pipeline")])
def test_sharding_and_pipelines_get_times_and_no_buckets(diagnose: Diagnose, collective: str, reason: str) -> None:
    run = Run(delays={1: [5000]})
    traces = run.traces()
    # Under HSDP, and in a pipeline of replicas, all-reduces are launched from gradients too.
    for event in events(traces, "ncclDevKernel")[::3]:
        event["args"]["Collective name"] = collective
    found = diagnose(traces)
    assert [found[key] for key in ("bucket_cap_mb_list", "predicted_step_ns", "cost_ns")] == 3 * [None]
    assert found["late_rank"] == (None if collective == "send" else 1)
    assert "FSDP" not in json.dumps(found["advice"])
    assert found["ranks"][1]["busy_ns"] == pytest.approx(1e3 * (3 * 50 + 40 * 800), rel=1e-3)
    assert found["ranks"][1]["exposed_ns"] == pytest.approx(run.step_ns() - 50.5e6, rel=1e-3)
    assert reason in diagnose.text(traces)


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        (Run(ranks=2), "they have 4 and 2 ranks"),
        (Run(caps=[1, 10]), "3 and 5 buckets"),
        (Run(caps=[2, 25]), "their bucket 1"),
        (Run(first_step=50), "no ProfilerStep in common"),
        (Run(gloo=True), "only one uses Gloo"),
        (Run(forward=40_000), "do not run at the same times"),
        (Run(forward=10_300, clocks={1: 6e7}), "apart"),
    ],
)
def test_different_runs_are_rejected(diagnose: Diagnose, other: Run, reason: str) -> None:
    first, second = (replace(run, per_mib=10, latency=500).traces() for run in (Run(), other))
    refusal = diagnose.refusal([first[0], second[1]])
    assert "different runs" in refusal
    assert reason in refusal


def test_clocks_far_apart_are_marked_unless_they_are_one_host(diagnose: Diagnose) -> None:
    traces = Run(clocks={1: 3.6e9}).traces()
    assert doubts(diagnose(traces)) == ["clocks_apart"]
    assert "different runs" in diagnose.refusal([{**trace, "host_name": "node"} for trace in traces])


@pytest.mark.parametrize(
    ("unwanted", "reason"),
    [
        (lambda event: "ccl" in event["name"] or "c10d" in event["name"], "has no collectives"),
        (lambda event: event["cat"] == "kernel", "none of its kernels"),
        (lambda event: event["name"] == GRADIENT, "no gradient events"),
        (lambda event: True, "has no collectives"),
    ],
)
def test_what_a_trace_lacks_is_named_with_how_to_record(diagnose: Diagnose, unwanted: Any, reason: str) -> None:
    refusal = diagnose.refusal(without(Run().traces(), unwanted))
    assert reason in refusal
    assert "torch.profiler" in refusal


@pytest.mark.sanitized
def test_directories_gzip_and_merged_files_give_the_same(diagnose: Diagnose, tmp_path: Path) -> None:
    traces = Run(delays={2: [5000]}).traces()
    expected = diagnose.text(traces)
    directory = tmp_path / "saved"
    directory.mkdir()
    for rank, trace in enumerate(traces):
        (directory / f"host_{9 - rank}.pt.trace.json.gz").write_bytes(
            gzip.compress(json.dumps(trace, indent=1).encode(), 1)
        )
    (directory / "config.json").write_text('{"lr": 0.1}')
    (directory / "._host_9.pt.trace.json.gz").write_bytes(b"\0\5\26\7")
    assert diagnose.text([directory]) == expected
    assert "rank 0 is given twice" in diagnose.refusal([directory, tmp_path / "traces/rank0.json"])
    assert "several processes" in diagnose.refusal([{"traceEvents": events(traces)}])
    for rank, trace in enumerate(traces):
        for event in events([trace]):
            event["args"]["rank"] = rank
    assert diagnose.text([{"traceEvents": sorted(events(traces), key=lambda event: event["ts"])}]) == expected


@pytest.mark.sanitized
@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda text: text[: len(text) // 2], "cut off"),
        (lambda text: gzip.compress(text)[:-200], "cut off"),
        (lambda text: b"", "is empty"),
        (lambda text: b"SQLite format 3\0", "no valid JSON"),
        (lambda text: b'{"lr": 0.1}', "traceEvents"),
        (lambda text: b'[{"name": "NEGOTIATE_ALLREDUCE"},', "Horovod"),
    ],
)
def test_damaged_and_foreign_files_are_rejected(diagnose: Diagnose, tmp_path: Path, damage: Any, reason: str) -> None:
    files = write(Run(ranks=2).traces(), tmp_path / "damaged")
    files[1].write_bytes(damage(files[1].read_bytes()))
    refusal = diagnose.refusal(files)
    assert "rank1.json" in refusal
    assert reason in refusal


def test_find_unused_parameters_adds_no_bucket_and_gets_no_list(diagnose: Diagnose) -> None:
    traces = Run(gloo=True).traces()
    for trace in traces:
        for node in events([trace], NODE + GRADIENT)[39::40]:
            at = {"ts": node["ts"] + 1.1, "dur": 0.05}
            trace["traceEvents"] += [
                {**node, **at, "name": "c10d::allreduce_"},
                {
                    **node,
                    **at,
                    "name": "gloo:all_reduce",
                    "tid": 22,
                    "args": {"Input Dims": [[40]], "Input type": ["int"]},
                },
            ]
    found = diagnose(traces)
    assert (len(found["buckets"]), doubts(found), found["bucket_cap_mb_list"]) == (3, ["find_unused_parameters"], None)


def test_the_profile_gives_plan_the_traced_step(diagnose: Diagnose, tmp_path: Path) -> None:
    run, profile = Run(), tmp_path / "profile.json"
    diagnose(run.traces(), "--profile-out", profile)
    planned = diagnose.program.json("plan", "--profile", profile, "--strategy", "ddp", "--export", "ddp")
    assert planned["iteration_ns"] == pytest.approx(run.step_ns() - 1e3 * run.update, rel=1e-3)
    before = (tmp_path / "traces/rank0.json").read_text()
    assert "--profile-out" in diagnose.refusal([tmp_path / "traces"], "--profile-out", tmp_path / "traces/rank0.json")
    assert (tmp_path / "traces/rank0.json").read_text() == before


@pytest.mark.sanitized
def test_import_takes_sizes_from_the_copies(program: Any, tmp_path: Path) -> None:
    run = Run(ranks=1, sizes=[4096, 400, 8 * MIB], shapes=False)
    done = program.run("import", "torch-trace", *write(run.traces(), tmp_path), "-o", tmp_path / "model.yaml")
    assert done.returncode == 0, done.stderr
    assert "the batch size is not known" in done.stderr
    model = program.json("describe", tmp_path / "model.yaml", "--format", "json")
    shapes = {tensor["name"]: tensor["shape"] for tensor in model["tensors"]}
    assert [4 * shapes[name][0] for name in model["ready_order"]] == run.sizes
