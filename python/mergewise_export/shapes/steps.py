# SPDX-License-Identifier: Apache-2.0
"""Runs the steps of a recording: one in fp32, and forward passes with twice the batch and in other precisions."""

from __future__ import annotations

import contextlib
import functools
import inspect
import logging
import random
import sys
import warnings
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

import torch
from torch.nn.parameter import is_lazy
from torch.utils._pytree import tree_map_only

from mergewise_export import training
from mergewise_export.available_memory import free_bytes
from mergewise_export.containers import keywords, moved, parts_of
from mergewise_export.errors import ExportError, PassError, UsageError, told_as
from mergewise_export.shapes.failures import ON_REAL_TENSORS, NeedsRealTensorsError, explained
from mergewise_export.shapes.fake import Fakes
from mergewise_export.shapes.free_memory import MemoryLimit
from mergewise_export.shapes.gpu_kernels import as_on_a_gpu, without_checkpointing
from mergewise_export.shapes.layers import Layer
from mergewise_export.shapes.recorder import Recorder, TooManyOperatorsError
from mergewise_export.shapes.scaling import SMALL_BATCH, follows_the_batch, grows
from mergewise_export.shapes.stand_ins import fused_stand_ins
from mergewise_export.shapes.weights import Weights, build_without_weights

# These are the types of the trained weights, of the frozen ones, and of the inputs and buffers.
_PRECISIONS = {
    "fp32": (torch.float32, torch.float32, torch.float32),
    "half": (torch.bfloat16, torch.bfloat16, torch.bfloat16),
    "autocast": (torch.float32, torch.bfloat16, torch.float32),
}
# Real steps of a larger model would take many minutes on a CPU.
_MOST_REAL_PARAMETERS = 500_000_000


@dataclass
class Step:
    batch: int
    input_shapes: list[tuple[int, ...]]
    layers: list[Layer]
    called: set[str]  # These are the names of the modules that ran.
    logits: int
    fp32_loss: bool
    assumptions: list[str]
    layer_drop: bool
    ready: list[str] = field(default_factory=list)


@dataclass
class Recording:
    model: torch.nn.Module
    dtypes: set[torch.dtype]  # These are the types of the trained parameters, as they were built.
    batch: int
    step: Step
    doubled: Step | None  # This step has twice the batch. It is None if the work does not follow the batch size.
    half: Step | None  # This and the next are None if the model does not run in that precision.
    autocast: Step | None


@contextlib.contextmanager
def quiet_and_eager() -> Iterator[None]:
    with warnings.catch_warnings(), contextlib.ExitStack() as stack:
        warnings.simplefilter("ignore")
        # Fake tensors log a traceback for each error that they raise.
        logger = logging.getLogger("torch._subclasses.fake_tensor")
        stack.callback(logger.setLevel, logger.level)
        logger.setLevel(logging.CRITICAL)
        if "torch._dynamo" in sys.modules and hasattr(torch.compiler, "set_stance"):
            stack.enter_context(torch.compiler.set_stance("force_eager"))
        yield


def _seed() -> None:
    """Makes the same random choices in every step."""
    torch.manual_seed(1)
    random.seed(1)
    if "numpy" in sys.modules:
        sys.modules["numpy"].random.seed(1)


def _shapes_in(value: Any, depth: int = 4) -> list[tuple[int, ...]]:
    if isinstance(value, torch.Tensor):
        return [tuple(value.shape)]
    return [shape for part in parts_of(value) for shape in _shapes_in(part, depth - 1)] if depth else []


def _has_training_step(model: Any) -> bool:
    """Returns whether a LightningModule overrides that method."""
    owners = [kind.__name__ for kind in type(model).__mro__ if "training_step" in vars(kind)]
    return "LightningModule" in owners[1:]


def _training_step(model: Any, inputs: Any) -> Any:
    batch = inputs[0] if isinstance(inputs, tuple) and len(inputs) == 1 else inputs
    takes_index = len(inspect.signature(model.training_step).parameters) > 1
    return model.training_step(batch, *[0] * takes_index)


class _Job:
    def __init__(self, model: Any, inputs: Callable[[int], object], loss: Any, device: torch.device | None) -> None:
        self._model, self._make_inputs, self._loss, self._device = model, inputs, loss, device
        if any(map(is_lazy, model.parameters())):
            if device is None:
                raise NeedsRealTensorsError(f"the model has lazy modules, whose shapes are unknown: {ON_REAL_TENSORS}")
            with explained(PassError, "the forward pass"), torch.no_grad():
                training.call(model, self._inputs(SMALL_BATCH, torch.float32))
        self._weights = Weights(model)
        self._fakes = None if device else Fakes()
        self.calls_training_step = loss is None and _has_training_step(model)

    def _inputs(self, batch: int, dtype: torch.dtype) -> Any:
        with told_as(UsageError, f"making the inputs for a batch of {batch}"):
            inputs: Any = self._make_inputs(batch)
        if isinstance(inputs, torch.Tensor):
            inputs = (inputs,)
        if isinstance(inputs, Mapping):
            inputs = keywords(torch, inputs, "--inputs")
        if not isinstance(inputs, (tuple, list, dict)):
            raise UsageError(
                f"--inputs gave a {type(inputs).__name__}, expected a tuple or a dict of the model's inputs"
            )

        # A slice of a data set would count as the whole of it, if it were not copied.
        def converted(tensor: torch.Tensor) -> torch.Tensor:
            return tensor.to(dtype if tensor.is_floating_point() else tensor.dtype, copy=True)

        return tree_map_only(torch.Tensor, converted, moved(torch, inputs, self._device or "cpu"))

    def step(self, batch: int, precision: str = "fp32", *, backward: bool = False) -> Step:
        trained, frozen, others = _PRECISIONS[precision]
        _seed()
        inputs = self._inputs(batch, others)
        self._weights.install(trained, frozen, self._fakes, others)
        recorder = Recorder(self._model, self._fakes)
        device_type = self._device.type if self._device else "cpu"
        autocast = torch.autocast(device_type, torch.bfloat16, enabled=precision == "autocast")
        kernels = as_on_a_gpu(recorder)
        _seed()
        with kernels, fused_stand_ins(recorder), without_checkpointing(recorder), torch.enable_grad(), recorder:
            with recorder.forward_pass(backward), autocast:
                loss = self._forward(inputs)
            recorder.finish(loss)
            ready = self._backward(loss) if backward else []
        logits = torch.empty(0) if recorder.logits is None else recorder.logits
        in_fp32, assumptions = logits.dtype == torch.float32, list(recorder.assumptions)
        return Step(
            batch,
            _shapes_in(inputs),
            recorder.layers,
            recorder.called,
            logits.numel(),
            in_fp32,
            assumptions,
            recorder.layer_drop,
            ready,
        )

    def optional_step(self, batch: int, precision: str = "fp32") -> Step | None:
        try:
            return self.step(batch, precision)
        except ExportError:
            return None

    def _forward(self, inputs: Any) -> torch.Tensor:
        with explained(PassError, "the forward pass"):
            output = (_training_step if self.calls_training_step else training.call)(self._model, inputs)
        with explained(PassError, "the loss"):
            loss = (self._loss or training.DefaultLoss(torch))(output)
        if not (isinstance(loss, torch.Tensor) and loss.numel() == 1 and loss.grad_fn):
            raise UsageError(
                "the loss must be a tensor of one number that depends on a trained parameter: check --loss"
            )
        return loss

    def _backward(self, loss: torch.Tensor) -> list[str]:
        ready: list[str] = []

        def on_ready(name: str, parameter: torch.Tensor) -> None:
            ready.append(name)
            parameter.grad = None

        for name, parameter in self._model.named_parameters():
            if parameter.requires_grad:
                parameter.register_post_accumulate_grad_hook(functools.partial(on_ready, name))
        with explained(PassError, "the backward pass"):
            loss.backward()
        if not ready:
            raise UsageError("no parameter got a gradient, expected a loss that depends on one: check --loss")
        return list(dict.fromkeys(reversed(ready)))[::-1]


def _built(build: Callable[[], Any], device: torch.device | None) -> torch.nn.Module:
    _seed()
    with explained(UsageError, "building the model"):
        model = build() if device else build_without_weights(build)
        if not isinstance(model, torch.nn.Module):
            raise UsageError(f"--model made a {type(model).__name__}, expected a torch.nn.Module")
        if not any(parameter.requires_grad for parameter in model.parameters()):
            raise UsageError("--model made a model with nothing to train: no parameter requires a gradient")
        model.train()
        return model.to(device) if device else model


def _fp32_steps(job: _Job, batch: int) -> tuple[Step, Step | None]:
    try:
        small = job.step(SMALL_BATCH, backward=True)
    except TooManyOperatorsError:
        raise
    except ExportError:
        # The model or its loss may be written for the user's batch size alone.
        try:
            return job.step(batch, backward=True), None
        except ExportError:
            if batch > 1:
                raise
        raise
    doubled = job.optional_step(2 * SMALL_BATCH)
    if doubled and doubled.input_shapes == small.input_shapes and not any(map(grows, small.layers, doubled.layers)):
        sizes = [size for shape in small.input_shapes for size in shape[:2]]
        small.batch = batch if not sizes or (batch > 1 and batch in sizes) else sizes[0]
        return small, None
    if doubled and not follows_the_batch(small.layers, doubled.layers):
        small = job.step(SMALL_BATCH, backward=True)  # The first step may have filled caches.
    if doubled and follows_the_batch(small.layers, doubled.layers):
        return small, doubled
    return (small if batch == SMALL_BATCH else job.step(batch, backward=True)), None


def _first_steps(job: _Job, batch: int) -> tuple[Step, Step | None]:
    """The inputs of a LightningModule may be those of its forward() alone."""
    try:
        return _fp32_steps(job, batch)
    except ExportError as error:
        if not job.calls_training_step or isinstance(error, NeedsRealTensorsError):
            raise
        job.calls_training_step = False
        with contextlib.suppress(ExportError):
            step, doubled = _fp32_steps(job, batch)
            step.assumptions.append(
                "This is forward() with a default loss, because training_step() did not run on "
                f"these inputs without a trainer ({' '.join(str(error).split())[-120:]})."
            )
            return step, doubled
        raise


def _record(
    model: torch.nn.Module, inputs: Callable[[int], object], loss: Any, batch: int, device: torch.device | None
) -> Recording:
    dtypes = {parameter.dtype for parameter in model.parameters() if parameter.requires_grad}
    # This is entered again, because building the model may have imported torch.compile's modules.
    with quiet_and_eager():
        job = _Job(model, inputs, loss, device)
        step, doubled = _first_steps(job, batch)
        half, autocast = (job.optional_step(step.batch, precision) for precision in ("half", "autocast"))
    return Recording(model, dtypes, batch if doubled else step.batch, step, doubled, half, autocast)


def record(
    build: Callable[[], Any], inputs: Callable[[int], object], loss: Any, batch: int, device: torch.device | None
) -> Recording:
    """A model that needs real tensors gets them, if half of the free memory suffices."""
    with quiet_and_eager():
        model = _built(build, device)
    try:
        return _record(model, inputs, loss, batch, device)
    except NeedsRealTensorsError:
        count, room = sum(weight.numel() for weight in model.parameters() if not is_lazy(weight)), free_bytes() // 2
        if device or count > _MOST_REAL_PARAMETERS or 12 * count >= room:
            raise
        cpu, limit = torch.device("cpu"), MemoryLimit(room)
        with quiet_and_eager():
            model = _built(build, cpu)
        with contextlib.suppress(ExportError, MemoryError), limit:
            recording = _record(model, inputs, loss, batch, cpu)
            if not limit.was_reached:
                recording.step.assumptions.append("The work depends on values, and is that of the initial weights.")
                return recording
        raise
