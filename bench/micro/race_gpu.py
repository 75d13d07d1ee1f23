#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Times our top-k, its decoder and DGC on a GPU, next to plain PyTorch and CUB. It first checks top-k and the decoder.

A time is the median of batches of calls, which are enqueued while the stream is held and after the L2 cache was
flushed. CUB needs nvcc and a CCCL with DeviceTopK, as from `pip install nvidia-cuda-cccl`. Real gradients need
torchvision. The exit code is 3 if a result is wrong.
"""

import argparse
import ctypes
import functools
import importlib.metadata
import importlib.util
import json
import math
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import torch
from mergewise_torch.compressing.codec import Codec
from plain_torch_compressors import Dgc
from torch import Tensor

DENSITY = 0.001
SIZES = [4096, 65536, 1_048_576, 6_500_000, 25_000_000, 110_000_000]
# As in BERT-base. DGC has a threshold for each tensor.
TENSOR_ELEMENTS = 768 * 3072
BATCH = 6
Call = Callable[[], object]


class WrongResultError(Exception):
    pass


@dataclass(frozen=True)
class Row:
    what: str
    who: str
    elements: int
    us: float


def padded(row: Tensor) -> Tensor:
    """Returns a copy whose memory goes on to a multiple of four floats, as cub_top_k.cu needs."""
    return torch.cat([row, row.new_zeros(3)])[: len(row)]


@dataclass(frozen=True)
class Bucket:
    """Several gradients, so that no call finds its input in a cache, and a residual that has settled."""

    gradients: list[Tensor]
    residual: Tensor

    @property
    def n(self) -> int:
        return len(self.residual)

    @property
    def k(self) -> int:
        return max(1, int(DENSITY * self.n))

    def codec(self, name: str, ranks: int = 1) -> Codec:
        shapes = [(1, len(tensor)) for tensor in self.residual.split(TENSOR_ELEMENTS)]
        return Codec(f"{name},density={DENSITY}", shapes, ranks, device=self.residual.device)

    def calls(self, step: Callable[[Tensor, Tensor], object], state: Tensor) -> list[Call]:
        """Returns step(gradient, its own copy of the state) for each gradient."""
        return [functools.partial(step, gradient, padded(state)) for gradient in self.gradients]


def synthetic_bucket(n: int, device: torch.device) -> Bucket:
    """Gradients are normal times log-normal. A settled residual is about triangular, and far wider."""
    normal = functools.partial(torch.randn, n, device=device)
    uniform = functools.partial(torch.rand, n, device=device)
    return Bucket([padded(1e-3 * normal() * normal().exp()) for _ in range(BATCH)], 3e-2 * (uniform() - uniform()))


def real_bucket(device: torch.device) -> Bucket:
    """ResNet-50's gradients at its initialization, whose largest lie in a few layers, and the residual of 60 steps."""
    model = importlib.import_module("torchvision").models.resnet50().to(device)
    gradients = []
    for _ in range(BATCH):
        images, labels = torch.randn(8, 3, 128, 128, device=device), torch.randint(1000, (8,), device=device)
        parts = torch.autograd.grad(torch.nn.functional.cross_entropy(model(images), labels), list(model.parameters()))
        gradients.append(padded(torch.cat([part.flatten() for part in parts])))
    bucket = Bucket(gradients, torch.zeros_like(gradients[0]))
    codec = bucket.codec("topk")
    for step, sign in enumerate(torch.randn(60).sign().tolist()):
        codec.compress(sign * gradients[step % BATCH], bucket.residual, codec.new_message(), rank=0, iteration=step)
    return bucket


def microseconds(calls: Sequence[Call], device: torch.device) -> float:
    def host_seconds() -> float:
        began = time.perf_counter()
        for call in calls:
            call()
        return time.perf_counter() - began

    host_seconds()
    if device.type == "cpu":
        return host_seconds() * 1e6 / len(calls)
    torch.cuda.synchronize()
    held_cycles = int(2e9 * (2e-4 + 1.6 * host_seconds()))
    flushed, times = torch.ones(40_000_000, device=device), []
    for _ in range(5):
        first, last = (torch.cuda.Event(enable_timing=True) for _ in range(2))
        flushed.sum()
        torch.cuda._sleep(held_cycles)
        first.record()
        host_seconds()
        last.record()
        last.synchronize()
        times.append(first.elapsed_time(last) * 1e3 / len(calls))
    return float(statistics.median(times))


def entries(messages: Tensor, k: int) -> tuple[Tensor, Tensor]:
    return messages[..., : 4 * k].view(torch.int32), messages[..., 4 * k : 8 * k].view(torch.float32)


def checked_top_k(who: str, bucket: Bucket, step: Callable[[Tensor, Tensor], object], message: Tensor) -> list[Call]:
    sums, state = bucket.residual + bucket.gradients[0], padded(bucket.residual)
    step(bucket.gradients[0], state)
    indices, values = entries(message, bucket.k)
    is_right = (
        torch.equal(values.abs().sort(descending=True).values, sums.abs().topk(bucket.k).values)
        and len(indices.unique()) == bucket.k
        and torch.equal(sums[indices], values)
        and torch.equal(state, sums.index_fill(0, indices.long(), 0))
    )
    if not is_right:
        raise WrongResultError(f"the top-k of {who} differs from torch.topk for {bucket.n} elements")
    return bucket.calls(step, bucket.residual)


def our_top_k(bucket: Bucket) -> list[Call]:
    codec = bucket.codec("topk")
    message = codec.new_message()
    return checked_top_k(
        "Mergewise", bucket, functools.partial(codec.compress, message=message, rank=0, iteration=1), message
    )


def torch_top_k(bucket: Bucket) -> list[Call]:
    magnitudes = torch.empty_like(bucket.residual)

    def step(gradient: Tensor, state: Tensor) -> tuple[Tensor, Tensor]:
        indices = torch.abs(state.add_(gradient), out=magnitudes).topk(bucket.k, sorted=False).indices
        message = indices.int(), state.gather(0, indices)
        state.index_fill_(0, indices, 0)
        return message

    return bucket.calls(step, bucket.residual)


def cub_top_k(bucket: Bucket, library: ctypes.CDLL) -> list[Call]:
    pointer, size = ctypes.c_void_p, ctypes.c_size_t()
    library.cub_top_k.argtypes = [pointer, pointer, ctypes.c_uint32, ctypes.c_uint32, *[pointer] * 4]
    message = bucket.residual.new_zeros(8 * bucket.k, dtype=torch.uint8)

    def step(gradient: Tensor, state: Tensor, scratch: Tensor | None) -> None:
        sizes, stream = (bucket.n, bucket.k), torch.cuda.current_stream().cuda_stream
        outputs = message.data_ptr(), None if scratch is None else scratch.data_ptr(), ctypes.addressof(size)
        if error := library.cub_top_k(gradient.data_ptr(), state.data_ptr(), *sizes, *outputs, stream):
            raise RuntimeError(f"CUB failed with CUDA's error {error}")

    step(bucket.gradients[0], bucket.residual, None)
    return checked_top_k("CUB", bucket, functools.partial(step, scratch=message.new_zeros(size.value + 256)), message)


def decoders(bucket: Bucket, ranks: int) -> dict[str, list[Call]]:
    """index_add_ uses atomics, so the order of its ranks is not fixed, whereas ours is."""
    codec, state = bucket.codec("topk", ranks), bucket.residual.clone()
    messages = torch.stack([codec.new_message()] * ranks)
    for rank, message in enumerate(messages):
        codec.compress(bucket.gradients[rank % BATCH], state, message, rank=rank, iteration=0)
    indices, values = (part.contiguous() for part in entries(messages, bucket.k))
    means = [torch.ones_like(state) for _ in range(BATCH)]
    ours: list[Call] = [functools.partial(codec.decompress, messages.flatten(), mean, iteration=0) for mean in means]
    ours[0]()
    expected = torch.zeros_like(state)
    for own, sent in zip(indices, values, strict=True):
        expected.index_add_(0, own, sent / ranks)
    if not torch.equal(means[0], expected):
        raise WrongResultError(f"the mean of {ranks} ranks differs from PyTorch's for {bucket.n} elements")

    def add(mean: Tensor) -> None:
        mean.zero_().index_add_(0, indices.flatten(), values.flatten(), alpha=1 / ranks)

    return {"Mergewise": ours, "index_add_": [functools.partial(add, mean) for mean in means]}


def dgcs(bucket: Bucket) -> dict[str, list[Call]]:
    """PyTorch gets the bucket as one tensor, which favors it."""
    codec = bucket.codec("dgc")
    ours = functools.partial(codec.compress, message=codec.new_message(), rank=0, iteration=0)
    with bucket.residual.device:
        plain = Dgc([bucket.n], "state", DENSITY)

    def step(gradient: Tensor, state: Tensor) -> None:
        plain.state = state
        plain.compress(gradient)

    pairs = torch.stack([bucket.gradients[0], bucket.residual], 1).flatten()
    return {"Mergewise": bucket.calls(ours, pairs), "PyTorch": bucket.calls(step, bucket.residual)}


def races(bucket: Bucket, cub: ctypes.CDLL | None) -> Iterator[tuple[str, dict[str, list[Call]]]]:
    peers = {"CUB": cub_top_k(bucket, cub)} if cub else {}
    yield "top-k", {"Mergewise": our_top_k(bucket), "PyTorch": torch_top_k(bucket)} | peers
    for ranks in (8, 64):
        yield f"mean of {ranks}", decoders(bucket, ranks)
    yield "DGC", dgcs(bucket)


def compiled_cub(directory: Path) -> Path | None:
    """Returns None, and prints why, where it cannot be compiled."""
    nvcc = shutil.which("nvcc") or shutil.which("/usr/local/cuda/bin/nvcc")
    if nvcc is None:
        print("CUB is left out: there is no nvcc")
        return None
    wheels = importlib.metadata.distributions(name="nvidia-cuda-cccl")
    headers = [Path(file.locate()) for wheel in wheels for file in wheel.files or [] if file.name == "cub.cuh"]
    source, library = Path(__file__).with_name("cub_top_k.cu"), directory / "cub_top_k.so"
    flags = [
        "-std=c++20",
        "-O3",
        "-arch=native",
        "-shared",
        "-Xcompiler=-fPIC",
        *(f"-I{h.parents[1]}" for h in headers),
    ]
    done = subprocess.run([nvcc, *flags, source, "-o", library], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"CUB is left out: pip install --upgrade nvidia-cuda-cccl ({done.stderr.strip().splitlines()[0]})")
        return None
    return library


def buckets(sizes: Sequence[int], device: torch.device) -> Iterator[tuple[str, Bucket]]:
    for n in sizes:
        yield "", synthetic_bucket(n, device)
    if device.type == "cuda" and importlib.util.find_spec("torchvision"):
        yield ", ResNet-50", real_bucket(device)
    else:
        print("Real gradients are left out: they need a GPU and torchvision")


def print_table(rows: Sequence[Row]) -> None:
    sizes = sorted({row.elements for row in rows})
    print(f"{f'us per call at a density of {DENSITY}':34}" + "".join(f"{n:>10}" for n in sizes))
    for what, who in dict.fromkeys((row.what, row.who) for row in rows):
        times = {row.elements: row.us for row in rows if (row.what, row.who) == (what, who)}
        print(f"{what:23}{who:11}" + "".join(f"{times.get(n, math.nan):10.1f}".replace("nan", "  -") for n in sizes))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=Path, help="also write the times to this JSON file")
    parser.add_argument("--sizes", type=int, nargs="+", default=SIZES, help="the elements of the buckets")
    parser.add_argument("--device", type=torch.device, default="cuda", help="cpu only tries this script")
    parser.add_argument("--cub", type=Path, help="cub_top_k.cu as a shared library, if it was compiled elsewhere")
    arguments = parser.parse_args()
    device: torch.device = arguments.device
    torch.manual_seed(1)
    with tempfile.TemporaryDirectory() as directory:
        library = (arguments.cub or compiled_cub(Path(directory))) if device.type == "cuda" else None
        cub = ctypes.CDLL(str(library.resolve())) if library else None
    rows: list[Row] = []
    try:
        for kind, bucket in buckets(arguments.sizes, device):
            for what, racers in races(bucket, cub):
                rows += [Row(what + kind, who, bucket.n, microseconds(calls, device)) for who, calls in racers.items()]
    except WrongResultError as error:
        print(f"race failed: {error}")
        return 3
    finally:
        print_table(rows)
        if arguments.out:
            arguments.out.write_text(json.dumps({"device": device.type, "times": [asdict(row) for row in rows]}))
    return 0


if __name__ == "__main__":
    sys.exit(main())
