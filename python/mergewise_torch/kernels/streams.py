# SPDX-License-Identifier: Apache-2.0
"""Chooses the CUDA stream on which the hook waits for a collective, and rejects a stream that is being captured."""

from __future__ import annotations

import functools
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch.futures import Future

from mergewise_torch.errors import CompressionError


def after(work: dist.Work, device: torch.device, arrived: Callable[..., torch.Tensor]) -> Future[torch.Tensor]:
    """Returns a future of arrived(future of `work`). The callback must wait for the future that it gets.

    Future.then() would put each wait on the next of PyTorch's 32 pooled streams. These share the GPU's 8 work queues
    with the backward pass, which would stall behind some of the waits.
    """
    future = work.get_future()
    # NCCL's future is done as soon as the collective is enqueued. Waiting for Gloo's would block the host.
    if device.type != "cuda" or not future.done():
        return future.then(arrived)
    result = new_future(device)
    with torch.cuda.stream(own_stream(device)):
        result.set_result(arrived(future))
    return result


def new_future(device: torch.device) -> Future[torch.Tensor]:
    return Future(devices=None if device.type == "cpu" else [device])


@functools.cache
def own_stream(device: torch.device) -> torch.cuda.Stream:
    # Streams of a high priority come from another pool than those of other code's callbacks.
    return torch.cuda.Stream(device, priority=-1)


def is_capturing(tensor: torch.Tensor) -> bool:
    if not tensor.is_cuda:
        return False
    with torch.cuda.device(tensor.device):
        return bool(torch.cuda.is_current_stream_capturing())


def refuse_capture(buffer: torch.Tensor) -> None:
    """A replay runs no Python. It would repeat one step's random draws, and read a loss scale that has been freed."""
    if is_capturing(buffer):
        raise CompressionError(
            "the compression hook cannot be captured in a CUDA graph, whose replays would repeat one step's random "
            "draws, loss scale and step count: capture only the model, as torch.cuda.make_graphed_callables() "
            "does before DDP wraps it, or train without the hook"
        )
