# SPDX-License-Identifier: Apache-2.0
"""Compares what a GPU's kernels compute with what the CPU's do, bit by bit."""

from collections.abc import Callable, Iterable

import torch

from mergewise_torch.errors import CompressionError

Results = Iterable[tuple[str, torch.Tensor]]


def require(compressor: str, device: torch.device, results_on: Callable[[torch.device], Results]) -> None:
    """Raises CompressionError for the first named result that differs, or if the kernels cannot run."""
    check = f"the self-check of '{compressor}' on {device}"
    try:
        for (what, expected), (_, actual) in zip(results_on(torch.device("cpu")), results_on(device), strict=True):
            differs = expected.view(torch.int32) != actual.cpu().view(torch.int32)
            if count := int(differs.sum()):
                words = f"{count} of {differs.numel()} words of the {what}"
                break
        else:
            return
    except CompressionError as error:
        raise CompressionError(f"{check} could not run: {error}") from None
    raise CompressionError(
        f"{check} found that {words} differ from the CPU's: train without the hook, and report "
        "this with the output of gpu_check.sh"
    )
