# SPDX-License-Identifier: Apache-2.0
"""One rank of a training that calls find_buckets: train_buckets.py DIRECTORY SCENARIO"""

import contextlib
import io
import json
import os
import random
import subprocess
import sys
import tempfile
import time
from functools import partial
from unittest import mock

import bucket_failures
import bucket_side_effects
import numpy
import torch
import torch.distributed as dist
from bucket_models import Chain, Gpt, Odd, Waiting, build, layers, resnet18
from bucket_search import EACH_ALONE, RANK, contenders, rejection, search, state_of
from forked_ranks import connect, report
from gloo_threads import one_gloo_thread
from mergewise_torch import find_buckets
from mergewise_torch.buckets import find, trial
from mergewise_torch.search.planner import Buckets, find_binary
from torch.nn.parallel import DistributedDataParallel


def trained(model, step, arguments):
    """What five steps add to the weights, and DDP's buckets."""
    ddp = DistributedDataParallel(model, **arguments)
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-3)
    start = torch.nn.utils.parameters_to_vector(model.parameters()).detach()
    for _ in range(5):
        optimizer.zero_grad(set_to_none=True)
        step(ddp)
        optimizer.step()
    return torch.nn.utils.parameters_to_vector(model.parameters()).detach().double() - start, trial.built_buckets(ddp)


def whole(factory, **arguments):
    model, step = build(factory)
    step(model)
    before = state_of(model)
    outcome = search(model, lambda m: (numpy.random.random(), step(m)), **arguments)
    outcome["unchanged"] = state_of(model) == before
    weights, outcome["built"] = trained(model, step, outcome["found"])
    outcome["moved"] = float(weights.abs().max())
    usual = {name: value for name, value in arguments.items() if name != "bucket_cap_mb"}
    for name, given in (("by_hand", json.loads(json.dumps(outcome["found"]))), ("default", usual)):
        model, step = build(factory)
        step(model)
        outcome[name] = float((trained(model, step, given)[0] - weights).abs().max())
    return outcome


def planned(model, step, **arguments):
    return search(model, step, **{"bucket_cap_mb": EACH_ALONE, **arguments})


def accumulation():
    model, step = build(layers)

    def twice(m):
        with m.no_sync():
            step(m)
        step(m)

    return planned(model, twice, gradient_as_bucket_view=True)


def static_graph():
    model, step = build(layers)
    model[0].unused = torch.nn.Linear(3, 3)
    return planned(model, step, static_graph=True)


def typed(*dtypes):
    model = Chain([3000, 10, 500, 4000, 20, 700], [dtypes[i % len(dtypes)] for i in range(6)], [1, 0, 2, 5, 4, 3])
    return planned(model, build(layers)[1])


def sparse(**arguments):
    model = torch.nn.Sequential(torch.nn.Embedding(50, 64, sparse=True), *layers())
    return planned(model, lambda m: m(torch.tensor([1, 2])).sum().backward(), **arguments)


def called_forward():
    return planned(layers(), lambda m: m.forward(torch.ones(64)).sum().backward())


def given_ddp():
    model, step = build(Odd)
    ddp = DistributedDataParallel(model, find_unused_parameters=True)
    outcome = planned(ddp, step)
    with mock.patch("random.random", return_value=1):
        step(ddp)
    return {**outcome, "trains": model.last.weight.grad is not None}


def compiled():
    model, step = Chain([3000, 10, 500], 3 * [torch.float32], [0, 1, 2]), build(layers)[1]
    graphs = []

    def backend(graph, _):
        graphs.append(graph)
        return graph.forward

    # torch.compile asserts a cap of 1 MiB or more, also of the lists that are found for this small model.
    with mock.patch("mergewise_torch.buckets.trial.MAX_OVERRUN_NS", 3600e9):  # A busy machine compiles slowly.
        outcome = search(
            torch.compile(DistributedDataParallel(model), backend=backend),
            step,
            bucket_cap_mb_list=[EACH_ALONE] * 3 + [1],
        )
    return {**outcome, "graphs": len(graphs)}


def slow_to_compile():
    """The clock is put forward by half a minute for each compilation."""
    model, step = Chain([3000, 10, 500], 3 * [torch.float32], [0, 1, 2]), build(layers)[1]
    graphs = []

    def backend(graph, _):
        graphs.append(graph)
        return graph.forward

    with mock.patch(
        "mergewise_torch.search.clocks.HostClock.stamp", lambda _: time.perf_counter_ns() + 30e9 * len(graphs)
    ):
        outcome = search(torch.compile(model, backend=backend), step, bucket_cap_mb_list=[EACH_ALONE] * 3 + [1])
    return {**outcome, "graphs": len(graphs)}


def real_gain():
    """Nothing of the search is mocked. The gradients take as long to compute as to send, so overlap nearly halves the
    step, and the user's single bucket allows none."""
    model, step = Waiting(layers=8, elements=1 << 20), build(layers)[1]
    everything = torch.zeros(8 << 20)
    times = []
    for _ in range(7):
        dist.barrier()
        began = time.perf_counter()
        dist.all_reduce(everything)
        times.append(time.perf_counter() - began)
    sending = torch.tensor(sorted(times)[3])
    dist.broadcast(sending, 0)
    model.seconds = float(sending) / 8
    with contextlib.redirect_stdout(io.StringIO()) as said, contenders() as measured:
        found = find_buckets(model, step, budget=40, bucket_cap_mb=1000)
    return {"found": found, "said": said.getvalue(), "contenders": measured}


def two_candidates():
    """Where there is time, two plans are tried. The times that `search` gives settle the trial long before its end."""
    real = find.candidates

    def three(*arguments):
        baseline = real(*arguments)[0]
        return [baseline, *(Buckets({"bucket_cap_mb_list": [cap]}, [], 1) for cap in (1, 0.02))]

    with mock.patch.multiple(find, candidates=three, READY_TIMES_SHARE=0, COSTS_SHARE=0):
        return planned(*build(layers), budget=3600)


def left_alone():
    return search(*build(Gpt), handicap=0.5)


def random_plans():
    """For drawn models, the buckets that `plan --export ddp` promises and those that DDP builds of its list."""
    draw = random.Random(1)
    pairs = []
    for case in range(12):
        count, unused = draw.randint(5, 30), case % 2 == 1
        dtypes = draw.choices([torch.float32, torch.float16, torch.float64][: 1 + case % 3], k=count)
        sizes = [draw.randint(1, 10 ** draw.randint(1, 5)) for _ in dtypes]
        model = Chain(sizes, dtypes, draw.sample(range(count), count))
        profile = {
            "schema": "mergewise/profile/1",
            "name": "drawn",
            "forward_ns": 0,
            "all_reduce": {"model": "linear", "a_ns": 1e4, "b_ns_per_byte": 1},
            "tensors": [
                {
                    "name": str(i),
                    "bytes": model.weights[i].nbytes,
                    "backward_ns": draw.randint(0, 60000),
                    "registered": i,
                    "dtype": str(dtypes[i]),
                }
                for i in reversed(model.order)
            ],
        }
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump(profile, file)
            file.flush()
            plan = json.loads(
                subprocess.run(
                    [
                        find_binary(),
                        "plan",
                        "--profile",
                        file.name,
                        "--strategy",
                        "optimal",
                        "--export",
                        "ddp",
                        *["--find-unused-parameters"][:unused],
                    ],
                    capture_output=True,
                    check=True,
                ).stdout
            )
        arguments = {name: plan[name] for name in ("bucket_cap_mb_list", "find_unused_parameters")}
        pairs.append(
            {
                "planned": plan["bucket_bytes"],
                "in_order": unused or len(set(dtypes)) == 1,
                "built": trained(model, build(layers)[1], arguments)[1],
            }
        )
    return pairs


def rejections():
    """All of these leave the process group whole, or the next one would fail."""
    model, step = build(layers)

    def never_in_sync(m):
        with m.no_sync():
            step(m)

    told = {
        "no backward": rejection(model, lambda m: m(torch.ones(64))),
        "bare model": rejection(model, lambda m: step(model)),
        "no_sync": rejection(model, never_in_sync),
        "one rank": rejection(model, lambda m: step(m) if RANK == 0 else 1 / 0),
        "unused": rejection(*build(Odd)),
        "other model": rejection(model[: 2 + RANK], step),
        "argument": rejection(model, step, find_unused=True),
        "budget": rejection(model, step, budget="60s"),
    }
    with mock.patch.dict(os.environ, MERGEWISE_PROGRAM="/nowhere/mergewise"):
        told["no program"] = rejection(model, step)
    told["all frozen on one"] = rejection(layers().requires_grad_(RANK == 0), step)
    return told


SCENARIOS = {
    "resnet18": partial(whole, resnet18),
    "gpt": partial(whole, Gpt),
    "odd": partial(whole, Odd, find_unused_parameters=True, bucket_cap_mb=EACH_ALONE),
    "fp16": partial(typed, torch.float16),
    "bf16": partial(typed, torch.bfloat16),
    "mixed": partial(typed, torch.bfloat16, torch.float32),
    "sparse_unused": partial(sparse, find_unused_parameters=True),
    **{
        action.__name__: action
        for action in (
            accumulation,
            static_graph,
            sparse,
            called_forward,
            given_ddp,
            compiled,
            slow_to_compile,
            real_gain,
            left_alone,
            two_candidates,
            random_plans,
            rejections,
        )
    },
    "takes_list": lambda: hasattr(DistributedDataParallel(layers()), "bucket_bytes_cap_list"),
    **bucket_side_effects.SCENARIOS,
    **bucket_failures.SCENARIOS,
}


def main(name):
    with one_gloo_thread() if name.startswith("sparse") else contextlib.nullcontext():
        connect(120)
    findings = SCENARIOS[name]()
    if name in bucket_failures.LOSE_THE_GROUP:
        dist.destroy_process_group()
    else:
        dist.barrier()
    report(findings, ends_like_a_script=name in ("left_alone", *bucket_failures.LOSE_THE_GROUP))


if __name__ == "__main__":
    main(sys.argv[2])
