# SPDX-License-Identifier: Apache-2.0
"""tune on GPUs. With two ranks, no choice of buckets changes a bit of the weights."""

import gc
import hashlib
import json
from pathlib import Path
from unittest import mock

import gpus
import torch
from gpus import Chain
from mergewise_torch import tune
from mergewise_torch.search.candidate import Buckets
from mergewise_torch.tuning import search
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.nn.parallel import DistributedDataParallel


def _train(rank, model, steps, hook=None, **arguments):
    """Returns a digest of the weights, and the bytes of DDP's last buckets."""
    ddp = DistributedDataParallel(model, device_ids=[rank.gpu], **arguments)
    if hook is not None:
        ddp.register_comm_hook(None, hook)
    # One tensor at a time needs no memory of its own.
    optimizer = torch.optim.SGD(model.parameters(), lr=1.0, foreach=False)
    for _ in range(steps):
        rank.step(ddp)
        optimizer.step()
        optimizer.zero_grad()
    return _digest(model), ddp._get_ddp_logging_data()["rebuilt_bucket_sizes"]


def _digest(model):
    digest = hashlib.sha256()
    for weight in model.weights:
        digest.update(weight.detach().cpu().numpy())
    return digest.hexdigest()


def _assert_ended_alike(rank, tuning):
    assert tuning.done
    rank.assert_same_on_all("buckets", tuning.buckets)


def measures_the_gpu_and_keeps_the_weights(rank):
    rank.join(set_device=False)
    model = Chain(elements=1 << 20, seconds=0.005).to(rank.gpu)
    tuning = tune(model, steps=40)
    tuned, _ = _train(rank, model, 42)
    _assert_ended_alike(rank, tuning)
    assert torch.cuda.current_device() == 0
    assert tuned == _train(rank, Chain(elements=1 << 20, seconds=0).to(rank.gpu), 42)[0]
    # The GPU is kept busy for 20 and 40 ms, of which the host's clock would see almost nothing.
    files = list(Path(rank.directory).glob("*.profile.json"))
    assert len(files) == 1, tuning.text
    profile = json.loads(files[0].read_text())
    assert profile["forward_ns"] > 10e6 and sum(tensor["backward_ns"] for tensor in profile["tensors"]) > 20e6, profile


def trains_with_a_strategy_and_the_fp16_hook(rank):
    rank.join()
    model = Chain().to(rank.gpu)
    tuning = tune(model, steps=40, strategy="wfbp")
    tuned, buckets = _train(rank, model, 42, fp16_compress_hook)
    _assert_ended_alike(rank, tuning)
    plain, default = _train(rank, Chain(seconds=0).to(rank.gpu), 42, fp16_compress_hook)
    assert tuned == plain
    assert buckets == ", ".join([str(1 << 20)] * 4) != default, tuning.text


def trains_with_a_compressor(rank):
    """The strategy omgs always compresses. With a scaler the hook has all of its buffers."""
    rank.join()
    model, scaler = Chain().to(rank.gpu), torch.amp.GradScaler("cuda", init_scale=4.0)
    tuning = tune(model, steps=30, strategy="omgs", compress="topk,density=0.01", scaler=scaler)
    ddp, optimizer = DistributedDataParallel(model, device_ids=[rank.gpu]), torch.optim.SGD(model.parameters(), lr=1.0)
    for _ in range(32):
        optimizer.zero_grad()
        scaler.scale(ddp(torch.full((4,), 1.0 + rank.index, device=rank.gpu)).square().sum()).backward()
        scaler.step(optimizer)
        scaler.update()
    _assert_ended_alike(rank, tuning)
    assert tuning.compressed, tuning.text
    gradients = torch.cat([weight.grad for weight in model.weights])
    assert 0.009 < float((gradients != 0).float().mean()) < 0.021
    rank.assert_same_on_all("weights", _digest(model))


def holds_at_most_one_more_copy_of_the_gradients(rank):
    """Two candidates follow each other, which is when the buckets of both could be alive."""
    rank.join()
    others = [Buckets({"bucket_cap_mb_list": caps}, [], 1.0) for caps in ([1.0], [2.0])]

    def peak(tunes, **arguments):
        gc.collect()
        torch.cuda.reset_peak_memory_stats(rank.gpu)
        model = Chain(seconds=0).to(rank.gpu)
        with mock.patch.object(search, "candidates", lambda *_: [Buckets({}, [], 2.0), *others]):
            tuning = tune(model, steps=64) if tunes else None
            _train(rank, model, 66, **arguments)
        assert tuning is None or "The search took" in tuning.text, tuning
        return torch.cuda.max_memory_allocated(rank.gpu), sum(4 * weight.numel() for weight in model.weights)

    for views in (False, True):
        plain, gradients = peak(False, gradient_as_bucket_view=views)
        tuned, _ = peak(True, gradient_as_bucket_view=views)
        assert 0 < tuned - plain <= 1.01 * gradients, (views, plain, tuned, gradients)


def survives_one_full_gpu(rank):
    """The second rank has no room for another copy of the gradients, though the first one has."""
    rank.need_two_gpus()
    rank.join()
    model = Chain(elements=gpus.LARGE_LAYER).to(rank.gpu)
    weights = torch.cuda.memory_allocated()
    plain, default = _train(rank, model, 30)
    needed = torch.cuda.max_memory_allocated()
    del model
    gc.collect()
    ballast = gpus.ballast(rank.gpu, needed + weights // 2) if rank.index == 1 else None
    model = Chain(elements=gpus.LARGE_LAYER).to(rank.gpu)
    tuning = tune(model, steps=28, strategy="wfbp")
    assert _train(rank, model, 30) == (plain, default), tuning.text
    _assert_ended_alike(rank, tuning)
    assert not tuning.buckets and "memory" in tuning.text.lower(), tuning.text
    del ballast
