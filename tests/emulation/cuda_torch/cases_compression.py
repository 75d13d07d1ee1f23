# SPDX-License-Identifier: Apache-2.0
"""The compression hook on GPUs."""

import ctypes
import math
from unittest import mock

import torch
import torch.distributed as dist
from gpus import MOCK_CUDA, load_kernels_lazily, stamp, work
from mergewise_torch import compression
from mergewise_torch.compressing import Codec
from mergewise_torch.kernels import library
from torch import nn
from torch.nn.parallel import DistributedDataParallel

SIZES = (4099, 3001, 7, 5003)
TOPK = "topk,density=0.05"


class _Dictated(nn.Module):
    """The gradients are the arguments. A weight whose argument is None is not used."""

    def __init__(self, sizes):
        super().__init__()
        self.weights = nn.ParameterList(torch.zeros(1, size) for size in sizes)

    def forward(self, gradients):
        return sum(
            (weight * gradient).sum().float()
            for weight, gradient in zip(self.weights, gradients, strict=True)
            if gradient is not None
        )


class _Training:
    def __init__(
        self, rank, device, spec, dtype=torch.float32, group=None, scaled=False, sizes=SIZES, start=0, **options
    ):
        self.rank, self.device, self.dtype, self.sizes = rank, torch.device(device), dtype, sizes
        self.scaler = torch.amp.GradScaler(self.device.type, growth_interval=2) if scaled else None
        self.ddp = DistributedDataParallel(
            _Dictated(sizes).to(device, dtype), process_group=group, bucket_cap_mb=0.01, **options
        )
        self.state, hook = compression(self.ddp, spec, scaler=self.scaler, start=start)
        self.ddp.register_comm_hook(self.state, hook)

    def gradients(self, step):
        generator = torch.Generator().manual_seed(10 * step + self.rank.index)
        return [torch.randn(1, size, generator=generator).to(self.device, self.dtype) for size in self.sizes]

    def backward(self, gradients):
        self.ddp.zero_grad()
        loss = self.ddp(gradients)
        (self.scaler.scale(loss) if self.scaler else loss).backward()

    def step(self, step, overflows=False):
        gradients = self.gradients(step)
        if overflows and self.rank.index == 1:
            gradients[0].fill_(math.inf)
        self.backward(gradients)
        means = torch.cat([weight.grad.cpu().flatten() for weight in self.ddp.module.weights])
        if self.scaler:
            self.scaler.update(self.scaler.get_scale() * (0.5 if overflows else 4.0))
        return means


def _assert_equal(found, expected):
    torch.testing.assert_close(found, expected, rtol=0, atol=0, equal_nan=True)


def gives_the_bits_of_the_cpu(rank):
    rank.join()
    gloo = dist.new_group(backend="gloo")
    for spec, options in [
        (TOPK, {}),
        (TOPK, {"dtype": torch.float16}),
        ("onebit", {"scaled": True}),
        ("dgc,density=0.05,warm_up=2,clip=3", {"scaled": True}),
        ("fp16", {}),
        (f"{TOPK},entries=compact", {"scaled": True}),
        ("randk,density=0.1", {"gradient_as_bucket_view": True}),
    ]:
        gpu, cpu = _Training(rank, rank.gpu, spec, **options), _Training(rank, "cpu", spec, group=gloo, **options)
        for step in range(4):
            found, expected = gpu.step(step, overflows=step == 2), cpu.step(step, overflows=step == 2)
            assert bool(found.isfinite().all()) == (step != 2), (spec, step)
            _assert_equal(found, expected)
        _assert_equal(gpu.state.state_dict()["residuals"], cpu.state.state_dict()["residuals"])


def resumes_with_the_same_bits(rank):
    rank.join()
    whole, saved, expected = _Training(rank, rank.gpu, TOPK), [], []
    for step in range(4):
        saved.append(whole.state.state_dict())
        expected.append(whole.step(step))
    for first in (1, 2):
        resumed = _Training(rank, rank.gpu, TOPK)
        resumed.state.load_state_dict(saved[first])
        _assert_equal([resumed.step(step) for step in range(first, 4)], expected[first:])


def never_waits_for_the_gpu(rank):
    rank.need_two_gpus()  # Gloo, which takes NCCL's place on one GPU, waits.
    rank.join()
    load_kernels_lazily()
    for spec in (TOPK, "dgc,density=0.05,clip=3"):
        training = _Training(rank, rank.gpu, spec, scaled=True)
        for step in range(3):
            training.step(step)
        gradients = training.gradients(3)
        # A rank that has joined uses no parameter. DDP's own search for unused ones would wait.
        unused = training.ddp.reducer._get_zeros_like_grad_buckets()
        # CUDA loads a kernel at its first launch, which can wait for the GPU. So the first round only warms them up.
        for seconds in (0, 5):
            work(seconds)
            busy = stamp()
            training.backward(gradients)
            for bucket in unused:
                training.ddp.reducer._run_comm_hook(bucket).wait()
        assert not busy.query(), spec
        torch.cuda.synchronize()


def orders_its_kernels_on_pytorchs_streams(rank):
    """The stand-in computes at once, so only the order of the events shows a missing wait there."""
    rank.need_two_gpus()
    rank.join()
    training, kernels, calls = _Training(rank, rank.gpu, TOPK), library.load("cuda"), {}
    for step in range(2):
        training.step(step)

    def slow(name, function):
        def call(codec, pointer):
            given = ctypes.cast(pointer, ctypes.POINTER(library.Call)).contents
            assert (given.device, given.stream or 0) == (rank.gpu.index, torch.cuda.current_stream().cuda_stream)
            begin = stamp()
            function(codec, pointer)
            work(0.3)
            calls.setdefault(codec.value, []).append((name, given.stream, begin, stamp()))

        return mock.patch.object(kernels, name, call)

    gradients, main = training.gradients(2), torch.cuda.current_stream().cuda_stream
    with slow("mw_compress", kernels.mw_compress), slow("mw_decompress", kernels.mw_decompress):
        for _ in range(2):
            training.backward(gradients)
    done = stamp()
    torch.cuda.synchronize()
    assert len(calls) == len(training.state.buckets) > 1
    for of_bucket in calls.values():
        assert [call[0] for call in of_bucket] == ["mw_compress", "mw_decompress"] * 2
        assert [(call[1] or 0) == main for call in of_bucket] == [True, False] * 2
        events = [event for call in of_bucket for event in call[2:]] + [done]
        assert all(earlier.elapsed_time(later) >= 0 for earlier, later in zip(events, events[1:], strict=False))


def uploads_the_layout_into_pytorchs_memory(rank):
    rank.join()
    codec, kernels = Codec(TOPK, [(size,) for size in SIZES], 2, device=rank.gpu), library.load("cuda")
    sizes, layout = codec._format(0), kernels.mw_layout(codec._handle)
    if MOCK_CUDA:  # Its library is that for CPUs, which has no layout.
        made_up = ctypes.create_string_buffer(bytes(range(64)))
        sizes.layout_bytes, sizes.scratch_bytes, layout = 64, 64 + sizes.scratch_bytes, ctypes.addressof(made_up)
    before = torch.cuda.memory_allocated()
    with mock.patch.object(codec, "_format", return_value=sizes), mock.patch.object(kernels, "mw_layout") as mw_layout:
        mw_layout.return_value = layout
        scratch = codec._new_scratch()
    assert torch.cuda.memory_allocated() - before >= sizes.scratch_bytes
    assert bytes(scratch[: sizes.layout_bytes].cpu().tolist()) == ctypes.string_at(layout, sizes.layout_bytes) != b""
