# SPDX-License-Identifier: Apache-2.0
"""Collects what the bucket search needs to know about a model and about the arguments of its DDP."""

import contextlib
import hashlib
import inspect
from typing import Any, NamedTuple

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch.errors import BucketError
from mergewise_torch.internals import bytes_of
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.clocks import CudaClock, HostClock

SIGNATURE = inspect.signature(DistributedDataParallel.__init__).parameters
# A tool that wraps DDP's constructor may hide its arguments.
TAKES_LIST = "bucket_cap_mb_list" in SIGNATURE if "bucket_cap_mb" in SIGNATURE else torch.__version__ >= "2.11"
CAPS = ("bucket_cap_mb", "bucket_cap_mb_list")
# These arguments of DDP differ between ranks, or are objects.
PLACEMENT_ARGS = ("device_ids", "output_device", "process_group", "device_mesh")


class DdpOptions(NamedTuple):
    """What the planner needs to know of a DDP. It holds no model, so a planner that runs on keeps none alive."""

    arguments: Arguments
    finds_unused: bool


class DdpModelInfo:
    """A model's trained parameters, devices and DDP settings. It neither changes nor validates the model."""

    compiled = False

    def __init__(self, module: torch.nn.Module, arguments: Arguments) -> None:
        self.module = module
        self.arguments = arguments
        ignored = getattr(module, "_ddp_params_and_buffers_to_ignore", ())
        # These are in the order of registration, and a shared one is there once.
        self.parameters: dict[str, torch.nn.Parameter] = {
            name: parameter
            for name, parameter in module.named_parameters()
            if parameter.requires_grad and name not in ignored
        }
        self.devices = list(dict.fromkeys(parameter.device for parameter in self.parameters.values()))
        self.gpus = [device for device in self.devices if device.type == "cuda"]
        self.clock: Any = CudaClock() if self.gpus else HostClock()  # Each has its own type of stamps.
        self.static = bool(arguments.get("static_graph"))
        # With a static graph, DDP learns the ready order even if find_unused_parameters is set.
        self.finds_unused = bool(arguments.get("find_unused_parameters")) and not self.static
        # Other libraries have layers of their own with this name, such as Detectron2's NaiveSyncBatchNorm.
        self.has_sync_batch_norm = any(
            "SyncBatchNorm" in kind.__name__ for part in module.modules() for kind in type(part).__mro__
        )
        self.own_caps = any(arguments.get(name) is not None for name in CAPS)

    @property
    def options(self) -> DdpOptions:
        return DdpOptions(self.arguments, self.finds_unused)

    @property
    def gradient_bytes(self) -> int:
        return sum(map(bytes_of, self.parameters.values()))

    def on_device(self) -> contextlib.AbstractContextManager[object]:
        """Selects the model's GPU. CUDA events and NCCL use the current device, which not every script sets."""
        return torch.cuda.device(self.gpus[0]) if self.gpus else contextlib.nullcontext()


def check_same_on_all_ranks(info: DdpModelInfo, ranks: Ranks) -> None:
    """All ranks must call this. Raises BucketError if their trained parameters or their arguments differ."""
    shapes = [(list(parameter.shape), parameter.dtype) for parameter in info.parameters.values()]
    own = {
        "parameters": hashlib.sha256(repr(shapes).encode()).hexdigest(),
        "arguments": {name: repr(value) for name, value in info.arguments.items() if name not in PLACEMENT_ARGS},
    }
    gathered = ranks.gather(own)
    for rank, other in enumerate(gathered):
        for what in own:
            if other[what] != gathered[0][what]:
                raise BucketError(f"rank {rank} has other {what} than rank 0, expected the same on all")
