# SPDX-License-Identifier: Apache-2.0
"""Saves and restores a model and the random number generators, so that find_buckets() leaves them bit-identical."""

import contextlib
import io
import operator
import random
import socket
import sys
import threading
import types
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

import torch

from mergewise_torch.buckets.tensor_backup import TensorBackup
from mergewise_torch.internals import script_attributes, set_script_attribute

# The snapshot follows a module's helper objects to this depth. Deeper objects are assumed to belong to the trainer.
MAX_DEPTH = 3
# A larger array, or a helper's container with more items, is assumed to be a data set and is not saved.
MAX_ARRAY_BYTES = 64 << 20
MAX_ITEMS = 100_000
# An object that holds one of these does I/O or uses threads. That cannot be undone, so the object is not saved.
LIVE = (
    io.IOBase,
    socket.socket,
    threading.Thread,
    threading.Condition,
    threading.Event,
    type(threading.Lock()),
    type(threading.RLock()),
)
SCALARS = (str, bytes, int, float, bool, type(None))


class Snapshot:
    """A context manager that restores a model's parameters, buffers, gradients, modes, hooks and plain attributes.

    They must be restored together, because they can depend on each other, as a rotary cache and its length do.
    Containers and helper objects keep their identity. The gradients are None when the block begins.
    """

    tensors: TensorBackup

    def __init__(self, model: torch.nn.Module) -> None:
        self._model = model
        self._seen: dict[int, object] = {}
        self._reached_tensors: list[tuple[str, torch.Tensor, int]] = []
        self._containers: list[tuple[Any, list[Any]]] = []
        self._scripts: list[tuple[torch.nn.Module, dict[str, object]]] = []
        self._undo: list[Callable[[], object]] = []

    def __enter__(self) -> "Snapshot":
        # The modules' own attributes are visited first, so that none is mistaken for a helper object's.
        waiting: deque[tuple[object, str, int]] = deque(
            (module, name, 0) for name, module in self._model.named_modules()
        )
        while waiting:
            value, name, depth = waiting.popleft()
            if id(value) not in self._seen:
                self._seen[id(value)] = value
                for inner in self._keep(value, name, depth):
                    if type(inner[0]) not in SCALARS:
                        (waiting.appendleft if inner[2] == depth else waiting.append)(inner)
        parameters = {id(parameter): name for name, parameter in self._model.named_parameters()}
        written: list[tuple[str, torch.Tensor]] = []
        constant: list[tuple[str, torch.Tensor]] = []
        for name, tensor, depth in self._reached_tensors:
            is_frozen = isinstance(tensor, torch.nn.Parameter) and not tensor.requires_grad
            (constant if is_frozen or depth else written).append((parameters.get(id(tensor), name), tensor))
        self.tensors = TensorBackup(written, constant)
        return self

    def __exit__(self, *_: object) -> None:
        for container, before in self._containers:
            _fill(container, before)
        for module, attributes in self._scripts:
            for name, value in attributes.items():
                set_script_attribute(module, name, value)
        for undo in self._undo:
            undo()
        self.tensors.restore()

    def substitute(self, others: Mapping[int, object]) -> None:
        """Replaces each object of the model whose id() is a key of `others`, until the snapshot is restored."""

        def replaced(value: object) -> object:
            if type(value) is tuple and any(id(part) in others for part in value):
                return tuple(map(replaced, value))
            return others.get(id(value), value)

        for container, before in self._containers:
            _fill(container, list(map(replaced, before)))
        for module, attributes in self._scripts:
            for name, value in attributes.items():
                set_script_attribute(module, name, replaced(value))

    def _keep(self, value: Any, name: str, depth: int) -> list[tuple[object, str, int]]:
        """Saves the state of one object, and returns the objects that it refers to."""
        kind = type(value)  # isinstance() would ask a lazy proxy for its class.
        if issubclass(kind, torch.Tensor):
            if not torch.nn.parameter.is_lazy(value) and not value.is_meta and not value.is_nested:
                self._reached_tensors.append((name, value, depth))
        elif depth and issubclass(kind, dict | list | set | deque | tuple) and len(value) > MAX_ITEMS:
            pass
        elif issubclass(kind, dict | list | set | deque):
            contents = _contents(value)
            self._containers.append((value, contents))
            if issubclass(kind, dict):
                return [
                    (inner, f"{name}.{key}".lstrip(".") if isinstance(key, str) else name, depth)
                    for key, inner in zip(contents[::2], contents[1::2], strict=True)
                ]
            return [(inner, name, depth) for inner in contents]
        elif issubclass(kind, tuple):
            return [(inner, name, depth) for inner in value]
        elif undo := _undo_of(value):
            self._undo.append(undo)
        elif issubclass(kind, torch.nn.Module):
            self._scripts.append((value, attributes := script_attributes(value)))
            children = list(value.children())  # TorchScript holds them outside Python too.
            return [(inner, name, depth) for inner in (vars(value), *attributes.values(), *children)]
        elif depth < MAX_DEPTH and _is_helper(kind):
            slots = {slot: slot.__get__(value) for slot in _slots(value)}
            attributes = getattr(value, "__dict__", {}) if kind.__dictoffset__ else {}
            if not any(issubclass(type(inner), LIVE) for inner in (*attributes.values(), *slots.values())):
                self._undo += [partial(slot.__set__, value, inner) for slot, inner in slots.items()]
                return [(inner, name, depth + 1) for inner in (attributes, *slots.values())]
        return []


def _contents(container: Any) -> list[Any]:
    """Returns the items as a flat list. For a dictionary, keys and values alternate."""
    return [part for item in list(container.items()) for part in item] if isinstance(container, dict) else [*container]


def _fill(container: Any, contents: list[Any]) -> None:
    """Sets a container's items. An unchanged one is not written, since it may be read-only or used by a thread."""
    now = _contents(container)
    if len(now) == len(contents) and all(map(operator.is_, now, contents)):
        return
    container.clear()
    if isinstance(container, dict):
        for key, value in zip(contents[::2], contents[1::2], strict=True):
            container[key] = value
    elif isinstance(container, set):
        container.update(contents)
    else:
        container.extend(contents)


def _undo_of(value: Any) -> Callable[[], object] | None:
    """Returns a function that restores a random number generator or a NumPy array, or None for other objects."""
    kind, numpy = type(value), sys.modules.get("numpy")
    if kind is torch.Generator or (numpy and kind is numpy.random.RandomState):
        return partial(value.set_state, value.get_state())
    if kind is random.Random:
        return partial(value.setstate, value.getstate())
    if numpy and kind is numpy.random.Generator:
        return partial(setattr, value.bit_generator, "state", value.bit_generator.state)
    if numpy and kind is numpy.ndarray and value.flags.writeable and value.nbytes <= MAX_ARRAY_BYTES:
        return partial(numpy.copyto, value, value.copy())
    return None


def _is_helper(kind: type) -> bool:
    """Returns whether to save objects of this class. Classes of Python, PyTorch, NumPy and this package are skipped."""
    package = str(kind.__module__).partition(".")[0]
    foreign = package in sys.stdlib_module_names or package in ("torch", "numpy", "mergewise_torch")
    return kind is types.SimpleNamespace or not (foreign or issubclass(kind, type | types.ModuleType))


def _slots(value: object) -> Iterator[types.MemberDescriptorType]:
    """Yields the descriptors of the object's __slots__ that have a value."""
    for owner in type(value).__mro__:
        for slot in vars(owner).values() if "__slots__" in vars(owner) else ():
            if isinstance(slot, types.MemberDescriptorType) and hasattr(value, slot.__name__):
                yield slot


@contextlib.contextmanager
def preserve_random_state(gpus: list[torch.device]) -> Iterator[None]:
    """Restores the random state of Python, of NumPy if it is imported, and of PyTorch on the CPU and these GPUs."""
    numpy = sys.modules.get("numpy")
    of_python, of_numpy = random.getstate(), numpy.random.get_state() if numpy else None
    try:
        with torch.random.fork_rng(devices=gpus):
            yield
    finally:
        random.setstate(of_python)
        if numpy:
            numpy.random.set_state(of_numpy)
