# SPDX-License-Identifier: Apache-2.0
"""Implements the kernels of the quantized all-reduce in plain PyTorch operations, with the bits of the C libraries.

It runs on devices for which there are no kernels, and never makes the host wait for one. It shares no code with the
libraries, so the tests use it as their reference. On a GPU each operation is a launch, so no operation is repeated for
each tensor or share. Unsigned 32-bit numbers are held in int32, which wraps alike.
"""

import bisect
import ctypes
from collections.abc import Iterator, Sequence

import torch

from mergewise_torch.quantized.kernels import Kernels, Launch
from mergewise_torch.quantized.layout import BLOCK, Layout

HALF = BLOCK // 2
POWER = {8: 4, 4: 2}  # By bits. The code k stands for k to this power, with the sign of k, times the block's step.
# These are steps, as the bits of a float whose lower half is zero.
NAN_STEP, SMALLEST_STEP = 0x7FC0_0000, 0x0080_0000
LARGEST_STEP = {8: 0x7184_0000, 4: 0x7CA7_0000}  # by bits; its product with the top level is still finite
INFINITY = 0x7F80_0000
# At most this many blocks are worked on at once, which limits the temporary tensors to about 75 MB. Three chunks hold
# DDP's default bucket of 25 MiB even if it has 16-bit elements.
CHUNK = 34_500


class PortableKernels(Kernels):
    """On a GPU, the constructor copies tables on the current stream, which later streams must have waited for."""

    def __init__(self, layout: Layout, device: torch.device | str = "cpu") -> None:
        super().__init__(layout, device)
        half, power = 2 ** (layout.bits - 1), POWER[layout.bits]
        # This has the level of each code, by the code's bits. The differences are those of the rounded levels.
        levels = [_float32(code * abs(code) ** (power - 1)) for code in (*range(half), *range(-half, 0))]
        gaps = [_float32((code + 1) ** power) - levels[code] for code in range(half)]
        self._top = levels[half - 1]
        self._levels, self._gaps = self._table([*levels, *gaps], torch.float32).split([len(levels), len(gaps)])
        self._top_on_device = self._levels[half - 1]
        self._first_blocks, self._ids, self._words = self._table(
            [*layout.first_blocks, *map(_signed, layout.ids), *range(HALF)], torch.int32
        ).split([len(layout.first_blocks), len(layout.ids), HALF])
        # This has the last block of each tensor that does not fill it, and the elements that it lacks.
        self._short = [
            (end - 1, -size % BLOCK)
            for end, size in zip(layout.first_blocks[1:], layout.sizes, strict=True)
            if size % BLOCK
        ]

    def _encode(self, values: torch.Tensor, shares: torch.Tensor, launch: Launch) -> None:
        shares.zero_()
        blocks = self._blocks_of(launch)
        origin, keys = self.layout.first_element(blocks.start), self._keys(blocks, launch)
        for chunk in _chunks(len(blocks), min(CHUNK, 2 * CHUNK // launch.inputs)):
            own = blocks[chunk]
            begin, end = (self.layout.first_element(block) - origin for block in (own.start, own.stop))
            padded = self._padded(_weighted_sum(values[:, begin:end], launch.factor), own)
            self._write(*self._quantized(padded, keys[chunk]), shares, chunk)
            del padded

    def _reduce(self, received: torch.Tensor, result: torch.Tensor, launch: Launch) -> None:
        result.zero_()
        blocks = self._blocks_of(launch)
        keys, (codes, steps) = self._keys(blocks, launch), self._parts(received)
        weight = 1 / _float32(launch.factor)
        for chunk in _chunks(len(blocks), CHUNK):
            total = torch.zeros((chunk.stop - chunk.start, BLOCK), dtype=torch.float32, device=self.device)
            for senders in _chunks(len(received), CHUNK // len(total)):
                for copy in self._dequantized(codes[senders, chunk], steps[senders, chunk]).mul_(weight):
                    total += copy
                del copy
            self._write(*self._quantized(total, keys[chunk]), result[None], chunk)

    def _decode(self, message: torch.Tensor, values: torch.Tensor, launch: Launch) -> None:
        blocks = range(self.layout.blocks)
        for chunk in _chunks(len(blocks), CHUNK):
            padded = self._dequantized(*self._read(message, chunk)).view(-1)
            if values.dtype != torch.float32 and not launch.is_sum:
                padded.clamp_(torch.finfo(values.dtype).min, torch.finfo(values.dtype).max)
            elements = slice(self.layout.first_element(chunk.start), self.layout.first_element(chunk.stop))
            torch.cat(padded.to(values.dtype).split(self._lengths(blocks[chunk]))[::2], out=values[elements])

    def _blocks_of(self, launch: Launch) -> range:
        """Returns the bucket's blocks in the launch's shares, which may be none."""
        first = launch.first_share * self.layout.share_blocks
        return range(self.layout.blocks)[first : first + launch.share_count * self.layout.share_blocks]

    def _lengths(self, blocks: range) -> list[int]:
        """Cuts the blocks into runs of the bucket's elements and runs of padding, in turns. Returns their lengths."""
        lengths, begin = [], blocks.start
        first, end = (bisect.bisect_left(self._short, (block,)) for block in (blocks.start, blocks.stop))
        for block, lacking in self._short[first:end]:
            lengths += [BLOCK * (block + 1 - begin) - lacking, lacking]
            begin = block + 1
        return [*lengths, BLOCK * (blocks.stop - begin)]

    def _padded(self, values: torch.Tensor, blocks: range) -> torch.Tensor:
        """Returns the blocks' elements with a row for each block. Zeros fill the last block of each tensor."""
        lengths, zeros = self._lengths(blocks), values.new_zeros(BLOCK)
        pieces = [zeros] * len(lengths)
        pieces[::2], pieces[1::2] = values.split(lengths[::2]), [zeros[:length] for length in lengths[1::2]]
        return torch.cat(pieces).view(-1, BLOCK)

    def _parts(self, shares: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
        """Returns views of the packed codes and of the steps' bits, by share and by block."""
        blocks, width = self.layout.share_blocks, self.layout.level_bytes
        return (
            shares[:, : blocks * width].unflatten(1, (blocks, width)),
            shares.view(torch.int16)[:, blocks * width // 2 :][:, :blocks, None],
        )

    def _rectangles(self, part: torch.Tensor, chunk: slice) -> list[torch.Tensor]:
        """Returns some consecutive blocks of one of the _parts() as at most three views: the end of a share, whole
        shares, and the beginning of a share.
        """
        views, block, each = [], chunk.start, self.layout.share_blocks
        while (left := chunk.stop - block) > 0:
            share, first = divmod(block, each)
            views.append(part[share : share + (1 if first else max(1, left // each)), first : first + left])
            block += views[-1].shape[0] * views[-1].shape[1]
        return views

    def _pairs(self, whole: torch.Tensor, part: torch.Tensor, chunk: slice) -> Iterator[tuple[torch.Tensor, ...]]:
        """Yields views of the same blocks in `whole`, which has a row for each block of the chunk, and in `part`."""
        views = self._rectangles(part, chunk)
        for rows, view in zip(whole.split([view.shape[0] * view.shape[1] for view in views]), views, strict=True):
            yield rows.view(view.shape), view

    def _write(self, codes: torch.Tensor, steps: torch.Tensor, shares: torch.Tensor, chunk: slice) -> None:
        for whole, part in zip((codes, steps), self._parts(shares), strict=True):
            for source, target in self._pairs(whole, part, chunk):
                target.copy_(source)

    def _read(self, shares: torch.Tensor, chunk: slice) -> list[torch.Tensor]:
        """Returns the packed codes and the steps' bits in int32, with a row for each block."""
        wholes = []
        for part in self._parts(shares):
            wholes.append(part.new_empty((chunk.stop - chunk.start, part.shape[2]), dtype=torch.int32))
            for target, source in self._pairs(wholes[-1], part, chunk):
                target.copy_(source)
        return wholes

    def _quantized(self, values: torch.Tensor, keys: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
        """Returns the packed codes and the steps' bits of some blocks. It overwrites `values`."""
        signs = values.signbit().view(torch.int8).mul_(-2).add_(1)
        steps = self._steps(values.abs_().view(torch.int32).amax(dim=1, keepdim=True))
        # The steps 0 and NaN make NaN or an infinity of each element, and their blocks have only the code 0.
        scaled = values.mul_(steps.view(torch.float32).reciprocal()).nan_to_num_(0, 0).clamp_(max=self._top)
        codes = self._rounded(scaled.view(-1), self._fractions(keys).view(-1)).view_as(signs).mul_(signs)
        if self.layout.bits == 4:
            codes = (codes[:, :HALF] & 15).add_(codes[:, HALF:], alpha=16)
        return codes.view(torch.uint8), steps.view(torch.int16)[:, 1:]

    def _steps(self, largest: torch.Tensor) -> torch.Tensor:
        """Takes the bits of each block's largest magnitude. They sort like the magnitudes, with the NaNs last."""
        # Given a plain number, a GPU multiplies by its reciprocal, which rounds differently.
        steps = torch.div(largest.view(torch.float32), self._top_on_device).view(torch.int32)
        steps.add_(0xFFFF).bitwise_and_(~0xFFFF)
        steps.clamp_(SMALLEST_STEP, LARGEST_STEP[self.layout.bits])
        return steps.masked_fill_(largest == 0, 0).masked_fill_(largest >= INFINITY, NAN_STEP)

    def _rounded(self, scaled: torch.Tensor, fractions: torch.Tensor) -> torch.Tensor:
        """Returns the first code whose level, plus that fraction of the gap to the next one, reaches the magnitude.

        The root only tells which two codes can be the answer, so it need not be exact. Both arguments are overwritten.
        """
        spare = scaled.sqrt()
        if self.layout.bits == 8:
            spare.sqrt_()
        lower = spare.sub_(fractions).add_(0.25).to(torch.int32)
        scaled.sub_(torch.index_select(self._levels, 0, lower, out=spare))
        fractions.mul_(torch.index_select(self._gaps, 0, lower, out=spare))
        del spare
        return lower.to(torch.int8).add_((fractions < scaled).view(torch.int8))

    def _dequantized(self, codes: torch.Tensor, steps: torch.Tensor) -> torch.Tensor:
        codes = codes.to(torch.int32)
        if self.layout.bits == 4:
            codes = torch.cat([codes & 15, codes >> 4], dim=-1)
        levels: torch.Tensor = self._levels.index_select(0, codes.reshape(-1)).view(codes.shape)
        return levels.mul_((steps.to(torch.int32) << 16).view(torch.float32))

    def _keys(self, blocks: range, launch: Launch) -> torch.Tensor:
        """Returns the key of each block's random draws."""
        key = 0
        for number in (launch.seed & 0xFFFFFFFF, launch.seed >> 32, launch.step, launch.sender):
            key = _joined_numbers(key, number)
        indices = torch.arange(blocks.start, blocks.stop, dtype=torch.int32, device=self.device)
        tensors = torch.searchsorted(self._first_blocks[1:], indices, right=True, out_int32=True)
        indices -= self._first_blocks.index_select(0, tensors)
        return _joined(_joined(self._ids, _signed(key)).index_select(0, tensors), indices)

    def _fractions(self, keys: torch.Tensor) -> torch.Tensor:
        """Returns (d + 0.5) / 65536 for the 16 random bits d of each element of the blocks."""
        # With its highest bit flipped, an int16 is d - 32768.
        draws = _mixed(keys[:, None] + self._words).bitwise_xor_(_signed(0x80008000)).view(torch.int16)
        fractions = draws.view(-1, HALF, 2).transpose(1, 2).to(torch.float32, memory_format=torch.contiguous_format)
        return fractions.add_(32768.5).mul_(2**-16)

    def _table(self, numbers: Sequence[object], dtype: torch.dtype) -> torch.Tensor:
        table = torch.tensor(numbers, dtype=dtype, device="cpu")
        if self.device.type != "cuda":
            return table.to(self.device)
        # A copy from pageable memory could make the host wait for the stream.
        return table.pin_memory().to(self.device, non_blocking=True)


def _chunks(count: int, most: int) -> Iterator[slice]:
    """Cuts range(count) into the fewest even slices of at most `most` items, or of one."""
    parts = -(-count // max(most, 1))
    for part in range(parts):
        yield slice(count * part // parts, count * (part + 1) // parts)


def _weighted_sum(rows: torch.Tensor, weight: float) -> torch.Tensor:
    """Adds the rows in fp32 and in order. torch.sum() would choose an order of its own."""
    total: torch.Tensor
    total, *others = rows.to(torch.float32, copy=True).mul_(weight)
    for other in others:
        total += other
    return total


def _float32(number: float) -> float:
    return ctypes.c_float(number).value


def _signed(unsigned: int) -> int:
    return unsigned - 2**32 if unsigned >= 2**31 else unsigned


def _mixed(words: torch.Tensor) -> torch.Tensor:
    """Hashes the words in place."""
    low, high = words.view(torch.int16).view(-1, 2).unbind(1)
    low ^= high
    words.mul_(0x7FEB352D)
    words.bitwise_xor_((words >> 15).bitwise_and_(2**17 - 1)).mul_(_signed(0x846CA68B))
    low ^= high
    return words


def _joined(keys: torch.Tensor, words: torch.Tensor | int) -> torch.Tensor:
    return _mixed((keys ^ words).add_(_signed(0x9E3779B9)))


def _joined_numbers(key: int, number: int) -> int:
    """Does what _joined() does, for unsigned numbers on the host."""
    word = ((key ^ number) + 0x9E3779B9) % 2**32
    word = (word ^ word >> 16) * 0x7FEB352D % 2**32
    word = (word ^ word >> 15) * 0x846CA68B % 2**32
    return word ^ word >> 16
