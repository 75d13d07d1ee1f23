# SPDX-License-Identifier: Apache-2.0
"""The cases of train_deferred.py that run long enough for the ranks to vote on whether deferring still pays."""

from functools import partial
from unittest import mock

import torch
import torch.distributed as dist
from deferred_life import BYTES, ENDS, compile_ddp, remove_and_run
from deferred_training import CASES, case, flat, mlp, plan_for, rank
from mergewise_torch import internals
from mergewise_torch.ranks import failure
from torch import nn

# A loss from this step on is the first that comes too late for the first vote, so it lasts longest.
FIRST_LOSS = 9
# With this, the halves share DDP's communicator, as they do on NCCL.
SHARING = mock.patch.object(failure, "is_gloo_on_cpus", lambda *_: False)


def has_own_reducer(ddp):
    return internals.built_buckets(ddp) == [sum(BYTES)] and not internals.comm_hook_name(ddp)


def long_run(t, after=lambda t: None, change=lambda t: None, gives_up=True, build=mlp):
    model = build()
    t.plan = plan_for(model, ENDS, [0, 1, 2])
    t.start(model, plan=t.plan)
    ddp = t.net
    found = t.run(steps=range(FIRST_LOSS))
    change(t)
    for t.index in range(30):  # noqa: B020
        found += t.run(after=partial(after, t), steps=range(1))
    assert has_own_reducer(ddp) == (gives_up or not t.defers)
    return found


on_the_group_of_ddp = SHARING(long_run)


def read(t):
    return flat(t.model.parameters())


def sum_the_loss(*_):
    dist.all_reduce(torch.ones(()))


def now_and_then(t):
    """Disturbs every fifth step, and the three before each vote."""
    if t.index % 15 in (4, 5, 6):
        t.evaluate()
    if t.index % 5 == 2:
        dist.barrier()
        read(t)


def read_in_forward(t):
    def hook(*_):
        read(t)

    t.model.register_forward_pre_hook(hook)


CASES.update(
    {
        "weights_are_always_read": partial(long_run, after=read),
        "weights_are_mostly_read": partial(long_run, after=lambda t: t.index % 7 and read(t)),
        "second_rank_always_reads": partial(long_run, after=lambda t: rank() == 1 and read(t)),
        "forward_begins_with_a_read": partial(long_run, change=read_in_forward),
        "always_validated": partial(long_run, after=lambda t: t.evaluate()),
        "compiled_for_good": partial(long_run, change=compile_ddp),
        "buffers_on_the_group_of_ddp": partial(
            on_the_group_of_ddp, build=lambda: mlp(nn.BatchNorm1d(16, affine=False))
        ),
        "collective_between_steps": partial(on_the_group_of_ddp, after=sum_the_loss),
        "collective_in_the_first_layer": partial(
            on_the_group_of_ddp, change=lambda t: t.model[0].register_forward_hook(sum_the_loss)
        ),
        "collective_after_the_last_layer": partial(
            on_the_group_of_ddp, change=lambda t: t.model.register_forward_hook(sum_the_loss), gives_up=False
        ),
        "collective_beside_the_link_of_gloo": partial(long_run, after=sum_the_loss, gives_up=False),
        "saved_and_validated_now_and_then": partial(on_the_group_of_ddp, after=now_and_then, gives_up=False),
    }
)


@case
def called_again_after_giving_up(t):
    long_run(t, after=read)
    t.call(t.net, t.optimizers, t.plan)
    found = t.run()
    assert not t.defers or t.results[-1].deferred_steps == 4
    return found


@case
@SHARING
def no_plan_on_the_group_of_ddp(t):
    t.start(mlp())
    return t.run()


@case
@SHARING
def removed_on_the_group_of_ddp(t):
    model = mlp()
    t.start(model, plan=plan_for(model, ENDS, [0, 1, 2]))
    t.run()
    remove_and_run(t)
    return t.run()
