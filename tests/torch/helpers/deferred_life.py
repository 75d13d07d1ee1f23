# SPDX-License-Identifier: Apache-2.0
"""The cases of train_deferred.py about the call itself: its plan, when it declines, and what follows it."""

import gc
import json
import os
import unittest
import weakref
from functools import partial
from pathlib import Path

import mergewise
import torch
import torch.distributed as dist
from deferred_models import extension, scaled
from deferred_training import ADAMW, CASES, SGD, STEPS, Net, batch, block, case, flat, mlp, plan_for, rank
from mergewise_torch import internals
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel

ENDS = [2, 6, 14, 18]
BYTES = [8 * 272, 8 * 304, 8 * 608, 8 * 304]
raises = unittest.TestCase().assertRaisesRegex


def planned(t, deferred, change=lambda plan: plan):
    t.start(model := mlp(), plan=change(plan_for(model, ENDS, deferred)))
    found = t.run()
    assert not t.defers or internals.built_buckets(t.net) == BYTES
    late = [type(weight) is not nn.Parameter for weight in model.parameters()][::-1]
    assert late == [t.defers and sum(end <= index for end in ENDS) in deferred for index in range(18)]
    return found


def as_file(plan):
    (path := Path(f"plan{rank()}.json")).write_text(json.dumps(plan), encoding="utf-8-sig")
    return path


CASES["plan"] = partial(planned, deferred=[0, 2])
CASES["plan_in_a_file"] = partial(planned, deferred=[0, 1, 2, 3], change=as_file)
CASES["plan_from_a_trace"] = partial(
    planned, deferred=[1], change=lambda plan: plan | {"tensors": [f"linear_{index}.weight" for index in range(18)]}
)
CASES["plan_that_defers_nothing"] = partial(planned, deferred=[])


def declined(t, build=mlp, make=SGD, plan=lambda model: None, prepare=lambda t: None, **options):
    t.start(model := build(), make, plan=plan(model), **options)
    prepare(t)
    reducer, found = t.net.reducer, t.run(max_norm=None)
    assert t.net.reducer is reducer and not t.optimizer._optimizer_step_pre_hooks
    return found


class Lamb(torch.optim.AdamW):
    pass


def other_sizes(model):
    return plan_for(model, ENDS, [0]) | {"shapes": [[]] * 18, "group_bytes": [4 * size for size in BYTES]}


CASES.update(
    {
        "static_graph": partial(declined, static_graph=True),
        "hook_before": partial(
            declined, prepare=lambda t: t.net.register_comm_hook(None, default_hooks.allreduce_hook)
        ),
        "unknown_optimizer": partial(declined, make=Lamb),
        "unknown_optimizer_on_one_rank": partial(
            declined, make=lambda own: (Lamb if rank() else torch.optim.AdamW)(own)
        ),
        "optimizer_of_another_model": partial(declined, make=lambda _: SGD(mlp().parameters())),
        "plan_with_other_names": partial(declined, plan=lambda _: plan_for(mlp(block()), [22], [0])),
        "plan_with_fewer_tensors": partial(declined, plan=lambda model: plan_for(model[:2], [8], [0])),
        "plan_with_other_shapes": partial(
            declined, plan=lambda model: plan_for(model, ENDS, [0]) | {"shapes": [[3]] * 18}
        ),
        "plan_with_other_bytes": partial(declined, plan=other_sizes),
        "plans_differ": partial(declined, plan=lambda model: plan_for(model, ENDS, [rank()])),
        "complex_weight": partial(
            declined,
            build=lambda: mlp(
                Net(lambda s, x: (x * s.turn).real, turn=nn.Parameter(torch.ones(16, dtype=torch.cdouble)))
            ),
        ),
    }
)


@case
def bad_arguments(t):
    t.start(model := mlp())
    priority = plan_for(model, ENDS, []) | {"strategy": "priority", "sends": [{"begin": 0, "end": 2}]}
    for error, words, arguments in [
        (TypeError, "optimizer is a str", ("sgd",)),
        (TypeError, "is a list", ([],)),
        (TypeError, "plan is a int", (t.optimizer, 16)),
        (ValueError, "none.json: cannot be read", (t.optimizer, "none.json")),
        (ValueError, "plan of 'priority'", (t.optimizer, priority)),
    ]:
        with raises(error, f"defer_updates: .*{words}"):
            mergewise.defer_updates(model, *arguments)
    return t.run()


@case
def fsdp(t):
    model = fully_shard(mlp(), mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
    t.call(model, optimizer := SGD(model.parameters()))
    for _ in range(2):
        model(batch()).square().mean().backward()
        optimizer.step()
    return [weight.full_tensor() for weight in model.parameters()]


@case
def without_ddp(t):
    t.model = t.net = t.watch(mlp())
    t.optimizers, t.loss = [SGD(t.model.parameters())], lambda net: net(batch()).square().mean()
    t.call(t.model, t.optimizers)
    return t.run()


@case
def call_before_ddp(t):
    t.model = t.watch(mlp())
    t.optimizers, t.loss = [SGD(t.model.parameters())], lambda net: net(batch() + rank()).square().mean()
    t.call(t.model, t.optimizers[0], plan_for(t.model, ENDS, [0, 1]))
    t.net = DistributedDataParallel(nn.Sequential(t.model))
    return t.run()


def then(name, event, before=4, make=ADAMW, **options):
    def run(t):
        t.start(mlp(), make, **options)
        found = t.run(steps=range(before))
        event(t)
        return found + t.run()

    CASES[name] = run


def new_optimizer(t, calls):
    old = weakref.ref(t.optimizer)
    t.optimizer = t.optimizers[0] = SGD(t.model.parameters())
    if calls:
        t.call(t.model, t.optimizer)
    gc.collect()
    assert old() is None


def remove(t):
    for result in t.results:
        result.remove()
        result.remove()
    assert all(type(weight) is nn.Parameter for weight in t.model.parameters())
    assert not t.optimizer._optimizer_step_pre_hooks and not any(part._forward_pre_hooks for part in t.model.modules())


def remove_and_run(t):
    remove(t)
    t.run()
    assert internals.built_buckets(t.net) == [sum(BYTES)] and not internals.comm_hook_name(t.net)


def compile_ddp(t, **options):
    torch.compiler.reset()
    t.net = torch.compile(t.net, backend="aot_eager", **options)


then("called_twice_alike", lambda t: t.call(t.model, t.optimizer))
then("called_with_another_plan", lambda t: t.call(t.model, t.optimizer, plan_for(t.model, ENDS, [0, 1])))
then("new_optimizer_with_a_call", partial(new_optimizer, calls=True))
then("new_optimizer_without_a_call", partial(new_optimizer, calls=False))
then("new_ddp", lambda t: setattr(t, "net", DistributedDataParallel(t.model)), gradient_as_bucket_view=True)
then(
    "new_ddp_that_finds_unused",
    lambda t: setattr(t, "net", DistributedDataParallel(t.model, find_unused_parameters=True)),
)
then("hook_later", lambda t: t.net.register_comm_hook(None, default_hooks.allreduce_hook))
then("another_process_group", lambda t: t.net._update_process_group(dist.new_group()))
for steps in (0, 1, 2, 4):
    then(f"removed_after_{steps}_steps", remove_and_run, steps)
then("removed_and_called_again", lambda t: (remove(t), t.call(t.model, t.optimizer)))
then("finished", lambda t: [result.finish() for result in t.results])
then("compiled", compile_ddp, before=0)
then("compiled_later", compile_ddp)
then(
    "compiled_layer_later",
    lambda t: t.model.__setitem__(3, torch.compile(t.model[3], backend="aot_eager", fullgraph=True)),
)
then(
    "optimizer_is_compiled",
    lambda t: setattr(t.optimizer, "step", torch.compile(t.optimizer.step, backend="eager")),
    make=SGD,
)


def compresses(t, before):
    """With two calls, the training must be the one with compress_gradients() alone."""
    t.in_float32()
    model = mlp()
    if before is None:
        mergewise.compress_gradients(model, "topk,density=1")
    t.start(model)
    t.run(steps=range(before or 0))
    tuning = mergewise.compress_gradients(model, "topk,density=1")
    return [*t.run(), float(tuning.compressed)]


CASES["compression_before"] = partial(compresses, before=None)
CASES["compression_right_after"] = partial(compresses, before=0)
CASES["compression_later"] = partial(compresses, before=4)


@case
def compiled_function_evaluates(t):
    """Its graph reads the weights' memory, as those of Inductor do."""

    def run(graph, *inputs):
        with torch._C.DisableTorchFunction():
            return graph(*inputs)

    model = t.start(mlp())
    t.run(steps=range(4))
    evaluate = torch.compile(lambda x: model(x), backend=lambda graph, _: partial(run, graph), fullgraph=True)
    return t.run(after=torch.no_grad()(lambda: evaluate(torch.ones(2, 16))))


@case
def compiled_step(t):
    t.start(mlp())
    t.backward = torch.compile(t.backward, backend="aot_eager")
    return t.run()


@case
def compiled_clipping(t):
    model = t.start(mlp())
    clip = torch.compile(nn.utils.clip_grad_norm_, backend="eager")
    return t.run(lambda: clip(list(model.parameters()), 0.05), max_norm=None)


def joins(t, before):
    t.start(mlp())
    t.run(steps=range(before))
    with t.net.join(divide_by_initial_world_size=False):
        t.run(steps=range(4 + rank()))


CASES["join_at_once"] = partial(joins, before=0)
CASES["join_later"] = partial(joins, before=4)


@case
def extension_appears_later(t):
    """The call can no longer give DDP's update, so it must raise."""
    model = Net(lambda s, x: s.a(x) * s.b.scale, a=mlp(), b=scaled(None))
    t.start(model, plan=plan_for(model, [1, 19], [0]))
    t.run()
    model.run = lambda s, x: extension(s.a(x), s.b.scale)
    if t.defers:
        with raises(mergewise.BucketError, "used before its deferred update"):
            t.backward()


@case
def scripting_needs_finish(t):
    model = t.start(mlp())
    t.run()
    for result in t.results:
        with raises(AttributeError, "call finish"):
            torch.jit.script(model)
        result.finish()
    return [torch.jit.script(model)(torch.ones(2, 16)), *map(torch.tensor, model.parameters())]


@case
def two_models_with_one_optimizer(t):
    parts = [DistributedDataParallel(t.watch(mlp())) for _ in range(2)]
    t.model = t.net = nn.Sequential(*parts)
    t.optimizers, t.loss = [ADAMW(t.model.parameters())], lambda net: net(batch() + rank()).square().mean()
    for part in parts:
        t.call(part, t.optimizers)
    return t.run()


@case
def second_ddp_now_and_then(t):
    t.start(mlp(), ADAMW)
    first, second = t.net, DistributedDataParallel(t.model)
    for t.net, steps in ((first, 4), (second, 1), (first, 2), (second, 4), (first, 1), (second, 2)):  # noqa: B020
        t.run(steps=range(steps))


@case
def gan(t):
    generator, critic = (DistributedDataParallel(t.watch(mlp())) for _ in range(2))
    optimizers = [ADAMW(model.parameters()) for model in (generator, critic)]
    t.call(generator, optimizers[0])
    t.call(critic, optimizers[1])
    torch.manual_seed(rank())
    for _ in STEPS:
        fake = generator(batch())
        optimizers[1].zero_grad()
        (critic(fake.detach()) - critic(batch())).mean().backward()
        optimizers[1].step()
        optimizers[0].zero_grad()
        critic.requires_grad_(False)
        critic.module(fake).square().mean().backward()
        critic.requires_grad_(True)
        optimizers[0].step()


@case
def forked_child_reads_the_weights(t):
    t.start(mlp())
    t.run()
    if (child := os.fork()) == 0:
        torch.save(flat(t.model.parameters()), f"child{rank()}")
        os._exit(0)
    os.waitpid(child, 0)
    return [torch.load(f"child{rank()}")]


@case
def deleted_model_is_freed(t):
    t.start(mlp(), ADAMW)
    t.run()
    t.backward()
    t.optimizer.step()
    kept = [weakref.ref(value) for value in (t.model, t.model[-1].weight, t.optimizer)]
    t.model = t.net = t.optimizer = t.optimizers = None
    t.models, t.first = [], []
    for _ in range(3):
        gc.collect()
    assert [reference() for reference in kept] == [None] * 3, (t.defers, kept)
