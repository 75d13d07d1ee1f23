# SPDX-License-Identifier: Apache-2.0
"""The verdicts of diagnose on simulated jobs with one known fault each, and on recordings as people leave them."""

import gzip
import json
import resource
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from ddp_traces import MIB, Run, write
from diagnosing import Diagnose, Document, causes, doubts, events
from processes import ROOT
from simulated_traces import BUCKETS, MAIN, OTHER, Job

sys.path.insert(0, str(ROOT / "ci/figures"))

from guide_pages import examples_of  # noqa: E402
from tutorial_page import excerpt_of  # noqa: E402

pytestmark = pytest.mark.gated


@pytest.fixture
def diagnose(program: Any, tmp_path: Path) -> Diagnose:
    return Diagnose(program, tmp_path)


def recorded(
    job: Job, body: Callable[[int], None] | None = None, steps: range = range(5), late: dict[int, float] | None = None
) -> list[Document]:
    for number in steps:
        with job.step(number):
            job.load(lambda rank: (late or {}).get(rank, 50))
            (body or (lambda _: job.ddp_pass()))(number)
    return job.traces()


def first_cause(found: Document) -> tuple[str, str | None]:
    return found["causes"][0]["cause"], found["causes"][0]["reason"]


@pytest.mark.sanitized
@pytest.mark.parametrize("layout", ["ddp", "fsdp", "tensor", "hsdp", "graph"])
@pytest.mark.parametrize("reason", ["data_loader", "slower_kernels", "host_gaps"])
def test_a_late_rank_is_named_with_its_reason(diagnose: Diagnose, layout: str, reason: str) -> None:
    job, halves, pairs = Job(8), [range(4), range(4, 8)], [[rank, rank + 4] for rank in range(4)]

    def layer(rank: int) -> float:
        return 3000 if (rank, reason) == (5, "slower_kernels") else 2000

    def body(_: int) -> None:
        job.pause(lambda rank: 12_000 * ((rank, reason) == (5, "host_gaps")))
        if layout == "fsdp":
            job.fsdp_pass(layer)
        elif layout == "hsdp":
            job.ddp_pass(layer, send=False)
            job.collective("_reduce_scatter_base", MIB, OTHER, halves)
            for free in job.free:
                free[BUCKETS] = free[OTHER]
            job.collective("allreduce", MIB, BUCKETS, pairs)
            job.wait()
        elif layout == "graph":
            job.launch("cudaGraphLaunch")
            job.in_graph = True
            for _ in range(12):
                job.kernel(layer)
                job.collective("allreduce", MIB)
            job.wait()
            job.in_graph = False
        else:
            if layout == "tensor":
                job.collective("allreduce", MIB, MAIN, halves)
            job.ddp_pass(layer, groups=pairs if layout == "tensor" else None)

    traces = recorded(job, body, late={5: 12_050} if reason == "data_loader" else None)
    for event in events(traces[6:]):
        event["ts"] += 250_000
    found = diagnose(traces)
    assert (found["late_ranks"], found["late_hosts"], first_cause(found)) == ([5], [], ("late_rank", reason))
    assert found["causes"][0]["ns"] == pytest.approx(12e6, rel=0.03)
    assert found["evidence"]["late_steps"] == found["evidence"]["steps"] >= 4
    assert ("FSDP" in json.dumps(found["advice"])) == (layout == "fsdp")


@pytest.mark.parametrize(
    ("late", "named", "hosts"),
    [([4, 5, 6, 7], True, ["node1"]), ([4, 5, 6], True, []), ([1, 6], True, []), (range(7), False, [])],
)
def test_ranks_that_are_late_together(diagnose: Diagnose, late: list[int], named: bool, hosts: list[str]) -> None:
    found = diagnose(recorded(Job(8, per_host=4), late=dict.fromkeys(late, 9000)))
    assert (found["late_ranks"], found["late_hosts"]) == (late if named else [], hosts)


@pytest.mark.parametrize(("steps", "named"), [(1, None), (2, None), (3, 1)])
def test_three_steps_suffice_and_a_late_profiler_is_no_lateness(diagnose: Diagnose, steps: int, named: Any) -> None:
    job = Job(4)
    job.pause(lambda rank: 500_000 * (rank == 3))
    found = diagnose(recorded(job, steps=range(steps), late={1: 5000}))
    assert (found["late_rank"], found["slow_steps"]) == (named, None)
    assert found["longest_step_ns"] < 31e6
    assert ("Record 20 steps" in " ".join(found["advice"])) == (steps == 2)


def test_part_of_the_ranks_does_not_show_who_holds_them_up(diagnose: Diagnose) -> None:
    job = Job(4)

    def body(_: int) -> None:
        job.collective("allreduce", MIB, MAIN, [[0, 1], [2, 3]])
        job.ddp_pass(groups=[[0, 2], [1, 3]])

    found = diagnose(recorded(job, body, late={3: 9000})[::2])
    assert (found["late_ranks"], doubts(found)[0]) == ([], "missing_ranks")


@pytest.mark.parametrize(
    ("stalls", "cause", "waited_for", "named"),
    [
        ({1: [2], 5: [2], 9: [2]}, "late_rank", [2], []),
        ({1: [0], 5: [1], 9: [2]}, "late_rank", [], []),
        ({step: [2] for step in (1, 3, 5, 7, 9)}, "late_rank", [2], [2]),
        ({4: range(4)}, "idle_device", [], []),
    ],
)
def test_stalls_are_not_hidden_by_the_median(
    diagnose: Diagnose, stalls: dict[int, list[int]], cause: str, waited_for: list[int], named: list[int]
) -> None:
    job = Job(4)

    def body(number: int) -> None:
        job.load(lambda rank: 300_000 * (rank in stalls.get(number, [])))
        job.ddp_pass()

    found = diagnose(recorded(job, body, range(12)))
    lost = 300e6 * len(stalls) / 12
    assert (first_cause(found), found["late_ranks"]) == ((cause, "data_loader"), named)
    assert (found["slow_steps"]["steps"], found["slow_steps"]["waited_for"]) == (list(stalls), waited_for)
    assert [
        found["causes"][0]["ns"],
        found["mean_step_ns"] - found["step_ns"],
        found["longest_step_ns"] - found["step_ns"],
    ] == pytest.approx([lost, lost, 300e6], rel=0.01)


@pytest.mark.parametrize(("passes", "blocking"), [(1, True), (3, False)])
def test_every_stall_for_a_bucket_is_a_cost(diagnose: Diagnose, passes: int, blocking: bool) -> None:
    def found_with(per_mib: float) -> Document:
        job = Job(4, per_mib)

        def body(_: int) -> None:
            for _ in range(passes):
                job.ddp_pass(blocking=blocking)

        return diagnose(recorded(job, body))

    found = found_with(200)
    assert found["cost_ns"] == pytest.approx(found["step_ns"] - passes * 24e6 - 0.5e6, rel=0.02)
    assert (found["overlaps"], found["bucket_cap_mb_list"]) == (not blocking, None)
    assert ("Nothing overlaps" in found["causes"][0]["text"]) == blocking
    assert found["compression"][0]["predicted_step_ns"] == pytest.approx(found_with(100)["step_ns"], rel=0.01)


@pytest.mark.parametrize("no_sync", [True, False])
def test_micro_batches_make_one_step(diagnose: Diagnose, no_sync: bool) -> None:
    job = Job(2)
    for batch in range(2, 18):
        with job.step(batch, update=batch % 4 == 3):
            job.ddp_pass(send=batch % 4 == 3 or not no_sync)
    found = diagnose(job.traces())
    assert (found["steps"], found["step_ns"]) == (3, pytest.approx(98e6, rel=0.02))
    assert "optimizer step of 4 profiler steps" in found["summary"]


def test_the_list_of_ddp_is_not_offered_to_other_frameworks(diagnose: Diagnose) -> None:
    traces = Run(gloo=True).traces()
    for event in events(traces, "DistributedDataParallel"):
        event["name"] = "Engine.forward"
    found = diagnose(traces)
    assert found["bucket_cap_mb_list"] is None
    assert "does not show which framework" in found["advice"][0]


def test_on_a_cpu_the_loader_is_idle_time_and_waiting_is_not_compute(diagnose: Diagnose) -> None:
    traces = Run(gloo=True, per_mib=10, broadcast=True, delays={0: [60_000], 1: [90_000]}, ranks=2).traces()
    for trace in traces:
        marks, calls = events([trace], "ProfilerStep"), events([trace], "c10d::broadcast")
        for mark, call, work in zip(marks, calls, events([trace], "gloo:broadcast"), strict=True):
            loader = {**mark, "name": "enumerate(DataLoader)#_Iter.__next__", "dur": call["ts"] - mark["ts"] - 2}
            function = {
                **call,
                "name": "SyncBatchNorm",
                "ts": call["ts"] - 1,
                "dur": work["dur"],
                "args": {"Sequence number": 1},
            }
            trace["traceEvents"] += [loader, {**loader, "name": "aten::stack"}, function, {**work, "tid": 21}]
    found = diagnose(traces)
    assert {cause["cause"]: (round(cause["ns"] / 1e6), cause["reason"]) for cause in found["causes"][:2]} == {
        "late_rank": (30, "data_loader"),
        "idle_device": (90, "data_loader"),
    }


def test_compression_is_predicted_and_int8_is_advised_first(diagnose: Diagnose) -> None:
    run = Run(per_mib=4000)
    found = diagnose(run.traces())
    half = replace(run, per_mib=2000).step_ns()
    steps = [half, replace(run, per_mib=4000 * 130 / 512, latency=100).step_ns(), half]
    assert [one["predicted_step_ns"] for one in found["compression"]] == pytest.approx(steps, rel=1e-3)
    known = diagnose.program.run("list", "compressors").stdout.split()
    assert all(one["available"] and one["compressor"] in known for one in found["compression"])
    (said,) = (text for text in found["advice"] if 'mergewise.compress_gradients(model, "int8")' in text)
    assert said.index("`bf16`") < said.index("`int8`") and "fp16" not in said and "int4" not in str(found)
    scaled = run.traces()
    for trace in scaled:
        operator = next(event for event in trace["traceEvents"] if event.get("cat") == "cpu_op")
        trace["traceEvents"].append({**operator, "name": "aten::_amp_foreach_non_finite_check_and_unscale_"})
    assert "with `fp16`" in " ".join(diagnose(scaled)["advice"])
    assert diagnose(Run(per_mib=10).traces())["compression"] == []


@pytest.mark.parametrize(("per_mib", "said"), [(100, "runs as expected"), (400, "NCCL_DEBUG")])
def test_bandwidths_are_compared_with_the_cluster(diagnose: Diagnose, tmp_path: Path, per_mib: int, said: str) -> None:
    (tmp_path / "ours.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/cluster/1",
                "name": "ours",
                "description": "d",
                "source": "s",
                "reduce_scatter": [{"ranks": 4, "points": [[MIB, 130e3], [32 * MIB, 3230e3]]}],
                "all_gather": [{"ranks": 4, "points": [[MIB, 130e3], [32 * MIB, 3230e3]]}],
            }
        )
    )
    job = Job(4, per_mib)
    traces = recorded(job, lambda _: job.fsdp_pass(), late={1: 5000})
    found = diagnose(traces, "--cluster", tmp_path / "ours.yaml")
    expected = {
        name: (
            pytest.approx(0.75 * whole * MIB / (30e3 + 1e3 * per_mib * own), rel=1e-3),
            pytest.approx(0.75 * whole * MIB / (30e3 + 100e3 * own)),
            "measured",
        )
        for name, own, whole in [("reduce_scatter", 24, 24), ("all_gather", 4, 16)]
    }
    assert {
        one["collective"]: (one["busbw_gb_per_s"], one["cluster_busbw_gb_per_s"], one["cluster_basis"])
        for one in found["bandwidths"]
    } == expected
    assert said in " ".join(found["advice"])
    assert "unknown cluster" in diagnose.refusal(traces, "--cluster", "nowhere")


@pytest.mark.sanitized
def test_cycles_in_subdirectories_are_joined(diagnose: Diagnose, tmp_path: Path) -> None:
    for first, given in ((0, 4), (10, 4), (20, 3)):
        job = Job(4)
        job.pause(1e5 * first)
        traces = recorded(job, steps=range(first, first + 2), late={2: 5000})[:given]
        for event in events(traces[1:2]):
            event["ts"] += 300 * first
        timeless = {key: value for key, value in traces[0]["traceEvents"][2].items() if key != "ts"}
        traces[0]["traceEvents"][:0] = [timeless, {**timeless, "ts": 0}]
        write(traces, tmp_path / f"saved/profile/iteration_{first}")
    found = diagnose([tmp_path / "saved"])
    assert (found["steps"], found["late_ranks"], found["slow_steps"]) == (4, [2], None)
    assert found["causes"][0]["ns"] == pytest.approx(5e6, rel=0.02)
    assert "2 events without a time" in found["notes"][0]
    assert "3 cycles, and 1 of them lack ranks" in found["notes"][-1]


@pytest.mark.parametrize(
    ("header", "cause"),
    [({}, "no_sync()"), ({"backend": "mpi"}, "backend is mpi"), ({"world_size": 1}, "has one rank")],
)
def test_a_trace_without_collectives_is_rejected_with_its_cause(diagnose: Diagnose, header: Any, cause: str) -> None:
    job = Job(2)
    trace = recorded(job, lambda _: job.ddp_pass(send=False))[0]
    trace["distributedInfo"] |= header
    assert cause in diagnose.refusal([trace])


@pytest.mark.sanitized
@pytest.mark.parametrize("ranks", [1_000_001, 2**63 - 1])
def test_more_ranks_than_any_job_has_are_refused(diagnose: Diagnose, ranks: int) -> None:
    trace = recorded(Job(2))[0]
    trace["distributedInfo"]["world_size"] = 1_000_000
    assert "(1 to 999999)" in diagnose([trace])["unsure"][0]["text"]
    trace["distributedInfo"]["world_size"] = ranks
    assert "more than a million ranks" in diagnose.refusal([trace])


@pytest.mark.parametrize(
    ("head", "repeated", "cause"),
    [
        (b"", b" ", "empty but for blanks"),
        (b'{"traceEvents": [', b"\n", "cut off"),
        (b'{"traceEvents": [{"name": "', b"a", "longer than 16 MiB"),
        (b'{"traceEvents": [', b"[", "deeper than 1000"),
        (b'{"traceEvents": [{"name": "\t', b"a", "longer than 16 MiB"),
        (b'{"traceEvents": [{"args": {"Input Dims": [[', b"1,", "a million numbers"),
    ],
)
def test_a_small_file_that_unpacks_to_much_takes_little_memory(
    program: Any, tmp_path: Path, head: bytes, repeated: bytes, cause: str
) -> None:
    file = tmp_path / "\x1b[2Jrank0.json.gz"
    file.write_bytes(gzip.compress(head) + 256 * gzip.compress(repeated * MIB))
    limit = resource.RLIM_INFINITY if program.sanitized else 250 * MIB  # ASan reserves terabytes when it starts.
    done = subprocess.run(
        [program.path, "diagnose", file, "--out", tmp_path],
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (limit, limit)),
    )
    assert done.returncode == 2, done.stderr
    assert cause in done.stderr
    assert "\\x1b[2Jrank0" in done.stderr


def test_the_first_example_of_the_manual(diagnose: Diagnose, tmp_path: Path) -> None:
    subprocess.run([sys.executable, ROOT / "examples/simulated_traces.py", tmp_path / "example"], check=True)
    page = (ROOT / "docs/diagnose.md").read_text()
    [example] = (found for found in examples_of(page) if "simulated_traces.py" in found.command)
    printed = diagnose.program.run(*diagnose.arguments([tmp_path / "example"]))
    assert printed.returncode == 0, printed.stderr
    expected = excerpt_of(printed.stdout, example.excerpt) if example.excerpt else printed.stdout
    assert example.shown.split() == expected.split()
    document = diagnose([tmp_path / "example"])
    assert causes(document)[0] == "late_rank"
    schema = json.loads((ROOT / "docs/schema/diagnosis.schema.json").read_text())
    jsonschema.validate(document, schema)
    assert set(schema["properties"]) - set(document) == {"cases"}
