# SPDX-License-Identifier: Apache-2.0
"""int8 and int4 on GPUs."""

import contextlib
import ctypes
import itertools
import warnings
from unittest import mock

import gpus
import torch
import torch.distributed as dist
from cases_compression import _assert_equal, _Training
from cases_hook import _allocated, _raises
from mergewise_torch import tune
from mergewise_torch.compressing import footprint
from mergewise_torch.kernels import library
from mergewise_torch.quantized import Layout, gloo
from mergewise_torch.quantized.native import NativeKernels
from mergewise_torch.tuning import compression_costs, search
from torch.nn.parallel import DistributedDataParallel

HIERARCHICAL = "int4,topology=hierarchical"


def _join(rank, backend="nccl", **options):
    """The stand-in's operators do not follow into Python's threads by themselves."""
    rank.join(backend, **options)
    serve = gloo._Threads._serve

    def with_operators(*arguments):
        with gpus.operators():
            serve(*arguments)

    gloo._Threads._serve = with_operators


def _compare_with_the_cpu(rank, variants):
    group = dist.new_group(backend="gloo")
    for spec, options in variants:
        gpu, cpu = _Training(rank, rank.gpu, spec, **options), _Training(rank, "cpu", spec, group=group, **options)
        for step in range(3):
            found = gpu.step(step, overflows=step == 1)
            assert bool(found.isfinite().all()) == (step != 1), (spec, step)
            _assert_equal(found, cpu.step(step, overflows=step == 1))
        assert gpu.state.topology == ("hierarchical" if spec == HIERARCHICAL else "flat")


def gives_the_bits_of_the_cpu(rank):
    _join(rank)
    _compare_with_the_cpu(
        rank,
        [
            ("int8", {"scaled": True}),
            ("int4", {"dtype": torch.float16}),
            (HIERARCHICAL, {}),
            (HIERARCHICAL, {"sizes": (3,)}),
            ("int8", {"sizes": (65_001,) if gpus.MOCK_CUDA else (6_500_001, 20_000_003)}),
        ],
    )


def gives_the_bits_of_the_cpu_over_gloo(rank):
    _join(rank, "gloo")
    _compare_with_the_cpu(rank, [("int8", {}), (HIERARCHICAL, {})])


def runs_in_pytorchs_operations_on_rocm(rank):
    _join(rank)
    with mock.patch.object(torch.version, "hip", "6.4.1"), warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always")
        _compare_with_the_cpu(rank, [("int8", {}), (HIERARCHICAL, {})])
    (text,) = [str(one.message) for one in warned if "mergewise" in str(one.message)]
    assert "plain PyTorch operations" in text and "ROCm 6.4.1" in text and "without the hook" not in text, text


def never_waits_for_the_gpu(rank):
    rank.need_two_gpus()  # Gloo, which takes NCCL's place on one GPU, waits.
    _join(rank)
    gpus.load_kernels_lazily()
    for spec, hip in [("int8", None), (HIERARCHICAL, None), ("int8", "6.4.1")]:
        with mock.patch.object(torch.version, "hip", hip):
            training = _Training(rank, rank.gpu, spec)
            for step in range(3):
                training.step(step)
        gradients = training.gradients(3)
        gpus.work(5)
        busy = gpus.stamp()
        training.backward(gradients)
        assert not busy.query(), (spec, hip)
        torch.cuda.synchronize()


def waits_between_the_rounds_on_one_stream_of_its_own(rank):
    """The stand-in computes at once, so only the order of the events shows a missing wait there."""
    rank.need_two_gpus()
    _join(rank)
    with (
        mock.patch.object(dist, "ProcessGroupGloo", side_effect=AssertionError),
        mock.patch.object(dist, "new_group", side_effect=AssertionError),
    ):
        training, kernels, calls = _Training(rank, rank.gpu, "int8"), library.load("cuda"), {}
        for step in range(2):
            training.step(step)

    def slow(name, function):
        def call(blocks, pointer):
            given = ctypes.cast(pointer, ctypes.POINTER(library.BlocksCall)).contents
            assert (given.device, given.stream or 0) == (rank.gpu.index, torch.cuda.current_stream().cuda_stream)
            begin = gpus.stamp()
            function(blocks, pointer)
            gpus.work(0.2)
            calls.setdefault(blocks.value, []).append((given.stream or 0, begin, gpus.stamp()))

        return mock.patch.object(kernels, name, call)

    gradients, main = training.gradients(2), torch.cuda.current_stream().cuda_stream
    with contextlib.ExitStack() as stack:
        for name in ("mw_blocks_encode", "mw_blocks_reduce", "mw_blocks_decode"):
            stack.enter_context(slow(name, getattr(kernels, name)))
        for _ in range(2):
            training.backward(gradients)
    done = gpus.stamp()
    torch.cuda.synchronize()
    (own,) = {call[0] for of_bucket in calls.values() for call in of_bucket} - {main}
    assert len(calls) == len(training.state.buckets) > 1
    for of_bucket in calls.values():
        assert [call[0] for call in of_bucket] == [main, own, own] * 2
        events = [event for call in of_bucket for event in call[1:]] + [done]
        assert all(earlier.elapsed_time(later) >= 0 for earlier, later in itertools.pairwise(events))


def raises_under_graph_capture(rank):
    _join(rank)
    training, twin = (_Training(rank, rank.gpu, "int8") for _ in range(2))
    for step in range(2):
        _assert_equal(training.step(step), twin.step(step))
    bucket = training.ddp.reducer._get_zeros_like_grad_buckets()[0]
    all_reduce = training.state._exchanges[training.state.buckets[0]][1]._all_reduce
    for start in (
        lambda: training.ddp.reducer._run_comm_hook(bucket),
        lambda: all_reduce.start(bucket.buffer(), seed=0, step=0),
    ):
        with gpus.capturing(), _raises("cannot be captured in a CUDA graph"):
            start()
    _assert_equal(training.step(2), twin.step(2))


def a_failed_self_check_raises_on_all_ranks(rank):
    _join(rank)
    for name, what in [("_encode", "message"), ("_reduce", "reduced message"), ("_decode", "mean")]:

        def one_wrong_bit(kernels, source, target, launch, kernel=getattr(NativeKernels, name)):  # noqa: B008
            kernel(kernels, source, target, launch)
            if target.is_cuda and launch.first_share == 0:
                target.view(-1).view(torch.int32)[-1:].bitwise_xor_(1)

        with mock.patch.object(NativeKernels, name, one_wrong_bit) if rank.index == 1 else contextlib.nullcontext():
            training = _Training(rank, rank.gpu, "int8")
        with _raises(rf"on rank 1, the self-check of 'int8' on cuda.* 1 of \d+ words of the {what} differ") as found:
            training.step(0)
        rank.assert_same_on_all(name, found[0])
        assert training.state.steps == 0


def holds_the_bytes_that_it_states(rank):
    _join(rank)
    held, peak = [], []
    for spec in ("none", "int8"):
        before = _allocated()
        torch.cuda.reset_peak_memory_stats()
        training = _Training(rank, rank.gpu, spec, sizes=(200_000,) * 8)
        for step in range(3):
            training.step(step)
        held.append(_allocated() - before)
        peak.append(torch.cuda.max_memory_allocated() - before)
        stated = footprint.hook_bytes(
            training.state.settings, [[one] for one in training.ddp.parameters()], 2, scaled=False
        )
        del training
    # The allocator does not split off a rest of up to 1 MiB, which the statistic of allocated bytes includes.
    assert abs(held[1] - held[0] - stated.held) <= 1 << 20 and peak[1] - peak[0] <= stated.peak + (1 << 20)


def uploads_the_layout_into_pytorchs_memory(rank):
    _join(rank)
    kernels = library.load("cuda")
    with mock.patch.object(kernels, "mw_blocks_decode") as decode:
        made = NativeKernels(Layout(8, [1000, 77], 2), rank.gpu)
        made.decode(made.new_shares(2), torch.empty(1077, device=rank.gpu))
    size = ctypes.c_uint64()
    on_host = ctypes.string_at(kernels.mw_blocks_layout(made._handle, ctypes.byref(size)), size.value)
    assert bytes(made._table.cpu().tolist()) == on_host != b""
    assert made._table.is_cuda and decode.call_args.args[1]._obj.layout == made._table.data_ptr()


def tune_measures_both_rounds_on_the_gpu(rank):
    _join(rank)
    ddp, measured, measure = DistributedDataParallel(gpus.Chain().to(rank.gpu)), [], compression_costs.quantized_costs

    def noting(*arguments):
        measured.append(measure(*arguments))
        return measured[-1]

    with mock.patch.object(compression_costs, "quantized_costs", noting), mock.patch.object(search, "PLANNER_WAIT", 60):
        tuning = tune(ddp, 10, strategy="omgs", compress="int8")
        for _ in range(12):
            rank.step(ddp)
    assert tuning.done and tuning.compressed and tuning.lossy_steps > 0, tuning.text
    assert [sorted(costs) for costs in measured] == [["compress", "decompress", "rounds"]]
    rank.assert_same_on_all("gradients", [float(weight.grad.sum()) for weight in ddp.parameters()])
