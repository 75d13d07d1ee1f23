# SPDX-License-Identifier: Apache-2.0
"""Describes one sample of a model's default inputs, from which batches and the printed assumption follow."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import torch

from mergewise_export.errors import UsageError
from mergewise_export.libraries.job import Inputs, Sizes


def setting(config: Any, *keys: str, default: Any = None) -> Any:
    """Returns the first of the keys that the config sets."""
    values = (config.get(key) if isinstance(config, Mapping) else getattr(config, key, None) for key in keys)
    return next(filter(None, values), default)


def pair(size: Any) -> tuple[int, int]:
    """Returns the height and the width of a size in any of the forms that configs have."""
    if isinstance(size, Mapping):
        return size["height"], size["width"]
    return (size, size) if isinstance(size, int) else (size[-2:][0], size[-1])


class Sample:
    def __init__(self, sizes: Sizes) -> None:
        self.makers: dict[str, Callable[[int], Any]] = {}  # by the name of the model's argument
        self.parts: list[str] = []  # what a sample has, such as "128 tokens"
        self.notes: list[str] = []
        self._sizes = sizes
        self._length: int | None = None
        self._has_image = False

    def length(self, default: int) -> int:
        self._length = self._sizes.sequence_length or default
        return self._length

    def image(self, default: Any) -> tuple[int, int]:
        self._has_image = True
        return pair(self._sizes.image_size or default)

    def floats(self, name: str, *shape: int, what: str = "") -> None:
        self.makers[name] = lambda batch: torch.randn(batch, *shape)
        if what:
            self.parts.append(f"{what} of {' x '.join(map(str, shape))}")

    def repeated(self, name: str, value: Any) -> None:
        """Gives every sample this value."""
        self.makers[name] = lambda batch: torch.stack([torch.as_tensor(value)] * batch)

    def joined(self, name: str, value: torch.Tensor) -> None:
        """Takes the value for a batch of one, whose first axis need not be that of the samples."""
        self.makers[name] = lambda batch: torch.cat([value] * batch)

    def shared(self, name: str, value: Any) -> None:
        """Passes this value whatever the batch size is."""
        self.makers[name] = lambda batch: value

    def batch(self, size: int) -> dict[str, Any]:
        return {name: make(size) for name, make in self.makers.items()}

    def inputs(self) -> Inputs:
        has = " and ".join(filter(None, [", ".join(self.parts[:-1]), self.parts[-1]]))
        for flag, unused in (
            ("--sequence-length", self._sizes.sequence_length and not self._length),
            ("--image-size", self._sizes.image_size and not self._has_image),
        ):
            if unused:
                raise UsageError(f"{flag} does not apply to this model, whose sample has {has}: leave it out")
        return Inputs(self.batch, [f"A sample has {has}.", *self.notes], self._length)
