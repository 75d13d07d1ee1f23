# SPDX-License-Identifier: Apache-2.0
"""Chooses the kernels for a device, and compares those of a GPU with those of the CPU."""

import warnings
from collections.abc import Iterator

import torch

from mergewise_torch.errors import CompressionError
from mergewise_torch.kernels import library, same_bits
from mergewise_torch.quantized.kernels import Kernels
from mergewise_torch.quantized.layout import Layout
from mergewise_torch.quantized.native import NativeKernels
from mergewise_torch.quantized.portable import PortableKernels

# The odd sizes leave blocks partly filled, and tensors unaligned.
CHECKED_SIZES = (2039 * 1021, 2053, 91)
CHECKED_RANKS = 2

_told: set[str] = set()


class NoKernelsWarning(UserWarning):
    """Its only argument is the caveat, which a summary can quote without the name of the package."""

    def __str__(self) -> str:
        return f"mergewise: {self.args[0]}"


def has_kernels(device: torch.device) -> bool:
    """Returns whether the C libraries run on the device. If not, it says why, once for each reason."""
    try:
        library.check_device(device)
    except CompressionError as error:
        cause = library.why_unsupported(device.type) or str(error)
        if cause not in _told:
            _told.add(cause)
            caveat = (
                f"int8 and int4 run in plain PyTorch operations on {device}, which is slower but gives the same "
                f"gradients, because {cause}"
            )
            warnings.warn(NoKernelsWarning(caveat), stacklevel=2)
        return False
    return True


def kernels_for(layout: Layout, device: torch.device | str = "cpu") -> Kernels:
    """Returns the kernels of the C library for this device, or else those in plain PyTorch operations."""
    device = torch.empty(0, device=device).device
    return (NativeKernels if has_kernels(device) else PortableKernels)(layout, device)


def check_kernels(bits: int, device: torch.device) -> None:
    """Raises CompressionError if the kernels of a GPU cannot be trusted. It is no collective, and the host waits.

    This also loads the kernels, so that a missing image or the compilation of PTX does not come in a backward pass.
    """
    if has_kernels(device) and device.type != "cpu":
        layout = Layout(bits, CHECKED_SIZES, CHECKED_RANKS)
        same_bits.require(f"int{bits}", device, lambda target: _results(NativeKernels(layout, target)))


def self_check(bits: int, device: torch.device) -> str:
    """Is the public form of check_kernels(), which returns the error's message, or ""."""
    try:
        check_kernels(bits, device)
    except CompressionError as error:
        return str(error)
    return ""


def _results(kernels: Kernels) -> Iterator[tuple[str, torch.Tensor]]:
    layout, generator = kernels.layout, torch.Generator("cpu").manual_seed(0)  # The training's state stays as it is.
    values = torch.randn((2, layout.elements), generator=generator, dtype=torch.float32, device="cpu")
    values = values.to(kernels.device)
    message, result = kernels.new_shares(layout.shares), kernels.new_shares(layout.shares)
    for inputs, scale in ((values, 1 / 3), (values[0], 1.0)):
        kernels.encode(inputs, message, seed=2**40 + 1, step=2, sender=1, scale=scale)
        yield "message", message
    for share in range(layout.shares):
        kernels.reduce(message[share].expand(3, -1).contiguous(), result[share], seed=3, step=4, share=share, divisor=7)
    yield "reduced message", result
    kernels.decode(result, values[0])
    yield "mean", values[0]
    for dtype in (torch.float16, torch.bfloat16):
        halves = values[1].view(dtype)[: layout.elements]
        kernels.decode(result, halves)
        yield f"mean in {dtype}", values[1]
        kernels.encode(halves, message, seed=5, step=6, sender=0)
        yield f"message of {dtype}", message


def self_check_bytes(bits: int) -> int:
    """Returns the most memory that the check holds on a GPU."""
    layout = Layout(bits, CHECKED_SIZES, CHECKED_RANKS)
    return 8 * layout.elements + 2 * layout.message_bytes + 3 * layout.share_bytes
