# SPDX-License-Identifier: Apache-2.0
"""The compressors as one would write them in plain PyTorch, for compare_compressors.py.

They follow the same algorithms and send messages of the same size, but they draw PyTorch's random numbers and do not
look for NaNs.
"""

from __future__ import annotations

import torch
from torch import Tensor

RANKS = 4
Message = tuple[Tensor, ...]


def pack(codes: Tensor, bits: int) -> Tensor:
    of_byte = 8 // bits
    columns = torch.nn.functional.pad(codes.to(torch.uint8), (0, -len(codes) % of_byte)).view(-1, of_byte)
    packed = columns[:, 0].clone()
    for column in range(1, of_byte):
        packed |= columns[:, column] << bits * column
    return packed


def unpack(packed: Tensor, bits: int, count: int) -> Tensor:
    columns = [packed >> shift & (1 << bits) - 1 for shift in range(0, 8, bits)]
    return torch.stack(columns, dim=1).view(-1)[:count]


class Plain:
    """One rank's compressor for a bucket of tensors of these sizes."""

    def __init__(self, sizes: list[int], memory: str, density: float) -> None:
        self.sizes, self.density = sizes, density
        self.n = sum(sizes)
        self.k = max(1, int(density * self.n))
        self.state = None if memory == "none" else torch.zeros(self.n)

    def encode(self, values: Tensor) -> Message:
        raise NotImplementedError

    def decode(self, message: Message) -> Tensor:
        raise NotImplementedError

    def compress(self, gradient: Tensor) -> Message:
        if self.state is None:
            return self.encode(gradient)
        message = self.encode(self.state.add_(gradient))
        self.subtract(self.state, message)
        return message

    def subtract(self, residual: Tensor, message: Message) -> None:
        residual -= self.decode(message)

    def decompress(self, message: Message) -> Tensor:
        """The mean, as if every rank had sent this message."""
        total = self.decode(message)
        for _ in range(RANKS - 1):
            total += self.decode(message)
        return total.div_(RANKS)


class Fp16(Plain):
    dtype = torch.float16

    def encode(self, values: Tensor) -> Message:
        return (values.to(self.dtype).div_(RANKS),)

    def subtract(self, residual: Tensor, message: Message) -> None:
        residual.sub_(message[0], alpha=RANKS)

    def decompress(self, message: Message) -> Tensor:
        """The all-reduce has already added the messages up."""
        return message[0].float()


class Bf16(Fp16):
    dtype = torch.bfloat16


class SignSgd(Plain):
    def encode(self, values: Tensor) -> Message:
        return (pack(values >= 0, 1),)

    def decompress(self, message: Message) -> Tensor:
        votes = unpack(message[0], 1, self.n)
        for _ in range(RANKS - 1):
            votes += unpack(message[0], 1, self.n)
        return torch.where(votes >= RANKS // 2, 1.0, -1.0)


class Signum(SignSgd):
    def compress(self, gradient: Tensor) -> Message:
        assert self.state is not None
        return self.encode(self.state.lerp_(gradient, 0.1))


class EfSignSgd(Plain):
    def levels(self, tensor: Tensor) -> Tensor:
        scale = tensor.abs().mean()
        return torch.stack([-scale, scale])

    def encode(self, values: Tensor) -> Message:
        return pack(values >= 0, 1), torch.stack([self.levels(tensor) for tensor in values.split(self.sizes)])

    def decode(self, message: Message) -> Tensor:
        signs = unpack(message[0], 1, self.n).split(self.sizes)
        return torch.cat([(own * (high - low)).add_(low) for own, (low, high) in zip(signs, message[1], strict=True)])


class OneBit(EfSignSgd):
    def levels(self, tensor: Tensor) -> Tensor:
        negatives = (tensor < 0).count_nonzero()
        return torch.stack(
            [
                tensor.clamp(max=0).sum() / negatives.clamp(min=1),
                tensor.clamp(min=0).sum() / (len(tensor) - negatives).clamp(min=1),
            ]
        )


class Qsgd(Plain):
    BUCKET = 512

    def encode(self, values: Tensor) -> Message:
        buckets = torch.nn.functional.pad(values, (0, -self.n % self.BUCKET)).view(-1, self.BUCKET)
        units = buckets.norm(dim=1, keepdim=True) / 127
        return (buckets / units).add_(torch.rand_like(buckets)).floor_().to(torch.int8), units

    def decode(self, message: Message) -> Tensor:
        return (message[0] * message[1]).view(-1)[: self.n]


class TernGrad(Plain):
    def encode(self, values: Tensor) -> Message:
        codes, scales = [], []
        for tensor in values.split(self.sizes):
            magnitudes = tensor.abs()
            scales.append(torch.minimum(magnitudes.max(), 2.5 * tensor.norm() / len(tensor) ** 0.5))
            sent = torch.rand_like(tensor).mul_(scales[-1]) < magnitudes
            codes.append((tensor.sign().mul_(sent) + 1).to(torch.uint8))
        return pack(torch.cat(codes), 2), torch.stack(scales)

    def decode(self, message: Message) -> Tensor:
        codes = unpack(message[0], 2, self.n).split(self.sizes)
        return torch.cat([(own * scale).sub_(scale) for own, scale in zip(codes, message[1], strict=True)])


class TopK(Plain):
    def encode(self, values: Tensor) -> Message:
        indices = torch.topk(values.abs(), self.k, sorted=False).indices
        return indices.int(), values[indices]

    def subtract(self, residual: Tensor, message: Message) -> None:
        residual[message[0]] = 0

    def decompress(self, message: Message) -> Tensor:
        mean = torch.zeros(self.n)
        for _ in range(RANKS):
            mean.index_add_(0, message[0], message[1] / RANKS)
        return mean


class Dgc(TopK):
    def __init__(self, sizes: list[int], memory: str, density: float) -> None:
        super().__init__(sizes, memory, density)
        self.momentum = torch.zeros(self.n)

    def hits(self, tensor: Tensor) -> Tensor:
        magnitudes = tensor.abs()
        sample = magnitudes[:: max(1, min(100, len(tensor) // 256))]
        return magnitudes >= torch.topk(sample, max(1, int(self.density * len(sample)))).values[-1]

    def compress(self, gradient: Tensor) -> Message:
        assert self.state is not None
        velocity = self.state.add_(self.momentum.mul_(0.9).add_(gradient))
        indices = torch.cat([self.hits(tensor) for tensor in velocity.split(self.sizes)]).nonzero().view(-1)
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
        return torch.zeros(self.n).index_put_((self.places(),), message[0] / RANKS)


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
