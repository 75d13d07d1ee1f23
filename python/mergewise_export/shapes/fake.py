# SPDX-License-Identifier: Apache-2.0
"""Runs operators on a mixture of fake and real tensors.

Whatever depends on a weight is fake. Whatever follows from the inputs and buffers alone keeps its values, so that a
model can inspect its masks, lengths and position ids.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import torch
from torch._subclasses import fake_tensor
from torch._subclasses.fake_tensor import FakeTensor, FakeTensorMode

aten = torch.ops.aten
# A larger result is fake even if its values could be computed.
MOST_REAL_BYTES = 64 << 20


class NeedsValuesError(Exception):
    """The model has asked for the values of a fake tensor."""


def tensors_in(values: Iterable[Any]) -> list[torch.Tensor]:
    found = []
    for value in values:
        if isinstance(value, torch.Tensor):
            found.append(value)
        elif isinstance(value, (list, tuple)):
            found += tensors_in(value)
    return found


def mapped(change: Callable[[torch.Tensor], Any], value: Any) -> Any:
    """Applies `change` to the tensors in an operator's arguments or results."""
    if isinstance(value, torch.Tensor):
        return change(value)
    if isinstance(value, dict):
        return {key: mapped(change, part) for key, part in value.items()}
    return type(value)(mapped(change, part) for part in value) if type(value) in (list, tuple) else value


def storage_id(tensor: torch.Tensor) -> int:
    return tensor.untyped_storage()._cdata if tensor.layout == torch.strided else id(tensor)


def on_meta(tensor: torch.Tensor) -> torch.Tensor:
    return torch.empty_strided(tensor.shape, tensor.stride(), dtype=tensor.dtype, device="meta")


def has_large_result(operator: Any, args: Any, kwargs: dict[str, Any]) -> bool:
    if operator.is_view or operator._schema.is_mutable:
        return False
    if any(argument.name == "device" and argument.kwarg_only for argument in operator._schema.arguments):
        kwargs = {**kwargs, "device": "meta"}
    try:
        result = operator(*mapped(on_meta, args), **mapped(on_meta, kwargs))
    except Exception:  # The size depends on values, or the real call will report the error.
        return False
    return any(tensor.numel() * tensor.element_size() > MOST_REAL_BYTES for tensor in tensors_in([result]))


class Fakes:
    """Makes fake CPU tensors, and runs operators on them from inside a dispatch mode."""

    def __init__(self) -> None:
        self._mode = FakeTensorMode(allow_non_fake_inputs=True, allow_fallback_kernels=True)
        # These real tensors were overwritten with fake values. Holding them keeps their ids unique.
        self._overwritten: dict[int, torch.Tensor] = {}

    def like(self, tensor: torch.Tensor, dtype: torch.dtype | None = None) -> torch.Tensor:
        meta = torch.empty_strided(tensor.shape, tensor.stride(), dtype=dtype or tensor.dtype, device="meta")
        return FakeTensor(self._mode, meta, torch.device("cpu"))

    def has_values(self, tensor: torch.Tensor) -> bool:
        return not (isinstance(tensor, FakeTensor) or tensor.is_meta or storage_id(tensor) in self._overwritten)

    def run(self, operator: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        operands = tensors_in([*args, *kwargs.values()])
        if operator.is_view and not isinstance(args[0], FakeTensor):
            return operator(*args, **kwargs)
        if all(map(self.has_values, operands)) and not has_large_result(operator, args, kwargs):
            return operator(*args, **kwargs)
        if _overwrites_first(operator) and isinstance(args[0], torch.Tensor) and not isinstance(args[0], FakeTensor):
            self._overwritten[storage_id(args[0])] = args[0]
            return args[0]
        if operator in _FACTORIES and _is_forward() and not has_large_result(operator, args, kwargs):
            return operator(on_meta(args[0]), *args[1:], **{**kwargs, "device": "cpu"})
        if operator is aten.index.Tensor:
            args = (args[0], self._without_masks(args[1]))
        elif operator is aten.masked_select.default and self.has_values(args[1]):
            mask = args[1].expand(torch.broadcast_shapes(args[0].shape, args[1].shape))
            operator, args = aten.new_empty.default, (args[0], [int(mask.sum())])
        return self._run_fake(operator, mapped(self._as_fake, args), mapped(self._as_fake, kwargs))

    def _run_fake(self, operator: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        try:
            with self._mode:
                return operator(*args, **kwargs)
        except (fake_tensor.DataDependentOutputException, fake_tensor.DynamicOutputShapeException) as error:
            raise NeedsValuesError from error

    def _as_fake(self, tensor: torch.Tensor) -> torch.Tensor:
        return tensor if isinstance(tensor, FakeTensor) else self.like(tensor)

    def _without_masks(self, indices: list[torch.Tensor | None]) -> list[torch.Tensor | None]:
        """Replaces known masks by their indices, whose shapes give the shape of the result."""
        plain: list[torch.Tensor | None] = []
        for index in indices:
            if index is not None and index.dtype == torch.bool and self.has_values(index):
                plain += index.nonzero().unbind(1)
            else:
                plain.append(index)
        return plain


# These take only the type and the shape from their operand.
_FACTORIES = {
    getattr(aten, name).default
    for name in ("new_zeros", "new_ones", "new_full", "zeros_like", "ones_like", "full_like")
}


def _is_forward() -> bool:
    return torch._C._current_graph_task_id() == -1


def _overwrites_first(operator: Any) -> bool:
    alias = operator._schema.arguments[0].alias_info if operator._schema.is_mutable else None
    return alias is not None and alias.is_write
