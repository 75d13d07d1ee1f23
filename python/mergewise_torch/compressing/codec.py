# SPDX-License-Identifier: Apache-2.0
"""Runs the compression kernels on PyTorch tensors, without torch.distributed."""

import ctypes
import math
import threading
import weakref
from collections.abc import Callable, Sequence

import torch

from mergewise_torch.compressing.scratch import SharedScratch
from mergewise_torch.compressing.settings import Settings, settings_of
from mergewise_torch.kernels import library
from mergewise_torch.kernels.arguments import checked_pointer, launch, require_within

SUMMED_AS = (None, torch.float32, torch.float16, torch.bfloat16)


class Codec:
    """Compresses the gradients of some tensors into one message, and decompresses all ranks' messages into their mean.

    Gradients and means are flat fp32 tensors, and messages are uint8. A `memory` is a rank's error-feedback or momentum
    state, also in flat fp32. One codec can serve several simulated ranks, each with its own state and message.
    `first_id` is the number of tensors in earlier buckets. Together with the rank and the iteration, it seeds the
    random draws. Codecs that never compress at the same time can share one `scratch`.
    """

    def __init__(
        self,
        settings: Settings | str,
        shapes: Sequence[Sequence[int]],
        ranks: int,
        *,
        first_id: int = 0,
        device: torch.device | str = "cpu",
        scratch: SharedScratch | None = None,
    ) -> None:
        self.settings = settings_of(settings) if isinstance(settings, str) else settings
        sizes = [math.prod(shape) for shape in shapes]
        if any(length < 0 for shape in shapes for length in shape):
            raise ValueError(f"the shapes are {list(shapes)}, expected no negative length")
        require_within(("the number of ranks", ranks, 1, 2**16 - 1))
        require_within(("first_id", first_id, 0, 2**32 - len(sizes)))
        self.ranks, self.elements, self.device = ranks, sum(sizes), torch.device(device)
        self._library = library.load(self.device.type)
        if self.device.type == "cuda" and self.device.index is None:
            self.device = torch.device("cuda", torch.cuda.current_device())
        elif self.device.type == "cpu":
            self.device = torch.device("cpu")  # Tensors on the CPU have no index.
        self._handle = ctypes.c_void_p()
        self._library.mw_open(
            self.settings.complete.encode(),
            ranks,
            first_id,
            len(sizes),
            (ctypes.c_uint64 * len(sizes))(*sizes),
            bytes(len(shape) == 1 for shape in shapes),
            self.settings.apart,
            ctypes.byref(self._handle),
        )
        # At exit, a thread of the process group may still be decompressing.
        weakref.finalize(self, self._library.mw_close, self._handle).atexit = False
        first = self._format(0)
        self.state_floats: int = first.state_floats  # floats of state per element, interleaved
        self.summed_as = SUMMED_AS[first.summed_as]  # The type in which an all-reduce adds messages; None: all-gather.
        self.scratch_bytes: int = first.scratch_bytes
        self.shared_scratch_bytes: int = first.shared_scratch_bytes
        self._scratch: torch.Tensor | None = None
        self._shared = scratch or SharedScratch()
        self._shared.reserve(self, self.device, self.shared_scratch_bytes)
        self._lock = threading.Lock()

    def message_bytes(self, iteration: int = 0) -> int:
        """Returns the size of one rank's message. Only the warm-up of dgc makes it depend on the iteration."""
        return int(self._format(iteration).message_bytes)

    def new_memory(self) -> torch.Tensor:
        return torch.zeros(self.state_floats * self.elements, dtype=torch.float32, device=self.device)

    def new_message(self, iteration: int = 0) -> torch.Tensor:
        return torch.zeros(self.message_bytes(iteration), dtype=torch.uint8, device=self.device)

    def allocate(self) -> None:
        """Allocates the scratch memory for the current stream now, which the first compress() would do otherwise."""
        self._run(lambda *_: None, library.Call(), self.shared_scratch_bytes)

    def compress(
        self, gradient: torch.Tensor, memory: torch.Tensor, message: torch.Tensor, *, rank: int, iteration: int
    ) -> None:
        """Writes `message` and updates `memory`. The gradient stays as it is."""
        require_within(("the rank", rank, 0, self.ranks))
        call = library.Call(
            values=checked_pointer("gradient", gradient, torch.float32, self.elements, self.device),
            state=checked_pointer("memory", memory, torch.float32, self.state_floats * self.elements, self.device),
            messages=checked_pointer("message", message, torch.uint8, self.message_bytes(iteration), self.device),
            iteration=iteration,
            rank=rank,
        )
        self._run(self._library.mw_compress, call, self.shared_scratch_bytes)

    def decompress(self, received: torch.Tensor, mean: torch.Tensor, *, iteration: int) -> None:
        """Writes `mean`. `received` has the ranks' messages in order, or their sum in the type `summed_as`.

        If any rank's gradient was not finite, the whole mean is NaN.
        """
        size = self.message_bytes(iteration) * (self.ranks if self.summed_as is None else 1)
        call = library.Call(
            values=checked_pointer("mean", mean, torch.float32, self.elements, self.device),
            messages=checked_pointer("received messages", received, torch.uint8, size, self.device),
            iteration=iteration,
        )
        self._run(self._library.mw_decompress, call)

    def _format(self, iteration: int) -> library.Format:
        require_within(("the iteration", iteration, 0, 2**32))
        answer = library.Format()
        self._library.mw_format(self._handle, iteration, ctypes.byref(answer))
        return answer

    def _run(self, function: Callable[..., None], call: library.Call, shared_bytes: int = 0) -> None:
        stream = torch.cuda.current_stream(self.device).cuda_stream if self.device.type == "cuda" else None
        with self._lock:
            if self._scratch is None:
                self._scratch = self._new_scratch()
            call.scratch = self._scratch.data_ptr()
            shared = self._shared.get(self.device, stream, shared_bytes) if shared_bytes > 0 else None
            call.shared_scratch = None if shared is None else shared.data_ptr()
            launch(function, self.device, call, self._handle)

    def _new_scratch(self) -> torch.Tensor:
        sizes = self._format(0)
        scratch = torch.empty(sizes.scratch_bytes, dtype=torch.uint8, device=self.device)
        if sizes.layout_bytes > 0:
            # A copy from pageable memory could make the host wait for the stream.
            layout = torch.empty(sizes.layout_bytes, dtype=torch.uint8, device="cpu", pin_memory=True)
            ctypes.memmove(layout.data_ptr(), self._library.mw_layout(self._handle), sizes.layout_bytes)
            scratch[: sizes.layout_bytes].copy_(layout, non_blocking=True)
        return scratch


def carry_over(
    state: torch.Tensor, copy: torch.Tensor, finite: torch.Tensor | None, ratio: torch.Tensor | None
) -> None:
    """Prepares flat error-feedback state for a step under a loss scale, in one pass.

    The state is restored from `copy` if the scalar `finite` is false, and is multiplied by the scalar `ratio`. `copy`
    receives the result, made finite as by nan_to_num().
    """
    device, floats = state.device, state.numel()
    carry = library.Carry(
        state=checked_pointer("state", state, torch.float32, floats, device),
        copy=checked_pointer("copy", copy, torch.float32, floats, device),
        floats=floats,
        finite=None if finite is None else checked_pointer("flag", finite, torch.bool, 1, device),
        ratio=None if ratio is None else checked_pointer("ratio", ratio, torch.float32, 1, device),
    )
    launch(library.load(device.type).mw_carry_over, device, carry)
