# SPDX-License-Identifier: Apache-2.0
"""What is to be trained: the user's model, its inputs, its loss, the device."""

import importlib
import os
import platform
import sys
from collections.abc import Mapping

from mergewise_export.containers import keywords, moved, parts_of
from mergewise_export.errors import PassError, UsageError, describe, told_as
from mergewise_export.grad_dtype import torch_dtype

# Read by libraries when they are loaded; torch.set_num_threads() does not reach a BLAS with threads of its own.
_THREAD_VARIABLES = ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS")
# How many containers deep the default loss looks for a tensor. An output may refer to itself.
_DEEPEST = 4


def import_torch(threads=None):
    """torch, with so many threads on the processor; None leaves that to torch."""
    if threads:
        os.environ.update({name: str(threads) for name in _THREAD_VARIABLES})
    torch = _import_torch()
    if threads:
        torch.set_num_threads(threads)
    return torch


def _import_torch():
    try:
        import torch
    except ModuleNotFoundError as error:
        if error.name != "torch":
            raise UsageError(f"torch cannot be imported: {describe(error)}") from error
        raise UsageError(
            f"torch is not installed for {sys.executable}; install Mergewise where you train, and run it there"
        ) from error
    except Exception as error:
        raise UsageError(f"torch cannot be imported: {describe(error)}") from error
    return torch


def find(option, text):
    """What `package.module:name` (or `:Class.method`) stands for; it can be called."""
    module_name, colon, path = text.partition(":")
    if not (module_name and colon and path):
        raise UsageError(f"{option} '{text}': expected package.module:name, say torchvision.models:resnet18")
    if os.getcwd() not in sys.path and "" not in sys.path:
        sys.path.insert(0, os.getcwd())  # as `python -m` does; an installed command does not
    try:
        with told_as(UsageError, f"{option} '{text}': importing {module_name}"):
            module = importlib.import_module(module_name)
    except UsageError as error:
        missing = getattr(error.__cause__, "name", None)
        if isinstance(error.__cause__, ModuleNotFoundError) and f"{module_name}.".startswith(f"{missing}."):
            raise UsageError(
                f"{option} '{text}': there is no module '{missing}', neither in the current directory nor in "
                f"Python's path; set PYTHONPATH or change the directory"
            ) from error
        raise
    found = module
    for name in path.split("."):
        if not hasattr(found, name):
            raise UsageError(f"{option} '{text}': {module_name} has no '{path}'")
        found = getattr(found, name)
    if not callable(found):
        raise UsageError(f"{option} '{text}' is {_a(found)}, expected a function or a class to call")
    return found


def choose_device(torch, text):
    """cpu | cuda | cuda:N; without a text cuda where torch has it."""
    if text is None:
        text = "cuda" if torch.cuda.is_available() else "cpu"
    kind, colon, index = text.partition(":")
    if kind not in ("cpu", "cuda") or (colon and (kind == "cpu" or not index.isdecimal())):
        raise UsageError(f"--device '{text}': expected cpu, cuda or cuda:N")
    if kind == "cpu":
        return torch.device("cpu")
    if not torch.cuda.is_available():
        raise UsageError(f"--device {text}: torch {torch.__version__} finds no CUDA device here; take --device cpu")
    count = torch.cuda.device_count()
    if index and int(index) >= count:
        raise UsageError(f"--device {text}: there are {count} CUDA devices, expected cuda:0 to cuda:{count - 1}")
    with told_as(UsageError, f"--device {text}"):
        torch.cuda.set_device(int(index or torch.cuda.current_device()))
    return torch.device("cuda", torch.cuda.current_device())


def device_name(torch, device):
    """What the device calls itself: "NVIDIA H100", "AMD EPYC 7763 64-Core Processor"."""
    if device.type == "cuda":
        return torch.cuda.get_device_name(device)
    try:
        with open("/proc/cpuinfo", encoding="utf-8", errors="replace") as file:
            for line in file:
                key, _, value = line.partition(":")
                if key.strip() == "model name" and value.strip():
                    return value.strip()
    except OSError:
        pass
    return platform.processor() or platform.machine()


def build_model(torch, text, kwargs, device, grad_dtype=None):
    """The factory's model on the device, in training mode."""
    factory = find("--model", text)
    if isinstance(factory, torch.nn.Module):
        raise UsageError(f"--model '{text}' is a module already, expected a function or class that makes one")
    with told_as(UsageError, f"--model '{text}'({_arguments(kwargs)})"):
        model = factory(**kwargs)
    if not isinstance(model, torch.nn.Module):
        raise UsageError(f"--model '{text}' made {_a(model)}, expected a torch.nn.Module")
    if not any(parameter.requires_grad for parameter in model.parameters()):
        raise UsageError(f"--model '{text}' made a model with nothing to train: no parameter requires a gradient")
    if grad_dtype:
        with told_as(UsageError, f"--grad-dtype {grad_dtype}: converting the model"):
            model = model.to(torch_dtype(torch, grad_dtype))
    with told_as(PassError, f"moving the model to {device}"):
        return model.to(device).train()


def random_images(torch, batch, shape, device, grad_dtype):
    return (torch.randn(batch, *shape, device=device).to(torch_dtype(torch, grad_dtype)),)


def random_tokens(torch, batch, shape, vocabulary, device):
    return (torch.randint(vocabulary, (batch, *shape), device=device),)


def user_inputs(torch, text, batch, device):
    """What the user's function makes of the batch, on the device: a tuple, or a dict of keywords."""
    function = find("--inputs", text)
    with told_as(UsageError, f"--inputs '{text}'({batch})"):
        inputs = function(batch)
    if isinstance(inputs, torch.Tensor):
        inputs = (inputs,)
    if isinstance(inputs, Mapping):
        inputs = keywords(torch, inputs, f"--inputs '{text}'")
    if not isinstance(inputs, (tuple, list, dict)):
        raise UsageError(f"--inputs '{text}' gave {_a(inputs)}, expected a tuple or a dict of the model's inputs")
    with told_as(PassError, f"moving the inputs to {device}"):
        return moved(torch, inputs, device)


def call(model, inputs):
    return model(**inputs) if isinstance(inputs, dict) else model(*inputs)


class DefaultLoss:
    """The output's own .loss; else the sum over the output's tensors: a single number as it is, of
    any other the cross entropy against random classes.

    Classes lie along the last dimension (logits, tokens), or along the second of four or more
    (images). Tensors deeper inside the output, such as caches, count only where none lies above them.
    A tensor is left out if a single number already depends on all its weights, as in (logits, loss).
    """

    def __init__(self, torch):
        self._torch = torch
        self._targets = {}  # made in the first pass, so that later ones do not time it
        self._covered = None

    def __call__(self, output):
        own = output.get("loss") if isinstance(output, Mapping) else getattr(output, "loss", None)
        if isinstance(own, self._torch.Tensor):
            return own if own.numel() == 1 else own.mean()
        tensors = self._outermost(output)
        if self._covered is None:
            reached = _leaves_behind([one for one in tensors if one.dim() == 0])
            self._covered = {
                index for index, one in enumerate(tensors) if reached and one.dim() and _leaves_behind([one]) <= reached
            }
        terms = [self._term(index, tensor) for index, tensor in enumerate(tensors) if index not in self._covered]
        if not terms:
            raise UsageError(
                f"the model's output is {_a(output)} without a tensor to make a loss of; "
                "give --loss package.module:function"
            )
        return sum(terms[1:], terms[0])

    def _outermost(self, output):
        """The tensors with gradients on the first level of the output that has any."""
        tensor, parts = self._torch.Tensor, [output]
        for _ in range(_DEEPEST + 1):
            found = [p for p in parts if isinstance(p, tensor) and p.requires_grad and p.is_floating_point()]
            if found:
                return found
            parts = [inner for part in parts if not isinstance(part, tensor) for inner in parts_of(part)]
        return []

    def _term(self, index, tensor):
        if tensor.dim() == 0:
            return tensor
        if tensor.dim() < 4:
            tensor = tensor.reshape(-1, tensor.shape[-1])
        shape = (tensor.shape[0], *tensor.shape[2:])
        target = self._targets.get((index, shape))
        if target is None:
            target = self._torch.randint(tensor.shape[1], shape, device=tensor.device)
            self._targets[(index, shape)] = target
        return self._torch.nn.functional.cross_entropy(tensor.float(), target)


def _leaves_behind(tensors):
    seen, pending = set(), [tensor.grad_fn for tensor in tensors]
    while pending:
        node = pending.pop()
        if node is not None and node not in seen:
            seen.add(node)
            pending += [following for following, _ in node.next_functions]
    leaves = [node.variable for node in seen if hasattr(node, "variable")]
    return {id(leaf) for leaf in leaves + [tensor for tensor in tensors if tensor.is_leaf]}


def _a(value):
    """What it is: "an object of builtins.int", "None"."""
    return "None" if value is None else f"an object of {type(value).__module__}.{type(value).__qualname__}"


def _arguments(kwargs):
    return ", ".join(f"{key}={value!r}" for key, value in kwargs.items())
