# SPDX-License-Identifier: Apache-2.0
"""compress_gradients under DDP on GPUs, also where memory is short."""

import gc
import os
import warnings
from unittest import mock

import gpus
import torch
import torch.distributed as dist
from cases_compression import SIZES, TOPK, _assert_equal, _Dictated
from cases_quantized import _join
from mergewise_torch import compress_gradients
from mergewise_torch.quantized import nccl_memory
from torch.nn.parallel import DistributedDataParallel

WEIGHT_BYTES = 4 * 4 * gpus.LARGE_LAYER


def _gradients(rank, device, step):
    generator = torch.Generator().manual_seed(10 * step + rank.index)
    return [torch.randn(1, size, generator=generator).to(device) for size in SIZES]


def _means(rank, device, spec, **arguments):
    ddp = DistributedDataParallel(_Dictated(SIZES).to(device), bucket_cap_mb=0.01, **arguments)
    means = []
    for step, its_spec in enumerate([spec, spec, spec, "none"]):
        tuning = compress_gradients(ddp, its_spec)
        ddp.zero_grad()
        ddp(_gradients(rank, device, step)).backward()
        means += [weight.grad.cpu().flatten().clone() for weight in ddp.parameters()]
    assert (tuning.steps, tuning.lossy_steps) == (4, 3), tuning.text
    return torch.cat(means)


def give_the_bits_of_the_cpu(rank):
    _join(rank)
    group = dist.new_group(backend="gloo")
    for spec, arguments in [
        ("int8", {}),
        ("int4", {"gradient_as_bucket_view": True}),
        ("fp16", {"static_graph": True}),
        (TOPK, {"find_unused_parameters": True}),
    ]:
        _assert_equal(
            _means(rank, rank.gpu, spec, **arguments), _means(rank, "cpu", spec, process_group=group, **arguments)
        )


def train_while_pytorch_compares_the_collectives(rank):
    rank.need_two_gpus()
    dist.set_debug_level(dist.DebugLevel.DETAIL)
    _join(rank)
    for spec in ("int8", "int8,topology=hierarchical", TOPK):
        rank.assert_same_on_all(spec, float(_means(rank, rank.gpu, spec).sum()))


def never_wait_for_the_gpu_after_the_second_step(rank):
    rank.need_two_gpus()  # Gloo, which takes NCCL's place on one GPU, waits.
    _join(rank)
    ddp, gradients = DistributedDataParallel(_Dictated(SIZES).to(rank.gpu)), _gradients(rank, rank.gpu, 0)
    tuning = compress_gradients(ddp, "int8")
    for _ in range(2):
        ddp(gradients).backward()
    loss = ddp(gradients)
    gpus.work(5)
    busy = gpus.stamp()
    loss.backward()
    assert not busy.query() and tuning.lossy_steps == 3
    torch.cuda.synchronize()


def _train(rank, spec, has_adam):
    """Its peak is in the forward pass, from the second step on. Returns the compressed steps and the warnings."""
    ddp = DistributedDataParallel(gpus.Chain(elements=gpus.LARGE_LAYER, seconds=0).to(rank.gpu))
    tuning, own_state = spec and compress_gradients(ddp, spec), []
    optimizer = (torch.optim.Adam if has_adam else torch.optim.SGD)(ddp.parameters(), foreach=False)
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always")
        for _ in range(3):
            loss = ddp(torch.full((4,), 1.0 + rank.index, device=rank.gpu)).square().sum()
            activations = [torch.empty_like(weight) for weight in ddp.parameters() for _ in range(3)]
            del activations
            loss.backward()
            optimizer.step()
            optimizer.zero_grad()
            if not has_adam and not own_state:
                own_state += [torch.empty_like(weight) for weight in ddp.parameters() for _ in range(2)]
    digest = [float(weight.detach().sum()) for weight in ddp.parameters()]
    texts = [str(one.message) for one in warned if "mergewise" in str(one.message)]
    return tuning and tuning.lossy_steps, digest, texts


def _forget_training():
    gc.collect()
    gc.collect()  # The model's attachment lets go in the first collection.
    torch.cuda.reset_peak_memory_stats()


def _with_spare_memory(rank, trials, has_adam=True):
    """Each trial has a compressor, the bytes that the second rank has to spare without it, and the compressed steps."""
    _train(rank, None, has_adam)
    needed = torch.cuda.max_memory_allocated()
    for index, (spec, spare, expected) in enumerate(trials):
        _forget_training()
        ballast = gpus.ballast(rank.gpu, needed + spare) if rank.index == 1 else None
        lossy_steps, digest, warned = _train(rank, spec, has_adam)
        del ballast
        assert lossy_steps == expected, (spec, spare, lossy_steps, warned)
        told = ["on rank 1" in text and "at the step's peak" in text for text in warned]
        assert told == [True] * (rank.index == 0 and expected < 3), warned
        rank.assert_same_on_all(f"weights {index}", digest)


def go_dense_if_adams_state_will_take_the_room(rank):
    rank.need_two_gpus()
    _join(rank)
    with mock.patch.object(nccl_memory, "CHANNEL_BYTES", 0):
        _with_spare_memory(
            rank, [("int8", WEIGHT_BYTES // 4, 0), ("topk", WEIGHT_BYTES // 2, 0), ("int8", 3 * WEIGHT_BYTES, 3)]
        )


def go_dense_in_the_second_step_if_other_state_takes_the_room(rank):
    rank.need_two_gpus()
    _join(rank)
    _with_spare_memory(rank, [("fp16", WEIGHT_BYTES // 4, 1)], has_adam=False)


def open_no_connection_whose_buffers_do_not_fit_at_the_peak(rank):
    rank.need_two_gpus()
    _join(rank)
    os.environ["NCCL_MAX_P2P_NCHANNELS"] = "1"
    with mock.patch.object(nccl_memory, "CHANNEL_BYTES", 3 * WEIGHT_BYTES), gpus.expect_peers(()):
        # In the second trial NCCL's buffers fit, but not together with the hook's.
        _with_spare_memory(rank, [("int8", 2 * WEIGHT_BYTES, 0), ("int8", 13 * WEIGHT_BYTES // 4, 0)])
