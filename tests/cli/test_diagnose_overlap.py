# SPDX-License-Identifier: Apache-2.0
"""The advice of diagnose for jobs whose gradients overlap nothing. The tests follow it in a simulation."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from ddp_traces import Run
from diagnosing import Diagnose, Document, Traces, doubts, events
from simulated_traces import GRADIENT, MAIN, MIB, NODE, Job

MIXED = 4 * (MIB // 4, 2 * MIB, 6 * MIB)
SMALL = 20 * (1024, 4096, 8192)


@pytest.fixture
def diagnose(program: Any, tmp_path: Path) -> Diagnose:
    return Diagnose(program, tmp_path)


@dataclass
class Training:
    sizes: tuple[int, ...] = MIXED
    after: tuple[int, ...] = ()  # These sizes are reduced after the backward pass.
    caps: tuple[float, ...] = ()  # With caps, the gradients' hooks send buckets.
    layer: float = 2000
    per_mib: float = 600
    blocking: bool = False
    passes: int = 1
    after_each_pass: bool = False
    collective: str = "allreduce"
    late: float = 0

    def traces(self) -> Traces:
        job = Job(2, self.per_mib, per_host=1)
        for number in range(5):
            with job.step(number):
                job.load(lambda rank: rank * self.late)
                for index in range(self.passes):
                    self._pass(job, last=index + 1 == self.passes)
        return job.traces()

    def _pass(self, job: Job, last: bool) -> None:
        buckets = Run(sizes=list(self.sizes), caps=list(self.caps)).buckets() if self.caps and last else {}
        job.kernel(len(self.sizes) * self.layer / 2)
        for index, size in enumerate(self.sizes):
            with job.span(NODE + "MmBackward0", "cpu_op"):
                job.kernel(self.layer)
            shape = {"Input Dims": [[size // 4]], "Input type": ["float"]}
            with job.span(NODE + GRADIENT, "cpu_op"), job.span(GRADIENT, "cpu_op", **shape):
                if index in buckets:
                    job.collective("allreduce", buckets[index])
                if self.blocking:
                    job.wait()
        job.pause(5)
        for size in self.after if last or self.after_each_pass else ():
            job.collective(self.collective, size)
        job.wait()

    def with_caps(self, *caps: float) -> Traces:
        return replace(self, after=(), blocking=False, caps=caps).traces()


def advice(found: Document) -> str:
    return " ".join(found["advice"])


def cluster(directory: Path, latency: float, per_mib: float) -> Path:
    points = [[size, 1e3 * (latency + per_mib * size / MIB)] for size in (4, 64 * MIB)]
    (directory / "ours.yaml").write_text(
        "schema: mergewise/cluster/1\nname: ours\ndescription: d\nsource: s\n"
        f"all_reduce: [{{ranks: 2, points: {points}}}]"
    )
    return directory / "ours.yaml"


@pytest.mark.parametrize(
    "training",
    [
        pytest.param(Training(after=MIXED[::-1]), id="tensor by tensor"),
        pytest.param(Training(after=(*MIXED, 4), late=9000), id="with a loss and a late rank"),
        pytest.param(Training(after=(25 * MIB, 7 * MIB, MIB)), id="flat chunks"),
        pytest.param(Training(SMALL, SMALL, layer=20), id="latencies"),
        pytest.param(Training(after=MIXED, passes=3), id="accumulation"),
        pytest.param(Training(after=MIXED, passes=3, after_each_pass=True), id="after each micro-batch"),
        pytest.param(Training(caps=(0,), blocking=True), id="blocking hooks"),
    ],
)
def test_the_advised_buckets_take_the_predicted_time(diagnose: Diagnose, training: Training) -> None:
    found = diagnose(training.traces())
    followed = diagnose(training.with_caps(*found["bucket_cap_mb_list"]))
    assert found["predicted_step_ns"] == pytest.approx(followed["step_ns"], rel=0.01)
    assert followed["step_ns"] < 0.9 * found["step_ns"]
    assert found["code"].startswith("model = DistributedDataParallel(model")
    assert "overlap the backward pass" in found["advice"][found["code_after"]]
    assert ("no_sync()" in advice(found)) == (training.passes > 1)
    assert "overlap the backward pass" not in advice(followed)


def test_one_call_gets_a_range_or_the_latency_of_the_cluster(diagnose: Diagnose, tmp_path: Path) -> None:
    training = Training(after=(sum(MIXED),))
    known = diagnose(training.traces(), "--cluster", cluster(tmp_path, 30, 600))
    followed = diagnose(training.with_caps(*known["bucket_cap_mb_list"]))["step_ns"]
    assert known["predicted_step_ns"] == pytest.approx(followed, rel=0.01)
    found = diagnose(training.traces())
    assert found["predicted_step_range_ns"] == pytest.approx([followed, found["step_ns"]], rel=0.015)
    assert found["code"] == "model = DistributedDataParallel(model)\nmergewise.tune(model)"


@pytest.mark.parametrize("gloo", [False, True])
def test_a_single_bucket_is_split_before_it_is_compressed(diagnose: Diagnose, tmp_path: Path, gloo: bool) -> None:
    run = Run(ranks=2, caps=[100], latency=900, gloo=gloo)
    known = diagnose(run.traces(), "--cluster", cluster(tmp_path, 900, 800))
    followed = replace(run, caps=known["bucket_cap_mb_list"])
    assert known["predicted_step_ns"] == pytest.approx(followed.step_ns(), rel=0.01)
    assert (doubts(known), known["fit"]["latency_from_cluster"], known["fit"]["latency_measured"]) == ([], True, False)
    for options in ([], ["--cluster", cluster(tmp_path, 5, 20)]):
        found = diagnose(run.traces(), *options)
        shortest, longest = found["predicted_step_range_ns"]
        assert shortest < known["predicted_step_ns"] < longest
        assert (found["code"], found["bucket_cap_mb_list"]) == ("mergewise.tune(model)", None)
        assert "which is lossy" not in advice(found)


@pytest.mark.parametrize("training", [Training(after=MIXED), Training(caps=(100,))], ids=["after", "one bucket"])
def test_without_ranks_or_shapes_the_advice_has_a_bound(diagnose: Diagnose, training: Training) -> None:
    shapeless = training.traces()
    for event in events(shapeless, GRADIENT):
        event["args"] = {}
    for found in (diagnose(shapeless), diagnose(training.traces()[:1])):
        assert "the backward pass" in advice(found) and "That gains at most" in advice(found)
        assert not any(found[key] for key in ("code", "predicted_step_ns", "predicted_step_range_ns"))


@pytest.mark.parametrize("collective", ["allreduce", "_reduce_scatter_base"])
def test_a_cast_or_a_reduce_scatter_gets_its_gain_without_the_code_of_ddp(diagnose: Diagnose, collective: str) -> None:
    traces = Training(after=MIXED, collective=collective).traces()
    for event in events(traces, "nccl") if collective == "allreduce" else []:
        event["args"]["dtype"] = "BFloat16"
    found = diagnose(traces)
    assert found["predicted_step_ns"] == pytest.approx(diagnose(Training().with_caps(0))["step_ns"], rel=0.015)
    assert (found["code"], "--overlap-grad-reduce" in advice(found)) == (None, True)


@pytest.mark.parametrize(
    ("training", "said"),
    [
        (Training(after=(sum(MIXED),), per_mib=5), "Buckets will not help"),
        (Training(after=(MIB,), per_mib=9000), "No buckets are proposed"),
    ],
    ids=["fast link", "not the gradients"],
)
def test_overlap_is_not_advised_in_vain(diagnose: Diagnose, training: Training, said: str) -> None:
    (text,) = diagnose(training.traces())["advice"]
    assert text.startswith(said)


@pytest.mark.parametrize("in_forward_too", [False, True])
def test_all_reduces_inside_a_compiled_graph_should_be_merged(diagnose: Diagnose, in_forward_too: bool) -> None:
    job = Job(2, 600)
    for number in range(4):
        with job.step(number):
            for name in ["forward"] * in_forward_too + [NODE + "CompiledFunctionBackward"]:
                with job.span(name, "cpu_op"):
                    for _ in range(20):
                        job.kernel(1000)
                        job.collective("allreduce", MIB, MAIN)
            with job.span(GRADIENT, "cpu_op"):
                pass
    assert ("has 20 all-reduces that overlap no compute" in advice(diagnose(job.traces()))) != in_forward_too


def test_a_compiled_graph_that_delays_all_buckets_should_be_split(diagnose: Diagnose) -> None:
    job = Job(2, 600)
    for number in range(4):
        with job.step(number):
            with job.span(NODE + "CompiledFunctionBackward", "cpu_op"):
                job.kernel(30_000)
            job.ddp_pass(layer=1, module="Model")
    assert "optimize_ddp" in advice(diagnose(job.traces()))
