# SPDX-License-Identifier: Apache-2.0
"""One rank of test_compression_unharmed.py: train_unharmed.py DIRECTORY SCENARIO"""

import time
from functools import partial
from unittest import mock

import torch
import torch.distributed as dist
from mergewise_torch import compress_gradients, compression, internals, tune
from mergewise_torch.ranks import agreement, attempt, failure
from quantized_support import announce, wait_for
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.distributed.device_mesh import DeviceMesh
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel
from train_out_of_step import UNUSED, Net, step, trained, two_replicas
from tuned_job import RANK, TOPK, WFBP, Job, main, on_all_ranks, restart


def sharded(model):
    return fully_shard(model, mesh=two_replicas())


def own_group():
    return [dist.new_group([rank]) for rank in range(2)][RANK]


def restarts(_, old_spec, old_steps=0, early=1, callers=(0, 1)):
    """Only the first rank voted before the restart. The `early` rank then counts before the other has made its call."""
    old, ddp = DistributedDataParallel(Net()), DistributedDataParallel(Net())
    if RANK == 0:
        compress_gradients(old, old_spec)
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.05), mock.patch("mergewise_torch.output.warn"):
        for number in range(old_steps):
            step(old, number)
    restart()
    time.sleep(0.3 * (early != RANK))
    if len(callers) == 2:
        return trained(compress_gradients(ddp), ddp)
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.05), mock.patch.object(attempt, "ANSWER_SECONDS", 0.05):
        if RANK in callers:
            compress_gradients(ddp)
        return {"is_exact": torch.equal(step(ddp), step(DistributedDataParallel(Net())))}


def answers_while_blocked(_):
    """The first rank's vote counts although its main thread waits in the store for the second rank's forward pass."""
    ddp = DistributedDataParallel(Net())
    if RANK == 0:
        tuning = compress_gradients(ddp)
        announce("called")
        internals.default_store().wait(["passed"])
    else:
        wait_for("called")
        tuning = compress_gradients(ddp)
        ddp(torch.ones(4, 64))
        internals.default_store().set("passed", "yes")
    return trained(tuning, ddp)


def extra_model(_, wrap=DistributedDataParallel, wraps_extra=False):
    extra, model, group = Net(), Net(), own_group()
    if RANK == 0:
        compress_gradients(DistributedDataParallel(extra, process_group=group) if wraps_extra else extra, "int4")
    return trained(compress_gradients(model), wrap(model))


def other_class(_):
    ddp = DistributedDataParallel(type(f"Net{RANK}", (Net,), {})())
    return trained(compress_gradients(ddp), ddp)


def late_to_shard(_):
    model, mesh = Net(), two_replicas()
    tuning = compress_gradients(model)
    dist.barrier()
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.05):
        time.sleep(0.5 * (RANK == 0))
        return trained(tuning, fully_shard(model, mesh=mesh))


def critic(_, call=compress_gradients, steps=3, **arguments):
    """The call comes while all is frozen, and so does every other pass."""
    ddp = DistributedDataParallel(Net(), **arguments).requires_grad_(False)
    tuning = call(ddp)
    for number in range(steps):
        ddp.requires_grad_(False)(torch.ones(4, 64, requires_grad=True)).sum().backward()
        gradients = step(ddp.requires_grad_(True), number)
    return {**trained(tuning, ddp, 0), "replicas_equal": torch.equal(*on_all_ranks(gradients))}


def changes_while_frozen(directory, change, first=None):
    job = Job(UNUSED)
    job.call(first or {"spec": "topk,density=0.01"})
    job.train(12).tuning.save(directory)
    if change == "new ddp":
        job.wrap()
    job.model.weights[2].requires_grad_(False)
    if change == "own hook":
        job.ddp.register_comm_hook(None, default_hooks.allreduce_hook)
    elif change == "resume":
        job.call(job.arguments, resume=directory)
    elif change != "new ddp":
        job.call({"spec": change})
    stays_frozen = not job.train(3).model.weights[2].requires_grad
    job.model.requires_grad_(True)
    return {**job.train(3).summary(), "lost_nothing": job.has_lost_nothing(), "stays_frozen": stays_frozen}


def thawed_too_late(_):
    """Both parts have the same size, so only the reducer can tell which one it has."""
    model = Net()
    model.expert.requires_grad_(False)
    ddp = DistributedDataParallel(model)
    model.requires_grad_(True).head.requires_grad_(False)
    tuning = compress_gradients(ddp)
    ddp(torch.ones(4, 64))
    model.requires_grad_(True).expert.requires_grad_(False)
    return trained(tuning, ddp)


def sparse_and_frozen(_):
    ddp = DistributedDataParallel(nn.Embedding(4, 64, sparse=True)).requires_grad_(False)
    tuning = compress_gradients(ddp)
    ddp.requires_grad_(True)(torch.tensor([RANK])).sum().backward()
    return {**trained(tuning, ddp, 0), "replicas_equal": torch.equal(*on_all_ranks(ddp.module.weight.grad.to_dense()))}


def nested(_, calls_last):
    inner = DistributedDataParallel(Net())
    tuning = None if calls_last else compress_gradients(inner)
    outer = DistributedDataParallel(inner)
    return trained(tuning or compress_gradients(outer), outer)


def unequal_replicas(_, is_frozen):
    model = Net()
    model.head.bias.data[0] += RANK
    model.head.requires_grad_(not is_frozen)
    return trained(compress_gradients(model), sharded(model))


def shrinks(_, steps, call=compress_gradients, bypasses_hooks=False):
    """The last two of three ranks continue."""
    group, ddp = dist.new_group([1, 2]), DistributedDataParallel(Net())
    tuning = call(ddp)
    ddp(torch.ones(4, 64))
    for number in range(steps):
        step(ddp, number)
    if RANK == 0:
        return {}
    ddp._update_process_group(group)
    if bypasses_hooks:
        ddp._forward_pre_hooks.clear()
    plain = DistributedDataParallel(Net(), process_group=group)
    pairs = [(step(ddp, number), step(plain, number)) for number in range(3)]
    return {
        "error": max(float((ours - exact).norm() / exact.norm()) for ours, exact in pairs),
        "compressed": tuning and tuning.compressed,
    }


def by_hand(ddp):
    ddp.register_comm_hook(*compression(ddp, "int8"))


def compiled_backward(_, calls, steps=3, wrap=DistributedDataParallel):
    """Returns the files of ours that the compiler has looked at."""
    model, compiler = wrap(Net()), torch._dynamo.convert_frame
    finish = torch.compile(lambda output: output.square().mean().backward(), backend="eager")
    with mock.patch.object(compiler, "_compile", wraps=compiler._compile) as compiles:
        for call in calls:
            tuning = call(model)
            for _ in range(steps):
                finish(model(torch.randn(4, 64)))
    codes = [call.args[0] for call in compiles.call_args_list]
    return {
        "frames": len(codes),
        "ours": [repr(code) for code in codes if "mergewise_torch" in code.co_filename],
        "lossy_steps": tuning.lossy_steps if tuning else steps,
    }


def debugged(_, shards=False):
    """The first rank is so late that the second one checks its connections."""
    dist.set_debug_level(dist.DebugLevel.DETAIL)
    group, check = dist.new_group(), failure.check_connections
    mesh = DeviceMesh.from_group([group, own_group()], "cpu", [[0], [1]], mesh_dim_names=("replicate", "shard"))
    model = fully_shard(Net(), mesh=mesh) if shards else DistributedDataParallel(Net())
    if not shards:  # In PyTorch 2.13, the constructor of a plain DDP crashes with such a Gloo group.
        model._update_process_group(group)
    tuning = compress_gradients(model)
    if RANK == 0:
        wait_for("checked")
    with mock.patch.object(failure, "check_connections", lambda group: (check(group), announce("checked"))):
        return trained(tuning, model)


SCENARIOS = {
    "old vote differs": partial(restarts, old_spec="int4"),
    "old vote, its rank first": partial(restarts, old_spec="int4", early=0),
    "absent before the restart": partial(restarts, old_spec="int8", old_steps=1),
    "old vote agrees": partial(restarts, old_spec="int8", callers=[1]),
    "blocked": answers_while_blocked,
    "other class": other_class,
    "late to shard": late_to_shard,
    "extra model": extra_model,
    "extra ddp": partial(extra_model, wraps_extra=True),
    "extra model, hsdp": partial(extra_model, wrap=sharded),
    "critic": critic,
    "critic, unused": partial(critic, **UNUSED),
    "critic, bf16": partial(critic, call=partial(compress_gradients, spec="bf16")),
    "critic, tune": partial(critic, call=partial(tune, **TOPK), steps=12),
    "sparse": sparse_and_frozen,
    **{
        f"frozen, {change}": partial(changes_while_frozen, change=change)
        for change in ("none", "own hook", "resume", "topk,density=0.05")
    },
    "frozen, new ddp": partial(changes_while_frozen, change="new ddp", first=TOPK),
    "thawed too late": thawed_too_late,
    "nested later": partial(nested, calls_last=False),
    "nested before": partial(nested, calls_last=True),
    "unequal": partial(unequal_replicas, is_frozen=False),
    "unequal, frozen": partial(unequal_replicas, is_frozen=True),
    "shrinks": partial(shrinks, steps=3),
    "shrinks before the vote": partial(shrinks, steps=0),
    "shrinks unseen": partial(shrinks, steps=3, bypasses_hooks=True),
    "shrinks by hand": partial(shrinks, steps=3, call=by_hand),
    "compiled": partial(
        compiled_backward, calls=[partial(compress_gradients, spec=spec) for spec in ("topk", "int8", "bf16", "none")]
    ),
    "compiled by hand": partial(compiled_backward, calls=[by_hand]),
    "compiled tune": partial(compiled_backward, calls=[partial(tune, **TOPK), partial(tune, **WFBP)], steps=12),
    "compiled hsdp": partial(compiled_backward, calls=[compress_gradients], wrap=sharded),
    "debugged": debugged,
    "debugged hsdp": partial(debugged, shards=True),
}

if __name__ == "__main__":
    main(lambda name, directory: SCENARIOS[name](directory), ends_like_a_script=["old vote agrees"])
