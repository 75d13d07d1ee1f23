# SPDX-License-Identifier: Apache-2.0
"""The user's model, step and arguments, and the DDPs that are put around the model for a while."""

import contextlib
import gc
from collections.abc import Callable, Iterator
from typing import Any

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch.buckets.contender import Arguments
from mergewise_torch.buckets.errors import BucketError
from mergewise_torch.buckets.subject import CAPS, SIGNATURE, Subject

# With these DDP leaves hooks in the model that cannot be taken out again.
LASTING = ("mixed_precision", "delay_all_reduce_named_params")


class Job(Subject):
    def __init__(self, model: Any, step: Callable[[Any], object], arguments: Arguments) -> None:
        # torch.compile(ddp) holds the DDP in _orig_mod, and in dynamo_ctx what compiles another one alike.
        inner = getattr(model, "_orig_mod", model)
        self.given = model if isinstance(inner, DistributedDataParallel) else None
        self._compile = model.dynamo_ctx if self.given is not None and inner is not model else None
        module = model if self.given is None else inner.module
        arguments = arguments if self.given is None else {**_arguments_of(inner), **arguments}
        self._step = step
        self._synchronized = False
        _check(module, step, arguments)
        _check_static_graphs(module)
        super().__init__(module, arguments)
        if not self.parameters:
            raise BucketError("find_buckets: no parameter of the model requires a gradient, so nothing is reduced")
        if any(device.type not in ("cpu", "cuda") for device in self.devices):
            raise BucketError(f"find_buckets: the model lies on {self.devices[0]}, expected the CPU or CUDA devices")
        self.compiled = self._compile is not None or any(
            hasattr(module, "_orig_mod") or getattr(module, "_compiled_call_impl", None)
            for module in self.module.modules())

    def arguments_with(self, caps: Arguments) -> Arguments:
        """The user's arguments, in which these caps, if there are any, take the place of the user's own."""
        return {**{name: value for name, value in self.arguments.items() if not caps or name not in CAPS}, **caps}

    @contextlib.contextmanager
    def ddp(self, arguments: Arguments) -> Iterator[Any]:
        # Sending the first rank's weights to all takes longer than a step, and once is enough.
        quick = {"init_sync": False} if self._synchronized and "init_sync" in SIGNATURE else {}
        ddp = DistributedDataParallel(self.module, **{**arguments, **quick})
        self._synchronized = True
        try:
            self.forget_compiled()
            yield ddp
        finally:
            # The reducer's hooks stay on the parameters for as long as it lives, and a traceback may hold the DDP.
            ddp.reducer = ddp.logger = None
            self.clear_gradients()
            self.forget_compiled()
            gc.collect()

    def forget_compiled(self) -> None:
        """torch.compile splits its graph by the cap of the DDP that it meets first, and would keep it for the next."""
        if self.compiled:
            torch._dynamo.reset()

    def clear_gradients(self) -> None:
        for parameter in self.module.parameters():
            parameter.grad = None

    def zero_gradients(self) -> None:
        """A DDP that finds unused parameters also notes those which another DDP's step used, and insists on their
        gradients in its own next step."""
        for parameter in self.parameters.values():
            parameter.grad = torch.zeros_like(parameter)

    def step(self, ddp: Any) -> None:
        self._step(ddp if self._compile is None else self._compile(ddp))

    def release_given(self) -> None:
        """Makes a DDP of the user's forget what it noted in our steps, which takes one step of its own."""
        if self.given is not None and self.given.find_unused_parameters and not self.given.static_graph:
            self.zero_gradients()
            self._step(self.given)


def _arguments_of(ddp: Any) -> Arguments:
    """What a DDP was made with, but for its caps and what is the default."""
    names = ("device_ids", "output_device", "dim", "find_unused_parameters", "gradient_as_bucket_view", "static_graph",
             "skip_all_reduce_unused_params", "batched_grad_copy", *LASTING)
    found = {name: getattr(ddp, name) for name in names
             if name in SIGNATURE and getattr(ddp, name, SIGNATURE[name].default) != SIGNATURE[name].default}
    if not ddp.broadcast_buffers:
        found["broadcast_buffers"] = False
    if ddp.process_group is not dist.group.WORLD:
        found["process_group"] = ddp.process_group
    return found


def _check(module: Any, step: object, arguments: Arguments) -> None:
    if not isinstance(module, torch.nn.Module) or not callable(step):
        raise BucketError(f"find_buckets(model, step) got a {type(module).__name__} and a {type(step).__name__}, "
                          "expected a torch.nn.Module and a function that takes it")
    for name, value in arguments.items():
        if name not in SIGNATURE:
            raise BucketError(f"find_buckets: DistributedDataParallel of PyTorch {torch.__version__} has no argument "
                              f"'{name}': correct it or leave it out")
        if name in LASTING and value is not None:
            raise BucketError(f"find_buckets: '{name}' would change the model for good: give it to "
                              "DistributedDataParallel alone")


def _check_static_graphs(module: Any) -> None:
    """Until its own first step, a DDP with a static graph counts every backward pass through its parameters. It would
    wait for that many in each later step, and so never reduce again. It need not be the DDP that was passed in."""
    gc.collect()
    ours = {id(parameter) for parameter in module.parameters()}
    for other in gc.get_objects():
        # isinstance() would ask lazy proxies for their class, which makes some of them import or warn.
        if not issubclass(type(other), DistributedDataParallel) or getattr(other, "reducer", None) is None:
            continue
        stepped = getattr(other, "_static_graph_delay_allreduce_enqueued", getattr(other, "num_iterations", 0))
        if other.static_graph and not stepped and any(id(parameter) in ours for parameter in other.parameters()):
            raise BucketError("find_buckets: the model is inside a DistributedDataParallel(static_graph=True) that has "
                              "made no step, and that would stop averaging gradients: call find_buckets(model, step, "
                              "static_graph=True) before you make it, or after its first step")
