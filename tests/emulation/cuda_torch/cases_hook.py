# SPDX-License-Identifier: Apache-2.0
"""What the compression hook does only on GPUs: its stream, its memory, its self-check, and what it rejects."""

import contextlib
import gc
import re
from unittest import mock

import gpus
import torch
import torch.distributed as dist
from cases_compression import SIZES, TOPK, _assert_equal, _Training
from mergewise_torch import CompressionError, compression
from mergewise_torch.compressing import Codec, exchange, footprint, self_check
from mergewise_torch.kernels import library
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

DGC = "dgc,density=0.01"


@contextlib.contextmanager
def _raises(pattern):
    """DDP may turn an error of its hook into a RuntimeError. It yields a list that receives the matching text."""
    found = []
    try:
        yield found
    except (CompressionError, RuntimeError) as error:
        found += re.findall(pattern, str(error))
        assert found, error
    assert found, f"nothing raised {pattern}"


def _allocated():
    gc.collect()
    torch.cuda.synchronize()
    return torch.cuda.memory_allocated()


def waits_on_one_stream_of_its_own(rank):
    rank.need_two_gpus()  # Gloo, which takes NCCL's place on one GPU, needs callbacks.
    rank.join()
    training, streams, checked = _Training(rank, rank.gpu, TOPK, start=2), [], exchange.Exchange._checked

    def note_stream(self, mean):
        streams.append(torch.cuda.current_stream())
        return checked(self, mean)

    with mock.patch.object(exchange.Exchange, "_checked", note_stream):
        for step in range(4):
            training.step(step)
    pool = {torch.cuda.Stream().cuda_stream for _ in range(64)}
    (own,) = {stream.cuda_stream for stream in streams}
    assert len(streams) > 4 and own not in {torch.cuda.current_stream().cuda_stream, *pool}


def raises_under_graph_capture(rank):
    rank.join()
    for spec, options in [("randk,density=0.01", {}), ("terngrad", {}), (TOPK, {"scaled": True}), (TOPK, {"start": 9})]:
        training, twin = (_Training(rank, rank.gpu, spec, **options) for _ in range(2))
        for step in range(2):
            _assert_equal(training.step(step), twin.step(step))
        bucket = training.ddp.reducer._get_zeros_like_grad_buckets()[0]
        with gpus.capturing(), _raises("cannot be captured in a CUDA graph"):
            training.ddp.reducer._run_comm_hook(bucket)
        assert training.state.steps == 2
        _assert_equal(training.step(2), twin.step(2))


def holds_the_bytes_that_it_states(rank):
    rank.join()
    sizes = (200_000,) * 8
    for spec, options in [
        (DGC, {}),
        (TOPK, {"scaled": True}),
        (f"{TOPK},memory=none", {}),
        ("onebit", {"dtype": torch.float16}),
    ]:
        held, peak = [], []
        for its in ("none", spec):
            before = _allocated()
            training = _Training(rank, rank.gpu, its, sizes=sizes, **options)
            torch.cuda.reset_peak_memory_stats()
            for step in range(3):
                training.step(step)
            held.append(_allocated() - before)
            peak.append(torch.cuda.max_memory_allocated() - before)
            by_name = dict(training.ddp.module.named_parameters())
            buckets = [[by_name[name] for name in names] for names in training.state.buckets]
            with mock.patch.object(footprint, "self_check_bytes", return_value=0):
                stated = footprint.hook_bytes(training.state.settings, buckets, 2, scaled="scaled" in options)
            assert len(buckets) == len(sizes)
            del training, by_name, buckets
        # The allocator does not split off a rest of up to 1 MiB, which the statistic of allocated bytes includes.
        assert abs(held[1] - held[0] - stated.held) <= 0.02 * stated.held + (1 << 20), (spec, held, stated)
        assert peak[1] - peak[0] <= 1.02 * stated.peak + (1 << 20), (spec, peak, stated)


def states_the_bytes_of_its_self_check(rank):
    rank.join()
    training = _Training(rank, rank.gpu, DGC)
    before = _allocated()
    torch.cuda.reset_peak_memory_stats()
    state, _ = compression(training.ddp, DGC)
    stated = footprint.hook_bytes(state.settings, [list(training.ddp.parameters())], 2, scaled=False).peak
    assert 0.9 * stated < torch.cuda.max_memory_allocated() - before < 1.05 * stated
    assert _allocated() == before


def shares_one_scratch_among_its_buckets(rank):
    rank.join()
    training, kernels, addresses = _Training(rank, rank.gpu, DGC), library.load("cuda"), []
    for step in range(2):
        training.step(step)
    compress = kernels.mw_compress

    def note_address(codec, call):
        addresses.append(call._obj.shared_scratch)
        compress(codec, call)

    with mock.patch.object(kernels, "mw_compress", note_address):
        training.step(2)
        assert len(addresses) > 1 and len(set(addresses)) == 1 and addresses[0]
        # Work on another stream could run at the same time.
        with torch.cuda.stream(torch.cuda.Stream()):
            bucket = training.ddp.reducer._get_zeros_like_grad_buckets()[0]
            training.ddp.reducer._run_comm_hook(bucket).wait()
    assert addresses[-1] != addresses[0]


def allocates_ahead_without_changing_a_bit(rank):
    rank.join()
    training, twin = (_Training(rank, rank.gpu, TOPK, scaled=True, sizes=(50_000,) * 3) for _ in range(2))
    reduce, grown = training.state.reduce, []

    def allocate_and_reduce(bucket):
        training.state.allocate(bucket)
        before = torch.cuda.memory_allocated()
        future = reduce(bucket)
        grown.append(torch.cuda.memory_allocated() - before)
        return future

    # The first step overflows, so its rollback is still due when the rebuilt buckets are allocated.
    with mock.patch.object(training.state, "reduce", allocate_and_reduce):
        for step in range(3):
            _assert_equal(training.step(step, overflows=step == 0), twin.step(step, overflows=step == 0))
    assert len(grown) > 3 and max(grown) <= 4096, grown


class _LargeOperators(TorchDispatchMode):
    """Lists PyTorch's operators that touch more than a few scalars."""

    def __init__(self):
        super().__init__()
        self.seen = []

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        if any(isinstance(one, torch.Tensor) and one.numel() > 100 for one in tree_leaves((args, kwargs))):
            self.seen.append(func)
        return func(*args, **(kwargs or {}))


def follows_the_scaler_in_one_pass(rank):
    """tests/contract/compressors counts the bytes of that pass."""
    rank.join()
    training, kernels = _Training(rank, rank.gpu, TOPK, scaled=True), library.load("cuda")
    for step in range(3):
        training.step(step, overflows=step == 2)
    with (
        mock.patch.object(kernels, "mw_carry_over", wraps=kernels.mw_carry_over) as passes,
        _LargeOperators() as operators,
    ):
        training.state._residuals.begin_step()
    assert sum(call.args[0]._obj.floats for call in passes.call_args_list) == sum(SIZES)
    assert operators.seen == []


def checks_itself_once_and_without_a_collective(rank):
    rank.join()
    model, kernels = torch.nn.Linear(99, 99).to(rank.gpu), library.load("cuda")
    random_state = torch.get_rng_state()
    if rank.index == 0:
        for spec in (
            "fp16",
            "bf16",
            "topk,entries=compact",
            "dgc,warm_up=3",
            "randk",
            "qsgd",
            "terngrad",
            "signum",
            "signsgd",
            "ef_signsgd",
            "onebit",
        ):
            with mock.patch.object(kernels, "mw_compress", wraps=kernels.mw_compress) as compress:
                state, _ = compression(model, spec, as_optimizer=True)
                assert compress.call_count == len(self_check.BUCKETS) * self_check.RANKS, spec
                assert [check() for check in state.self_checks] == [None], spec
                assert compress.call_count == len(self_check.BUCKETS) * self_check.RANKS, spec
    assert torch.equal(torch.get_rng_state(), random_state)


def a_failed_self_check_raises_on_all_ranks(rank):
    rank.join()
    compress, decompress = Codec.compress, Codec.decompress

    def one_bit_of_a_large_mean(codec, received, mean, **arguments):
        decompress(codec, received, mean, **arguments)
        if mean.is_cuda and mean.numel() > 4_000_000:
            mean.view(torch.int32)[-1:].bitwise_xor_(1)

    def forgets_the_residual(codec, gradient, memory, *more, **arguments):
        compress(codec, gradient, memory.zero_() if memory.is_cuda else memory, *more, **arguments)

    def has_no_kernel_image(codec, gradient, *more, **arguments):
        if gradient.is_cuda:
            raise CompressionError("no kernel image is available")
        compress(codec, gradient, *more, **arguments)

    for name, fault, text in [
        ("decompress", one_bit_of_a_large_mean, r"found that 1 of \d+ words of the mean differ"),
        ("compress", forgets_the_residual, "words of the state differ"),
        ("compress", has_no_kernel_image, "could not run: no kernel image"),
    ]:
        with mock.patch.object(Codec, name, fault) if rank.index == 1 else contextlib.nullcontext():
            training = _Training(rank, rank.gpu, TOPK)
        with _raises(f"on rank 1, the self-check of '{TOPK}' on cuda.*{text}.*") as found:
            training.step(0)
        rank.assert_same_on_all(fault.__name__, found[0])
        assert training.state.steps == training.state.bytes_sent == 0


def tells_rocm_users_the_truth(rank):
    rank.join()
    model = torch.nn.Linear(3, 3)
    library.load("cuda")
    with mock.patch.object(torch.version, "hip", "6.4.1"):
        compression(model, TOPK)
        with _raises(r"AMD GPU \(ROCm 6.4.1\).*only on NVIDIA GPUs and on CPUs"):
            compression(model.to(rank.gpu), TOPK)
        library.load.cache_clear()
        with _raises("AMD GPU"):
            Codec(TOPK, [(9,)], 2, device=rank.gpu)


def gives_the_bits_of_the_cpu_at_real_sizes(rank):
    """DDP's default bucket has 6.5 M elements, and some paths of the kernels begin at 16.8 M."""
    rank.join()
    gloo = dist.new_group(backend="gloo")
    # The stand-in runs the CPU's kernels on both sides, where the size shows nothing more.
    sizes = (65_001, 200_003) if gpus.MOCK_CUDA else (6_500_001, 20_000_003)
    for spec in ("topk,density=0.01", "qsgd"):
        gpu, cpu = (
            _Training(rank, device, spec, group=group, scaled=True, sizes=sizes)
            for device, group in [(rank.gpu, None), ("cpu", gloo)]
        )
        for step in range(2):
            assert torch.equal(gpu.step(step), cpu.step(step)), (spec, step)
        assert len(gpu.state.buckets) == len(sizes)
