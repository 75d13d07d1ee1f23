# SPDX-License-Identifier: Apache-2.0
"""Cases for train_compressed.py: whether the ranks agree, and over which of them the hook averages."""

import gc
from datetime import timedelta
from unittest import mock

import torch
import torch.distributed as dist
from compression_means import TOPK
from compression_models import Dictated, Simulated, assert_equal, assert_same_on_all_ranks, drawn, hooked, means, raises
from mergewise_torch import CompressionError, compression, internals
from mergewise_torch.compressing import compression_hook, wrappers
from torch.nn.parallel import DistributedDataParallel

SHAPES = [(40, 31), (9,), (33, 35)]
RANDK = "randk,density=0.1"
# PyTorch 1.13 turns an error inside a hook into a RuntimeError, and appends the call stack to its text.
IN_BACKWARD = CompressionError if torch.__version__ >= "2" else RuntimeError


def _is_last():
    return dist.get_rank() == dist.get_world_size() - 1


def _all_raise_before_sending(ddp, state, message):
    sent = state.bytes_sent
    with raises(IN_BACKWARD, message) as caught:
        means(ddp, drawn(ddp.module, 0))
    assert state.bytes_sent == sent
    texts = [None] * dist.get_world_size()
    dist.all_gather_object(texts, str(caught.exception).splitlines()[0])
    assert len(set(texts)) == 1, texts


def differences_that_do_harm_raise_on_all_ranks():
    for spec, own, name in [
        (RANDK, {"seed": 1}, "seed is 0 on rank 0 and 1 on rank"),
        ("signsgd", {"seed": 1}, "seed"),
        (RANDK, {"memory": "residual"}, "memory"),
        (RANDK, {"indices": "sent"}, "indices"),
        ("topk", {"density": 0.5}, "density"),
        (TOPK, {"entries": "compact"}, "entries"),
        (TOPK, {"start": 3}, "start"),
        ("fp16", {"apart": True}, "apart"),
        ("qsgd", {"bucket": 8}, "bucket"),
        ("dgc", {"warm_up": 2}, "warm_up"),
        ("onebit", {"scale": "group"}, "scale"),
        (TOPK, {"spec": "none"}, "the compressor is topk on rank 0 and none"),
    ]:
        ddp, state = hooked(Dictated(SHAPES), **{"spec": spec, **(own if _is_last() else {})})
        _all_raise_before_sending(ddp, state, f"differ, as {name}.*same value on all ranks")


def harmless_differences_keep_the_replicas_equal():
    for spec, own in [
        ("qsgd", {"seed": 1}),
        ("terngrad", {"seed": 1}),
        (f"{RANDK},indices=sent", {"seed": 1}),
        (TOPK, {"memory": "none"}),
        (TOPK, {"messages": 2}),
        ("dgc,density=0.05", {"seed": 1, "momentum": 0.5, "clip": 3}),
        ("none", {"start": 2}),
    ]:
        model = Dictated(SHAPES)
        ddp, _ = hooked(model, spec, **(own if _is_last() else {}))
        for step in range(3):
            assert_same_on_all_ranks(means(ddp, drawn(model, step)), (spec, own))


def _saved_after(steps):
    ddp, state = hooked(Dictated(SHAPES), RANDK)
    for step in range(steps):
        means(ddp, drawn(ddp.module, step))
    return ddp, state, state.state_dict()


def a_load_on_one_rank_is_caught_in_the_first_step():
    saved = _saved_after(2)[2]
    for of_others, name in [(None, "step count"), ({**saved, "buckets": [["p0", "p1", "p2"]]}, "saved buckets")]:
        ddp, state = hooked(Dictated(SHAPES), RANDK)
        if own := saved if dist.get_rank() == 0 else of_others:
            state.load_state_dict(own)
        _all_raise_before_sending(ddp, state, f"{name}.*load_state_dict.. on all ranks")


def a_rollback_to_different_steps_is_caught():
    ddp, state, earlier = _saved_after(2)
    means(ddp, drawn(ddp.module, 2))
    state.load_state_dict(earlier if _is_last() else state.state_dict())
    _all_raise_before_sending(ddp, state, "step count is 3 on rank 0 and 2")


def a_rollback_on_one_rank_starts_no_collective():
    ddp, state, saved = _saved_after(3)
    assert internals.timeout_of(ddp.process_group, torch.device("cpu")) == 90
    if _is_last():
        state.load_state_dict(saved)
        with (
            mock.patch.object(internals, "timeout_of", return_value=0.2),
            raises(IN_BACKWARD, "loaded a compression state during the training.*on all ranks"),
        ):
            means(ddp, drawn(ddp.module, 3))
    dist.barrier()


def a_failed_self_check_raises_on_all_ranks():
    for check in (lambda: "the kernels are wrong", mock.Mock(side_effect=OSError("the kernels are wrong"))):
        ddp, state = hooked(Dictated(SHAPES), TOPK)
        state.self_checks += [check] * _is_last()
        assert state.check_ranks() == f"on rank {state.ranks - 1}, the kernels are wrong"
        _all_raise_before_sending(ddp, state, "the kernels are wrong")


def bytes_sent_are_those_of_the_collectives():
    model = Dictated(SHAPES)
    ddp, state = hooked(model, "dgc,density=0.01,warm_up=2", start=1)
    with (
        mock.patch.object(dist, "all_gather", wraps=dist.all_gather) as gather,
        mock.patch.object(dist, "all_reduce", wraps=dist.all_reduce) as reduce,
    ):
        for step in range(4):
            means(ddp, drawn(model, step))
    sent = [call.args[1] for call in gather.call_args_list] + [call.args[0] for call in reduce.call_args_list]
    assert gather.called and reduce.called
    assert state.bytes_sent == sum(tensor.numel() * tensor.element_size() for tensor in sent)


def _half():
    half = dist.get_world_size() // 2
    members = [list(range(half)), list(range(half, 2 * half))]
    own = dist.get_rank() // half
    return [dist.new_group(ranks, timedelta(seconds=90)) for ranks in members][own], members[own]


def the_group_is_that_of_the_ddp():
    group, members = _half()
    # PyTorch 1.13 does not tell which DDP has a hook.
    for order in ["hook first", "ddp first", "after another ddp"][: 2 if torch.__version__ < "2" else 3]:
        model = Dictated(SHAPES)
        other = DistributedDataParallel(model) if order == "after another ddp" else None
        made = compression(model, TOPK) if order == "hook first" else None
        ddp = DistributedDataParallel(model, process_group=group)
        state, hook = made or compression(other or model, TOPK)
        ddp.register_comm_hook(state, hook)
        if other is None:
            assert state.state_dict()["ranks"] == len(members)
        found = means(ddp, drawn(model, 0))
        gradients = [drawn(model, 0, rank) for rank in members]
        assert_equal(found, Simulated(TOPK, len(members)).means(state.buckets, gradients, 0), order)


def an_unknown_group_is_asked_for():
    group, _ = _half()
    model = Dictated(SHAPES)
    ddps = [DistributedDataParallel(model, process_group=its) for its in (group, None)]
    state, _ = compression(model, TOPK)
    for ddp in ddps:
        ddp.register_comm_hook(state, compression_hook)
    with raises(IN_BACKWARD, "different process groups: pass process_group="):
        means(ddps[0], drawn(model, 0))
    ddp, _ = hooked(Dictated(SHAPES), TOPK, {"process_group": group})
    gc.freeze()
    assert ddp not in wrappers.live_objects(DistributedDataParallel)
    with raises(IN_BACKWARD, "DDP was not found: pass process_group="):
        means(ddp, drawn(ddp.module, 0))


def the_python_reducer_of_the_compiler_is_rejected():
    early = Dictated(SHAPES)
    made = compression(early, TOPK)
    with torch._dynamo.config.patch(optimize_ddp="python_reducer"):
        ddp = DistributedDataParallel(early)
        for model in (ddp, early):
            with raises(ValueError, "Python reducer.*optimize_ddp"):
                compression(model, TOPK)
        ddp.register_comm_hook(*made)
        with raises(IN_BACKWARD, "Python reducer.*optimize_ddp"):
            means(ddp, drawn(early, 0))
