# SPDX-License-Identifier: Apache-2.0
"""Finds and loads the compression kernels' shared libraries. kernels/capi/mergewise.h declares their functions."""

import ctypes
import functools
import os
from ctypes import c_char_p, c_float, c_int, c_int32, c_uint32, c_uint64, c_void_p
from pathlib import Path

import torch

from mergewise_torch.binary import binaries_at
from mergewise_torch.errors import CompressionError

INTERFACE = 5
FILES = {"cpu": "libmergewise_compress.so", "cuda": "libmergewise_compress_cuda.so"}
BAD_INPUT = 1


class Format(ctypes.Structure):
    _fields_ = [
        (name, c_uint64)
        for name in (
            "message_bytes",
            "scratch_bytes",
            "shared_scratch_bytes",
            "layout_bytes",
            "state_floats",
            "summed_as",
        )
    ]


class Call(ctypes.Structure):
    _fields_ = [
        ("values", c_void_p),
        ("state", c_void_p),
        ("messages", c_void_p),
        ("scratch", c_void_p),
        ("shared_scratch", c_void_p),
        ("stream", c_void_p),
        ("device", c_int32),
        ("iteration", c_uint32),
        ("rank", c_uint32),
    ]


class Carry(ctypes.Structure):
    _fields_ = [
        ("state", c_void_p),
        ("copy", c_void_p),
        ("floats", c_uint64),
        ("finite", c_void_p),
        ("ratio", c_void_p),
        ("stream", c_void_p),
        ("device", c_int32),
    ]


class BlocksCall(ctypes.Structure):
    _fields_ = [
        ("layout", c_void_p),
        ("input", c_void_p),
        ("output", c_void_p),
        ("stream", c_void_p),
        ("seed", c_uint64),
        ("stride", c_uint64),
        ("step", c_uint32),
        ("sender", c_uint32),
        ("first_share", c_uint32),
        ("share_count", c_uint32),
        ("inputs", c_uint32),
        ("factor", c_float),
        ("device", c_int32),
        ("dtype", c_uint32),
        ("is_sum", c_uint32),
    ]


CHECKED: dict[str, list[type]] = {
    "mw_check_device": [c_int32],
    "mw_complete": [c_char_p, ctypes.POINTER(c_char_p)],
    "mw_open": [c_char_p, c_uint32, c_uint32, c_uint32, c_void_p, c_void_p, c_int, ctypes.POINTER(c_void_p)],
    "mw_format": [c_void_p, c_uint32, ctypes.POINTER(Format)],
    "mw_compress": [c_void_p, ctypes.POINTER(Call)],
    "mw_decompress": [c_void_p, ctypes.POINTER(Call)],
    "mw_carry_over": [ctypes.POINTER(Carry)],
    "mw_blocks_open": [c_uint32, c_uint32, c_uint32, c_void_p, c_void_p, ctypes.POINTER(c_void_p)],
    **{f"mw_blocks_{kernel}": [c_void_p, ctypes.POINTER(BlocksCall)] for kernel in ("encode", "reduce", "decode")},
}


def directories() -> list[Path]:
    """Returns where to search: MERGEWISE_LIBRARIES if set, or else this installation and the binary's lib directory."""
    if named := os.environ.get("MERGEWISE_LIBRARIES"):
        return [Path(named)]
    modules = Path(__file__).resolve().parents[2]
    programs = [next(binaries_at([name]), None) for name in (os.environ.get("MERGEWISE_PROGRAM"), "mergewise") if name]
    return [
        modules / "mergewise/lib",
        modules.parent / "build/release/lib",
        *(Path(binary).resolve().parent.parent / "lib" for binary in programs if binary),
        modules.parent / "build/lib",
    ]


def check_device(device: torch.device) -> None:
    """Raises CompressionError with the reason if the kernels cannot run on the device."""
    _refuse_unsupported(device.type)
    load(device.type).mw_check_device(device.index or 0)


def why_unsupported(device_type: str) -> str:
    """Returns why no build has kernels for such a device, or "" if a build can have them."""
    # PyTorch for ROCm calls its devices "cuda" too.
    if device_type == "cuda" and torch.version.hip:
        return (
            f"the gradients are on an AMD GPU (ROCm {torch.version.hip}), but the compression kernels run only on "
            "NVIDIA GPUs and on CPUs"
        )
    if device_type not in FILES:
        return f"the gradients are on a device of type '{device_type}', but the compression kernels run on cpu and cuda"
    return ""


def _refuse_unsupported(device_type: str) -> None:
    if reason := why_unsupported(device_type):
        raise CompressionError(f"{reason}: train without the hook, or with 'int8' or 'int4', which need no kernels")


def find(device_type: str) -> Path:
    _refuse_unsupported(device_type)
    name, places = FILES[device_type], directories()
    for place in places:
        if (place / name).is_file():
            return place / name
    with_nvcc = ", built where there is nvcc" if device_type == "cuda" else ""
    raise CompressionError(
        f"compression needs {name}, which is not in {' or '.join(map(str, places))}: compile it with "
        f"`pip install CLONE`{with_nvcc}, or name the library's directory in MERGEWISE_LIBRARIES"
    )


@functools.cache
def load(device_type: str) -> ctypes.CDLL:
    """Loads the library. Its calls release the GIL, and raise ValueError for bad input or else CompressionError."""
    path = find(device_type)
    try:
        library = ctypes.CDLL(str(path.resolve()))
        interface = library.mw_interface()
    except (OSError, AttributeError) as error:
        raise CompressionError(f"{path} cannot be loaded ({error}): install or build mergewise again") from None
    if interface != INTERFACE:
        raise CompressionError(
            f"{path} has interface {interface}, expected {INTERFACE}: install or build the same "
            "version of mergewise as that of mergewise_torch"
        )

    def check(status: object, *_: object) -> None:
        if status != 0:
            raise (ValueError if status == BAD_INPUT else CompressionError)(library.mw_error().decode(errors="replace"))

    library.mw_error.restype = c_char_p
    library.mw_layout.argtypes, library.mw_layout.restype = [c_void_p], c_void_p
    library.mw_close.argtypes, library.mw_close.restype = [c_void_p], None
    library.mw_blocks_layout.argtypes, library.mw_blocks_layout.restype = [c_void_p, c_void_p], c_void_p
    library.mw_blocks_close.argtypes, library.mw_blocks_close.restype = [c_void_p], None
    for name, arguments in CHECKED.items():
        function = getattr(library, name)
        function.argtypes, function.errcheck = arguments, check
    return library
