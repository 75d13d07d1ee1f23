# SPDX-License-Identifier: Apache-2.0
"""One rank of test_tune.py: train_tuned.py DIRECTORY SCENARIO

Most scenarios make the same training twice, without and with tune(), and report what the tests compare.
"""

import contextlib
import copy
import gc
import io
import os
import pickle
import random
import sys
import time
import warnings
import weakref
from functools import partial
from pathlib import Path
from unittest import mock

import torch
import torch.distributed as dist
from forked_ranks import run_over_tcp
from gloo_threads import group_for_sparse_gradients
from mergewise_torch import internals, reduced, tune
from mergewise_torch.policies.search import STRATEGIES
from mergewise_torch.search import costs
from mergewise_torch.search.clocks import HostClock
from mergewise_torch.tuning import driver, search
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel
from tuned_training import RANK, STEPS, Net, backward, compare, digest, global_hooks, heard, hooks_in, train

DIRECTORY = Path(sys.argv[1])


def hooked(hook, state=None):
    return lambda ddp: ddp.register_comm_hook(state, hook)


def at(number, action):
    return lambda ddp, step: action(ddp) if step == number else None


def bf16_scenario():
    with mock.patch.object(DistributedDataParallel, "_check_comm_hook"):  # It asks for NCCL, but works with Gloo.
        return compare(prepare=hooked(default_hooks.bf16_compress_hook))


def autocast(ddp, step, part):
    with torch.autocast("cpu", torch.bfloat16):
        loss = ddp(torch.randn(4, 8)).float().square().mean()
    loss.backward()


def two_views(ddp, *_):
    (ddp(torch.randn(4, 8)) * ddp(torch.randn(4, 8))).mean().backward()


def two_losses(ddp, *_):
    for output in ddp(torch.randn(4, 8)):
        output.square().mean().backward()


def penalty(ddp, *_):
    x = torch.randn(4, 8, requires_grad=True)
    output = ddp(x)
    (slope,) = torch.autograd.grad(output.sum(), x, create_graph=True)
    (output.mean() + slope.square().mean()).backward()


def evaluates(ddp, step):
    """The first rank alone, with and without gradients, while the others wait in a collective of the training."""
    if RANK == 0 and step > 0:
        with torch.set_grad_enabled(step % 2 == 0):
            ddp(torch.ones(4, 8))
    dist.barrier()


def saves(ddp, _):
    for thing in (ddp.module, ddp):
        saved = io.BytesIO()
        torch.save(thing, saved)
        assert b"mergewise" not in saved.getvalue()
        assert not any(map(hooks_in, (copy.deepcopy(thing), pickle.loads(pickle.dumps(thing)))))


def skips_a_batch(ddp, step):
    try:
        ddp(torch.ones(4, 7))
    except RuntimeError as error:
        assert "shapes cannot be multiplied" in str(error) and error.__context__ is None
    else:
        raise AssertionError("the error of the user's step was swallowed")


def joins_late(ddp):
    with ddp.join():
        for _ in range(3 * RANK):  # The first rank has no batch at all.
            backward(ddp, 0, 0)
    ddp.zero_grad()


def backward_inside(ddp):
    def forward(*arguments):
        Net.forward(ddp.module, *arguments).sum().backward()
        return Net.forward(ddp.module, *arguments)

    ddp.module.forward = forward


def twice(model):
    first = tune(model, STEPS, "wfbp")
    assert tune(model, STEPS, "wfbp") is first
    return first


def on_second_rank(target, name, calls=0):
    """After so many calls, this function fails on that rank."""
    real = getattr(target, name)

    def failing(*arguments, **options):
        nonlocal calls
        calls -= 1
        if calls < 0:
            raise MemoryError("injected")
        return real(*arguments, **options)

    static = isinstance(vars(target).get(name), staticmethod)
    patch = mock.patch.object(target, name, staticmethod(failing) if static else failing)
    return patch if RANK == 1 else contextlib.nullcontext()


def injected(target, name, calls=0, **options):
    return lambda: compare(fault=partial(on_second_rank, target, name, calls), **options)


def with_program(text):
    program = DIRECTORY / f"program{RANK}"
    program.write_text(f"#!/bin/sh\n{text}\n")
    program.chmod(0o755)
    with mock.patch.object(search, "PLANNER_WAIT", 0.01 if "sleep" in text else 60):
        found = compare(fault=partial(mock.patch.dict, os.environ, MERGEWISE_PROGRAM=str(program)))
    return {**found, "hooks": global_hooks()}


def warnings_are_errors():
    def run():
        with warnings.catch_warnings(), contextlib.redirect_stderr(io.StringIO()) as errors:
            warnings.simplefilter("error")
            found = train(partial(tune, steps=STEPS))
        return {**found, "errors": errors.getvalue().splitlines()}

    with mock.patch.dict(os.environ, MERGEWISE_PROGRAM="/nowhere"):
        return {"plain": train(lambda _: None), "tuned": heard(run)}


def dictated(factor):
    """A search in which the candidate's steps take `factor` times as long. No plan can equal the user's cap."""
    advance = search.Search.advance

    def noting(self, steps):
        self.asked = advance(self, steps)
        return self.asked

    def timings(self):
        return [search.Timing(1e6 * (factor if candidate else 1), 1e5) for candidate in self.asked]

    with mock.patch.object(search.Search, "advance", noting), mock.patch.object(search.Search, "timings", timings):
        return compare(call=partial(tune, steps=80), steps=83, arguments={"bucket_cap_mb": 1e-5})


def wrapped_anew():
    def run(call):
        torch.manual_seed(0)
        model = Net()
        tuning = call(model)
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
        for steps in (9, STEPS):
            ddp = DistributedDataParallel(model)
            for step in range(steps):
                backward(ddp, step, 0)
                optimizer.step()
            built, dead = internals.built_buckets(ddp), weakref.ref(ddp)
            del ddp
            gc.collect()
            assert dead() is None
        return {"weights": digest(model.parameters()), "built": built, "tuning": tuning and vars(tuning)}

    return {"plain": run(lambda _: None), "tuned": heard(lambda: run(partial(tune, steps=STEPS, strategy="wfbp")))}


def two_models():
    def run(call):
        torch.manual_seed(0)
        ddps = [DistributedDataParallel(Net()) for _ in range(2)]
        tunings = [call(ddp) for ddp in ddps]
        optimizer = torch.optim.SGD([p for ddp in ddps for p in ddp.parameters()], lr=0.1)
        for _ in range(STEPS + 2):
            optimizer.zero_grad()
            sum(ddp(torch.randn(4, 8) + RANK).square().mean() for ddp in ddps).backward()
            optimizer.step()
        return {
            "weights": [digest(ddp.parameters()) for ddp in ddps],
            "done": [t and t.done for t in tunings],
            "buckets": [len(internals.built_buckets(ddp)) for ddp in ddps],
        }

    return {"plain": run(lambda _: None), "tuned": heard(lambda: run(partial(tune, steps=STEPS, strategy="wfbp")))}


class DeepSpeedEngine(nn.Module):
    """Like the real one, it does not register its module."""

    def __init__(self, module):
        super().__init__()
        self._modules["module"] = module

    def forward(self, x):
        return self.module(x)


def fsdp(model):
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import fully_shard

    return fully_shard(model, mesh=init_device_mesh("cpu", (dist.get_world_size(),)))


def not_under_ddp(wrap):
    def run():
        model = Net()
        tuning = tune(model)
        wrapped = wrap(model)
        optimizer = torch.optim.SGD(wrapped.parameters(), lr=0.1)
        for _ in range(2):
            wrapped(torch.ones(4, 8)).sum().backward()
            optimizer.step()
        return {"tuning": vars(tuning), "hooks": global_hooks()}

    return {"tuned": heard(run)}


def alone():
    groups = [dist.new_group([rank]) for rank in range(dist.get_world_size())]
    return compare(arguments={"process_group": groups[RANK]})


def pairs():
    groups = [dist.new_group([rank, rank + 1]) for rank in range(0, dist.get_world_size(), 2)]
    return compare(arguments={"process_group": groups[RANK // 2]})


def wrong_arguments():
    raised = []
    for arguments in (("model",), (Net(), 0), (Net(), 2.5), (Net(), True), (Net(), 50, "dear"), (Net(), 50, 3)):
        try:
            tune(*arguments)
        except (TypeError, ValueError) as error:
            raised.append(f"{type(error).__name__}: {error}")
    return {"raised": raised, "hooks": global_hooks(), "strategies": STRATEGIES}


class Sleep(torch.autograd.Function):
    @staticmethod
    def forward(context, x, seconds):
        time.sleep(seconds)
        return x.clone()

    @staticmethod
    def backward(context, gradient):
        return gradient, None


class ManyTensors(nn.Module):
    def __init__(self):
        super().__init__()
        self.weights = nn.ParameterList(torch.ones(4) for _ in range(300))

    def forward(self, seconds):
        return Sleep.apply(torch.stack(list(self.weights)).sum(), seconds)


def known_gain():
    """The user's cap sends 300 tensors one by one. Batches vary threefold, and one rank's loader is slow."""
    ddp = DistributedDataParallel(ManyTensors(), bucket_cap_mb=1e-6)
    tuning = tune(ddp, steps=60)
    draw = random.Random(RANK)
    with mock.patch.object(search, "choose_result", wraps=search.choose_result) as choose:
        for _ in range(63):
            time.sleep(0.5 * RANK)
            ddp(draw.uniform(0.01, 0.03)).backward()
    step_ns = choose.call_args.args[0][1].step_ns if RANK == 0 else None
    return {"tuning": vars(tuning), "built": internals.built_buckets(ddp), "step_ns": step_ns}


UNUSED = {"find_unused_parameters": True}
VIEWS = {"gradient_as_bucket_view": True}
STATIC = {"static_graph": True}
SCENARIOS = {
    # It works.
    "plain": compare,
    "given ddp": partial(compare, when="ddp"),
    "wrapped already": partial(compare, when="module"),
    "called twice": partial(compare, call=twice),
    "own cap": partial(compare, arguments={"bucket_cap_mb": 0.001}),
    "buffers": partial(compare, kind="buffers"),
    "accumulation": partial(compare, passes=lambda step: 1 + (step + RANK) % 3),
    "autocast": partial(compare, run=autocast),
    "checkpointing": partial(compare, kind="checkpoint"),
    "reentrant checkpointing": partial(compare, kind="reentrant", passes=2),
    "unused": partial(compare, kind="sometimes", arguments=UNUSED, passes=2),
    "unused views": partial(compare, kind="sometimes", arguments={**UNUSED, **VIEWS}, to_none=False),
    "none unused": partial(compare, arguments=UNUSED),
    "static": partial(compare, kind="never", arguments=STATIC),
    "static accumulation": partial(compare, arguments={**STATIC, **VIEWS}, passes=lambda step: 1 + (step > 1)),
    "static reentrant": partial(compare, kind="reentrant", arguments=STATIC),
    "views": partial(compare, arguments=VIEWS, passes=2),
    "views zeroed": partial(compare, arguments=VIEWS, to_none=False),
    "group": pairs,
    "all-reduce hook": partial(compare, prepare=hooked(default_hooks.allreduce_hook)),
    "fp16 hook": partial(compare, prepare=hooked(default_hooks.fp16_compress_hook)),
    "bf16 hook": bf16_scenario,
    "sparse": lambda: compare(kind="sparse", arguments={"process_group": group_for_sparse_gradients()}),
    "two views": partial(compare, run=two_views),
    "two losses": partial(compare, kind="heads", run=two_losses),
    "gradient penalty": partial(compare, run=penalty),
    "evaluation": partial(compare, between=evaluates),
    "saved": partial(compare, between=saves),
    "user's error": partial(compare, between=skips_a_batch),
    "fewest steps": partial(compare, call=partial(tune, steps=8, strategy="WFBP")),
    "types": partial(compare, kind="types"),
    "compiled": partial(compare, prepare=partial(torch.compile, backend="aot_eager")),
    "search": partial(compare, None),
    "candidate wins": partial(dictated, 0.8),
    "candidate loses": partial(dictated, 1.2),
    "wrapped anew": wrapped_anew,
    "two models": two_models,
    "known gain": known_gain,
    "wrong arguments": wrong_arguments,
    # It declines.
    "powersgd": lambda: compare(
        prepare=lambda ddp: ddp.register_comm_hook(
            powerSGD_hook.PowerSGDState(None, start_powerSGD_iter=1000), powerSGD_hook.powerSGD_hook
        )
    ),
    "built-in hook": partial(
        compare, prepare=lambda ddp: ddp._register_builtin_comm_hook(dist.BuiltinCommHookType.FP16_COMPRESS)
    ),
    "late hook": partial(compare, between=at(10, hooked(default_hooks.fp16_compress_hook))),
    "join": partial(compare, around=lambda ddp: ddp.join(), steps=12 + 5 * RANK),
    "late join": partial(compare, between=at(10, joins_late)),
    "backward inside": partial(compare, prepare=backward_inside),
    "forward called": partial(compare, run=lambda ddp, step, _: backward(ddp.forward if step > 10 else ddp, 0, 0)),
    "too few steps": partial(compare, call=partial(tune, steps=5)),
    "old pytorch": partial(compare, fault=partial(mock.patch.object, torch, "__version__", "2.10.1")),
    "single rank": alone,
    "fsdp": partial(not_under_ddp, fsdp),
    "deepspeed": partial(not_under_ddp, DeepSpeedEngine),
    "no ddp": partial(not_under_ddp, lambda model: model),
    # It fails.
    "finding": injected(internals, "hook_forward"),
    "private name": injected(reduced, "is_unchanged"),
    "first step": injected(internals, "after_backward"),
    "signing in": injected(driver.Driver, "_sign_in"),
    "comparing the ranks": injected(search, "check_same_on_all_ranks"),
    "probe": injected(search, "gradient_stamps"),
    "stamp in the probe": injected(HostClock, "stamp", 20),
    "costs": injected(costs, "bytes_of"),
    "profile": injected(search, "profile_of"),
    "building": injected(DistributedDataParallel, "_ddp_init_helper", 1, arguments=VIEWS, to_none=False),
    "stamp in the trial": injected(HostClock, "stamp", 60, kind="sometimes", arguments=UNUSED),
    "end of a step": injected(internals, "is_reducing", 12),
    "verdict": injected(search, "Outcome"),
    "no memory": lambda: compare(fault=partial(mock.patch.object, search.MemoryHeadroom, "fits", lambda *_: RANK == 0)),
    "no program": partial(compare, fault=partial(mock.patch.dict, os.environ, MERGEWISE_PROGRAM="/nowhere")),
    "bad program": partial(with_program, "echo nonsense"),
    "slow program": partial(with_program, "exec sleep 5"),
    "frozen later": partial(
        compare, arguments=UNUSED, between=at(3, lambda ddp: ddp.module.layers[0].requires_grad_(False))
    ),
    "one rank only": partial(compare, call=lambda model: tune(model, STEPS) if RANK == 0 else None),
    "other settings": partial(compare, call=lambda model: tune(model, STEPS + RANK)),
    "warnings are errors": warnings_are_errors,
}

if __name__ == "__main__":
    run_over_tcp(lambda name: SCENARIOS[name](), 120, ends_like_a_script=["plain", "slow program", "building"])
