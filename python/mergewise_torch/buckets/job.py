# SPDX-License-Identifier: Apache-2.0
"""Holds the model, step function and DDP arguments of a find_buckets() call, and creates temporary DDPs for them."""

import contextlib
import gc
from collections.abc import Callable, Iterator

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals
from mergewise_torch.buckets.existing_ddp import arguments_of, ddps_around
from mergewise_torch.errors import BucketError
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.model_info import CAPS, SIGNATURE, DdpModelInfo


class Job(DdpModelInfo):
    """One call of find_buckets(). `given` is the DDP that the user passed as the model, or None."""

    def __init__(self, model: torch.nn.Module, step: Callable[[torch.nn.Module], object], arguments: Arguments) -> None:
        inner, compiler = internals.without_compiler(model)
        self.given = inner if isinstance(inner, DistributedDataParallel) else None
        self._compile = None if self.given is None else compiler
        if self.given is not None:
            replaced = [
                *(CAPS if any(arguments.get(name) is not None for name in CAPS) else ()),
                *(["process_group"] if "device_mesh" in arguments else ()),
                *(["forward_sync_buffers"] if "broadcast_buffers" in arguments else ()),
            ]
            own = {name: value for name, value in arguments_of(self.given).items() if name not in replaced}
            arguments = {**own, **arguments}
        super().__init__(model if self.given is None else self.given.module, arguments)
        mesh = arguments.get("device_mesh")
        self.group = arguments.get("process_group") if mesh is None else mesh.get_group()
        # The user's DDPs that hold parameters of the model, whether or not one was passed in.
        self.others = list(dict.fromkeys([*filter(None, [self.given]), *ddps_around(self.module)]))
        self.acts_in_backward = any(map(internals.acts_on_gradient, self.parameters.values()))
        self.compiled = self._compile is not None or internals.has_compiled_part(self.module)
        self.compile_ns = 0.0  # the measured time of one compilation
        self.earlier_peak = torch.cuda.max_memory_allocated(self.gpus[0]) if self.gpus else 0
        self.live_ddps = 0
        self.notes: list[str] = []  # extra sentences for the printed summary
        self._step = step
        self._synchronized = False
        # DDP expects sparse gradients for exactly these parameters.
        embeddings = (torch.nn.Embedding, torch.nn.EmbeddingBag)
        sparse = {
            id(parameter)
            for module in self.module.modules()
            if isinstance(module, embeddings) and module.sparse
            for parameter in module.parameters(recurse=False)
        }
        self._dense = [name for name, parameter in self.parameters.items() if id(parameter) not in sparse]

    def use(self, aliases: dict[int, torch.nn.Parameter]) -> None:
        """Replaces the parameters by their aliases, which are keyed by the id() of the originals."""
        self.parameters = {name: aliases.get(id(parameter), parameter) for name, parameter in self.parameters.items()}

    def arguments_with(self, caps: Arguments) -> Arguments:
        """Returns the user's DDP arguments. If `caps` is not empty, it replaces the user's bucket sizes."""
        return {**{name: value for name, value in self.arguments.items() if not caps or name not in CAPS}, **caps}

    @contextlib.contextmanager
    def ddp(self, arguments: Arguments) -> Iterator[DistributedDataParallel]:
        # Sending the first rank's weights to all takes longer than a step, and once is enough.
        quick = {"init_sync": False} if self._synchronized and "init_sync" in SIGNATURE else {}
        # DDP must not overwrite frozen parameters, because the snapshot may have no copy of them.
        frozen = [name for name, parameter in self.module.named_parameters() if not parameter.requires_grad]
        with internals.ignored_by_ddp(self.module, frozen):
            ddp = DistributedDataParallel(self.module, **{**arguments, **quick})
        self._synchronized = True
        self.live_ddps += 1
        try:
            self.forget_compiled()
            yield ddp
        finally:
            # The reducer's hooks stay on the parameters for as long as it lives, and a traceback may hold the DDP.
            vars(ddp).update(reducer=None, logger=None)
            self.live_ddps -= 1
            self.clear_gradients()
            self.forget_compiled()
            gc.collect()

    def no_sync_ddp(self) -> contextlib.AbstractContextManager[DistributedDataParallel]:
        """Creates a DDP for no_sync_step(). It needs as much memory as a DDP that reduces gradients."""
        if self.arguments.get("gradient_as_bucket_view"):
            # Under no_sync() only gradients that exist when DDP is made are moved into its buckets.
            for parameter in map(self.parameters.__getitem__, self._dense):
                parameter.grad = parameter.new_zeros(()).expand_as(parameter)
        eager = {"lazy_bucket_allocation": False} if "lazy_bucket_allocation" in SIGNATURE else {}
        return self.ddp({**self.arguments, "find_unused_parameters": False, "static_graph": False, **eager})

    def no_sync_step(self, ddp: DistributedDataParallel) -> bool:
        """Runs a step in which DDP sends nothing, and returns whether the step called the DDP."""
        # With None, DDP sends no buffers, and its forward pass sets this to False.
        vars(ddp)["require_forward_param_sync"] = None
        with ddp.no_sync():
            self.step(ddp)
        self.clock.settle()  # This waits for any collectives that the step itself started.
        return ddp.require_forward_param_sync is not None

    def forget_compiled(self) -> None:
        """Drops the compiled graphs. torch.compile splits them by the first DDP's bucket size, and would reuse them."""
        if self.compiled:
            internals.forget_compiled_graphs()

    def clear_gradients(self) -> None:
        for parameter in self.module.parameters():
            parameter.grad = None

    def zero_gradients(self) -> None:
        """Sets all dense gradients to zero.

        With find_unused_parameters, a DDP also records the parameters that another DDP's step used. It then requires
        their gradients in its own next step.
        """
        for parameter in map(self.parameters.__getitem__, self._dense):
            parameter.grad = torch.zeros_like(parameter)

    def step(self, ddp: DistributedDataParallel) -> None:
        try:
            self._step(ddp if self._compile is None else self._compile(ddp))
        except StopIteration as error:
            raise BucketError(
                f"find_buckets: step ran out of batches on rank {dist.get_rank(self.group)} "
                "(StopIteration), since it is called many times: keep one batch and use it in every "
                "call"
            ) from error
        except RuntimeError as error:
            if not self.static or "expect_autograd_hooks_" not in str(error):
                raise
            raise BucketError(
                "find_buckets: PyTorch cannot combine static_graph=True with a first backward pass under "
                "no_sync(): leave out one of the two"
            ) from error
