# SPDX-License-Identifier: Apache-2.0
"""Builds a model without allocating its weights, and gives the weights the types of each recorded step."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch.nn.modules.module import register_module_parameter_registration_hook
from torch.nn.parameter import is_lazy
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils.weak import WeakIdKeyDictionary

from mergewise_export.shapes.fake import Fakes, NeedsValuesError, aten, has_large_result, mapped, on_meta, tensors_in


class _SkipInitialization(TorchDispatchMode):
    def __torch_dispatch__(self, operator: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        operands = tensors_in([*args, *kwargs.values()])
        if not any(tensor.is_meta for tensor in operands):
            if not operands and has_large_result(operator, args, kwargs):
                kwargs["device"] = "meta"
            return operator(*args, **kwargs)
        if operator is aten._local_scalar_dense.default:
            raise NeedsValuesError
        if operator._schema.name.endswith("_") and torch.Tag.inplace_view not in operator.tags:
            return args[0]
        if "device" in kwargs:
            kwargs["device"] = "meta"
        return operator(*mapped(lambda tensor: tensor if tensor.is_meta else on_meta(tensor), args), **kwargs)


def build_without_weights(build: Callable[[], Any]) -> Any:
    """Returns the model with its parameters on the meta device. Buffers keep their values where that is possible."""
    replaced = WeakIdKeyDictionary()

    def to_meta(_module: torch.nn.Module, _name: str, parameter: torch.nn.Parameter) -> Any:
        if is_lazy(parameter) or parameter.is_meta:
            return parameter
        if parameter not in replaced:
            replaced[parameter] = torch.nn.Parameter(on_meta(parameter), parameter.requires_grad)
            vars(replaced[parameter]).update(vars(parameter))
        return replaced[parameter]

    with register_module_parameter_registration_hook(to_meta), _SkipInitialization():
        try:
            return build()
        except Exception as error:
            # `weight.data = values` needs both tensors on one device.
            if "incompatible tensor type" not in str(error):
                raise
        with torch.device("meta"):
            return build()


class Weights:
    """Remembers a model's parameters and buffers as they were built, so that each step starts from those."""

    def __init__(self, model: torch.nn.Module) -> None:
        self._places: list[tuple[dict[str, Any], str, torch.Tensor]] = [
            (table, key, tensor)
            for module in model.modules()
            for table in (module._parameters, module._buffers, vars(module))
            for key, tensor in table.items()
            if isinstance(tensor, torch.Tensor) and (table is not vars(module) or tensor.is_meta)
        ]

    def install(
        self, trained: torch.dtype, frozen: torch.dtype, fakes: Fakes | None, buffers: torch.dtype | None = None
    ) -> None:
        made: dict[int, torch.Tensor] = {}  # Tied weights stay tied.
        for table, key, old in self._places:
            if id(old) not in made:
                is_parameter = isinstance(old, torch.nn.Parameter)
                dtype = (trained if old.requires_grad else frozen) if is_parameter else buffers or trained
                dtype = dtype if old.is_floating_point() else old.dtype
                if fakes and (is_parameter or old.is_meta):
                    new = fakes.like(old, dtype)
                else:
                    new = old.detach().to(dtype, copy=not is_parameter)
                made[id(old)] = torch.nn.Parameter(new, old.requires_grad) if is_parameter else new
            table[key] = made[id(old)]
