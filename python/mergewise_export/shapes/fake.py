# SPDX-License-Identifier: Apache-2.0
"""Runs operators on a mixture of fake and real tensors.

Whatever depends on a weight is fake. Whatever follows from the inputs and buffers alone keeps its values, so that a
model can inspect its masks, lengths and position ids.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from typing import Any
from unittest import mock

import torch
from torch._subclasses import fake_tensor
from torch._subclasses.fake_tensor import FakeTensor, FakeTensorMode
from torch.multiprocessing.reductions import StorageWeakRef

aten = torch.ops.aten
# A larger result is fake even if its values could be computed. Models rarely inspect floats.
_MOST_REAL_BYTES = 64 << 20
_MOST_REAL_FLOAT_BYTES = 4 << 20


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
    return any(
        tensor.numel() * tensor.element_size()
        > (_MOST_REAL_FLOAT_BYTES if tensor.is_floating_point() else _MOST_REAL_BYTES)
        for tensor in tensors_in([result])
    )


class Fakes:
    """Makes fake CPU tensors, and runs operators on them from inside a dispatch mode."""

    def __init__(self) -> None:
        self._mode = FakeTensorMode(allow_non_fake_inputs=True, allow_fallback_kernels=True)
        # These real tensors were overwritten with fake values. A weak reference keeps an id unique.
        self._overwritten: dict[int, StorageWeakRef] = {}
        # Repeated blocks repeat their operators, and this cache is several times as fast as that of the mode.
        self._results: dict[Any, Any] = {}

    def like(self, tensor: torch.Tensor, dtype: torch.dtype | None = None) -> torch.Tensor:
        return self._empty(tensor.shape, tensor.stride(), dtype or tensor.dtype)

    def _empty(self, shape: Any, strides: Any, dtype: torch.dtype) -> torch.Tensor:
        return self._from_meta(torch.empty_strided(shape, strides, dtype=dtype, device="meta"))

    def _from_meta(self, tensor: torch.Tensor) -> torch.Tensor:
        fake: torch.Tensor = FakeTensor(self._mode, tensor, torch.device("cpu"))
        return fake

    def has_values(self, tensor: torch.Tensor) -> bool:
        return not (isinstance(tensor, FakeTensor) or tensor.is_meta or storage_id(tensor) in self._overwritten)

    def guard(self, method: str) -> AbstractContextManager[Any]:
        """Keeps a method that bypasses the dispatcher from returning the old values of an overwritten tensor."""
        own = getattr(torch.Tensor, method)

        def guarded(tensor: torch.Tensor, **options: Any) -> Any:
            if not self.has_values(tensor):
                raise NeedsValuesError
            return own(tensor, **options)

        return mock.patch.object(torch.Tensor, method, guarded)

    def run(self, operator: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        if operator in _PLAIN_VIEWS and isinstance(args[0], FakeTensor) and args[0].layout == torch.strided:
            with fake_tensor.in_kernel_invocation_manager(self._mode):
                view = operator(*args, **kwargs)
            return self._from_meta(view)
        operands = tensors_in([*args, *kwargs.values()])
        if operator.is_view and not isinstance(args[0], FakeTensor):
            return operator(*args, **kwargs)
        if all(map(self.has_values, operands)) and not has_large_result(operator, args, kwargs):
            return operator(*args, **kwargs)
        written = args[0] if _overwrites_first(operator) else kwargs.get("out")
        for tensor in tensors_in([written]):
            if not isinstance(tensor, FakeTensor):
                self._overwritten[storage_id(tensor)] = StorageWeakRef(tensor.untyped_storage())
                if tensor is written:
                    return tensor
        return self._run_without_values(operator, args, kwargs)

    def _run_without_values(self, operator: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        if operator in _FACTORIES and _is_forward() and not has_large_result(operator, args, kwargs):
            return operator(on_meta(args[0]), *args[1:], **{**kwargs, "device": "cpu"})
        if operator in (aten.isnan.default, aten.isinf.default):
            return torch.tensor(False).expand(args[0].shape)
        if operator is aten._ctc_loss.Tensor and all(map(self.has_values, args[2:4])):
            operator, args = aten._ctc_loss.default, (*args[:2], args[2].tolist(), args[3].tolist(), *args[4:])
        if operator is aten._ctc_loss.default:
            frames, batch, _ = args[0].shape
            return args[0].new_empty(batch), args[0].new_empty(batch, frames, 2 * max(args[3]) + 1)
        if operator.overloadpacket is aten._ctc_loss_backward:
            return self.like(args[1])
        if operator is aten.index.Tensor:
            args = (args[0], self._without_masks(args[1]))
        elif operator is aten.masked_select.default and self.has_values(args[1]):
            mask = args[1].expand(torch.broadcast_shapes(args[0].shape, args[1].shape))
            operator, args = aten.new_empty.default, (args[0], [int(mask.sum())])
        return self._run_fake(operator, args, kwargs)

    def _run_fake(self, operator: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        key = (operator, _signature(args), _signature(list(kwargs.items())))
        if key in self._results:
            return self._empty(*self._results[key])
        args, kwargs = mapped(self._as_fake, (args, kwargs))
        try:
            with self._mode:
                result = operator(*args, **kwargs)
        except (fake_tensor.DataDependentOutputException, fake_tensor.DynamicOutputShapeException) as error:
            raise NeedsValuesError from error
        is_dense = isinstance(result, torch.Tensor) and result.layout == torch.strided
        if is_dense and storage_id(result) not in map(storage_id, tensors_in([*args, *kwargs.values()])):
            self._results[key] = _signature(result)
        return result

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


_PLAIN_VIEWS = {
    *(getattr(aten, name).default for name in ("view", "_unsafe_view", "t", "permute", "unsqueeze", "expand")),
    aten.transpose.int,
    aten.slice.Tensor,
    aten.select.int,
}


def _signature(value: Any) -> Any:
    if isinstance(value, torch.Tensor):
        return value.shape, value.stride() if value.layout == torch.strided else None, value.dtype
    return tuple(map(_signature, value)) if isinstance(value, (list, tuple)) else (type(value), value)


def _is_forward() -> bool:
    return torch._C._current_graph_task_id() == -1


def _overwrites_first(operator: Any) -> bool:
    alias = operator._schema.arguments[0].alias_info if operator._schema.is_mutable else None
    return alias is not None and alias.is_write
