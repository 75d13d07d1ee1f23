# SPDX-License-Identifier: Apache-2.0
"""Faster gradient communication for PyTorch's DistributedDataParallel (DDP).

    import mergewise
    mergewise.tune(model)    # on all ranks, before training

tune() searches for the fastest buckets during the first steps of a training run, and find_buckets() does so before it.
compress_gradients(model, "int8") compresses the gradients under DDP or HSDP, and compression() makes a DDP
communication hook for that. defer_updates() overlaps DDP's communication with the next forward pass.
Importing this package does not import PyTorch.

Messages are printed to standard output, unless you configure the logger "mergewise". Give that logger a handler to
redirect them, or the level WARNING to silence them.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

from mergewise._binary import main as main

if TYPE_CHECKING:
    from mergewise_export import __version__
    from mergewise_torch import (
        BucketError,
        CompressionError,
        CompressionState,
        DeferredUpdates,
        MergewiseError,
        Tuning,
        compress_gradients,
        compression,
        defer_updates,
        find_buckets,
        tune,
    )

__all__ = [
    "BucketError",
    "CompressionError",
    "CompressionState",
    "DeferredUpdates",
    "MergewiseError",
    "Tuning",
    "__version__",
    "compress_gradients",
    "compression",
    "defer_updates",
    "find_buckets",
    "tune",
]

if not TYPE_CHECKING:  # A type checker that saw this function would accept every misspelled name.

    def __getattr__(name: str) -> object:
        # Every rank of the `mergewise` command starts here, and needs none of these names.
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module("mergewise_export" if name == "__version__" else "mergewise_torch"), name)


def __dir__() -> list[str]:
    return sorted({*__all__, "main", *(name for name in globals() if name.startswith("__"))})
