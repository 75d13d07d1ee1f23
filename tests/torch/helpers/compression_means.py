# SPDX-License-Identifier: Apache-2.0
"""Cases for train_compressed.py: what the hook returns, for all kinds of buckets and ways of using DDP."""

import threading
from unittest import mock

import torch
import torch.distributed as dist
from compression_models import (
    SHAPES,
    SPECS,
    Dictated,
    Simulated,
    assert_equal,
    assert_same_on_all_ranks,
    drawn,
    hooked,
    means,
    raises,
    residuals,
)
from gloo_threads import group_for_sparse_gradients
from mergewise_torch import compression
from mergewise_torch.compressing import Codec, settings_of
from torch import nn
from torch.nn.parallel import DistributedDataParallel

TOPK = "topk,density=0.05"
COMPACT = f"{TOPK},entries=compact"


def _of_all_ranks(model, step):
    return [drawn(model, step, rank) for rank in range(dist.get_world_size())]


def _follows_simulation(model, spec, ddp_options=None, apart=False):
    ddp, state = hooked(model, spec, ddp_options, apart=apart)
    simulated = Simulated(settings_of(spec, apart=apart))
    summed_as = Codec(spec, [], 1).summed_as
    for step in range(3):
        found, gradients = means(ddp, drawn(model, step)), _of_all_ranks(model, step)
        expected = simulated.means(state.buckets, gradients, step)
        # Each of a sum's additions rounds by half a unit in the last place; randk multiplies the result by 10.
        largest = max(
            float(tensor.abs().max()) for of_rank in gradients for tensor in of_rank.values() if tensor.numel() > 0
        )
        largest *= 11 if spec.startswith("randk") else 1
        exact = summed_as is None or state.ranks == 2
        assert_equal(found, expected, (spec, step), 0 if exact else state.ranks * torch.finfo(summed_as).eps * largest)
        assert_same_on_all_ranks(found, spec)
    return state


def every_compressor_equals_simulated_ranks():
    for spec in SPECS:
        if spec == "bf16" and torch.__version__ < "2":
            with raises(ValueError, "cannot all-reduce bf16"):
                hooked(Dictated(), spec)
            continue
        assert len(_follows_simulation(Dictated(), spec).buckets) == 12


def tensors_apart_share_a_message():
    for spec in [TOPK, COMPACT, "dgc,density=0.05,warm_up=2", "randk,density=0.1", "qsgd"]:
        _follows_simulation(Dictated([(5, 7), (0,), (301,), (9, 40)]), spec, apart=True)


def top_k_equals_plain_pytorch():
    """The residuals belong to parameters, so they survive the rebuild behind the first step."""
    for apart, entries in [(False, "plain"), (True, "plain"), (False, "compact"), (True, "compact")]:
        # The largest tensor has two blocks of compact positions.
        model = Dictated([*SHAPES, (70, 1000)] if entries == "compact" else SHAPES)
        ddp, state = hooked(model, TOPK, apart=apart, entries=entries)
        left = [{name: torch.zeros_like(p) for name, p in model.named_parameters()} for _ in range(state.ranks)]
        seen = []
        for step in range(3):
            found = means(ddp, drawn(model, step))
            expected = {name: torch.zeros_like(tensor) for name, tensor in found.items()}
            for own, gradients in zip(left, _of_all_ranks(model, step), strict=True):
                for names in [(name,) for name in found] if apart else state.buckets:
                    flat = torch.cat([(own[name] + gradients[name]).flatten() for name in names])
                    chosen = flat.abs().topk(max(1, int(0.05 * flat.numel()))).indices
                    sent = torch.zeros_like(flat).index_copy_(0, chosen, flat[chosen])
                    sent = sent.bfloat16().float() if entries == "compact" else sent
                    sizes = [own[name].numel() for name in names]
                    for name, said, rest in zip(names, sent.split(sizes), (flat - sent).split(sizes), strict=True):
                        expected[name] += said.view_as(own[name]) / state.ranks
                        own[name] = rest.view_as(own[name])
            assert_equal(found, expected, step)
            assert_equal(residuals(state), left[state.rank], step)
            seen.append(state.buckets)
        assert seen[0] != seen[1] == seen[2]


def residuals_follow_the_strides_of_a_parameter():
    model = Dictated([(4, 3, 5, 2), (6,)]).to(memory_format=torch.channels_last)
    assert not model.p0.is_contiguous()
    ddp, state = hooked(model, "topk,density=0.2")
    owed = {name: torch.zeros_like(parameter) for name, parameter in model.named_parameters()}
    for step in range(3):
        gradients = drawn(model, step, rank=0)
        for name, mean in means(ddp, gradients).items():
            owed[name] += gradients[name] - mean
    assert_equal(residuals(state), owed, tolerance=1e-5)


def bucket_views_and_static_graphs():
    for options in [{"gradient_as_bucket_view": True}, {"static_graph": True}]:
        _follows_simulation(Dictated(), "onebit", options)


def buckets_of_16_bits():
    for dtype in [torch.float16, torch.bfloat16][: 1 if torch.__version__ < "2" else 2]:
        for spec in (TOPK, COMPACT, "qsgd"):
            state = _follows_simulation(Dictated().to(dtype), spec)
            assert all(tensor.dtype == torch.float32 for tensor in residuals(state).values())


class Mixed(nn.Module):
    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.table = nn.Embedding(20, 4, sparse=True)
        self.wide = nn.Parameter(torch.randn(50, dtype=torch.float64))
        self.plain = nn.Parameter(torch.randn(200))

    def forward(self, step):
        rows = self.table(torch.tensor([step, 5 + dist.get_rank()])).square().sum()
        return (rows + self.wide.square().sum().float() + self.plain.square().sum()) * (1 + dist.get_rank())


def sparse_and_fp64_buckets_are_not_compressed():
    group = group_for_sparse_gradients()
    ddp, state = hooked(Mixed(), TOPK, {"process_group": group})
    plain = DistributedDataParallel(Mixed(), process_group=group)
    for step in range(3):
        found, expected = means(ddp, step), means(plain, step)
        assert found["table.weight"].is_sparse
        torch.testing.assert_close(found["table.weight"].to_dense(), expected["table.weight"].to_dense())
        torch.testing.assert_close(found["wide"], expected["wide"], rtol=1e-14, atol=0)
        assert int(found["plain"].count_nonzero()) == 10
    assert list(residuals(state)) == ["plain"]


def first_steps_are_dense():
    for spec, start, lossy in [(TOPK, 2, 1), ("none", 0, 0)]:
        model = Dictated()
        ddp, state = hooked(model, spec, start=start)
        for step in range(3):
            found, gradients = means(ddp, drawn(model, step)), _of_all_ranks(model, step)
            if step < 3 - lossy:
                assert_equal(
                    found, {name: sum(own[name] for own in gradients) / state.ranks for name in found}, tolerance=1e-6
                )
            else:
                assert_equal(found, Simulated(spec).means(state.buckets, gradients, 0))
        assert (state.steps, state.lossy_steps) == (3, lossy)


def no_sync_compresses_the_sum():
    model = Dictated()
    ddp, state = hooked(model, TOPK)
    simulated = Simulated(TOPK)
    for step in range(3):
        ddp.zero_grad()
        with ddp.no_sync():
            ddp(drawn(model, step)).backward()
        ddp(drawn(model, 10 + step)).backward()
        sums = [
            {name: first[name] + second[name] for name in first}
            for first, second in zip(_of_all_ranks(model, step), _of_all_ranks(model, 10 + step), strict=True)
        ]
        assert_equal({name: p.grad for name, p in model.named_parameters()}, simulated.means(state.buckets, sums, step))
    assert state.steps == 3


def a_rank_that_joined_sends_zeros():
    model = Dictated()
    ddp, state = hooked(model, TOPK)
    simulated, steps = Simulated(TOPK), 4 if state.rank == 0 else 2
    with ddp.join():
        for step in range(steps):
            found, gradients = means(ddp, drawn(model, step)), _of_all_ranks(model, step)
            if step >= 2:
                gradients[1:] = [{name: 0 * tensor for name, tensor in found.items()}] * (state.ranks - 1)
                simulated.memory[1:] = [{} for _ in range(1, state.ranks)]
            assert_equal(found, simulated.means(state.buckets, gradients, step), step)
            at_the_end = residuals(state)
    assert state.steps == 4
    assert_equal(residuals(state), at_the_end)


def an_unused_parameter_keeps_its_residual():
    for spec in [TOPK, "onebit", "dgc,density=0.05"]:
        model = Dictated([(30, 5), (40, 3), (50, 2)])
        ddp, state = hooked(model, spec, {"find_unused_parameters": True})
        means(ddp, drawn(model, 0))
        before = residuals(state)
        assert all(tensor.any() for tensor in before.values())
        # No rank uses p0, and only the first one uses p1.
        gradients = {
            name: tensor
            for name, tensor in drawn(model, 1).items()
            if name == "p2" or (name == "p1" and state.rank == 0)
        }
        found, after = means(ddp, gradients), residuals(state)
        assert list(found) == ["p1", "p2"]
        assert {name for name in after if not torch.equal(after[name], before[name])} == set(gradients), spec
        if state.rank == 0 and not spec.startswith("dgc"):
            torch.testing.assert_close(state.ranks * found["p1"] + after["p1"], before["p1"] + gradients["p1"])
        # A gradient of zeros is a gradient, and lets the residual go out.
        zeros = {name: torch.zeros_like(tensor) for name, tensor in drawn(model, 2).items()}
        assert any(tensor.any() for tensor in means(ddp, zeros).values())


def the_messages_of_dgc_shrink_during_the_warm_up():
    model = Dictated([(100, 100)])
    ddp, _ = hooked(model, "dgc,density=0.001,warm_up=2")
    with mock.patch.object(dist, "all_gather", wraps=dist.all_gather) as gather:
        for step in range(4):
            means(ddp, drawn(model, step))
    assert [call.args[1].numel() for call in gather.call_args_list] == [8 * k + 16 for k in (2500, 158, 10, 10)]


def callbacks_start_no_collective_and_skip_a_failed_one():
    model = Dictated()
    ddp, _ = hooked(model, "randk,density=0.1,indices=sent")
    threads, gather = set(), dist.all_gather

    def noting(*arguments, **options):
        threads.add(threading.get_ident())
        return gather(*arguments, **options)

    with mock.patch.object(dist, "all_gather", noting):
        for step in range(2):
            means(ddp, drawn(model, step))
    assert threads == {threading.get_ident()}

    def failing(received, *_, **__):
        for message in received:
            message.fill_(0x7F)  # As indices, these bytes are far outside the bucket.
        future = torch.futures.Future()
        future.set_exception(RuntimeError("the peer is gone"))
        return mock.Mock(get_future=lambda: future)

    with mock.patch.object(dist, "all_gather", failing), raises(RuntimeError, "the peer is gone"):
        means(ddp, drawn(model, 2))


def another_process_group():
    # With 2 ranks each is alone in its group.
    half = dist.get_world_size() // 2
    members = [list(range(half)), list(range(half, 2 * half))]
    own = dist.get_rank() // half
    group = [dist.new_group(ranks) for ranks in members][own]
    for given in ("process_group", "ddp"):
        model = Dictated()
        ddp = DistributedDataParallel(model, process_group=group)
        state, hook = compression(ddp, TOPK) if given == "ddp" else compression(model, TOPK, process_group=group)
        ddp.register_comm_hook(state, hook)
        found = means(ddp, drawn(model, 0))
        gradients = [drawn(model, 0, rank) for rank in members[own]]
        assert_equal(found, Simulated(TOPK, half).means(state.buckets, gradients, 0))
        assert residuals(state).keys() == found.keys()
