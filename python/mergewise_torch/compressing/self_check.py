# SPDX-License-Identifier: Apache-2.0
"""Compares a GPU's compression kernels with those of the CPU, which must give the same bits.

The comparison also loads the kernels. So a missing kernel image, or the driver's compilation of PTX, does not come in
the middle of a backward pass.
"""

import contextlib
import math
from collections.abc import Iterator, Sequence

import torch

from mergewise_torch import quantized
from mergewise_torch.compressing.codec import Codec, carry_over
from mergewise_torch.compressing.settings import Settings
from mergewise_torch.errors import CompressionError
from mergewise_torch.kernels import library, same_bits

# Small and large buckets have kernels of their own. The odd sizes leave the last tile of each tensor partly filled.
BUCKETS = ([(61, 67), (67,)], [(2039, 2053), (2053,), (13, 7)])
RANKS = 2


class SelfCheck:
    """Checks each GPU of the parameters once, when it is made or called. It is no collective, and the host waits.

    Only a call raises CompressionError, so that all ranks can learn of it together. The model may have moved by then.
    """

    def __init__(self, settings: Settings, parameters: Sequence[torch.Tensor]) -> None:
        self._settings, self._parameters = settings, parameters
        self._failures: dict[torch.device, CompressionError | None] = {}
        with contextlib.suppress(CompressionError):
            self()

    def __call__(self) -> None:
        for device in (parameter.device for parameter in self._parameters if parameter.is_cuda):
            if device not in self._failures:
                try:
                    _check_kernels(self._settings, device)
                    self._failures[device] = None
                except CompressionError as error:  # Its traceback holds the memory of the check.
                    self._failures[device] = CompressionError(*error.args)
            if (failure := self._failures[device]) is not None:
                raise CompressionError(*failure.args)


def _check_kernels(settings: Settings, device: torch.device) -> None:
    if settings.bits:
        return quantized.devices.check_kernels(settings.bits, device)

    def results_on(target: torch.device) -> Iterator[tuple[str, torch.Tensor]]:
        library.check_device(device)
        for shapes in BUCKETS:
            yield from _results(settings, shapes, target)

    same_bits.require(settings.text, device, results_on)


def _results(
    settings: Settings, shapes: Sequence[Sequence[int]], device: torch.device
) -> Iterator[tuple[str, torch.Tensor]]:
    """Yields what a training would use. Messages are left out, since they may have bytes that nobody reads."""
    codec = Codec(settings, shapes, RANKS, device=device)
    # The ranks share their state, so that the second one finds a residual.
    state, messages = codec.new_memory(), [codec.new_message() for _ in range(RANKS)]
    values = torch.empty(codec.elements, dtype=torch.float32, device=device)
    generator = torch.Generator("cpu").manual_seed(0)  # The training's random state stays as it is.
    for rank, message in enumerate(messages):
        values.copy_(torch.randn(codec.elements, generator=generator, dtype=torch.float32, device="cpu"))
        codec.compress(values, state, message, rank=rank, iteration=0)
    yield "state", state
    for received in [torch.cat(messages)] if codec.summed_as is None else messages:
        codec.decompress(received, values.fill_(math.nan), iteration=0)
        yield "mean", values
    if codec.state_floats > 0:
        carry_over(
            state[: codec.elements],
            values,
            torch.ones((), dtype=torch.bool, device=device),
            torch.full((), 0.5, dtype=torch.float32, device=device),
        )
        yield "rescaled state", state
        yield "saved state", values


def self_check_bytes(settings: Settings, device: torch.device) -> int:
    """Returns the most memory that the check holds on a device."""
    if device.type != "cuda":
        return 0
    if settings.bits:
        return quantized.devices.self_check_bytes(settings.bits)
    codec = Codec(settings, BUCKETS[-1], RANKS, device=device)
    return (
        4 * codec.elements * (1 + codec.state_floats)
        + 2 * RANKS * codec.message_bytes()
        + codec.scratch_bytes
        + codec.shared_scratch_bytes
    )
