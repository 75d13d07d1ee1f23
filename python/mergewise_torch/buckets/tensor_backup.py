# SPDX-License-Identifier: Apache-2.0
"""Backs up and restores the values of a model's tensors, without copying a large frozen model to the host."""

import contextlib
import re
from collections import defaultdict
from collections.abc import Callable, Iterable

import torch

from mergewise_torch.errors import BucketError
from mergewise_torch.internals import bytes_of

# Constant tensors are copied until they take as many bytes as the written tensors, plus this allowance.
ALLOWANCE = 1 << 20
CHUNK = 1 << 20  # A checksum sums this many elements at once, with 8 temporary bytes for each.
WRITES = re.compile(r"(?!requires_grad_|detach_).*[^_]_|__setitem__|__i(add|sub|mul|\w*div|mod|pow|and|x?or|.shift)__")


class _SavedTensor:
    def __init__(self, name: str, tensor: torch.Tensor) -> None:
        self.name, self.tensor = name, tensor
        # A step may assign to .data or resize the tensor. This view keeps the original memory and shape.
        self.data = tensor.data
        self.value: torch.Tensor | None = None
        self.checksum: int | None = None
        self.is_leaf = tensor.is_leaf
        self.requires_grad = tensor.requires_grad
        self.gradient = tensor.grad if self.is_leaf else None

    def copy(self) -> None:
        if self.value is None:
            self.value = _stored(self.data).to("cpu", copy=True)

    def restore(self) -> bool:
        """Restores the tensor. Returns False if it has changed and there is no copy."""
        with torch.inference_mode(self.tensor.is_inference()), torch.no_grad():
            if self.tensor.layout != torch.strided:
                assert self.value is not None  # Such a tensor is always copied.
                self.tensor.copy_(self.value)
            else:
                if not _is_plain(self.data) or not self.tensor.is_set_to(self.data):
                    self.tensor.data = self.data
                # Memory that is mapped from a file may be read-only, so what is unchanged is not written.
                if self.value is not None and not _is_equal_on_host(_stored(self.data), self.value):
                    _stored(self.data).copy_(self.value)
        if self.is_leaf:
            if self.tensor.requires_grad != self.requires_grad:
                self.tensor.requires_grad_(self.requires_grad)
            self.tensor.grad = self.gradient
        return self.value is not None or checksum(self.data) == self.checksum


class TensorBackup:
    """A backup of tensors on the host.

    It copies all `written` tensors and the smallest `constant` ones. The other constant tensors get a checksum, and are
    copied only if watching_writes() sees that they are about to change.
    """

    def __init__(
        self, written: Iterable[tuple[str, torch.Tensor]], constant: Iterable[tuple[str, torch.Tensor]]
    ) -> None:
        self._all = [_SavedTensor(*named) for named in written]
        allowance = ALLOWANCE + sum(bytes_of(kept.data) for kept in self._all)
        for kept in self._all:
            kept.copy()
        self._uncopied: dict[int, list[_SavedTensor]] = defaultdict(list)
        for kept in sorted((_SavedTensor(*named) for named in constant), key=lambda kept: bytes_of(kept.data)):
            allowance -= bytes_of(kept.data)
            if allowance >= 0 or kept.data.layout != torch.strided:
                kept.copy()
            else:
                kept.checksum = checksum(kept.data)
                self._uncopied[_address(kept.data)].append(kept)
            self._all.append(kept)
        for kept in self._all:
            if kept.is_leaf:
                kept.tensor.grad = None

    def watching_writes(self) -> contextlib.AbstractContextManager[object]:
        """Copies tensors before they are written. This slows down every operator, so use it only in untimed steps."""
        return _BeforeWrites(self._copy) if self._uncopied else contextlib.nullcontext()

    def restore(self) -> None:
        # Only a changed parameter is an error. Another large tensor may be a workspace of a kernel or a thread.
        lost = [kept.name for kept in self._all if not kept.restore() and isinstance(kept.tensor, torch.nn.Parameter)]
        if lost:
            raise BucketError(
                f"find_buckets: step changed '{lost[0]}', which is frozen and was too large to be "
                "copied: load it again, and keep its update out of step or make it a buffer"
            )

    def _copy(self, target: torch.Tensor) -> None:
        if address := _address(target):
            for kept in self._uncopied.pop(address, ()):
                kept.copy()


class _BeforeWrites(torch.overrides.TorchFunctionMode):
    """Calls `call` with each tensor that an operator is about to write, such as the weight of an EMA teacher."""

    def __init__(self, call: Callable[[torch.Tensor], None]) -> None:
        super().__init__()
        self._call = call
        self._is_compiling = getattr(getattr(torch, "compiler", None), "is_compiling", bool)

    def __torch_function__(
        self,
        func: Callable[..., object],
        types: object,
        args: tuple[object, ...] = (),
        kwargs: dict[str, object] | None = None,
    ) -> object:
        kwargs = kwargs or {}
        if not self._is_compiling():
            name = getattr(func, "__name__", "")
            targets = [kwargs.get("out")]
            if WRITES.fullmatch(name) or kwargs.get("inplace"):
                targets += args[:1] or kwargs.values()
            elif kwargs.get("max_norm") is not None or (name == "batch_norm" and kwargs.get("training")):
                targets += args  # These write the table of an embedding, or the running statistics.
            for target in targets:
                for tensor in target if isinstance(target, list | tuple) else [target]:
                    if isinstance(tensor, torch.Tensor):
                        self._call(tensor)
        return func(*args, **kwargs)


def checksum(tensor: torch.Tensor) -> int | None:
    """Returns the sum of the tensor's words as integers, or None for a sparse or quantized tensor or a subclass."""
    if not _is_plain(tensor.data):
        return None
    words = _words(_stored(tensor.data))
    return int(sum(chunk.sum(dtype=torch.int64) for chunk in words.split(CHUNK)))


def _words(tensor: torch.Tensor) -> torch.Tensor:
    flat = tensor.resolve_conj().resolve_neg().contiguous().view(-1)
    flat = flat.as_strided(flat.shape, (1,))  # A single element counts as contiguous with any stride.
    return flat.view({1: torch.uint8, 2: torch.int16, 4: torch.int32}.get(flat.element_size(), torch.int64))


def _is_equal_on_host(tensor: torch.Tensor, value: torch.Tensor) -> bool:
    return _is_plain(tensor) and tensor.device.type == "cpu" and torch.equal(_words(tensor), _words(value))


def _is_plain(tensor: torch.Tensor) -> bool:
    return type(tensor) is torch.Tensor and tensor.layout == torch.strided and not tensor.is_quantized


def _stored(tensor: torch.Tensor) -> torch.Tensor:
    """Returns a view without the repeats of an expanded tensor, such as position ids, which cannot be written."""
    if not _is_plain(tensor) or all(tensor.stride()):
        return tensor
    return tensor[tuple(slice(None) if stride else slice(1) for stride in tensor.stride())]


def _address(tensor: torch.Tensor) -> int:
    """Returns the address of the tensor's storage, which all of its views share, or 0 if it has none."""
    try:
        return int((tensor.untyped_storage() if hasattr(tensor, "untyped_storage") else tensor.storage()).data_ptr())
    except RuntimeError:
        return 0
