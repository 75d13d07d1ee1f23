# SPDX-License-Identifier: Apache-2.0
"""Runs the kernels of the quantized all-reduce in the C libraries, for CPUs and for NVIDIA GPUs."""

import ctypes
import weakref
from collections.abc import Callable

import torch

from mergewise_torch.kernels import arguments, library
from mergewise_torch.quantized.kernels import Kernels, Launch
from mergewise_torch.quantized.layout import Layout

DTYPES = {torch.float32: 0, torch.bfloat16: 1, torch.float16: 2}  # as MwBlocksCall numbers them


class NativeKernels(Kernels):
    """On a GPU, the constructor copies a table on the current stream, which later streams must have waited for."""

    def __init__(self, layout: Layout, device: torch.device | str = "cpu") -> None:
        super().__init__(layout, device)
        self._library, self._handle, count = library.load(self.device.type), ctypes.c_void_p(), len(layout.sizes)
        self._library.mw_blocks_open(
            layout.bits,
            layout.shares,
            count,
            (ctypes.c_uint64 * count)(*layout.sizes),
            (ctypes.c_uint32 * count)(*layout.ids),
            ctypes.byref(self._handle),
        )
        # At exit, another thread may still be decoding.
        weakref.finalize(self, self._library.mw_blocks_close, self._handle).atexit = False
        size = ctypes.c_uint64()
        self._address: int | None = self._library.mw_blocks_layout(self._handle, ctypes.byref(size))
        if self.device.type != "cpu" and size.value > 0:
            # A copy from pageable memory could make the host wait for the stream.
            table = torch.empty(size.value, dtype=torch.uint8, device="cpu", pin_memory=True)
            ctypes.memmove(table.data_ptr(), self._address or 0, size.value)
            self._table = table.to(self.device, non_blocking=True)
            self._address = self._table.data_ptr()

    def _encode(self, values: torch.Tensor, shares: torch.Tensor, launch: Launch) -> None:
        self._run(
            self._library.mw_blocks_encode, values, shares, launch, stride=values.shape[1], dtype=DTYPES[values.dtype]
        )

    def _reduce(self, received: torch.Tensor, result: torch.Tensor, launch: Launch) -> None:
        self._run(self._library.mw_blocks_reduce, received, result, launch)

    def _decode(self, message: torch.Tensor, values: torch.Tensor, launch: Launch) -> None:
        self._run(self._library.mw_blocks_decode, message, values, launch, dtype=DTYPES[values.dtype])

    def _run(
        self, function: Callable[..., None], source: torch.Tensor, target: torch.Tensor, launch: Launch, **fields: int
    ) -> None:
        call = library.BlocksCall(
            layout=self._address, input=source.data_ptr(), output=target.data_ptr(), **fields, **vars(launch)
        )
        arguments.launch(function, self.device, call, self._handle)
