# SPDX-License-Identifier: Apache-2.0
"""find_buckets on GPUs."""

import inspect
import itertools
import json
from pathlib import Path

import gpus
import torch
import torch.distributed as dist
from gpus import Chain
from mergewise_torch import BucketError, find_buckets
from rank import LeftOutError
from torch.nn.parallel import DistributedDataParallel


def _train(rank, model, arguments):
    ddp = DistributedDataParallel(model, **arguments)
    for _ in range(3):
        model.zero_grad()
        rank.step(ddp)
    rank.assert_same_on_all("gradient", model.weights[0].grad[0].item())
    model.zero_grad()


def _refusal(model, step):
    try:
        found = find_buckets(model, step, budget=1)
    except BucketError as error:
        return str(error)
    raise AssertionError(f"expected a BucketError, got {found}")


def measures_the_gpu_and_leaves_no_trace(rank):
    rank.join(set_device=False)
    model = Chain(elements=1 << 20, seconds=0.01).to(rank.gpu)
    random_state = torch.cuda.get_rng_state(rank.gpu)

    def step(ddp):
        torch.cuda.default_generators[rank.gpu.index].manual_seed(7)
        rank.step(ddp)

    found = find_buckets(model, step, budget=3, device_ids=[rank.gpu])
    rank.assert_same_on_all("buckets", {name: value for name, value in found.items() if name != "device_ids"})
    assert found["device_ids"] == [rank.gpu] and torch.cuda.current_device() == 0
    assert torch.equal(torch.cuda.get_rng_state(rank.gpu), random_state)
    assert [(weight.cpu().unique().tolist(), weight.grad) for weight in model.weights] == [
        ([1.0 + layer], None) for layer in range(4)
    ]
    # The GPU is kept busy for 40 and 80 ms, of which the host's clock would see almost nothing.
    (file,) = Path(rank.directory).glob("*.profile.json")
    profile = json.loads(file.read_text())
    assert profile["forward_ns"] > 20e6 and sum(tensor["backward_ns"] for tensor in profile["tensors"]) > 40e6, profile
    _train(rank, model, found)


def _on_a_full_gpu(rank, **arguments):
    """Half a copy of the gradients is left beside what the training itself takes."""
    rank.need_two_gpus()
    rank.join()
    model = Chain(elements=gpus.LARGE_LAYER).to(rank.gpu)
    weights = torch.cuda.memory_allocated()
    _train(rank, model, arguments)
    ballast = gpus.ballast(rank.gpu, torch.cuda.max_memory_allocated() + weights // 2)
    found = find_buckets(model, rank.step, budget=1, **arguments)
    rank.assert_same_on_all("buckets", found)
    _train(rank, model, found)
    del ballast


def fits_where_the_training_fits(rank):
    _on_a_full_gpu(rank)


def fits_with_bucket_views(rank):
    _on_a_full_gpu(rank, gradient_as_bucket_view=True)


def _one_rank_fails(rank, failing_call, backend="nccl"):
    """The step has a collective of its own, as with SyncBatchNorm, in which the other rank then waits."""
    rank.join(backend)
    calls = itertools.count(1)

    def step(ddp):
        if next(calls) == failing_call:
            gpus.expect_missing_peer()
            if rank.index == 1:
                raise ValueError("a broken sample")
        dist.all_reduce(torch.ones(3, device=rank.gpu))
        rank.step(ddp)

    message = _refusal(Chain(layers=2).to(rank.gpu), step)
    assert "a broken sample" in message and "rank 1" in message, message
    rank.assert_same_on_all("error", message)


def fails_alike_in_the_first_step(rank):
    _one_rank_fails(rank, 1)


def fails_alike_in_the_trial(rank):
    _one_rank_fails(rank, 18)


def fails_alike_without_a_named_backend(rank):
    _one_rank_fails(rank, 18, backend=None)


def refuses_a_model_on_two_gpus(rank):
    rank.need_two_gpus()
    rank.join("gloo")
    model = Chain().to(rank.gpu)
    for weight in model.weights[2:]:
        weight.data = weight.data.to(torch.device("cuda", (rank.gpu.index + 1) % rank.gpu_count))
    calls = []
    message = _refusal(model, calls.append)
    assert "GPU" in message and not calls, message


def keeps_the_arguments_of_a_given_ddp(rank):
    arguments = {"lazy_bucket_allocation": True, "forward_sync_buffers": False}
    if missing := arguments.keys() - inspect.signature(DistributedDataParallel).parameters.keys():
        raise LeftOutError(f"needs a PyTorch whose DDP has {min(missing)}")
    rank.join()
    given = DistributedDataParallel(Chain().to(rank.gpu), **arguments)
    found = find_buckets(given, rank.step, budget=1)
    assert arguments.items() <= found.items() and "broadcast_buffers" not in found, found
