# SPDX-License-Identifier: Apache-2.0
"""Watches the operators of one training step, and collects its layers and what autograd saves for them."""

from __future__ import annotations

import contextlib
import re
import weakref
from collections import Counter
from collections.abc import Iterator
from typing import Any

import torch
from torch.nn.modules.module import register_module_forward_hook, register_module_forward_pre_hook
from torch.utils._python_dispatch import TorchDispatchMode

from mergewise_export.errors import UsageError
from mergewise_export.shapes import layers
from mergewise_export.shapes.fake import Fakes, aten, mapped, storage_id, tensors_in
from mergewise_export.shapes.layers import FIRST_FACTOR, Layer, distinct_elements

_MOVES_NOTHING = re.compile(r"(new_)?empty.*|_unsafe_view|unsafe_(split|chunk).*|lift_fresh.*|scalar_tensor")
_ROUTING = (aten.topk.default, aten.argmax.default, aten.max.dim)
_NORMS = ("native_layer_norm", "native_group_norm", "native_batch_norm")
_ALMOST_ONE = 0.996
_MOST_OPERATORS = 50_000


class TooManyOperatorsError(UsageError):
    """A loop over positions would take hours to record."""


class _Saved:
    """Autograd holds this in place of a tensor, so it lives as long as that tensor would."""

    def __init__(self, tensor: torch.Tensor, for_backward: bool) -> None:
        self.node = _last_node()
        self.storage = tensor.untyped_storage() if tensor.layout == torch.strided else None
        self.tensor = tensor.detach() if for_backward else None


def _last_node() -> int:
    """Returns the number of the running operator's autograd node, which exists before the operator is dispatched."""
    return torch.autograd._get_sequence_nr() - 1


def _nodes_behind(loss: torch.Tensor) -> set[int]:
    seen, pending = set(), [loss.grad_fn]
    while pending:
        node: Any = pending.pop()
        if node is not None and node not in seen:
            seen.add(node)
            pending += [following for following, _ in node.next_functions]
    return {node._sequence_nr() for node in seen}


class Recorder(TorchDispatchMode):
    """Runs every operator, and records those inside `forward_pass()`. Without `fakes`, all tensors are real."""

    def __init__(self, model: torch.nn.Module, fakes: Fakes | None) -> None:
        super().__init__()
        self.layers: list[Layer] = []
        self.assumptions: dict[str, None] = {}
        self.logits: torch.Tensor | None = None  # This is the largest input of a cross entropy.
        self.called: set[str] = set()
        self.layer_drop = False  # This is set if a module with a list of layers draws one random number.
        self.modules = [model]  # This is the stack of the modules whose forward() is running.
        self._fakes = fakes
        self._module_names = {id(module): name for name, module in model.named_modules()}
        self._parameters = {storage_id(tensor): name for name, tensor in model.named_parameters()}
        self._weight_copies: list[torch.Tensor] = []  # These stay alive so that no other tensor reuses their ids.
        self._names: Counter[str] = Counter()
        self._saved: list[weakref.ref[_Saved]] = []
        self._open: Layer | None = None  # The next operator may join this layer.
        self._records = False
        self._operators = 0

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        # Nothing is compiled here, and PyTorch's guard against compilation would slow every operator.
        return False

    @contextlib.contextmanager
    def forward_pass(self, for_backward: bool) -> Iterator[None]:
        def pack(tensor: torch.Tensor) -> _Saved:
            saved = _Saved(tensor, for_backward)
            self._saved.append(weakref.ref(saved))
            return saved

        def unpack(saved: Any) -> Any:
            return saved.tensor

        def enter(module: torch.nn.Module, _inputs: Any) -> None:
            if getattr(module, "sparse", False) is True:
                self.assume("Sparse gradients count as dense.")
            self.modules.append(module if id(module) in self._module_names else self.modules[-1])
            if isinstance(module, torch.nn.RNNBase):
                self.assume("Recurrent layers run step by step here, which is slower than cuDNN's.")
            self.called.add(self._module_names[id(self.modules[-1])])

        def leave(*_: Any) -> None:
            self.modules.pop()

        with contextlib.ExitStack() as stack:
            stack.enter_context(register_module_forward_pre_hook(enter))
            stack.enter_context(register_module_forward_hook(leave, always_call=True))
            stack.enter_context(torch.autograd.graph.saved_tensors_hooks(pack, unpack))
            stack.enter_context(self.recording(True))
            if self._fakes:
                stack.enter_context(self._fakes.guard("tolist"))
                stack.enter_context(self._fakes.guard("numpy"))
            yield

    @contextlib.contextmanager
    def recording(self, records: bool) -> Iterator[None]:
        before, self._records = self._records, records
        try:
            yield
        finally:
            self._records = before

    def finish(self, loss: torch.Tensor) -> None:
        """Finds the layers that have a backward pass, and gives each saved tensor to the first layer that needs it."""
        live = _nodes_behind(loss)
        layer_of = {node: layer for layer in reversed(self.layers) for node in layer.nodes}
        for layer in self.layers:
            layer.backward = layer.backward or not live.isdisjoint(layer.nodes)
        counted = {*self._parameters, *map(storage_id, tensors_in([self.logits]))}
        layer = self.layers[0]
        for saved in filter(None, (reference() for reference in self._saved)):
            layer = layer_of.get(saved.node, layer)
            if saved.storage is not None and saved.storage._cdata not in counted:
                counted.add(saved.storage._cdata)
                layer.saved_bytes += saved.storage.nbytes()

    def assume(self, sentence: str) -> None:
        self.assumptions[sentence] = None

    def has_values(self, tensor: torch.Tensor) -> bool:
        return self._fakes is None or self._fakes.has_values(tensor)

    def __torch_dispatch__(self, operator: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if operator is torch.ops.prim.device.default:
            return args[0].fake_device
        name = operator._opname
        result = self._run(name, operator, args, kwargs)
        if not self._records or operator.is_view:
            return result
        self._operators += 1
        if self._operators > _MOST_OPERATORS:
            raise TooManyOperatorsError(
                f"the forward pass has more than {_MOST_OPERATORS} operators when it is in "
                f"{type(self.modules[-1]).__name__}: take shorter inputs, or time the model on a GPU without --shapes"
            )
        if operator in _ROUTING:
            result = self._routed_evenly(operator, args, result)
        elif name in ("rand", "uniform_") and result.numel() == 1 and len(args) == 1:
            result.fill_(_ALMOST_ONE)  # Layer drop skips a layer if this number is small.
            # Transformers draws such a number even if its config has no layer drop.
            if not type(self.modules[-1]).__module__.startswith("transformers."):
                self.layer_drop |= any(isinstance(child, torch.nn.ModuleList) for child in self.modules[-1].children())
        if not (_MOVES_NOTHING.fullmatch(name) or torch.Tag.inplace_view in operator.tags):
            self._record(name, operator, args, tensors_in([result]))
        return result

    def _run(self, name: str, operator: Any, args: Any, kwargs: dict[str, Any]) -> Any:
        if name in FIRST_FACTOR or name == "convolution_backward":
            # A step in 16 bits converts the weights, but the tensors that the model creates still need converting.
            dtype = args[FIRST_FACTOR.get(name, 1) + 1].dtype
            if name == "_grouped_mm" and not self.has_values(args[1]):
                return _grouped_result(*args[:3])
            if dtype.is_floating_point:
                args = mapped(
                    lambda tensor: tensor.to(dtype) if tensor.dtype != dtype and tensor.is_floating_point() else tensor,
                    args,
                )
        elif name in _NORMS and {torch.float32, torch.bfloat16} <= {tensor.dtype for tensor in tensors_in(args)}:
            # The CPU's kernels of norms do not take every mix of types.
            args = (args[0], *mapped(torch.Tensor.float, tuple(args[1:])))
        return self._fakes.run(operator, args, kwargs) if self._fakes else operator(*args, **kwargs)

    def _routed_evenly(self, operator: Any, args: Any, result: Any) -> Any:
        """Replaces a router's choice of experts by one that takes them in turn."""
        axis = args[2:3] if operator is aten.topk.default else args[1:2]
        members = (name for module in self.modules[-2:] for name in (*module._modules, type(module).__name__))
        if (axis and axis[0] not in (-1, args[0].dim() - 1)) or not args[0].is_floating_point():
            return result
        if not any(re.search(r"[eE]xpert|[rR]outer|(MoE|Moe|MOE)(Layer|Block)?$", name) for name in members):
            return result
        self.assume("The experts get equal shares of the tokens.")
        chosen = tensors_in([result])[-1]
        in_turn = (torch.arange(chosen.numel(), device=chosen.device) % args[0].shape[-1]).reshape(chosen.shape)
        return in_turn if chosen is result else (result[0], in_turn)

    def _record(self, name: str, operator: Any, args: Any, results: list[torch.Tensor]) -> None:
        operands = tensors_in(args)
        if not results or results[0].numel() == 0:
            return
        # Conversions depend on the arithmetic, which the layers leave open.
        if name == "_to_copy":
            if storage_id(args[0]) in self._parameters:
                self._parameters[storage_id(results[0])] = self._parameters[storage_id(args[0])]
                self._weight_copies.append(results[0])
            return
        if name.startswith("nll_loss") and (self.logits is None or args[0].numel() > self.logits.numel()):
            self.logits = args[0]
        if name in FIRST_FACTOR and all(tensor.numel() for tensor in operands):
            layer = self._product(name, args, results[0])
        else:
            layer = Layer(layers.kind_of(name, operator), pooled=layers.pooled_elements(name, args, results[0]))
            if operator.namespace != "aten" or name in layers.UNCOUNTED:
                self.assume(f"The operator {operator._schema.name} counts only with the bytes that it moves.")
        if name.startswith("new_") or name.endswith("_like"):
            operands = []
        # Batch norm reads its input for the statistics, and then again.
        layer.moved = args[0].numel() if "batch_norm" in name else 0
        most = results[0].numel() if name in layers.GATHERS else None
        layer = self.add(layer, operands, results[0], most)
        # Autograd wraps the node of an in-place operator on a view, so the search for nodes would miss it.
        if operator._schema.is_mutable and torch.is_grad_enabled() and any(tensor.requires_grad for tensor in operands):
            layer.backward = True

    def _product(self, name: str, args: Any, result: torch.Tensor) -> Layer:
        left, right = args[FIRST_FACTOR[name] :][:2]
        if name.endswith("convolution"):
            layer = layers.convolution(args, result)
        else:
            gemm = layers.matrix_product(left, right)
            if storage_id(left) in self._parameters:
                left, right, gemm = right, left, gemm._replace(m=gemm.n, n=round(gemm.m))
            is_linear = left.dim() < 3 or storage_id(right) in self._parameters
            layer = Layer("linear" if is_linear else "attention", gemms=[gemm])
        if torch.is_grad_enabled():
            layer.input_gradient, layer.weight_gradient = left.requires_grad, right.requires_grad
        return layer

    def add(self, new: Layer, operands: list[torch.Tensor], result: torch.Tensor, most: int | None = None) -> Layer:
        """Records an operator that reads at most `most` elements of each operand. Returns the layer that has it."""
        layer = self._layer_for(new)
        read = 0
        for tensor in operands:
            elements = distinct_elements(tensor)
            parameter = self._parameters.get(storage_id(tensor))
            if parameter is None:
                read += min(elements, most or elements)
                continue
            layer.weights += elements
            if parameter not in layer.parameters:
                layer.parameters.append(parameter)
        layer.inputs = max(layer.inputs, read)
        layer.moved += read + result.numel()
        if not layer.convolution and result.numel() >= torch.Size(layer.output).numel():
            layer.output = tuple(result.shape)
        # Forward-mode gradients are off only inside a custom autograd function, whose node covers all its operators.
        is_custom = not torch._C._is_fwd_grad_enabled() and not torch.is_inference_mode_enabled()
        if is_custom or (torch.is_grad_enabled() and any(tensor.requires_grad for tensor in operands)):
            layer.nodes.add(_last_node())
        return layer

    def _layer_for(self, new: Layer) -> Layer:
        new.module = self._module_names[id(self.modules[-1])]
        joins = new.kind in layers.KINDS
        if joins and self._open and self._open.module == new.module:
            self._open.kind = max(self._open.kind, new.kind, key=layers.KINDS.index)
            self._open.moved += new.moved
            self._open.pooled += new.pooled
            return self._open
        name = new.module or type(self.modules[0]).__name__
        self._names[name] += 1
        new.name = name if self._names[name] == 1 else f"{name}:{self._names[name]}"
        self.layers.append(new)
        self._open = new if joins else None
        return new


def _grouped_result(left: torch.Tensor, right: torch.Tensor, offsets: Any = None) -> torch.Tensor:
    """PyTorch's fake kernel of the grouped product accepts only bf16."""
    groups = () if left.dim() != right.dim() else (len(left if left.dim() == 3 else offsets),)
    return right.new_empty((*groups, left.shape[-2], right.shape[-1]), dtype=left.dtype)
