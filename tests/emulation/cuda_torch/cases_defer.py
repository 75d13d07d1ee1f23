# SPDX-License-Identifier: Apache-2.0
"""defer_updates() on GPUs."""

import warnings

import gpus
import torch
import torch.distributed as dist
from mergewise_torch import defer_updates
from torch.nn.parallel import DistributedDataParallel

STEPS = 14  # DDP itself waits for the GPU in its first ten steps.


def _join(rank, *backend):
    """The mock's link is so slow that an all-reduce of the gradients takes twice as long as the backward pass."""
    rank.need_two_gpus()
    rank.join(*backend)
    gpus.slow_link(2e6)


def _plan_for(model):
    """Each tensor is a bucket, and all but the last are deferred."""
    names = [name for name, _ in model.named_parameters()][::-1]
    ends = list(range(1, len(names) + 1))
    sends = [{"end": end, "collective": "reduce_scatter"} for end in ends[:-1]]
    return {"schema": "mergewise/plan/1", "tensors": names, "groups": ends, "sends": [*sends, {"norm": True}]}


def _train(
    rank,
    defers,
    build=lambda: gpus.Chain(8, 25_000, 0.0125),
    has_buffer=False,
    logs=False,
    steps=STEPS,
    has_plan=True,
    **options,
):
    """Returns the weights, a step's milliseconds, whether the host has run ahead, the result and the warnings."""
    model = build().to(rank.gpu)
    if has_buffer:
        model.register_buffer("mean", torch.zeros(4, device=rank.gpu))
    ddp = DistributedDataParallel(model, bucket_cap_mb=0.09, **options)
    optimizer, stamps = torch.optim.SGD(model.parameters(), 10.0, momentum=0.9), []
    inputs = torch.full((4,), 1.0 + rank.index, device=rank.gpu)
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always")
        result = defers and defer_updates(ddp, optimizer, _plan_for(model) if has_plan else None)
        for step in range(steps):
            if steps == STEPS and step == STEPS - 3:
                gpus.work(5)  # The GPU is still at this when the host has ended the training, however slow that is.
            stamps.append(gpus.stamp())
            optimizer.zero_grad()
            (loss := ddp(inputs).square().sum()).backward()
            torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            optimizer.step()
            if logs:
                dist.all_reduce(loss.detach())
    is_ahead = steps == STEPS and not stamps[-3].query()
    weights = torch.cat(list(model.parameters())).cpu()
    rank.assert_same_on_all(f"{defers} {has_buffer} {logs}", weights.double().sum().item())
    texts = [str(one.message) for one in warned if "mergewise" in str(one.message)]
    return weights, stamps[-2].elapsed_time(stamps[-1]), is_ahead, result, texts


def _compare(rank, **options):
    """Returns the step with the call as a share of DDP's, the deferred steps, and the warnings."""
    expected, plain_ms, *_ = _train(rank, False, **options)
    weights, step_ms, is_ahead, result, texts = _train(rank, True, **options)
    assert torch.allclose(weights, expected, rtol=1e-5)
    assert is_ahead or not gpus.MOCK_CUDA
    print(f"{options}: {step_ms:.0f} ms against DDP's {plain_ms:.0f} ms")
    return step_ms / plain_ms, result.deferred_steps, texts


def gives_up_behind_a_collective_of_the_loop(rank):
    _join(rank, "cpu:gloo,cuda:nccl")
    expected, *_ = _train(rank, False, lambda: gpus.Chain(4, 100, 0), logs=True, steps=22)
    weights, *_, result, texts = _train(rank, True, lambda: gpus.Chain(4, 100, 0), logs=True, steps=22)
    assert result.deferred_steps == 0
    torch.testing.assert_close(weights, expected)
    assert ["a collective" in text for text in texts] == [True, True] * (rank.index == 0), texts
    assert rank.index or "returns to DDP's all-reduce" in texts[-1]


def declines_without_a_plan(rank):
    _join(rank)
    *_, result, texts = _train(rank, True, lambda: gpus.Chain(4, 100, 0), steps=4, has_plan=False)
    assert result.deferred_steps == 0 and ["there is no plan" in text for text in texts] == [True] * (rank.index == 0)


def overlaps_on_the_communicator_of_ddp(rank):
    _join(rank)
    dist.all_reduce(torch.zeros(1, device=rank.gpu))
    with gpus.expect_peers([]):
        share, steps, texts = _compare(rank, has_buffer=True, broadcast_buffers=False)
    assert steps == STEPS - 3 and not texts and (share < 0.9 or not gpus.MOCK_CUDA)


def only_sets_buckets_where_the_buffers_would_wait(rank):
    _join(rank)
    share, steps, texts = _compare(rank, has_buffer=True)
    assert steps == 0 and ["forward_sync_buffers=False" in text for text in texts] == [True] * (rank.index == 0)
    assert share < 1.05 or not gpus.MOCK_CUDA


class _Branches(gpus.Chain):
    def __init__(self):
        super().__init__(4, 25_000, 0)
        self.side = torch.cuda.Stream()

    def forward(self, x):
        self.side.wait_stream(torch.cuda.current_stream())
        x = x + self.weights[0].mean() + self.weights[1].mean() + self.weights[2].mean()
        with torch.cuda.stream(self.side):
            last = self.weights[3].mean()
        torch.cuda.current_stream().wait_stream(self.side)
        return x + last


def updates_a_weight_of_a_second_stream_in_the_step(rank):
    _join(rank)
    *_, result, texts = _train(rank, True, _Branches, steps=6)
    assert result.deferred_steps == 0 and ["a second stream" in text for text in texts] == [True] * (rank.index == 0)


def declines_without_memory(rank):
    rank.need_two_gpus()
    rank.join()
    size = 4 * 4 * gpus.LARGE_LAYER
    # The weights, gradients, buckets and momentum fit, and so does DDP's second set of buckets.
    ballast = rank.index == 1 and gpus.ballast(rank.gpu, int(5.9 * size))
    *_, result, texts = _train(rank, True, lambda: gpus.Chain(4, gpus.LARGE_LAYER, 0), steps=4)
    del ballast
    assert result.deferred_steps == 0 and ["1, it needs" in text for text in texts] == [True] * (rank.index == 0)


def declines_gloo(rank):
    rank.join("gloo")
    *_, result, texts = _train(rank, True, lambda: gpus.Chain(4, 100, 0), steps=4)
    assert result.deferred_steps == 0 and ["expected NCCL" in text for text in texts] == [True] * (rank.index == 0)
