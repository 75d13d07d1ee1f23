# SPDX-License-Identifier: Apache-2.0
"""The compressors as one would write them in plain PyTorch, for compare_compressors.py.

They follow the same algorithms and send messages of the same size, but they draw PyTorch's random numbers and do not
look for NaNs. Like ours, they write into tensors that exist already, because a fresh one costs more in page faults than
most of these operations do. A result therefore lasts only until the next call.
"""

from __future__ import annotations

from collections.abc import Iterator

import torch
from torch import Tensor

RANKS = 4
Message = tuple[Tensor, ...]


class Packer:
    """Packs codes of a few bits into bytes, and unpacks them."""

    def __init__(self, count: int, bits: int) -> None:
        self.bits, of_byte = bits, 8 // bits
        self.columns = torch.zeros(-(-count // of_byte), of_byte, dtype=torch.uint8)
        self.codes = self.columns.view(-1)[:count]
        self.packed = torch.zeros(len(self.columns), dtype=torch.uint8)
        self.shifted = torch.zeros_like(self.packed)

    def pack(self) -> Tensor:
        """Packs `codes`."""
        self.packed.copy_(self.columns[:, 0])
        for column in range(1, self.columns.shape[1]):
            self.packed |= torch.bitwise_left_shift(self.columns[:, column], self.bits * column, out=self.shifted)
        return self.packed

    def unpack(self, packed: Tensor) -> Tensor:
        for column in range(self.columns.shape[1]):
            torch.bitwise_right_shift(packed, self.bits * column, out=self.shifted)
            self.columns[:, column] = self.shifted.bitwise_and_((1 << self.bits) - 1)
        return self.codes


class Plain:
    """One rank's compressor for a bucket of tensors of these sizes."""

    def __init__(self, sizes: list[int], memory: str, density: float) -> None:
        self.sizes, self.density = sizes, density
        self.n = sum(sizes)
        self.k = max(1, int(density * self.n))
        self.state = None if memory == "none" else torch.zeros(self.n)
        self.mean, self.scratch = torch.zeros(self.n), torch.zeros(self.n)
        self.flags = torch.zeros(self.n, dtype=torch.bool)
        self.allocate()

    def allocate(self) -> None:
        """Makes the further tensors that a compressor writes into."""

    def by_tensor(self, *buckets: Tensor) -> Iterator[tuple[Tensor, ...]]:
        return zip(*(bucket.split(self.sizes) for bucket in buckets), strict=True)

    def encode(self, values: Tensor) -> Message:
        raise NotImplementedError

    def decode(self, message: Message, out: Tensor) -> Tensor:
        raise NotImplementedError

    def compress(self, gradient: Tensor) -> Message:
        if self.state is None:
            return self.encode(gradient)
        message = self.encode(self.state.add_(gradient))
        self.subtract(self.state, message)
        return message

    def subtract(self, residual: Tensor, message: Message) -> None:
        residual -= self.decode(message, self.scratch)

    def decompress(self, message: Message) -> Tensor:
        """The mean, as if every rank had sent this message."""
        self.decode(message, self.mean)
        for _ in range(RANKS - 1):
            self.mean += self.decode(message, self.scratch)
        return self.mean.div_(RANKS)


class Fp16(Plain):
    dtype = torch.float16

    def allocate(self) -> None:
        self.halves = torch.zeros(self.n, dtype=self.dtype)

    def encode(self, values: Tensor) -> Message:
        return (self.halves.copy_(values).div_(RANKS),)

    def subtract(self, residual: Tensor, message: Message) -> None:
        residual.sub_(self.scratch.copy_(message[0]), alpha=RANKS)

    def decompress(self, message: Message) -> Tensor:
        """The all-reduce has already added the messages up."""
        return self.mean.copy_(message[0])


class Bf16(Fp16):
    dtype = torch.bfloat16


class Signs(Plain):
    def allocate(self) -> None:
        self.packer = Packer(self.n, 1)

    def signs(self, values: Tensor) -> Tensor:
        torch.ge(values, 0, out=self.packer.codes.view(torch.bool))
        return self.packer.pack()


class SignSgd(Signs):
    def encode(self, values: Tensor) -> Message:
        return (self.signs(values),)

    def decompress(self, message: Message) -> Tensor:
        votes = self.flags.view(torch.uint8).copy_(self.packer.unpack(message[0]))
        for _ in range(RANKS - 1):
            votes += self.packer.unpack(message[0])
        return self.mean.copy_(votes.ge_(RANKS // 2).view(torch.int8).mul_(2).sub_(1))


class Signum(SignSgd):
    def compress(self, gradient: Tensor) -> Message:
        assert self.state is not None
        return self.encode(self.state.lerp_(gradient, 0.1))


class EfSignSgd(Signs):
    def levels(self, tensor: Tensor, scratch: Tensor) -> Tensor:
        scale = torch.abs(tensor, out=scratch).mean()
        return torch.stack([-scale, scale])

    def encode(self, values: Tensor) -> Message:
        return self.signs(values), torch.stack([self.levels(*own) for own in self.by_tensor(values, self.scratch)])

    def decode(self, message: Message, out: Tensor) -> Tensor:
        tensors = self.by_tensor(out, self.packer.unpack(message[0]))
        for (own, signs), (low, high) in zip(tensors, message[1], strict=True):
            own.copy_(signs).mul_(high - low).add_(low)
        return out


class OneBit(EfSignSgd):
    def levels(self, tensor: Tensor, scratch: Tensor) -> Tensor:
        negatives = torch.lt(tensor, 0, out=scratch).sum()
        below = torch.clamp(tensor, max=0, out=scratch).sum()
        above = torch.clamp(tensor, min=0, out=scratch).sum()
        return torch.stack([below / negatives.clamp(min=1), above / (len(tensor) - negatives).clamp(min=1)])


class Qsgd(Plain):
    BUCKET = 512

    def allocate(self) -> None:
        self.whole = self.n // self.BUCKET * self.BUCKET
        self.codes = torch.zeros(self.n, dtype=torch.int8)

    def rows(self, values: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the whole buckets, and the shorter last one."""
        return values[: self.whole].view(-1, self.BUCKET), values[self.whole :].unsqueeze(0)

    def encode(self, values: Tensor) -> Message:
        units = []
        for buckets, scaled in zip(self.rows(values), self.rows(self.scratch.uniform_()), strict=True):
            units.append(buckets.norm(dim=1, keepdim=True) / 127)
            scaled.addcdiv_(buckets, units[-1])
        return self.codes.copy_(self.scratch.floor_()), *units

    def decode(self, message: Message, out: Tensor) -> Tensor:
        for buckets, units in zip(self.rows(out.copy_(message[0])), message[1:], strict=True):
            buckets.mul_(units)
        return out


class TernGrad(Plain):
    def allocate(self) -> None:
        self.packer = Packer(self.n, 2)

    def encode(self, values: Tensor) -> Message:
        scales = []
        for tensor, magnitudes, draws, codes in self.by_tensor(values, self.scratch, self.mean, self.packer.codes):
            torch.abs(tensor, out=magnitudes)
            scales.append(torch.minimum(magnitudes.max(), 2.5 * tensor.norm() / len(tensor) ** 0.5))
            sent = draws.uniform_().mul_(scales[-1]).lt_(magnitudes)
            codes.copy_(sent.copysign_(tensor).add_(1))
        return self.packer.pack(), torch.stack(scales)

    def decode(self, message: Message, out: Tensor) -> Tensor:
        for (own, codes), scale in zip(self.by_tensor(out, self.packer.unpack(message[0])), message[1], strict=True):
            own.copy_(codes).mul_(scale).sub_(scale)
        return out


class TopK(Plain):
    def encode(self, values: Tensor) -> Message:
        """torch.topk copies its input into memory of its own, which no argument avoids."""
        indices = torch.topk(torch.abs(values, out=self.scratch), self.k, sorted=False).indices
        return indices.int(), values[indices]

    def subtract(self, residual: Tensor, message: Message) -> None:
        residual[message[0]] = 0

    def decompress(self, message: Message) -> Tensor:
        self.mean.zero_()
        for _ in range(RANKS):
            self.mean.index_add_(0, message[0], message[1] / RANKS)
        return self.mean


class Dgc(TopK):
    def allocate(self) -> None:
        self.momentum = torch.zeros(self.n)

    def mark_hits(self, tensor: Tensor, magnitudes: Tensor, hits: Tensor) -> None:
        sample = torch.abs(tensor, out=magnitudes)[:: max(1, min(100, len(tensor) // 256))]
        torch.ge(magnitudes, torch.topk(sample, max(1, int(self.density * len(sample)))).values[-1], out=hits)

    def compress(self, gradient: Tensor) -> Message:
        assert self.state is not None
        velocity = self.state.add_(self.momentum.mul_(0.9).add_(gradient))
        for own in self.by_tensor(velocity, self.scratch, self.flags):
            self.mark_hits(*own)
        indices = self.flags.nonzero().view(-1)
        indices = indices[torch.topk(velocity[indices].abs(), min(self.k, len(indices)), sorted=False).indices]
        message = indices.int(), velocity[indices]
        velocity[indices] = 0
        self.momentum[indices] = 0
        return message


class RandK(Plain):
    def places(self) -> Tensor:
        """These may repeat, which favors PyTorch: distinct ones would need torch.randperm(n)."""
        return torch.randint(self.n, (self.k,), generator=torch.Generator().manual_seed(1))

    def compress(self, gradient: Tensor) -> Message:
        assert self.state is not None
        places = self.places()
        message = (self.state.add_(gradient)[places],)
        self.state[places] = 0
        return message

    def decompress(self, message: Message) -> Tensor:
        return self.mean.zero_().index_put_((self.places(),), message[0] / RANKS)


COMPRESSORS: dict[str, type[Plain]] = {
    "fp16": Fp16,
    "bf16": Bf16,
    "signsgd": SignSgd,
    "signum": Signum,
    "ef_signsgd": EfSignSgd,
    "onebit": OneBit,
    "qsgd": Qsgd,
    "terngrad": TernGrad,
    "topk": TopK,
    "dgc": Dgc,
    "randk": RandK,
}
