# SPDX-License-Identifier: Apache-2.0
"""Checks each tensor and number that is passed to C, and calls a kernel on the current stream."""

import ctypes
from collections.abc import Callable

import torch

from mergewise_torch.kernels import library

COMPRESSED_TYPES = (torch.float32, torch.float16, torch.bfloat16)
MESSAGE_ALIGNMENT = 8


def launch(
    function: Callable[..., None],
    device: torch.device,
    call: library.Call | library.Carry | library.BlocksCall,
    *handle: ctypes.c_void_p,
) -> None:
    if device.type != "cuda":
        return function(*handle, ctypes.byref(call))
    with torch.cuda.device(device):
        call.device, call.stream = device.index, torch.cuda.current_stream().cuda_stream
        function(*handle, ctypes.byref(call))


def checked_pointer(
    what: str,
    tensor: torch.Tensor,
    dtype: torch.dtype,
    elements: int,
    device: torch.device,
    alignment: int = MESSAGE_ALIGNMENT,
) -> int:
    if not isinstance(tensor, torch.Tensor):
        raise TypeError(f"the {what} is a {type(tensor).__name__}, expected a tensor")
    if tensor.layout != torch.strided or not tensor.is_contiguous():
        raise ValueError(f"the {what} is sparse or has gaps, expected a contiguous tensor")
    if (tensor.dtype, tensor.device, tensor.numel()) != (dtype, device, elements):
        raise ValueError(
            f"the {what} has {tensor.numel()} elements of {tensor.dtype} on {tensor.device}, "
            f"expected {elements} of {dtype} on {device}"
        )
    pointer: int = tensor.data_ptr()
    if elements > 0 and pointer == 0:
        raise ValueError(f"the {what} has no memory of its own, expected a plain tensor")
    if dtype == torch.uint8 and pointer % alignment != 0:
        raise ValueError(f"the {what} is not aligned to {alignment} bytes: use a tensor of its own")
    return pointer


def require_within(*ranges: tuple[str, int, int, int]) -> None:
    """Checks a name, a number, its least value and its end each. ctypes would silently cut a number out of range."""
    for what, number, first, end in ranges:
        if not first <= number < end:
            raise ValueError(f"{what} is {number}, expected {first} to {end - 1}")
