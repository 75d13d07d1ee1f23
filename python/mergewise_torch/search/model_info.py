# SPDX-License-Identifier: Apache-2.0
"""Collects what the bucket search needs to know about a model and about the arguments of its DDP."""

import contextlib
import inspect
from typing import Any, NamedTuple

import torch
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch.internals import bytes_of
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.clocks import CudaClock, HostClock

SIGNATURE = inspect.signature(DistributedDataParallel.__init__).parameters
# A tool that wraps DDP's constructor may hide its arguments.
TAKES_LIST = "bucket_cap_mb_list" in SIGNATURE if "bucket_cap_mb" in SIGNATURE else torch.__version__ >= "2.11"
CAPS = ("bucket_cap_mb", "bucket_cap_mb_list")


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
