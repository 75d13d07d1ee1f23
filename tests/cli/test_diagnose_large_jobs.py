# SPDX-License-Identifier: Apache-2.0
"""The verdicts and the advice of diagnose for sharded, tensor-parallel and pipelined jobs, and for their pauses."""

import random
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from diagnosing import Diagnose, Traces, causes, doubts, events
from parallel_traces import Mesh
from simulated_traces import MAIN, MIB, Duration, Job

PIPELINE = Mesh(4, shards=2, layers=2, micro_batches=4)


@pytest.fixture
def diagnose(program: Any, tmp_path: Path) -> Diagnose:
    return Diagnose(program, tmp_path)


def recorded(
    mesh: Mesh,
    layer: Duration = 2000,
    per_mib: float = 2,
    steps: int = 4,
    before: Callable[[Job], None] = lambda _: None,
) -> Traces:
    job = Job(mesh.ranks, per_mib, per_host=4)
    for number in range(steps):
        with job.step(number):
            before(job)
            mesh.run(job, layer)
    return job.traces()


def slow(*ranks: int) -> Duration:
    return lambda rank: 2600 if rank in ranks else 2000


@pytest.mark.parametrize("named_groups", [True, False])
@pytest.mark.parametrize("mesh", [Mesh(shards=2, tensor=4), Mesh(1, 2, 2, 2), Mesh(1, 2, 4)])
def test_a_slow_gpu_is_named_without_its_neighbors(diagnose: Diagnose, mesh: Mesh, named_groups: bool) -> None:
    traces = recorded(mesh, slow(5), per_mib=40)
    for event in [] if named_groups else events(traces, "nccl"):
        del event["args"]["Process Group Ranks"]
    found = diagnose(traces)
    assert (found["late_ranks"], found["causes"][0]["reason"]) == ([5], "slower_kernels")
    assert found["causes"][0]["ns"] == pytest.approx(12 * 600e3, rel=0.05)


def test_each_process_group_has_its_kind_and_its_exposed_time(diagnose: Diagnose) -> None:
    found = diagnose(recorded(Mesh(1, 2, 2, 2), slow(0), per_mib=20))
    assert {
        (traffic["collective"], traffic["parallelism"], traffic["group"]): traffic["exposed_ns"] / 1e3
        for traffic in found["traffic"][:4]
    } == pytest.approx(
        {
            ("all_reduce", "tensor", "[0, 1]"): 8 * 70,
            ("all_gather", "shards", "[0, 2]"): 2 * 270,
            ("reduce_scatter", "shards", "[0, 2]"): 510,
            ("all_reduce", "replicas", "[0, 4]"): 270,
        },
        rel=0.03,
    )


@pytest.mark.sanitized
@pytest.mark.parametrize(
    ("slower", "first", "named"), [((), "pipeline_bubble", []), ((5,), "late_rank", [5]), ((4, 5), "heavy_stage", [])]
)
def test_a_pipeline_is_judged_by_stage(diagnose: Diagnose, slower: tuple[int], first: str, named: list[int]) -> None:
    found = diagnose(recorded(PIPELINE, slow(*slower)))
    assert (causes(found)[0], found["late_ranks"], found["stages"]) == (first, named, [[0, 1], [2, 3], [4, 5], [6, 7]])
    times = {cause["cause"]: cause["ns"] for cause in found["causes"] if cause["cause"] != "collectives"}
    assert times == pytest.approx({first: 24 * 600e3, "pipeline_bubble": 3 * 12e6}, rel=0.03)


def test_one_step_shows_a_heavier_stage(diagnose: Diagnose) -> None:
    assert causes(diagnose(recorded(replace(PIPELINE, stages=2), slow(2, 3), steps=1)))[0] == "heavy_stage"


def test_a_bucket_costs_nothing_while_another_group_holds_compute_up(diagnose: Diagnose) -> None:
    found = diagnose(recorded(Mesh(replicas=2, tensor=2, unit=3 * MIB), per_mib=3000))
    assert (found["cost_ns"], found["overlaps"]) == (pytest.approx(9.03e6, rel=0.01), True)


def test_the_loader_of_a_first_stage_is_no_bubble(diagnose: Diagnose) -> None:
    found = diagnose(recorded(PIPELINE, before=lambda job: job.load(lambda rank: 30_000 * (rank < 2))))
    assert (causes(found)[0], found["causes"][0]["reason"], found["late_ranks"]) == ("idle_device", "data_loader", [])


@pytest.mark.parametrize("barrier", [True, False])
@pytest.mark.parametrize("paused", [[0], [3], [5], [0, 2, 4]])
def test_a_pause_counts_once_in_the_step_that_has_it(diagnose: Diagnose, paused: list[int], barrier: bool) -> None:
    job = Job(4)
    for number in range(6):
        with job.step(number, update=False):
            job.ddp_pass()
            job.kernel(500)
            job.host = [free[MAIN] for free in job.free]
            if number in paused:
                with job.span("save_checkpoint"):
                    job.pause(lambda rank: 600_000 * (rank == 1))
                if barrier:
                    job.collective("allreduce", 4)
                    job.wait()
    found = diagnose(job.traces())
    assert (found["slow_steps"]["steps"], found["slow_steps"]["waited_for"]) == (paused, [1])
    assert sum(cause["ns"] for cause in found["causes"]) == pytest.approx(100e6 * len(paused), rel=0.02)
    assert "`save_checkpoint`" in found["causes"][0]["text"]


@pytest.mark.parametrize("mesh", [Mesh(replicas=8), Mesh(shards=8, micro_batches=2)])
def test_a_single_rank_gets_a_bound_and_no_promise(diagnose: Diagnose, mesh: Mesh) -> None:
    found = diagnose(recorded(mesh, slow(5))[:1])
    assert found["advice"][0].startswith("Record all ranks.")
    assert "cost at most" in found["advice"][0]
    assert not any(found[key] for key in ("compression", "predicted_step_ns", "bf16_gain_bound_ns", "code"))


@pytest.mark.parametrize("steps", [1, 2])
def test_many_collectives_make_up_for_few_steps(diagnose: Diagnose, steps: int) -> None:
    mesh, draw = Mesh(shards=8, micro_batches=4), random.Random(0)
    assert diagnose(recorded(mesh, slow(5), steps=steps))["late_ranks"] == [5]
    lengths = [2000.0, 1800, 2100, 1700, 2200, 2700, 1900, 2000]
    uneven = recorded(mesh, lengths.__getitem__, steps=steps, before=lambda _: draw.shuffle(lengths))
    assert diagnose(uneven)["late_ranks"] == []


@pytest.mark.parametrize(
    ("name", "category", "activity", "said"),
    [
        ("hipMalloc", "cuda_runtime", "allocator", "allocator"),
        ("aten::sort", "cpu_op", "event", "`aten::sort`"),
        ("Optimizer.step#CPUAdam.step", "user_annotation", "optimizer", "optimizer"),
        ("compile (dynamo_timed)", "user_annotation", "compiler", "compilation"),
        ("tokenize", "user_annotation", "event", "`tokenize`"),
    ],
)
def test_idle_time_has_a_cause(diagnose: Diagnose, name: str, category: str, activity: str, said: str) -> None:
    def before(job: Job) -> None:
        with job.span("prepare"), job.span(name, category):
            job.pause(20_000)

    cause = diagnose(recorded(Mesh(shards=2), before=before))["causes"][0]
    assert (cause["cause"], cause["host_activity"]) == ("idle_device", activity)
    assert said in cause["text"]


def test_a_share_is_of_the_same_ranks_step(diagnose: Diagnose) -> None:
    job = Job(2)
    job.pause(lambda rank: 50_000 * rank)
    with job.step(0):
        job.pause(lambda rank: 45_000 * (1 - rank))
        job.ddp_pass()
    (idle,) = (cause for cause in diagnose(job.traces())["causes"] if cause["cause"] == "idle_device")
    assert idle["share"] == pytest.approx(45 / 75, rel=0.01)


@pytest.mark.parametrize(
    ("kernel", "category", "named"),
    [
        ("void deep_ep::intranode::combine<8>(int4*)", "kernel", [3]),
        ("exchange", "kernel", []),
        ("void (anonymous namespace)::multimem_all_reduce_kernel<float>()", "kernel", [3]),
        ("Memcpy PtoP (Device -> Device)", "gpu_memcpy", [3]),
    ],
)
def test_traffic_outside_nccl_is_declared(diagnose: Diagnose, kernel: str, category: str, named: list[int]) -> None:
    def before(job: Job) -> None:
        job.kernel(lambda rank: 20_000 if rank == 3 else 2000)
        job.collective("foreign", MIB)
        job.wait()
        for *_, event in job.events:
            event.update(name=kernel, cat=category, args={key: event["args"][key] for key in ("stream", "correlation")})

    found = diagnose(recorded(Mesh(shards=4), before=before))
    assert (found["late_ranks"], doubts(found)) == (named, ["unread_communication"])


@pytest.mark.sanitized
@pytest.mark.parametrize("per_mib", [300, 1000])
def test_the_advised_switches_take_the_predicted_time(diagnose: Diagnose, per_mib: float) -> None:
    mesh = Mesh(shards=4, micro_batches=4)
    traces = recorded(mesh, per_mib=per_mib)
    found = diagnose(traces)
    followed = diagnose(recorded(replace(mesh, gather_once=True, reduce_once=True), per_mib=per_mib))
    assert [line for line in found["code"].splitlines() if line[0] != "#"] == [
        "model.set_reshard_after_forward(False)",
        "model.set_reshard_after_backward(last)",
        "model.set_requires_gradient_sync(last)",
    ]
    assert found["predicted_step_ns"] == pytest.approx(followed["step_ns"], rel=0.05)
    assert "192.0 MiB more memory" in found["advice"][found["code_after"]]
    assert "Prefetch" not in " ".join(found["advice"])
    assert (followed["code"], followed["sharded_settings"][0]["label"]) == (None, "FSDP, gather once, reduce once")
    small = diagnose([trace | {"deviceProperties": [{"totalGlobalMem": 250 * MIB}]} for trace in traces])
    assert [setting["added_bytes"] for setting in small["sharded_settings"] if setting["advised"]] == [96 * MIB]


def test_a_framework_gets_the_switches_that_it_has_keys_for(diagnose: Diagnose) -> None:
    found = diagnose(recorded(Mesh(shards=4, micro_batches=4), per_mib=1000), "--framework", "accelerate")
    assert [line for line in found["code"].splitlines() if line[0] != "#"] == [
        "reshard_after_forward=False",
        "sync_each_batch=False",
    ]
    assert "stale weights" in found["code"]
    assert "In plain PyTorch" in " ".join(found["advice"]) and "ZeRO-1" in found["advice"][found["code_after"]]


def test_a_slow_link_between_replicas_calls_for_compression(diagnose: Diagnose) -> None:
    found = diagnose(recorded(Mesh(1, 2, 4, across=1024)))
    followed = diagnose(recorded(Mesh(1, 2, 4, across=260)))
    assert found["code"].splitlines() == [
        "# All ranks and all micro-batches must use the same parameters.",
        'mergewise.compress_gradients(model, "int8")',
    ]
    assert found["predicted_step_ns"] == pytest.approx(followed["step_ns"], rel=0.02)


@pytest.mark.parametrize(
    ("mesh", "layer", "per_mib", "said"),
    [
        (Mesh(shards=2, prefetch=False), 2000, 60, ["Prefetch"]),
        (Mesh(shards=2), 2000, 60, []),
        (Mesh(shards=2, layers=40, unit=MIB), 20, 20, ["larger units"]),
        (Mesh(shards=8), 2000, 1000, ["HSDP"]),
    ],
)
def test_findings_of_sharding(diagnose: Diagnose, mesh: Mesh, layer: float, per_mib: float, said: list[str]) -> None:
    advice = " ".join(diagnose(recorded(mesh, layer, per_mib))["advice"])
    assert [finding for finding in ("Prefetch", "larger units", "HSDP") if finding in advice] == said


def test_many_ranks_print_few_rows(diagnose: Diagnose) -> None:
    done = diagnose.program.run(*diagnose.arguments(recorded(Mesh(replicas=100, layers=1), slow(77), steps=3)))
    assert "These are 16 of 100 ranks" in done.stdout
    assert "\n77 " in done.stdout
    assert done.stdout.count("\n") < 60
